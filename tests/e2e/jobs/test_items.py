"""The records of batch items: outcomes, usage, resuming, and the commands that read them."""
import json

import pytest
from harness import Cluster, until

SECOND = 10**9
ONCE = {"RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0}}


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        cluster.start_servers(1)
        cluster.start_clients(1, client='memory_total_mb = 400\nnetwork_interface = "lo"\n')
        leader = cluster.leader()
        leader.api().wait("the node", "/v1/nodes", lambda nodes: any(node["Status"] == "ready" for node in nodes))
        yield leader


def group(script, memory=100, name="g", task=None, **more):
    config = {"command": "/bin/sh", "args": ["-c", script]}
    tasks = [{"Name": "t", "Driver": "raw_exec", "Resources": {"CPU": 10, "MemoryMB": memory}, "Config": config, **(task or {})}]
    return {"Name": name, "Tasks": tasks, **ONCE, **more}


def submit(agent, name, *groups, resume=False, **more):
    agent.api().put("/v1/jobs", {"Job": {"ID": name, "Type": "batch", "TaskGroups": list(groups), **more}, "Resume": resume})


def ended(agent, name):
    return agent.api().wait(f"{name} to end", f"/v1/job/{name}/items", lambda run: run["Status"] not in ("pending", "running") and run)


def started(file):
    return sorted(file.read_text().split()) if file.exists() else []


def test_a_resumed_array_runs_only_its_failures_and_keeps_all_files(agent, tmp_path):
    log = tmp_path / "log"
    script = f"""echo $NOMAD_EACH >> {log}; echo said $NOMAD_EACH; echo $NOMAD_EACH > $NOMAD_ALLOC_DIR/out
    [ $NOMAD_MEMORY_LIMIT = 200 ] || case $NOMAD_EACH in b) exit 3 ;; c) exec sleep 999 ;; esac"""

    def steps(memory, limit):
        work = group(script, memory, Each=["a", "b", "c"], Output=["alloc/out"], MaxRunDuration=limit * SECOND)
        files = {"Artifacts": [{"GetterSource": "from::g/out", "RelativeDest": "local/in"}]}
        return work, group(f"cat $NOMAD_TASK_DIR/in/*/out > {tmp_path}/all", name="gather", task=files, After=[{"Name": "g"}])

    submit(agent, "sweep", *steps(100, 4))
    first = ended(agent, "sweep")
    assert [(item["Input"], item["Outcome"]) for item in first["Items"]] == [("a", "succeeded"), ("b", "failed"), ("c", "timed out"), ("", "stopped")]
    assert first["Items"][1]["ExitCode"] == 3
    on_node = agent.api().get(f"/v1/node/{agent.api().get('/v1/nodes')[0]['ID']}/allocations")
    assert {one["Job"]["TaskGroups"][0].get("Each") for one in on_node} == {None}
    assert first["Items"][0]["PeakMemoryBytes"] > 0
    assert "Peak Memory" in agent.cli("alloc", "status", first["Items"][0]["AllocID"]).stdout
    failed_logs = agent.cli("job", "logs", "-failed", "sweep").stdout
    assert "g[b]  said b" in failed_logs and "said a" not in failed_logs

    submit(agent, "sweep", *steps(200, 60), resume=True)
    second = ended(agent, "sweep")
    assert (second["Status"], second["Succeeded"], second["Reused"]) == ("complete", 4, 1)
    assert started(log) == ["a", "b", "b", "c", "c"]
    assert started(tmp_path / "all") == ["a", "b", "c"]
    assert agent.cli("job", "logs", "-failed", "sweep").stdout == ""
    agent.cli("job", "outputs", "-to", str(tmp_path / "files"), "sweep", "**/out")
    assert sorted(file.read_text() for file in (tmp_path / "files").rglob("out")) == ["a\n", "b\n", "c\n"]


def test_a_resumed_run_hands_out_nothing_of_a_removed_input_or_of_other_metadata(agent, tmp_path):
    def run(inputs, day, **more):
        work = group("echo $NOMAD_EACH $NOMAD_META_day > $NOMAD_ALLOC_DIR/out", Each=inputs, Output=["alloc/out"])
        submit(agent, "trimmed", work, group("false", name="last", After=[{"Name": "g"}]), Meta={"day": day}, **more)
        ended(agent, "trimmed")

    run(["a", "corrupt"], "mon")
    run(["a"], "mon", resume=True)
    files = {"Artifacts": [{"GetterSource": "from::job.trimmed/g/out", "RelativeDest": "local/in"}]}
    submit(agent, "reader", group(f"cat $NOMAD_TASK_DIR/in/*/out > {tmp_path}/all", task=files))
    ended(agent, "reader")
    assert (tmp_path / "all").read_text() == "a mon\n"
    agent.cli("job", "outputs", "-to", str(tmp_path / "files"), "trimmed", "**/out")
    assert [file.read_text() for file in (tmp_path / "files").rglob("out")] == ["a mon\n"]
    run(["a"], "tue", resume=True)
    assert agent.cli("job", "outputs", "-to", str(tmp_path / "later"), "trimmed", "**/out")
    assert [file.read_text() for file in (tmp_path / "later").rglob("out")] == ["a tue\n"]


def test_a_timeout_is_a_failure_that_outlasts_garbage_collection(agent, tmp_path):
    submit(agent, "slow", group(f"[ -e {tmp_path}/fast ] || exec sleep 999"), MaxRunDuration=SECOND)
    assert ended(agent, "slow")["Items"][0]["Outcome"] == "timed out"
    assert agent.api().get("/v1/job/slow/allocations")[0]["ClientStatus"] == "complete"
    assert "timed out" in agent.cli("job", "runs", "-failed", "slow").stdout
    agent.cli("job", "again", "slow")
    agent.api().wait("the second timeout", "/v1/job/slow/items", lambda run: run["Status"] == "failed" and run["Items"][0]["Attempts"] == 2)

    def is_collected():
        agent.cli("system", "gc")
        return not agent.api().get("/v1/jobs?prefix=slow")

    until("the job to be collected", is_collected)
    [run] = json.loads(agent.cli("job", "runs", "-json", "slow").stdout)
    assert (run["Status"], run["Outcome"], run["Allocs"]) == ("failed", "timed out", 2)
    listed = agent.cli("job", "runs", "-since", "7d").stdout
    assert "slow" in listed and "CPU Seconds" in listed
    assert "slow" not in agent.cli("job", "runs", "-since", "1ms").stdout


def test_an_array_pauses_and_goes_on_after_a_stop(agent, tmp_path):
    log, api = tmp_path / "log", agent.api()
    submit(agent, "array", group(f"echo $NOMAD_ALLOC_INDEX >> {log}; until [ -e {tmp_path}/go ]; do sleep 0.1; done", 200, Count=4))
    until("two items", lambda: len(started(log)) == 2)
    agent.cli("job", "pause", "array")
    (tmp_path / "go").touch()
    api.wait("two successes", "/v1/job/array/items?summary=true", lambda run: (run["Succeeded"], run["Waiting"]) == (2, 2))
    assert "the end of its pause" in agent.cli("queue", "jobs").stdout
    agent.cli("job", "stop", "array")
    agent.cli("job", "start", "-detach", "array")
    assert ended(agent, "array")["Status"] == "complete"
    assert started(log) == ["0", "1", "2", "3"]


def test_plans_statuses_and_explanations_agree_with_the_queue(agent):
    api = agent.api()
    submit(agent, "long", group("exec sleep 999", MaxRunDuration=600 * SECOND))
    api.wait_allocs("long", lambda allocs: len(allocs) == 1)
    submit(agent, "big", group("true", 400), Priority=60)
    submit(agent, "huge", group("true", 500), ParameterizedJob={})
    assert agent.cli("job", "dispatch", "huge", check=False).returncode == 2
    small = {"ID": "small", "Type": "batch", "TaskGroups": [group("true", MaxRunDuration=3600 * SECOND)]}
    plan = api.put("/v1/job/small/plan", {"Job": small})
    assert plan["FailedTGAllocs"] and '"big"' in plan["Warnings"]
    api.put("/v1/jobs", {"Job": small})

    def standings():
        return {job["JobID"].split("/")[0]: (job["Standing"], job["HeldBy"]) for job in api.get("/v1/queue/jobs")}

    until("the queue's answers", lambda: standings() == {"big": ("moving", ""), "small": ("held", "big"), "huge": ("unfit", "")})
    explained = agent.cli("job", "status", "-explain", "small").stdout
    assert "0 nodes of 1 can run one now" in explained and "(big)" in explained
    api.delete("/v1/job/long")
    assert ended(agent, "small")["Status"] == "complete"
    assert "placed_by_retry" in str(api.get("/v1/metrics"))
