"""Workflow runs with real processes: copies, retries, services, and lost leaders and nodes."""
import contextlib
import glob
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import E2E, ApiError, Cluster, processes_in, slowdown, until

ONCE = "restart {\n attempts = 0\n }\n reschedule {\n attempts = 0\n }"
SMALL = "resources {\n cpu = 10\n memory = 10\n }"
# A container's PID 1 ignores signals that it does not handle.
STOPS = 'kill_timeout = "100ms"'


@pytest.fixture(scope="module")
def agent(tmp_path_factory):
    with Cluster() as cluster:
        one = cluster.single(client='  network_interface = "lo"\n')
        one.api().wait_leader()
        one.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        one.retries = Retries(one, tmp_path_factory.mktemp("retries"))
        yield one


class Retries(threading.Thread):
    """A run whose second step is retried in the background while other tests run. Records the step's states."""

    def __init__(self, agent, folder):
        super().__init__(daemon=True)
        self.agent = agent
        self.states = []
        again = 'restart {\n attempts = 0\n }\n reschedule {\n attempts = 2\n interval = "1h"\n delay = "5s"\n delay_function = "constant"\n }'
        run(agent, folder, "retries", 'type = "batch"\nin_order = true\n' + task("a") + task("b", "false", again) + task("c"), "-detach")
        self.start()

    def run(self):
        index, found = 0, {"ExitCode": None}
        while found["ExitCode"] is None:
            found, index = self.agent.api().call("GET", f"/v1/job/retries/run?index={index}&wait=10s")
            state = next(s["State"] for s in found["Steps"] if s["Name"] == "b")
            if self.states[-1:] != [state]:
                self.states.append(state)


def run(agent, folder, job, text, *flags):
    path = folder / f"{job}.nomad.hcl"
    path.write_text(f'job "{job}" {{\n{text}\n}}\n', encoding="utf-8")
    return agent.cli("job", "run", *flags, str(path), check=False)


def steps(agent, job):
    return {step["Name"]: step for step in agent.api().get(f"/v1/job/{job}/run")["Steps"]}


def states(agent, job):
    return {name: step["State"] for name, step in steps(agent, job).items()}


def allocs(agent, job, group=None):
    return [a for a in agent.api().get(f"/v1/job/{job}/allocations") if group in (None, a["TaskGroup"])]


def at(time_text):
    """Makes timestamps comparable, because their number of fractional digits varies."""
    whole, _, rest = time_text.rstrip("Z").partition(".")
    return whole, rest.ljust(9, "0")


def spans(agent, job, group=None):
    """When each allocation's task ran, by its step."""
    found = [(a["TaskGroup"], a["TaskStates"][a["TaskGroup"]]) for a in allocs(agent, job, group)]
    return [(name, at(state["StartedAt"]), at(state["FinishedAt"])) for name, state in found]


def task(name, run="true", more=""):
    return f'task "{name}" {{\n run = "{run}"\n {SMALL}\n {more}\n}}\n'


def test_other_job_files_know_nothing_of_these_words(agent):
    """Case 7: a job that uses no workflow settings has no workflow fields in its JSON."""
    here = E2E
    files = glob.glob(f"{here}/../../examples/*.nomad.hcl") + glob.glob(f"{here}/../recorded/jobspec/*.hcl")
    assert files
    known = {"Job": {"After", "OnFailure"}, "Group": {"After", "Type", "When", "Each", "MaxParallel", "MaxFailed", "Output", "Reuse"},
             "Task": {"After"}, "Periodic": {"After"}}
    parsed = 0
    for path in files:
        with open(path, encoding="utf-8", errors="replace") as f:
            text = f.read()
        for canonicalize in (False, True):
            try:
                job = agent.api().put("/v1/jobs/parse", {"JobHCL": text, "Canonicalize": canonicalize})
            except ApiError:
                continue  # recorded mistakes
            parsed += 1
            groups = job["TaskGroups"] or []
            for kind, parts in (("Job", [job]), ("Group", groups), ("Task", [t for g in groups for t in g["Tasks"] or []]),
                                ("Periodic", [job["Periodic"]] if job["Periodic"] else [])):
                assert not [name for part in parts for name in known[kind] & part.keys()], (path, kind)
    assert parsed >= 2 * len(glob.glob(f"{here}/../../examples/*.nomad.hcl"))


def test_steps_in_order(agent, tmp_path):
    done = run(agent, tmp_path, "order", 'type = "batch"\nin_order = true\n' + task("a") + task("b") + task("c"))
    assert done.returncode == 0, done.stdout + done.stderr
    times = {name: (began, ended) for name, began, ended in spans(agent, "order")}
    assert times["a"][1] <= times["b"][0] and times["b"][1] <= times["c"][0]


def test_what_is_skipped_lets_pass_but_has_not_succeeded(agent, tmp_path):
    text = ('type = "batch"\n' + task("a", "echo go=no >> $NOMAD_VALUES") + task("b", more='after = ["a"]\nwhen = "from.a.go == yes"')
            + task("c", more='after = ["b"]') + task("d", more='after = { b = "succeeded" }'))
    assert run(agent, tmp_path, "skips", text).returncode == 0
    assert states(agent, "skips") == {"a": "succeeded", "b": "skipped", "c": "succeeded", "d": "skipped"}


@pytest.mark.parametrize(("code", "undone"), [(0, "skipped"), (1, "succeeded")])
def test_what_failed_is_undone(agent, tmp_path, code, undone):
    """A failure counts, also where another step dealt with it."""
    text = 'type = "batch"\n' + task("deploy", f"exit {code}", ONCE) + task("undo", more='after = { deploy = "failed" }')
    assert run(agent, tmp_path, f"undo{code}", text).returncode == code
    assert states(agent, f"undo{code}")["undo"] == undone


def test_somebody_hears_of_a_failure(agent, tmp_path):
    def text(code):
        return ('type = "batch"\n' + task("one", "sleep 0.5") + task("two", f"exit {code}", ONCE) + task("three", "sleep 0.7")
                + task("tell", more='after = { "*" = "failed" }'))

    assert run(agent, tmp_path, "branches", text(1)).returncode == 1
    assert states(agent, "branches") == {"one": "succeeded", "two": "failed", "three": "succeeded", "tell": "succeeded"}
    times = {name: (began, ended) for name, began, ended in spans(agent, "branches")}
    assert max(times["one"][1], times["three"][1]) <= times["tell"][0]
    assert run(agent, tmp_path, "branches", text(0)).returncode == 0
    assert states(agent, "branches")["tell"] == "skipped"


def test_copies(agent, tmp_path):
    done = run(agent, tmp_path, "copies", 'type = "batch"\nin_order = true\n'
               + task("list", "echo 'none=[]' >> $NOMAD_VALUES; echo word=x >> $NOMAD_VALUES")
               + task("work", "echo item=$NOMAD_EACH >> $NOMAD_VALUES; sleep 0.2", 'each = ["a", "b", "c", "d", "e"]\nmax_parallel = 2')
               + task("nothing", more='each = "${from.list.none}"')
               + task("text", more='each = "${from.list.word}"'))
    assert done.returncode == 1, done.stdout + done.stderr
    found = steps(agent, "copies")
    assert found["work"]["Values"] == {"item": ["a", "b", "c", "d", "e"]}
    assert found["nothing"]["State"] == "succeeded" and found["nothing"]["Count"] == 0
    assert found["text"]["State"] == "failed" and "is not a list" in found["text"]["Why"]
    times = spans(agent, "copies", "work")
    for _, moment, _ in times:
        assert sum(began <= moment < ended for _, began, ended in times) <= 2


def test_one_copy_of_many_fails_and_runs_again(agent, tmp_path):
    flag = tmp_path / "flag"
    text = ('type = "batch"\nin_order = true\n'
            + task("fit", f"test $NOMAD_EACH != 7 || test -e {flag}", f'driver = "raw_exec"\neach = range(100)\n{ONCE}') + task("best"))
    assert run(agent, tmp_path, "grid", text).returncode == 1
    found = steps(agent, "grid")["fit"]
    assert (found["Done"], found["Failed"]) == (99, 1)
    flag.touch()
    assert agent.cli("job", "again", "grid", check=False).returncode == 0
    assert len(allocs(agent, "grid", "fit")) == 101 and len(allocs(agent, "grid", "best")) == 1


@pytest.mark.parametrize(("bad", "code"), [(5, 0), (6, 1)])
def test_some_copies_may_fail(agent, tmp_path, bad, code):
    text = 'type = "batch"\n' + task("fit", f"test $NOMAD_EACH -ge {bad}", f'driver = "raw_exec"\neach = range(100)\nmax_failed = "5%"\n{ONCE}')
    assert run(agent, tmp_path, f"share{bad}", text).returncode == code


def test_values_of_copies_are_a_list(agent, tmp_path):
    text = ('type = "batch"\nin_order = true\n'
            + task("fit", "test $NOMAD_EACH != 2 && echo n=$NOMAD_EACH >> $NOMAD_VALUES", f'each = [1, 2, 3]\nmax_failed = "1"\n{ONCE}')
            + task("best", 'echo \\"$NOMAD_FROM_fit_n\\"'))
    assert run(agent, tmp_path, "list", text).returncode == 0
    assert agent.api().logs(allocs(agent, "list", "best")[0]["ID"], "best").strip() == "[1,null,3]"


def test_nothing_to_do_is_done_well(agent, tmp_path):
    text = ('type = "batch"\nin_order = true\n' + task("list", "echo 'names=[]' >> $NOMAD_VALUES")
            + task("fetch", "echo file=$NOMAD_EACH >> $NOMAD_VALUES", 'each = "${from.list.names}"')
            + task("load", more='each = "${from.fetch.file}"')
            + task("report", 'echo \\"$NOMAD_FROM_fetch_file $FILES\\"', 'env {\n FILES = "${from.fetch.file}"\n }'))
    done = run(agent, tmp_path, "nothing", text)
    assert done.returncode == 0, done.stdout + done.stderr
    assert {name: step["Count"] for name, step in steps(agent, "nothing").items()} == {"list": 1, "fetch": 0, "load": 0, "report": 1}
    assert agent.api().logs(allocs(agent, "nothing", "report")[0]["ID"], "report").strip() == "[] []"


def test_values_of_a_failed_try_are_gone(agent, tmp_path):
    flag = tmp_path / "tried"
    first = f"touch {flag}; echo n=1 >> $NOMAD_VALUES; echo old=1 >> $NOMAD_VALUES; exit 1"
    again = 'driver = "raw_exec"\nrestart {\n attempts = 1\n delay = "0s"\n }'
    text = 'type = "batch"\n' + task("a", f"test -e {flag} || {{ {first}; }}; echo n=2 >> $NOMAD_VALUES", again)
    assert run(agent, tmp_path, "tries", 'on_failure = "stop"\n' + text).returncode == 0
    assert steps(agent, "tries")["a"]["Values"] == {"n": 2}


def test_values_of_an_earlier_attempt_are_gone(agent, tmp_path):
    flag = tmp_path / "tried"
    text = 'type = "batch"\n' + task("a", f"test -e {flag} || echo n=1 >> $NOMAD_VALUES", 'driver = "raw_exec"')
    assert run(agent, tmp_path, "attempts", 'on_failure = "stop"\n' + text).returncode == 0
    assert steps(agent, "attempts")["a"]["Values"] == {"n": 1}
    flag.touch()
    assert agent.cli("job", "again", "-all", "attempts", check=False).returncode == 0
    assert not steps(agent, "attempts")["a"]["Values"]


def test_a_corrected_file_waits_for_no_other_try(agent, tmp_path):
    """The step of the old version has failed, and would be started again in an hour."""
    patient = 'restart {\n attempts = 1\n interval = "3h"\n delay = "1h"\n }'

    def text(command):
        return 'type = "batch"\nin_order = true\n' + task("a", "echo n=17 >> $NOMAD_VALUES") + task("b", command, patient) + task("c")

    run(agent, tmp_path, "corrected", text("false"), "-detach")
    agent.api().wait_allocs("corrected", lambda seen: [a for a in seen if (a["TaskStates"] or {}).get("b", {}).get("Restarts")])
    done = run(agent, tmp_path, "corrected", text("test $NOMAD_FROM_a_n = 17"), "-resume")
    assert done.returncode == 0, done.stdout + done.stderr
    assert len(allocs(agent, "corrected", "a")) == 1
    first = agent.api().get("/v1/job/corrected/run?version=0")["Steps"]
    assert {s["Name"]: s["State"] for s in first} == {"a": "succeeded", "b": "failed", "c": "stopped"}


def test_a_new_version_says_what_it_waits_for(agent, tmp_path):
    run(agent, tmp_path, "late", 'type = "batch"\nin_order = true\n' + task("a") + task("b", "exec sleep 1000", STOPS), "-detach")
    until("the second step", lambda: states(agent, "late")["b"] == "running")
    run(agent, tmp_path, "late", 'type = "batch"\nin_order = true\n' + task("a") + task("b"), "-detach")
    until("the reason", lambda: steps(agent, "late")["a"]["Why"] == "waits for version 0 to end, which still runs b")
    assert agent.cli("job", "cancel", "-version", "7", "late", check=False).returncode == 1
    agent.cli("job", "cancel", "-version", "0", "late")
    until("the new version", lambda: agent.api().get("/v1/job/late/run")["State"] == "succeeded")


def test_only_one_step_again(agent, tmp_path):
    text = ('type = "batch"\nin_order = true\n' + task("a", "echo n=17 >> $NOMAD_VALUES") + task("b", "echo got $NOMAD_FROM_a_n") + task("c"))
    assert run(agent, tmp_path, "only", text).returncode == 0
    assert agent.cli("job", "again", "-only", "b", "only", check=False).returncode == 0
    assert len(allocs(agent, "only", "c")) == 1 and len(allocs(agent, "only", "b")) == 2
    assert len(steps(agent, "only")["b"]["Attempts"]) == 2
    assert all(agent.api().logs(a["ID"], "b").strip() == "got 17" for a in allocs(agent, "only", "b"))


def test_cancel_while_one_waits_for_room(agent, tmp_path):
    node = agent.api().get(f"/v1/node/{agent.api().get('/v1/nodes')[0]['ID']}")
    memory = node["NodeResources"]["Memory"]["MemoryMB"] * 6 // 10
    big = f"resources {{\n cpu = 10\n memory = {memory}\n }}"
    text = ('type = "batch"\n' + task("runs", "exec sleep 1000", STOPS).replace(SMALL, big) + task("waits", "exec sleep 1000", STOPS).replace(SMALL, big)
            + task("clean", more='after = { "*" = "completed" }'))
    with ThreadPoolExecutor() as pool:
        follows = pool.submit(run, agent, tmp_path, "room", text)
        try:
            agent.api().wait_allocs("room", lambda seen: [a for a in seen if a["ClientStatus"] == "running"])
            placed = len(allocs(agent, "room"))
        finally:
            agent.cli("job", "cancel", "room")
        assert follows.result().returncode == 3
    assert states(agent, "room") == {"runs": "stopped", "waits": "stopped", "clean": "succeeded"}
    assert placed == 1 and len(allocs(agent, "room")) == 2


def api_job(image, migrate="true"):
    return ("in_order = true\n" + task("migrate", migrate, f'type = "batch"\nenv {{\n image = "{image}"\n }}\n{ONCE}') + """group "api" {
  count = 4
  update {
    min_healthy_time = "500ms"
    max_parallel     = 1
  }
""" + task("api", "exec sleep 100000", f'env {{\n image = "{image}"\n }}\n{STOPS}') + "}")


def serving(agent):
    return [a for a in allocs(agent, "api", "api") if a["ClientStatus"] == "running" and a["DesiredStatus"] == "run"]


def test_a_service_is_updated_after_its_migration(agent, tmp_path):
    assert run(agent, tmp_path, "api", api_job(1)).returncode == 0
    flag = tmp_path / "migrated"
    wait = f"while ! test -e {flag}; do sleep 0.05; done"
    run(agent, tmp_path, "api", api_job(2, wait).replace(f'run = "{wait}"', f'driver = "raw_exec"\nrun = "{wait}"'), "-detach")
    until("the migration", lambda: [a for a in allocs(agent, "api", "migrate") if a["JobVersion"] == 1 and a["ClientStatus"] == "running"])
    assert [a["JobVersion"] for a in serving(agent)] == [0] * 4
    flag.touch()
    until("the new version", lambda: [a["JobVersion"] for a in serving(agent)] == [1] * 4)
    agent.api().wait("its deployment", "/v1/job/api/deployment", lambda d: d["Status"] == "successful")
    # Each old instance served until the previous replacement was healthy.
    events = [(a["JobVersion"], e["Type"], e["Time"]) for a in allocs(agent, "api", "api") for e in a["TaskStates"]["api"]["Events"]]
    told_to_end = sorted(when for version, kind, when in events if (version, kind) == (0, "Killing"))
    began = sorted(when for version, kind, when in events if (version, kind) == (1, "Started"))
    assert len(told_to_end) == len(began) == 4
    assert all(end - start >= 0.5e9 for start, end in zip(began, told_to_end[1:], strict=False))
    agent.cli("job", "scale", "api", "api", "6", check=False)
    until("two more", lambda: len(serving(agent)) == 6)
    assert len(allocs(agent, "api", "migrate")) == 2
    agent.cli("job", "scale", "api", "api", "4", check=False)
    until("four", lambda: len(serving(agent)) == 4)
    agent.api().wait("its deployment", "/v1/job/api/deployment", lambda d: d["Status"] == "successful")

    # A migration that fails replaces nothing.
    version = serving(agent)[0]["JobVersion"]
    run(agent, tmp_path, "api", api_job(3, "false"), "-detach")
    agent.api().wait("the failure", "/v1/job/api/deployment", lambda d: d["Status"] == "failed")
    assert agent.api().get("/v1/job/api/deployment")["StatusDescription"].startswith('Failed due to step "migrate"')
    victim = serving(agent)[0]
    agent.cli("alloc", "stop", "-detach", victim["ID"])
    until("its replacement", lambda: len(serving(agent)) == 4 and victim["ID"] not in [a["ID"] for a in serving(agent)])
    assert {a["JobVersion"] for a in serving(agent)} <= {version, version - 1}
    agent.cli("job", "stop", "-purge", "api")


@pytest.mark.parametrize("code", [0, 1])
def test_what_served_a_step_ends_with_it(agent, tmp_path, code):
    text = ('type = "batch"\nin_order = true\ngroup "db" {\n type = "service"\n' + task("db", "exec sleep 1000", STOPS) + "}\n"
            + task("test", f"exit {code}", ONCE))
    assert run(agent, tmp_path, f"serves{code}", text).returncode == code
    ended = {a["TaskGroup"]: a["TaskStates"][a["TaskGroup"]] for a in allocs(agent, f"serves{code}")}
    killed = [e["Time"] for e in ended["db"]["Events"] if e["Type"] == "Killing"]
    test_end = [e["Time"] for e in ended["test"]["Events"] if e["Type"] == "Terminated"]
    assert killed and 0 <= killed[0] - test_end[0] < 2e9


def test_a_step_is_tried_again(agent):
    agent.retries.join(60)
    assert [state for state in agent.retries.states if state != "running"][-3:] == ["retrying", "retrying", "failed"]
    found = steps(agent, "retries")
    assert {n: s["State"] for n, s in found.items()} == {"a": "succeeded", "b": "failed", "c": "unreached"}
    assert found["c"]["Why"] == "b failed" and len(allocs(agent, "retries", "b")) == 3


def test_a_service_waits_again_after_its_node_was_restarted(tmp_path):
    with Cluster() as cluster:
        one = cluster.single(client='  network_interface = "lo"\n')
        one.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        run(one, tmp_path, "db", """group "db" {
  network {
    port "sql" {}
  }
  service {
    name     = "postgres"
    provider = "nomad"
    port     = "sql"
  }
""" + task("db", "exec sleep 100000", STOPS) + "}", "-detach")
        run(one, tmp_path, "wiki", 'after = ["service.postgres"]\n' + task("wiki", "exec sleep 100000", STOPS + '\nrestart {\n delay = "1s"\n }'), "-detach")
        one.api().wait_allocs("wiki", lambda seen: seen and seen[0]["ClientStatus"] == "running")
        one.cli("job", "stop", "-detach", "db")
        until("the end of the service", lambda: not one.api().get("/v1/services")[0:])
        one.kill()
        for process in processes_in(cluster.folder):
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        one.start()
        one.api().wait_leader()

        def waits():
            events = [e["DisplayMessage"] for a in allocs(one, "wiki") for t in a["TaskStates"].values() for e in t["Events"]]
            return "waiting for service postgres: no healthy instance" in events
        until("the reason", waits)
        assert not [a for a in allocs(one, "wiki") if a["TaskStates"]["wiki"]["State"] == "running"]


def test_leaders_fall_and_no_step_runs_twice(tmp_path):
    with Cluster() as cluster:
        cluster.start_servers(3)
        cluster.leader()
        cluster.start_clients(1, client='  network_interface = "lo"\n')
        any_server = cluster.servers[0]
        any_server.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        names = ["a", "b", "c", "d", "e"]
        run(any_server, tmp_path, "five", 'type = "batch"\nin_order = true\n' + "".join(task(n, "sleep 0.3") for n in names), "-detach")
        seen = set()
        now = {"ExitCode": None}
        end = time.monotonic() + 120
        while now["ExitCode"] is None:
            assert time.monotonic() < end, now
            living = next(s for s in cluster.servers if s.alive())
            try:
                now = living.api().get("/v1/job/five/run?stale")
            except (ApiError, OSError):
                continue
            mark = tuple(s["State"] for s in now["Steps"])
            if mark not in seen:
                seen.add(mark)
                leader = cluster.leader()
                leader.kill()
                leader.start()
        assert now["ExitCode"] == 0 and len(allocs(living, "five")) == 5


def test_a_node_loses_its_power(tmp_path):
    with Cluster() as cluster:
        cluster.start_servers(1, more=lambda _: 'heartbeat_grace = "1s"\n  min_heartbeat_ttl = "1s"')
        cluster.start_clients(2, client='  network_interface = "lo"\n')
        server = cluster.servers[0]
        server.api().wait("two nodes", "/v1/nodes", lambda nodes: len([n for n in nodes if n["Status"] == "ready"]) == 2)
        run(server, tmp_path, "lost", 'type = "batch"\non_failure = "finish"\n' + task("work", "sleep 3"), "-detach")
        first = server.api().wait_allocs("lost", lambda seen: seen and seen[0]["ClientStatus"] == "running" and seen[0])
        dead = next(c for c in cluster.clients if c.name == first["NodeName"])
        dead.kill()
        for process in processes_in(dead.data_dir):
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        until("the second one", lambda: len(allocs(server, "lost")) == 2)
        until("the end", lambda: server.api().get("/v1/job/lost/run")["ExitCode"] == 0)
        assert {a["NodeName"] for a in allocs(server, "lost")} == {c.name for c in cluster.clients}


def test_a_chain_on_three_servers(tmp_path):
    """Case 24."""
    with Cluster() as cluster:
        cluster.start_servers(3)
        cluster.leader()
        cluster.start_clients(1, client='  network_interface = "lo"\n')
        server = cluster.servers[0]
        server.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        chain = "".join(f'task "s{n}" {{\n driver = "mock_driver"\n config {{\n run_for = "0s"\n }}\n {SMALL}\n}}\n' for n in range(100))
        began = time.monotonic()
        assert run(server, tmp_path, "chain", 'type = "batch"\nin_order = true\n' + chain).returncode == 0
        took = time.monotonic() - began
        print(f"100 steps in {took:.1f} s")
        assert took < 10 * slowdown()
