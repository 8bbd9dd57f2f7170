"""The batch tutorial, and its array with uploads on two nodes, one of which is lost. It has the page's 500 files with NL_LONG=1, and otherwise 40."""
import os
import re
import subprocess
from pathlib import Path

import pytest
from harness import BINARY, DEADLINE, ROOT, Cluster, slowdown, until
from manual_pages import block_of, page_lines
from team import own_cgroups

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver needs root")
FILES = 500 if "NL_LONG" in os.environ else 40
TUTORIAL = "\n".join(page_lines(f"{ROOT}/docs/tutorials/batch.md", filled_in=[("seq -w 500", f"seq -w 001 {FILES}")]))


def shell(server, directory, script):
    environment = dict(os.environ, NOMAD_ADDR="http://" + server.addresses()["http"], PATH=os.path.dirname(BINARY) + ":" + os.environ["PATH"])
    return subprocess.Popen(["bash", "-ec", script], cwd=directory, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True)


def lose_the_first_node(cluster, nodes, results):
    """Kills the first node while it runs the slow item, and lets the second take over. Returns the job's ID."""
    api = cluster.servers[0].api()
    job = api.wait("the array", "/v1/jobs?prefix=fit-", lambda jobs: jobs[0]["ID"])
    api.wait("a result", f"/v1/job/{job}/items?summary=true", lambda items: items["Succeeded"] > 0)
    api.put(f"/v1/node/{nodes['client1']}/eligibility", {"Eligibility": "ineligible"})

    def only_the_slow_item_is_left():
        items = api.get(f"/v1/job/{job}/items")
        return items["Running"] == 1 and items["Succeeded"] == len(list(results.glob("*.txt")))
    until("the node's other items to be downloaded", only_the_slow_item_is_left)
    cluster.clients[0].kill()
    api.put(f"/v1/node/{nodes['client2']}/eligibility", {"Eligibility": "eligible"})
    return job


def test_the_tutorial_ends_with_all_results(tmp_path):
    with own_cgroups() as name, Cluster() as cluster:
        agent = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        output = shell(agent, tmp_path, TUTORIAL).communicate(timeout=10 * DEADLINE * slowdown())[0]
        assert "\nhello\n" in output and block_of("batch.md", "Input") in re.sub(r"fit-\w+", "fit-3fa9c2d1", output), output
        output = shell(agent, tmp_path, re.search(r"^  (nomad-lite .*-resume.*)$", output, re.M)[1]).communicate(timeout=3 * DEADLINE)[0]
        assert len(os.listdir(tmp_path / "out")) == FILES, output


def test_the_advised_command_runs_only_the_failed_items(tmp_path):
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, lambda _: 'min_heartbeat_ttl = "5s"\nheartbeat_grace = "5s"')
        cluster.start_clients(2, client="memory_total_mb = 320\n")
        api = server.api()
        nodes = api.wait("two nodes", "/v1/nodes", lambda found: sum(n["Status"] == "ready" for n in found) == 2 and {n["Name"]: n["ID"] for n in found})
        api.put(f"/v1/node/{nodes['client2']}/eligibility", {"Eligibility": "ineligible"})

        page = shell(server, tmp_path, "\n".join([re.sub(r"(?m)^nomad-lite .*", "", TUTORIAL), *page_lines(f"{ROOT}/docs/guides/uploads.md")]))
        job = lose_the_first_node(cluster, nodes, tmp_path / "out")
        output = page.communicate(timeout=10 * DEADLINE * slowdown())[0]
        assert page.returncode == 1, output
        assert block_of("batch.md", "Input").replace("fit-3fa9c2d1", job) in output
        assert len(os.listdir(tmp_path / "out")) == FILES - 2
        before = api.get(f"/v1/job/{job}/allocations")
        assert [a["Name"] for a in before if a["ClientStatus"] == "lost"] == [f"{job}.run[0]"]

        rerun = shell(server, tmp_path, re.search(r"^  (nomad-lite .*-resume.*)$", output, re.M)[1])
        output = rerun.communicate(timeout=3 * DEADLINE)[0]
        assert rerun.returncode == 0 and f"{FILES} of {FILES} items succeeded" in output, output
        earlier = {a["ID"] for a in before}
        assert sorted(a["Name"] for a in api.get(f"/v1/job/{job}/allocations") if a["ID"] not in earlier) == [f"{job}.run[0]", f"{job}.run[24]"]
        assert {path.name: path.read_text() for path in Path(tmp_path, "out").iterdir()} == {
            f"{n:03}.txt": f"fitted data/{n:03}.csv\n" for n in range(1, FILES + 1)}
