"""A verdict does not flap, clears with its cause, and quotes task output only to tokens that may read the logs."""
import json
import re
import subprocess
import urllib.request
from pathlib import Path

import pytest
from harness import BINARY, DEADLINE, ROOT, ApiError, Cluster, until
from verdicts.faults import ONCE, QUIET, SLEEP, job, template


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield cluster.ready(client=QUIET)


def run(api, text):
    api.put("/v1/jobs", {"Job": api.put("/v1/jobs/parse", {"JobHCL": text, "Canonicalize": True})})


def verdict_when(api, name, word):
    return until(f"{name} to be {word}", lambda: (found := api.get(f"/v1/job/{name}/verdict"))["Word"] == word and found)


def test_a_job_that_crashes_again_and_again_stays_failing_until_it_is_mended(agent):
    api = agent.api()
    again = ('restart {\n attempts = 1\n interval = "1h"\n delay = "200ms"\n mode = "fail"\n}\n'
             'reschedule {\n unlimited = true\n delay = "5s"\n delay_function = "constant"\n}\nupdate {\n max_parallel = 0\n}\n')
    run(api, job("loop", "sleep 0.7; echo 'error: no database' >&2; exit 2", group=again))
    first = verdict_when(api, "loop", "failing")
    seen = set()

    def has_been_replaced_and_restarted():
        found = api.get("/v1/job/loop/verdict")
        seen.add((found["Word"], found["Since"], found["Reason"], found["LastError"], found["Problem"]))
        return any(one["RescheduleTracker"] and (one["TaskStates"] or {}).get("t", {}).get("Restarts") for one in api.get("/v1/job/loop/allocations"))
    until("a restart in the allocation that took its place", has_been_replaced_and_restarted)
    assert seen == {("failing", first["Since"], "its allocation failed: exit code 2", "error: no database", True)}
    run(api, job("loop", SLEEP, group=again))
    assert verdict_when(api, "loop", "healthy")["LastError"] == ""


def test_a_restart_that_somebody_asks_for_is_no_failure(agent):
    api = agent.api()
    run(api, job("steady", group='update {\n min_healthy_time = "100ms"\n}'))
    verdict_when(api, "steady", "healthy")
    (alloc,) = api.get("/v1/job/steady/allocations")
    api.put(f"/v1/client/allocation/{alloc['ID']}/restart")

    def runs_again():
        assert not api.get("/v1/job/steady/verdict")["Problem"]
        task = api.get(f"/v1/allocation/{alloc['ID']}")["TaskStates"]["t"]
        return task["Restarts"] == 1 and task["State"] == "running"
    until("the restart", runs_again)
    assert api.get("/v1/job/steady/verdict")["Word"] == "healthy"
    api.delete("/v1/job/steady")
    verdict_when(api, "steady", "stopped")


def test_the_cure_cures(agent):
    api = agent.api()
    run(api, job("needy", group='update {\n min_healthy_time = "100ms"\n}', task=template('{{ with nomadVar "nomad/jobs/needy" }}{{ .key }}{{ end }}')))
    assert verdict_when(api, "needy", "waiting")["Cause"] == "secret-missing"
    agent.cli("var", "put", "nomad/jobs/needy", "key=value")
    verdict_when(api, "needy", "healthy")


def test_job_run_says_what_its_deployment_waits_for(agent, tmp_path):
    file = tmp_path / "patient.nomad.hcl"
    file.write_text(job("patient", group='update {\n min_healthy_time = "100ms"\n}', task=template('{{ with nomadVar "nomad/jobs/patient" }}{{ .key }}{{ end }}')))
    with subprocess.Popen([BINARY, "job", "run", "-address", "http://" + agent.addresses()["http"], file],
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as command:
        assert any("nomad/jobs/patient" in line for line in command.stderr)
        agent.cli("var", "put", "nomad/jobs/patient", "key=value")
        assert command.wait(DEADLINE) == 0


def test_commands_that_verdicts_suggest_exist(agent):
    source = "".join(file.read_text() for file in Path(ROOT, "src/server/verdicts").glob("*.cc") if not file.name.endswith("_test.cc"))
    suggested = set(re.findall(r"nomad-lite ([a-z]+ [a-z]+)((?: -[a-z-]+)*)", source))
    assert len(suggested) > 5
    for command, flags in suggested:
        said = agent.cli(*command.split(), "-help")
        assert all(word in said.stdout + said.stderr for word in [command, *flags.split()]), (command, flags)


def test_a_failed_run_counts_until_one_has_succeeded(agent, tmp_path):
    api = agent.api()
    run(api, job("report", f"test -e {tmp_path}/data", kind="batch", group=ONCE, top="parameterized {}"))
    assert api.get("/v1/job/report/verdict")["Word"] == "ready"
    failed = api.put("/v1/job/report/dispatch")["DispatchedJobID"]
    assert verdict_when(api, "report", "failed")["RunID"] == failed
    (tmp_path / "data").touch()
    api.put("/v1/job/report/dispatch")
    verdict_when(api, "report", "ready")
    (strip,) = [one for one in api.get("/v1/overview")["Runs"] if one["ID"] == "report"]
    assert [one["Word"] for one in strip["Runs"]] == ["failed", "finished"]


def test_a_corrected_workflow_says_what_it_waits_for(agent):
    api = agent.api()
    workflow = ('job "etl" {{\n type = "batch"\n in_order = true\n task "load" {{\n driver = "raw_exec"\n run = "{}"\n }}\n'
                ' task "sum" {{\n driver = "raw_exec"\n run = "true"\n }}\n}}\n')
    run(api, workflow.format(SLEEP))
    api.wait_allocs("etl", lambda allocs: allocs and allocs[0]["ClientStatus"] == "running")
    assert api.get("/v1/job/etl/verdict")["Word"] == "running"
    run(api, workflow.format("true"))
    waits = verdict_when(api, "etl", "waiting")
    assert (waits["Reason"], waits["Problem"]) == ("waits for version 0 to end, which still runs load", False)


def test_bad_questions_get_clear_answers(agent):
    for path, status, text in (("/v1/verdicts?kind=jobs", 400, "must be job, node or service"), ("/v1/overview?hours=many", 400, "from 0 to 744"),
                               ("/v1/job/nobody/verdict", 404, "job not found")):
        with pytest.raises(ApiError) as refused:
            agent.api().get(path)
        assert refused.value.status == status and text in refused.value.text


def test_what_a_task_wrote_is_for_those_who_may_read_logs(tmp_path):
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n", QUIET)
        agent.api().wait_leader()
        root = until("ACLs", lambda: agent.cli("acl", "bootstrap", "-json", check=False).stdout)
        root = json.loads(root)["SecretID"]

        def ask(token, path, body=None):
            request = urllib.request.Request(f"http://{agent.api().address}{path}", headers={"X-Nomad-Token": token}, data=body and json.dumps(body).encode())
            with urllib.request.urlopen(request, timeout=DEADLINE) as answer:
                return answer.read().decode()

        def token_with(*capabilities):
            name = "-".join(capabilities)
            ask(root, f"/v1/acl/policy/{name}", {"Name": name, "Rules": f'namespace "default" {{\n capabilities = {json.dumps(capabilities)}\n}}'})
            return json.loads(ask(root, "/v1/acl/token", {"Type": "client", "Policies": [name]}))["SecretID"]

        (tmp_path / "job.hcl").write_text(job("leaky", "echo error: hunter$((1+1)) >&2; exit 1", kind="batch", group=ONCE))
        agent.cli("job", "run", "-detach", str(tmp_path / "job.hcl"), token=root)
        until("the failure", lambda: json.loads(ask(root, "/v1/job/leaky/verdict"))["Word"] == "failed")
        reader, of_logs = token_with("list-jobs", "read-job"), token_with("read-job", "read-logs")
        for path in ("/v1/job/leaky/verdict", "/v1/overview", "/v1/verdicts", "/v1/jobs/statuses?counts=true", "/v1/job/leaky/runs"):
            assert "hunter2" in ask(of_logs, path)
            assert "hunter2" not in ask(reader, path) and "exit code 1" in ask(reader, path)
        assert ask(reader, "/v1/jobs?filter=Verdict.LastError+contains+%22hunter%22") == "[]"
        alloc = json.loads(ask(root, "/v1/job/leaky/verdict"))["AllocID"]
        assert "hunter2" not in ask(root, f"/v1/allocation/{alloc}") + ask(root, "/v1/allocations") + agent.log()
        assert json.loads(ask(reader, "/v1/overview"))["Nodes"] == {} and json.loads(ask(reader, "/v1/usage"))["Nodes"] == []
        for token, path in ((reader, "/v1/verdicts?kind=node"), (token_with("list-jobs"), "/v1/overview")):
            with pytest.raises(urllib.error.HTTPError, match="403"):
                ask(token, path)
