"""Workflows on a real agent: the examples, and what their manual promises."""
import glob
import os

import pytest
from harness import ROOT, Cluster, until
from marks import needs_exec

EXAMPLES = os.path.join(ROOT, "examples", "workflows")
ONCE = "restart {\n attempts = 0\n }\n reschedule {\n attempts = 0\n }"


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        one = cluster.single(client='  network_interface = "lo"\n')
        one.api().wait_leader()
        one.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        yield one


def run(agent, folder, text, name="flow"):
    path = folder / f"{name}.nomad.hcl"
    path.write_text(text, encoding="utf-8")
    return agent.cli("job", "run", str(path), check=False)


def steps(agent, job="flow"):
    return {step["Name"]: step for step in agent.api().get(f"/v1/job/{job}/run")["Steps"]}


def states(agent, job="flow"):
    return {name: step["State"] for name, step in steps(agent, job).items()}


def output(agent, job, group):
    """Returns the output of a step's allocations, in index order."""
    allocs = [a for a in agent.api().get(f"/v1/job/{job}/allocations") if a["TaskGroup"] == group]
    return [agent.api().logs(a["ID"], group).strip() for a in sorted(allocs, key=lambda a: a["Name"])]


@needs_exec
def test_examples(agent):
    """Each example behaves as its first line describes."""
    names = {os.path.basename(path).split(".")[0] for path in glob.glob(f"{EXAMPLES}/*.nomad.hcl")}
    wanted = {"etl": 0, "train": 0, "integration": 0, "migrate": 0, "deploy": 0, "shop": 0}
    # The other examples run with their prerequisites below, and in test_steps_outside.py, test_driver_http.py and test_driver_wasm.py.
    assert names == {*wanted, "backup", "restore-test", "wiki", "billing", "simulate"}
    for name, code in wanted.items():
        done = agent.cli("job", "run", f"{EXAMPLES}/{name}.nomad.hcl", check=False)
        assert done.returncode == code, (name, done.stdout, done.stderr)
    assert output(agent, "etl", "report") == ['loaded ["users","orders","items"]']
    assert output(agent, "train", "best") == ["scores [4,4,8,8]"]
    assert output(agent, "integration", "test")[0].startswith("testing against 127.0.0.1:")
    assert states(agent, "deploy") == {"install": "succeeded", "check": "succeeded", "undo": "skipped", "clean": "succeeded"}
    # The service that supported the tests stops with them.
    agent.api().wait_allocs("integration", lambda allocs: all(a["ClientStatus"] == "complete" for a in allocs))
    # A launch of a periodic workflow is a run of its own.
    agent.cli("job", "run", f"{EXAMPLES}/backup.nomad.hcl")
    agent.cli("job", "periodic", "force", "backup", check=False)
    runs = agent.api().wait("the launch", "/v1/runs?job=backup&steps=true", lambda runs: runs and runs[0]["Status"] == "complete" and runs)
    assert states(agent, runs[0]["ID"].replace("/", "%2F")) == {"night": "succeeded", "tell": "skipped"}
    assert [(step["Name"], step["State"]) for step in runs[0]["Steps"]] == [("night", "succeeded"), ("tell", "skipped")]
    # Each further run launches the dependent job.
    agent.cli("job", "run", f"{EXAMPLES}/restore-test.nomad.hcl")
    agent.cli("job", "periodic", "force", "backup", check=False)
    agent.api().wait("the test", "/v1/runs?job=restore-test", lambda runs: runs and runs[0]["Status"] == "complete")


@needs_exec
def test_a_failure_and_running_it_again(agent, tmp_path):
    flag = tmp_path / "there"
    text = f"""job "flow" {{
  type     = "batch"
  in_order = true
  task "a" {{
    run = "echo n=17 >> $NOMAD_VALUES"
  }}
  task "b" {{
    driver = "raw_exec"
    run    = "test -e {flag} && echo got $NOMAD_FROM_a_n"
    {ONCE}
  }}
  task "c" {{
    run = "true"
  }}
  task "tell" {{
    after = {{ "*" = "failed" }}
    run   = "true"
  }}
}}
"""
    done = run(agent, tmp_path, text)
    assert done.returncode == 1, done.stdout + done.stderr
    found = steps(agent)
    assert {name: step["State"] for name, step in found.items()} == {
        "a": "succeeded", "b": "failed", "c": "unreached", "tell": "succeeded"}
    assert found["c"]["Why"] == "b failed" and found["b"]["Attempts"][0]["ExitCode"] == 1
    assert found["a"]["Values"] == {"n": 17}
    shown = agent.cli("job", "status", "flow").stdout
    assert "unreached" in shown and "b failed" in shown
    plan = agent.cli("job", "again", "-plan", "flow").stdout
    assert "Would run again: b, c, tell" in plan and "Reusing the results of: a" in plan
    flag.touch()
    done = agent.cli("job", "again", "flow", check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    found = steps(agent)
    assert {name: step["State"] for name, step in found.items()} == {
        "a": "succeeded", "b": "succeeded", "c": "succeeded", "tell": "skipped"}
    assert [a["State"] for a in found["b"]["Attempts"]] == ["failed", "succeeded"] and len(found["a"]["Attempts"]) == 1
    assert "b  got 17" in agent.cli("job", "logs", "flow", "b").stdout
    again = run(agent, tmp_path, text)
    assert again.returncode == 0 and "Nothing has changed" in again.stdout


@needs_exec
def test_when_and_too_many_values(agent, tmp_path):
    done = run(agent, tmp_path, f"""job "choice" {{
  type     = "batch"
  in_order = true
  task "a" {{
    run = "echo go=no >> $NOMAD_VALUES"
  }}
  task "b" {{
    when = "from.a.go == yes"
    run  = "true"
  }}
  task "c" {{
    run = "head -c 17408 /dev/zero | tr '\\\\0' x > $NOMAD_VALUES"
    {ONCE}
  }}
}}
""", "choice")
    assert done.returncode == 1, done.stdout + done.stderr
    found = steps(agent, "choice")
    assert found["b"]["State"] == "skipped" and found["c"]["State"] == "failed"
    assert found["c"]["Why"] == 'values of step "c" are 17408 bytes, but the limit is 16384'


@needs_exec
def test_cancel_cleans_up(agent, tmp_path):
    path = tmp_path / "long.nomad.hcl"
    path.write_text("""job "long" {
  type     = "batch"
  in_order = true
  task "work" {
    run = "exec sleep 1000"
  }
  task "next" {
    run = "true"
  }
  task "clean" {
    after = { "*" = "completed" }
    run   = "echo cleaned"
  }
}
""", encoding="utf-8")
    agent.cli("job", "run", "-detach", str(path))
    agent.api().wait_allocs("long", lambda allocs: allocs and allocs[0]["ClientStatus"] == "running")
    agent.cli("job", "cancel", "long")
    until("the end of the run", lambda: agent.api().get("/v1/job/long/run")["ExitCode"] == 3)
    assert states(agent, "long") == {"work": "stopped", "next": "stopped", "clean": "succeeded"}


def test_steps_that_serve_are_shown_as_running_also_by_job_start(agent, tmp_path):
    task = 'task "t" {\n driver = "raw_exec"\n run = "exec sleep 600"\n}\n'
    job = f'job "served" {{\nupdate {{\n min_healthy_time = "10ms"\n}}\ngroup "db" {{\n{task}}}\ngroup "web" {{\nafter = ["db"]\ncount = 2\n{task}}}\n}}\n'
    assert "succeeded (2 of 2 running; " in run(agent, tmp_path, job, "served").stdout
    agent.cli("job", "stop", "-detach", "served")
    started = agent.cli("job", "start", "served").stdout
    assert started.count("succeeded (2 of 2 running; ") == 1 and "Desired" not in started, started
    agent.cli("job", "stop", "-detach", "-purge", "served")


def test_mistakes_are_told_with_their_place(agent, tmp_path):
    path = tmp_path / "wrong.nomad.hcl"
    path.write_text("""job "wrong" {
  type = "batch"
  task "extract" {
    after = ["load"]
    run   = "true"
  }
  task "load" {
    after = ["extract"]
    run   = "true"
  }
  task "report" {
    after = ["extrat"]
    run   = "true"
  }
}
""", encoding="utf-8")
    done = agent.cli("job", "validate", str(path), check=False)
    said = done.stdout + done.stderr
    assert done.returncode == 1
    assert "extract -> load -> extract" in said or "load -> extract -> load" in said
    assert 'unknown step "extrat"; did you mean "extract"?' in said and "wrong.nomad.hcl:12" in said
    graph = agent.cli("job", "graph", f"{EXAMPLES}/deploy.nomad.hcl").stdout
    assert graph.splitlines()[0] == "install" and "undo     after check failed" in graph
