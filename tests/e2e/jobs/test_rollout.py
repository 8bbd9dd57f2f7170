"""Template changes roll out to one instance at a time, and stop at the first that becomes unhealthy."""
import contextlib
import errno
import os
import socket
import threading
import urllib.error
import urllib.request

import pytest
from harness import ROOT, Cluster
from marks import needs_exec

EXAMPLE = os.path.join(ROOT, "examples", "changed-files.nomad.hcl")


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        node = cluster.single()
        node.api().wait_leader()
        node.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        yield node


def write(api, page):
    api.put("/v1/var/nomad/jobs/greeter", {"Path": "nomad/jobs/greeter", "Items": {"page": page}})


def pages(api):
    """Fetches the page from each discoverable instance."""
    out = []
    for row in api.get("/v1/service/greeter"):
        try:
            with urllib.request.urlopen(f"http://{row['Address']}:{row['Port']}/", timeout=5) as answer:
                out.append(answer.read().decode().strip())
        except (urllib.error.URLError, OSError):
            out.append("")
    return sorted(out)


def wait_pages(api, page, count):
    api.wait(f"{count} instances with the page {page}", "/v1/service/greeter", lambda _: pages(api).count(page) == count, 120)


def refusing(addresses):
    """An instance that is only slow, because the machine is busy, does not count."""
    found = []
    for address in addresses:
        with socket.socket() as probe:
            probe.settimeout(5)
            if probe.connect_ex(address) == errno.ECONNREFUSED:
                found.append(address)
    return found


@contextlib.contextmanager
def enough_serve(agent):
    """During the rollout, at most one of the three instances is down at a time."""
    rows = agent.api().wait("three instances", "/v1/service/greeter", lambda rows: len(rows) == 3 and rows)
    addresses = [(row["Address"], row["Port"]) for row in rows]
    seen, down = [], []
    stop = threading.Event()

    def watch():
        while not stop.is_set():
            seen.append(pages(agent.api()))
            # The probes follow each other, so only a second round shows that two were down at the same moment.
            down.append(refusing(refusing(addresses)))

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield seen
    finally:
        stop.set()
        watcher.join()
    assert max(map(len, down)) <= 1, [one for one in down if one]


def live(allocs):
    return [a for a in allocs if a["DesiredStatus"] == "run" and a["ClientStatus"] == "running"]


def wait_rollout(api, what, wanted):
    return api.wait(what, "/v1/job/greeter/allocations", lambda allocs: wanted([a.get("Rollout") or {} for a in live(allocs)]) and allocs, 120)


@needs_exec
def test_one_after_the_other_and_no_further_than_the_first_that_fails(agent):
    api = agent.api()
    write(api, "hello")
    api.register_hcl(EXAMPLE)
    api.wait("the deployment", "/v1/job/greeter/deployment", lambda d: d and d["Status"] == "successful", 120)
    wait_pages(api, "hello", 3)

    with enough_serve(agent) as seen:
        write(api, "goodbye")
        wait_rollout(api, "three healthy instances", lambda all: len(all) == 3 and all_are(all, True))
    wait_pages(api, "goodbye", 3)
    assert ["goodbye", "hello", "hello"] in seen or ["hello", "hello"] in seen, seen

    # A harmful value reaches only one instance.
    write(api, "missing")
    wait_rollout(api, "an unhealthy instance", lambda all: any(one.get("Healthy") is False for one in all))
    allocs = live(api.get("/v1/job/greeter/allocations"))
    waiting = [a for a in allocs if a["Rollout"].get("Waiting")]
    assert len(waiting) == 2, allocs
    assert waiting[0]["Rollout"]["Files"] == ["server/secrets/page.env"]
    wait_pages(api, "goodbye", 2)
    status = agent.cli("job", "status", "greeter").stdout
    assert "Rollout of Changed Files" in status
    why = " ".join(api.get("/v1/job/greeter/explain")["Sentences"])
    assert "is unhealthy with the changed files" in why and "404" in why, why

    # The rollout survives restarts, because its progress is stored on the servers and the node.
    before = {a["ID"]: a["TaskStates"]["server"]["StartedAt"] for a in waiting}
    agent.kill()
    agent.start()
    api = agent.api()
    api.wait_leader()
    after = live(api.wait("the allocations", "/v1/job/greeter/allocations", lambda allocs: len(live(allocs)) == 3 and allocs))
    assert {a["ID"]: a["TaskStates"]["server"]["StartedAt"] for a in after if a["ID"] in before} == before

    # The corrected value reaches all instances, starting with the unhealthy one.
    write(api, "hello")
    wait_rollout(api, "three healthy instances", lambda all: len(all) == 3 and all_are(all, True))
    wait_pages(api, "hello", 3)


@needs_exec
def test_one_that_crashes_keeps_the_others_waiting(agent):
    api = agent.api()
    write(api, "hello")
    api.register_hcl(EXAMPLE)
    wait_pages(api, "hello", 3)
    with enough_serve(agent):
        crashed = live(api.get("/v1/job/greeter/allocations"))[0]["ID"]
        agent.cli("alloc", "signal", "-s", "SIGKILL", crashed)
        # The servers can spare the others only once they know of the crash.
        api.wait("the crash", f"/v1/allocation/{crashed}", lambda alloc: alloc["TaskStates"]["server"]["Restarts"] > 0)
        write(api, "goodbye")
        wait_pages(api, "goodbye", 3)


QUICK_UPDATES = """job "quick" {
  group "g" {
    count = 2
    update { min_healthy_time = "100ms" }
    task "t" {
      driver = "raw_exec"
      config {
        command = "sleep"
        args    = ["%d"]
      }
      template {
        data        = "unchanged"
        destination = "local/file"
        change_mode = "rollout"
      }
    }
  }
}
"""


def test_an_update_goes_on_when_its_step_is_healthy_for_rollouts_too(agent):
    """Health for rollouts takes two seconds, so it is reported after the deployment's."""
    api = agent.api()
    agent.cli("job", "run", "-", input=QUICK_UPDATES % 1000)
    api.wait("health", "/v1/job/quick/allocations", lambda allocs: all((one.get("Rollout") or {}).get("Healthy") for one in allocs))
    agent.cli("job", "run", "-", input=QUICK_UPDATES % 2000)
    assert [one["JobVersion"] for one in live(api.get("/v1/job/quick/allocations"))] == [1, 1]


def all_are(rollouts, healthy):
    """Checks that every instance has applied the change and has the expected result."""
    return all(one.get("Taken") and one.get("Healthy") is healthy and not one.get("Waiting") for one in rollouts)


def test_what_runs_to_its_end_has_no_turns(agent):
    with open(EXAMPLE, encoding="utf-8") as f:
        text = f.read().replace('job "greeter" {', 'job "greeting" {\n  type = "batch"')
    job = agent.api().put("/v1/jobs/parse", {"JobHCL": text.replace("update {", "meta {"), "Canonicalize": True})
    answer = agent.api().put("/v1/validate/job", {"Job": job})
    assert "only service and system jobs have" in answer["Error"], answer


def test_a_corrected_value_ends_the_delay_before_a_restart(agent, tmp_path):
    api = agent.api()
    template = {"EmbeddedTmpl": 'MODE={{ with nomadVar "nomad/jobs/repaired" }}{{ .MODE }}{{ end }}', "DestPath": "local/env", "Envvars": True, "ChangeMode": "rollout"}
    task = {"Name": "t", "Driver": "raw_exec", "Templates": [template],
            "Config": {"command": "/bin/sh", "args": ["-c", f"echo $MODE >> {tmp_path}/starts; test $MODE != bad && exec sleep 600"]}}
    policy = {"Attempts": 5, "Interval": 7200 * 10**9, "Delay": 600 * 10**9, "Mode": "delay"}
    agent.cli("var", "put", "nomad/jobs/repaired", "MODE=first")
    api.put("/v1/jobs", {"Job": {"ID": "repaired", "TaskGroups": [{"Name": "g", "RestartPolicy": policy, "Update": {"MinHealthyTime": 10**8}, "Tasks": [task]}]}})
    api.wait("the deployment", "/v1/job/repaired/deployment", lambda found: found["Status"] == "successful")
    agent.cli("var", "put", "-force", "nomad/jobs/repaired", "MODE=bad")
    api.wait_allocs("repaired", lambda allocs: "Terminated" in [one["Type"] for one in allocs[0]["TaskStates"]["t"]["Events"] if one["ExitCode"] == 1])
    agent.cli("var", "set", "nomad/jobs/repaired", "MODE=good")
    assert (tmp_path / "starts").read_text().split() == ["first", "bad", "good"]
