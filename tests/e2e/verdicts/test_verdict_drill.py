"""For each fault, the overview reports the cause and a hint within 10 s, and all other routes and commands agree with it."""
import json
import time
import urllib.parse

import pytest
from harness import Cluster, slowdown, until
from observability.test_notifications import Webhook, webhook
from verdicts.faults import FAULTS, Drill

LIMIT = 10.0


def is_named(fault, verdict):
    if fault.later and is_named(fault.later, verdict):
        return True
    return (bool(verdict) and (verdict["Word"], verdict["Cause"], verdict["LastError"]) == (fault.word, fault.cause, fault.last_error)
            and fault.reason in verdict["Reason"] and fault.help in verdict["Help"])


def problems(api):
    return {one["Name"]: one["Verdict"] for one in api.get("/v1/overview?namespace=*")["Problems"]}


@pytest.fixture(scope="module")
def drill():
    with Webhook().listen() as hook, Cluster() as cluster, Drill(cluster, server=webhook(hook.port)) as made:
        for fault in FAULTS:
            made.prepare(fault)
        for fault in FAULTS:
            made.wait_prepared(fault)
        made.hook, made.began, made.took, made.load = hook, {}, {}, 1.0
        for fault in FAULTS:
            made.began[fault.name] = time.monotonic()
            made.cause(fault)
        end = time.monotonic() + 60
        while len(made.took) < len(FAULTS) and time.monotonic() < end:
            found = problems(made.api)
            for fault in FAULTS:
                if is_named(fault, found.get(fault.name)):
                    made.took.setdefault(fault.name, time.monotonic() - made.began[fault.name])
            made.load = max(made.load, slowdown())
            time.sleep(0.1)
        yield made


@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.name)
def test_the_overview_names_cause_and_cure(drill, fault):
    verdict = problems(drill.api).get(fault.name)
    assert is_named(fault, verdict), json.dumps(verdict or drill.api.get(f"/v1/job/{fault.name}/verdict"), indent=1)
    print(f"{fault.name}: {drill.took[fault.name]:.1f} s")
    # Tasks start and fail slowly on an overloaded machine.
    assert drill.took[fault.name] <= LIMIT * drill.load
    assert abs(time.time() - verdict["Since"] / 1e9) < 300


def test_the_lost_node_is_down_once_its_heartbeats_are_missed(drill):
    until("it to be down", lambda: problems(drill.api)["client2"]["Word"] == "down", deadline=90)
    node = next(one for one in drill.api.get("/v1/nodes") if one["Name"] == "client2")
    assert [one["Message"] for one in drill.api.get(f"/v1/node/{node['ID']}")["Events"]][-2:] == ["Node connection lost", "Node heartbeat missed"]


def test_explanations_begin_with_it(drill):
    for name, verdict in problems(drill.api).items():
        if name != "client2":
            told = drill.api.get(f"/v1/job/{name}/explain")["Sentences"]
            assert told[0].endswith(f"{verdict['Word']}: {verdict['Reason']}.") and verdict["Help"] in told
    assert ": failed, submitted" in drill.agent.cli("job", "status", "invoices").stderr


def test_lists_filters_and_search_say_the_same(drill):
    api = drill.api
    jobs = {fault.name: fault.word for fault in FAULTS if fault.kind == "job"}
    assert {one["ID"]: one["Verdict"]["Word"] for one in api.get("/v1/jobs/statuses?counts=true")} == jobs
    assert all("Verdict" not in one for one in api.get("/v1/jobs/statuses") + api.get("/v1/jobs") + api.get("/v1/nodes"))
    for word in set(jobs.values()):
        wanted = {name for name in jobs if jobs[name] == word}
        for path in ("/v1/jobs", "/v1/jobs/statuses"):
            for field in ("Status", "Verdict.Word"):
                text = urllib.parse.quote(f'{field} == "{word}" and ParentID == ""')
                assert {one["ID"] for one in api.get(f"{path}?filter={text}")} == wanted, (path, field, word)
        assert wanted <= {one["ID"] for one in api.put("/v1/search/fuzzy", {"Text": word, "Context": "jobs"})["Matches"]["jobs"]}
    # Nomad's statuses keep their meaning, and search text is not interpreted as a filter.
    assert "crashes" in {one["ID"] for one in api.get("/v1/jobs?filter=" + urllib.parse.quote('Status == "running"'))}
    assert api.get("/v1/jobs?filter=" + urllib.parse.quote('Name == `Status == "failing"`')) == []
    ranks = [one["Verdict"]["Rank"] for one in api.get("/v1/jobs/statuses?counts=true&sort=verdict")]
    assert ranks == sorted(ranks)
    assert [one["Name"] for one in api.get("/v1/nodes?filter=" + urllib.parse.quote("Verdict.Problem == true"))] == ["client2"]
    assert {one["Name"]: one["Verdict"]["Word"] for one in api.get("/v1/nodes?usage=true")} == {"client1": "ready", "client2": "down"}
    services = [(one["Name"], one["Verdict"]["Word"]) for one in api.get("/v1/verdicts?kind=service")]
    assert services == [("deaf", "unhealthy"), ("shop-api", "unhealthy"), ("half", "degraded")]


def test_the_strip_of_runs_and_the_runs_themselves(drill):
    strips = {one["ID"]: one for one in drill.api.get("/v1/overview")["Runs"]}
    assert set(strips) == {"invoices", "month-end", "endless"}
    (run,) = strips["invoices"]["Runs"]
    assert (strips["invoices"]["Failed"], run["Word"], run["Reason"]) == (1, "failed", "exit code 1") and 0 < run["StartTime"] <= run["EndTime"]
    assert problems(drill.api)["invoices"]["RunID"] == run["ID"]
    assert [one["Verdict"]["LastError"] for one in drill.api.get("/v1/job/invoices/runs")] == ["SMTP login refused (535)"]
    assert problems(drill.api)["rollback"]["JobVersion"] == 1


def test_commands_print_it_and_leave_what_scripts_parse(drill):
    plain = drill.agent.cli("job", "status", "full-disk")
    assert "Verdict" not in plain.stdout and "failing" not in plain.stdout
    assert "failing" in plain.stderr and "No space left on device" in plain.stderr
    for words in (("job", "status"), ("status",)):
        shown = drill.agent.cli(*words, "-verdict", "rollback").stdout
        assert "Verdict    = rolled back" in shown and "Last Error = fatal: unknown option --fast" in shown
        listed = drill.agent.cli(*words, "-verdict").stdout
        assert listed.splitlines()[0].endswith("Verdict") and "Needs Attention" in listed
        piped = drill.agent.cli(*words)
        assert piped.stdout.splitlines()[0].endswith("Submit Date") and "failing" not in piped.stdout + piped.stderr
    assert "client2: down" in drill.agent.cli("node", "status", "-verdict").stdout
    assert drill.agent.cli("node", "status").stdout.splitlines()[0].endswith("Status")
    once = drill.agent.cli("top").stdout
    assert once.startswith(f"{len(FAULTS)} things need attention")
    assert all(fault.name in once and fault.last_error in once for fault in FAULTS)


def test_notifications_and_metrics_use_it(drill):
    def told(kind, job):
        def notices():
            return [notice for one in drill.hook.about(kind=kind) for notice in one["notices"] if notice["job"] == job]
        return until(f"{kind} of {job}", notices)[0]
    half = problems(drill.api)["half"]
    notice = told("job-unhealthy", "half")
    assert (notice["text"], notice["last_error"], notice["help"]) == (f'job "half" is degraded: {half["Reason"]}', half["LastError"], half["Help"])
    assert told("deployment-failed", "rollback")["last_error"] == "fatal: unknown option --fast"
    assert told("run-finished", "month-end")["last_error"] == "ledger is off by 12.40"

    def gauges():
        return {one["Labels"]["name"]: one["Labels"]["verdict"] for one in drill.api.get("/v1/metrics")["Gauges"] if one["Name"].endswith("verdict.problem")}
    until("the metrics", lambda: gauges() == {fault.name: (fault.later or fault).word for fault in FAULTS})


def test_who_uses_what(drill):
    usage = drill.api.get("/v1/usage")
    half = next(one for one in usage["Jobs"] if one["ID"] == "half")
    assert (half["Allocs"], half["Reserved"]["MemoryMB"], half["Reserved"]["CPU"], half["Measured"]) == (2, 128, 20, True)
    assert 2 <= half["Used"]["MemoryMB"] < 128
    nodes = {one["Name"]: one for one in usage["Nodes"]}
    assert half["Used"]["MemoryMB"] < nodes["client1"]["Used"]["MemoryMB"] and nodes["client1"]["Total"]["MemoryMB"] == 4096
    # Unused capacity does not count as free on a node that accepts no allocations.
    assert drill.api.get("/v1/nodes/usage")["All"]["Usage"]["Total"]["MemoryMB"] == 4096
    reserved = [one["Counts"]["Reserved"]["MemoryMB"] for one in drill.api.get("/v1/jobs/statuses?counts=true&sort=memory")]
    assert reserved == sorted(reserved, reverse=True) and reserved[0] == 128


def test_checks_have_a_history_for_those_who_ask(drill):
    path = f"/v1/client/allocation/{problems(drill.api)['half']['AllocID']}/checks"
    (check,) = drill.api.get(path + "?history=true").values()
    assert check["History"][-1] == "failure" and len(check["History"]) > 1
    assert all("History" not in one for one in drill.api.get(path).values())


def test_a_check_that_fails_while_nothing_else_happens_is_told(drill):
    drill.run(drill.served("quiet"))
    try:
        until("it to be healthy", lambda: drill.api.get("/v1/job/quiet/verdict")["Word"] == "healthy")
        drill.answer("quiet", "500")
        until("the message", lambda: drill.hook.about(kind="job-unhealthy", job="quiet"))
    finally:
        drill.api.delete("/v1/job/quiet?purge=true")
