"""Bugs are planted in the released program with NOMAD_LITE_INJECT_FAULT. Each fails only the work that it hits."""
import concurrent.futures
import contextlib
import http.client
import os
import re
import signal

import pytest
from driver_support import events, job, run, running, wait_ready
from harness import CRASHES, DEADLINE, SLOWDOWN, ApiError, Cluster, Process, until

FAULT = "NOMAD_LITE_INJECT_FAULT"


def sleeper(name):
    return job(name, "raw_exec", {"command": "/bin/sleep", "args": ["600"]})


def wait_for_metric(agent, scope):
    until(f"the metric of failures in scope {scope}", lambda: re.search(
        rf'^nomad_runtime_contained_failures\w*{{[^}}]*scope="{scope}"[^}}]*}} [1-9]', agent.api().get("/v1/metrics?format=prometheus"), re.M))


def submit_and_crash_twice(agent, name):
    """Registers the job, and restarts the agent as a service manager would."""
    with contextlib.suppress(OSError, http.client.HTTPException):  # The crash can come before the response.
        run(agent, sleeper(name))
    for _ in range(2):
        assert -agent.popen.wait(timeout=DEADLINE) in CRASHES
        agent.start()
    wait_ready(agent)


def crash_log(agent):
    with open(os.path.join(agent.data_dir, "crashes.log"), encoding="utf-8") as f:
        return f.read()


def test_a_failed_assertion_in_a_handler_fails_that_request(monkeypatch, planted_faults):
    monkeypatch.setenv(FAULT, "request:assert:poison")
    with Cluster() as cluster:
        servers = cluster.start_servers(3)
        leader = cluster.leader()
        for server in servers:
            server.api().wait_leader()
            with pytest.raises(ApiError, match="500 internal error .*assertion failed"):
                server.api().get("/v1/job/poison")
            assert server.api().get("/v1/jobs") == []
        assert re.search(r"internal error in request.*backtrace: (nomad-lite\+0x\w+ ){3}", leader.log())
        wait_for_metric(leader, "request")


def test_a_failed_assertion_in_the_scheduler_fails_that_evaluation(monkeypatch, planted_faults):
    monkeypatch.setenv(FAULT, "evaluation:assert:poison")
    with Cluster() as cluster:
        agent = cluster.ready()
        run(agent, sleeper("poison"))
        [failed] = agent.api().wait("a failed evaluation", "/v1/job/poison/evaluations", lambda evals: [e for e in evals if e["Status"] == "failed"])
        assert "internal error" in failed["StatusDescription"]
        running(agent, run(agent, sleeper("other")))
        wait_for_metric(agent, "evaluation")


def test_a_failed_assertion_on_the_leader_restarts_its_subsystems(monkeypatch, planted_faults):
    monkeypatch.setenv(FAULT, "leader:assert:poison")
    with Cluster() as cluster:
        agent = cluster.ready()
        before = running(agent, run(agent, sleeper("other")))
        running(agent, run(agent, sleeper("poison")))
        wait_for_metric(agent, "leader")
        assert [(a["ID"], a["ClientStatus"]) for a in agent.api().get("/v1/job/other/allocations")] == [(before["ID"], "running")]


def test_a_failed_assertion_in_a_health_status_affects_only_that_job(monkeypatch, planted_faults):
    monkeypatch.setenv(FAULT, "status:assert:poison")
    with Cluster() as cluster:
        agent = cluster.ready()
        for name in ("poison", "other"):
            running(agent, run(agent, sleeper(name)))
        assert agent.api().get("/v1/job/poison/verdict")["Cause"] == "internal-error"
        assert agent.api().get("/v1/job/other/verdict")["Cause"] != "internal-error"
        assert "internal error" in agent.cli("top", "-once", check=False).stdout
        wait_for_metric(agent, "status")


@pytest.mark.parametrize("kind", ["assert", "bounds"])
def test_an_internal_error_fails_a_test_that_did_not_plant_it(monkeypatch, kind):
    monkeypatch.setenv(FAULT, f"request:{kind}:poison")
    with pytest.raises(AssertionError, match="reported a bug"), Cluster() as cluster:
        agent = cluster.ready()
        with contextlib.suppress(ApiError, OSError):
            agent.api().get("/v1/job/poison")
        agent.popen.wait(timeout=DEADLINE)
        agent.start()
        wait_ready(agent)


def test_a_status_that_keeps_crashing_the_server_is_not_computed_again(monkeypatch, planted_faults):
    monkeypatch.setenv(FAULT, "status:bounds:poison")
    with Cluster() as cluster:
        agent = cluster.ready()
        running(agent, run(agent, sleeper("other")))
        with contextlib.suppress(OSError, http.client.HTTPException):
            run(agent, sleeper("poison"))

        def verdict():
            if not agent.alive():
                agent.start()
            with contextlib.suppress(ApiError, AssertionError, OSError, http.client.HTTPException):
                return agent.api().get("/v1/job/poison/verdict")
        assert until("the job's status", verdict)["Cause"] == "internal-error"
        assert crash_log(agent).count("was processing job status") == 2
        assert agent.api().get("/v1/job/other/verdict")["Cause"] != "internal-error"


def test_a_stored_job_that_keeps_crashing_the_leader_can_be_stopped(monkeypatch, planted_faults):
    with Cluster() as cluster:
        agent = cluster.ready()
        other = running(agent, run(agent, sleeper("other")))
        running(agent, run(agent, sleeper("poison")))
        agent.kill()
        monkeypatch.setenv(FAULT, "leader-start:bounds:poison")
        for _ in range(2):
            agent.start()
            assert agent.popen.wait(timeout=DEADLINE) == -signal.SIGABRT
        agent.start()
        until("the pause", lambda: "scheduling is paused" in agent.log())
        agent.cli("job", "stop", "-detach", "poison")
        running(agent, run(agent, sleeper("later")))
        assert crash_log(agent).count("was processing the leader's work") == 2
        assert [(a["ID"], a["ClientStatus"]) for a in agent.api().get("/v1/job/other/allocations")] == [(other["ID"], "running")]


@pytest.mark.parametrize("kind", ["bounds", "crash"])
def test_an_evaluation_that_keeps_crashing_the_server_is_marked_failed(monkeypatch, planted_faults, kind):
    monkeypatch.setenv(FAULT, f"evaluation:{kind}:poison")
    with Cluster() as cluster:
        agent = cluster.ready()
        running(agent, run(agent, sleeper("other")))
        submit_and_crash_twice(agent, "poison")
        [failed] = agent.api().wait("a failed evaluation", "/v1/job/poison/evaluations", lambda evals: [e for e in evals if e["Status"] == "failed"])
        assert "crashed a server" in failed["StatusDescription"]
        assert crash_log(agent).count(f"was processing evaluation {failed['ID']}") == 2
        running(agent, run(agent, sleeper("later")))


@pytest.mark.parametrize("kind", ["assert", "crash"])
def test_an_allocation_that_keeps_crashing_the_node_is_marked_failed(monkeypatch, planted_faults, kind):
    monkeypatch.setenv(FAULT, f"task-hook:{kind}:poison")
    with Cluster() as cluster:
        agent = cluster.ready()
        other = running(agent, run(agent, sleeper("other")))
        submit_and_crash_twice(agent, "poison")
        [failed] = agent.api().wait_allocs("poison", lambda allocs: [a for a in allocs if a["ClientStatus"] == "failed"])
        assert any("crashed the agent" in text for _, text in events(agent, failed["ID"]))
        running(agent, run(agent, sleeper("later")))
        state = agent.api().get(f"/v1/allocation/{other['ID']}")["TaskStates"]["t"]
        assert (state["State"], state["Restarts"]) == ("running", 0)


def test_a_crash_writes_a_backtrace_and_the_next_start_mentions_it(monkeypatch, planted_faults):
    # A sanitizer would report the deliberate signal as a finding.
    for variable in ("ASAN_OPTIONS", "TSAN_OPTIONS"):
        monkeypatch.setenv(variable, "handle_segv=0", prepend=":")
    with Cluster() as cluster:
        agent = cluster.ready()
        agent.popen.send_signal(signal.SIGSEGV)
        assert agent.popen.wait(timeout=DEADLINE) == -signal.SIGSEGV
        for text in (crash_log(agent), agent.log()):
            assert "nomad-lite crashed: SIGSEGV" in text
            assert len(re.findall(r"#\d+ nomad-lite\+0x", text)) >= 3
        assert "was processing" not in crash_log(agent)
        agent.start()
        wait_ready(agent)
        assert "has crashed before" in agent.log()


def test_job_files_and_filters_are_evaluated_outside_the_http_threads(monkeypatch, planted_faults):
    for fault, request in (("/v1/jobs/parse", lambda api: api.put("/v1/jobs/parse", {"JobHCL": ""})),
                           ("/v1/validate/job", lambda api: api.put("/v1/validate/job", {"Job": {"Constraints": [{"Operand": "regexp"}]}})),
                           ("/v1/job/large/plan", lambda api: api.put("/v1/job/large/plan", {"Job": {"Meta": {"m": "a" * 300_000}}})),
                           ("/v1/quotas", lambda api: api.get("/v1/quotas?filter=Name%3D%3Dx"))):
        monkeypatch.setenv(FAULT, f"request:crash:{fault}")
        with Cluster() as cluster:
            agent = cluster.ready()
            with pytest.raises(OSError):
                request(agent.api())
            agent.popen.wait(timeout=DEADLINE)
            assert "on thread api-evaluator" in crash_log(agent)
            agent.start()
            wait_ready(agent)


def test_expensive_templates_do_not_take_the_node_down():
    with Cluster() as cluster:
        agent = cluster.ready(f'server {{\n  heartbeat_grace = "{10 * SLOWDOWN}s"\n}}\n')
        other = running(agent, run(agent, sleeper("other")))
        # Each template stays within the limits, but together they compute for minutes.
        text = "{{$s := sprig_repeat 20000 `a`}}{{range 800}}{{$_ := toUpper $s}}{{end}}"
        templates = [{"EmbeddedTmpl": text, "DestPath": f"local/{number}"} for number in range(1000)]
        run(agent, job("slow", "raw_exec", {"command": "/bin/true"}, Templates=templates))
        agent.api().wait_allocs("slow", lambda allocs: allocs)
        running(agent, run(agent, sleeper("later")))
        agent.api().delete("/v1/job/slow")
        agent.api().wait_allocs("slow", lambda allocs: allocs[0]["ClientStatus"] == "complete")
        assert [(a["ID"], a["ClientStatus"]) for a in agent.api().get("/v1/job/other/allocations")] == [(other["ID"], "running")]


def test_many_job_files_are_parsed_at_once():
    source = 'job "j%d" {\n  group "g" {\n    task "t" {\n      driver = "raw_exec"\n    }\n  }\n}\n'
    with Cluster() as cluster, concurrent.futures.ThreadPoolExecutor(16) as pool:
        api = cluster.ready().api()
        parsed = pool.map(lambda number: api.put("/v1/jobs/parse", {"JobHCL": source % number})["ID"], range(64))
        assert list(parsed) == [f"j{number}" for number in range(64)]


def test_uptime_is_that_of_the_agent():
    with Cluster() as cluster:
        agent = cluster.ready()
        [uptime] = [g["Value"] for g in agent.api().get("/v1/metrics")["Gauges"] if g["Name"].endswith("runtime.uptime_seconds")]
        with open(f"/proc/{agent.popen.pid}/stat", encoding="utf-8") as stat, open("/proc/uptime", encoding="utf-8") as machine:
            age = float(machine.read().split()[0]) - int(stat.read().rsplit(")", 1)[1].split()[19]) / os.sysconf("SC_CLK_TCK")
        assert 0 <= uptime <= age + 1


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(("release", "is_stopping", "is_bug"), [("16e6ff0", True, False), ("16e6ff0", False, True), ("current", True, True)])
def test_the_harness_tolerates_only_an_earlier_releases_crash_on_stop(monkeypatch, tmp_path, release, is_stopping, is_bug, restarts):
    monkeypatch.setenv("NL_OLD_BINARY", str(tmp_path / "16e6ff0"))
    (tmp_path / release).symlink_to("/bin/sh")
    script = "ulimit -c 0; trap 'echo nomad-lite crashed: SIGSEGV; kill -SEGV $$' TERM USR1; echo ready; while :; do :; done"
    process = Process(["-c", script], tmp_path, "agent", str(tmp_path / release))
    until("the signal handler", process.log)
    if not is_stopping:
        process.popen.send_signal(signal.SIGUSR1)
        process.popen.wait(timeout=DEADLINE)
    assert process.terminate() == -signal.SIGSEGV
    if restarts:
        process.start()
        process.kill()
    assert bool(process.bug()) == is_bug
