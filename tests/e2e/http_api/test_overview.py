"""Extensions to Nomad's API, with real tasks: output, usage, restarts, launches, explanations and the ui block."""
import base64
import json
import re
import urllib.request

import pytest
from harness import DEADLINE, Cluster, until

UI = """ui {
  label {
    text = "STAGING"
    background_color = "#a50"
  }
  consul {
    ui_url = "https://consul.example.com/ui"
  }
  show_cli_hints = false
}
"""


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield cluster.ready(UI)


def job(name, command, count=1, kind="service", **more):
    task = {"Name": "main", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", command]}, "Resources": {"CPU": 50, "MemoryMB": 32}}
    group = {"Name": "g", "Count": count, "Tasks": [task], "RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}
    return {"Job": {"ID": name, "Name": name, "Type": kind, "Datacenters": ["*"], "TaskGroups": [group], **more}}


def running(allocs):
    return [a for a in allocs if a["ClientStatus"] == "running" and a["DesiredStatus"] == "run"]


def test_output_of_all_tasks_in_one_answer(agent):
    api = agent.api()
    api.put("/v1/jobs", job("talk", "echo out $NOMAD_ALLOC_INDEX; echo err $NOMAD_ALLOC_INDEX >&2; exec sleep 600", count=2))
    api.wait_allocs("talk", lambda allocs: len(running(allocs)) == 2)
    seen = set()
    with urllib.request.urlopen(f"http://{api.address}/v1/job/talk/logs?follow=true", timeout=DEADLINE) as answer:
        for line in answer:
            frame = json.loads(line)
            if frame.get("Data"):
                seen.add((frame["Type"], base64.b64decode(frame["Data"]).decode()))
            if len(seen) == 4:
                break
    assert seen == {("stdout", "out 0\n"), ("stdout", "out 1\n"), ("stderr", "err 0\n"), ("stderr", "err 1\n")}


def test_usage_of_a_job_and_a_node(agent):
    api = agent.api()
    usage = api.get("/v1/job/talk/stats")
    assert len(usage["Allocs"]) == 2 and usage["Failures"] == {}
    one = usage["Allocs"][0]
    assert one["JobID"] == "talk" and one["Reserved"]["CPU"] == 50 and one["MemoryBytes"][-1] > 0
    assert len(one["Times"]) == len(one["CPUMhz"]) == len(one["MemoryBytes"])
    node = api.get("/v1/nodes?usage=true")[0]
    assert node["Usage"]["Allocs"] == 2 and node["Usage"]["Reserved"]["MemoryMB"] == 64
    assert len(api.get(f"/v1/node/{node['ID']}/stats")["Allocs"]) == 2


def test_a_restart_that_the_servers_carry_out(agent):
    api = agent.api()
    old = {a["ID"] for a in running(api.get("/v1/job/talk/allocations"))}
    assert api.put("/v1/job/talk/restart")["Total"] == 2
    api.wait("the restart's end", "/v1/job/talk/restart", lambda r: r["Status"] == "complete", deadline=60)
    fresh = {a["ID"] for a in running(api.get("/v1/job/talk/allocations"))}
    assert len(fresh) == 2 and not fresh & old


def test_launches_and_why_they_failed(agent):
    api = agent.api()
    api.put("/v1/jobs", job("form", "exit $NOMAD_META_code", kind="batch", ParameterizedJob={"MetaRequired": ["code"]}))
    for code in ("0", "3"):
        api.put("/v1/job/form/dispatch", {"Meta": {"code": code}})
    runs = api.wait("both ends", "/v1/job/form/runs", lambda all_runs: all(r["EndTime"] for r in all_runs) and all_runs)
    assert [(r["Status"], r["ExitCode"], r["Meta"]["code"]) for r in runs] == [("failed", 3, "3"), ("complete", 0, "0")]
    told = agent.cli("explain", runs[0]["AllocID"]).stdout
    assert "has failed" in told and "Exit Code: 3" in told
    api.put("/v1/jobs", job("huge", "true", Constraints=[{"LTarget": "${attr.kernel.name}", "RTarget": "plan9", "Operand": "="}]))
    until("a reason", lambda: "plan9" in agent.cli("explain", "huge").stdout)
    node = api.get("/v1/nodes")[0]
    assert "It accepts new allocations." in agent.cli("explain", node["ID"][:8]).stdout


def test_an_update_without_room_says_what_it_waits_for(agent):
    api = agent.api()
    api.put("/v1/jobs", job("grow", "sleep 600"))
    api.wait_allocs("grow", running)
    larger = job("grow", "sleep 600")
    larger["Job"]["TaskGroups"][0]["Tasks"][0]["Resources"] = {"CPU": 20, "MemoryMB": 100_000_000}
    api.put("/v1/jobs", larger)
    api.wait("the blocked evaluation", "/v1/job/grow/evaluations", lambda evals: [e for e in evals if e["Status"] == "blocked"])
    for command in (("job", "status", "-explain", "grow"), ("explain", "grow")):
        told = agent.cli(*command).stdout
        assert 'Version 1 of group "g" has 1 unplaced allocation, and version 0 runs until then' in told
        assert "The smallest change: request " in told and "instead of 100000000), or add a larger node" in told
    api.delete("/v1/job/grow?purge=true")


def test_the_ui_block_reaches_the_api_and_commands(agent):
    shown = agent.api().get("/v1/agent/self")["config"]["UI"]
    assert shown["Label"]["Text"] == "STAGING" and shown["Consul"]["BaseUIURL"] == "https://consul.example.com/ui"
    assert shown["ShowCLIHints"] is False
    with urllib.request.urlopen(f"http://{agent.api().address}/ui/", timeout=DEADLINE) as page:
        assert "STAGING" in page.read().decode()
    assert "Web UI" not in agent.cli("job", "status", "talk").stderr
    assert re.search(r"/ui/jobs/talk", agent.cli("ui", "-show-url", "talk").stdout)
