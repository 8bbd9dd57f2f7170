"""The batch tutorial, its array with uploads on two nodes, one of which is lost, and the guide for teams.

The array has the page's 500 files with NL_LONG=1, and otherwise 40.
"""
import os
import re
import subprocess
from pathlib import Path

import pytest
from harness import BINARY, DEADLINE, ROOT, Cluster, slowdown, until
from manual_pages import block_of, file_step, page_lines, page_path, steps
from team import needs_machines, own_cgroups, team_machines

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


def page(name):
    """Returns the text of each file and command block of a page."""
    return [text for _, text in steps(page_path(name).read_text(encoding="utf-8"))]


def test_the_guides_to_output_and_shells(tmp_path):
    with own_cgroups() as name, Cluster() as cluster:
        agent = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        reader = shell(agent, tmp_path, "exec 2> said\n" + "\n".join(page("batch-output.md") + page("shell.md")))
        output = reader.communicate(timeout=3 * DEADLINE * slowdown())[0]
        shown = block_of("batch-output.md", "10 data") + block_of("batch-output.md", "10\n") + block_of("shell.md", "1 core")
        assert (output, reader.returncode) == (shown, 0), (tmp_path / "said").read_text()


@needs_machines
def test_the_guide_for_teams(tmp_path):
    enable, first_job, list_queue, list_running, quota, set_limits, stop, total = page("teams.md")
    name, content = file_step(quota)
    (tmp_path / name).write_text(content)
    with team_machines(install=False) as (lab,):
        lab.run(BINARY, *enable.split()[2:])
        lab.wait_for_team()
        assert lab.sh("one", first_job).stdout == block_of("teams.md", "one")

        all_cores = f"-cpus {len(os.sched_getaffinity(0))}"
        sweep = lab.detach("one", f"{all_cores} -each-line - sleep", before="seq 1000 1019 |")
        lab.wait_running("one", sweep)
        lab.detach("two", "touch turn")
        listed = until("both members' jobs", lambda: (text := lab.sh("two", list_queue).stdout) and "user.one" in text and "user.two" in text and text)
        print(listed)
        running = lab.sh("two", list_running).stdout
        print(running)
        assert running.split()[:9] == block_of("teams.md", "ID").split()[:9] and sweep in running

        for line in (set_limits + stop).replace(name, str(tmp_path / name)).replace("JOB_ID", sweep).splitlines():
            lab.cli(*line.split()[1:])
        assert lab.sh("one", "nomad-lite user limits").stdout == block_of("teams.md", "Default")
        until("the other member's turn", (lab.homes / "two/turn").exists)
        totals = lab.cli(*total.split()[1:]).stdout
        print(totals)
        assert [line.split()[:3] for line in totals.splitlines()] == [line.split()[:3] for line in block_of("teams.md", "Namespace").splitlines()]
