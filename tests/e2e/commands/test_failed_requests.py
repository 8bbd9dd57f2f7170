"""Fails each request of the commands that change something. Each must end with its effect and 0, or with an error, and harm nothing.

The regular suite runs one fault per command, and NL_LONG=1 all of them. NL_SEED draws another sample.
"""
import os
import random
import runpy
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest
from backup_support import static_volumes
from driver_support import wait_driver
from faulty_proxy import MODES, Fault, FaultyProxy
from harness import BINARY, DEADLINE, ROOT, Cluster, free_port, slowdown, until

# Later requests to a route are rounds of the same wait.
REPEATS_MAX = 3
TRIALS_AT_ONCE = 8
PORTS = threading.Lock()
SERVE = "grep -qv bad local/word && exec sleep 600"
VOLUME = 'volume "data" {\n type = "host"\n source = "data"\n create = true\n sticky = true\n}'
JOB = """job "web" {
  group "g" {
    %s
    update {\n min_healthy_time = "%s"\n progress_deadline = "0s"\n canary = %d\n auto_promote = %s\n}
    migrate {\n min_healthy_time = "100ms"\n}
    restart {\n attempts = 0\n mode = "fail"\n}
    task "t" {
      driver = "raw_exec"
      config {\n command = "/bin/sh"\n args = ["-c", "%s"]\n}
      template {\n destination = "local/word"\n change_mode = "rollout"\n data = "{{with nomadVar `nomad/jobs/web`}}{{.WORD}}{{end}}"\n}
    }
  }
}
"""


class Trial(NamedTuple):
    command: list
    #: Must hold when the command has exited with 0. None means that the command must fail.
    has_effect: Callable | None
    #: Must hold however the command has ended.
    is_intact: Callable


class Site:
    """A server, its nodes, and a service whose first allocation is `first`."""

    def __init__(self, cluster, nodes=1, volume="", healthy_time="100ms"):
        self.directory, self.volume, self.healthy_time = Path(cluster.folder, "web"), volume, healthy_time
        self.directory.mkdir()
        with PORTS:
            self.server = cluster.start_servers(1)[0]
        self.api = self.server.api()
        self.api.wait_leader()
        cluster.start_clients(nodes, client=static_volumes(store=Path(cluster.folder, "store")))
        self.api.wait("the nodes", "/v1/nodes", lambda found: [node["Status"] for node in found] == ["ready"] * nodes)
        self.server.cli("var", "put", "nomad/jobs/web", "WORD=good")
        self.server.cli("job", "run", self.write(SERVE))
        (self.first,) = self.serving()
        self.other_node = next((node.name for node in cluster.clients if node.name != self.first["NodeName"]), None)
        if volume:
            self.rows().write_text("rows")

    def write(self, script):
        file = self.directory / "web.nomad.hcl"
        file.write_text(JOB % (self.volume, self.healthy_time, not self.volume, "false" if self.volume else "true", script))
        return file

    def serving(self, **fields):
        wanted = {"DesiredStatus": "run", "ClientStatus": "running", **fields}
        return [alloc for alloc in self.api.get("/v1/job/web/allocations") if wanted.items() <= alloc.items()]

    def keeps_first(self):
        return self.serving(ID=self.first["ID"]) and not self.api.get("/v1/job/web")["Stop"]

    def rows(self):
        (stub,) = self.api.get("/v1/volumes?type=host")
        return Path(self.api.get(f"/v1/volume/host/{stub['ID']}")["HostPath"], "rows")

    def has_moved_rows(self):
        return self.other_node in self.rows().parts and self.rows().read_text() == "rows"

    def keeps_rows(self):
        until("the end of the operation", lambda: all(one["Status"] != "running" for one in self.api.get("/v1/operations")))
        return self.rows().read_text() == "rows" and until("the service", self.serving)


def deploy(cluster):
    site = Site(cluster)
    site.write(SERVE + "0")
    return Trial(["deploy", site.directory], lambda: site.serving(JobVersion=1) and not site.keeps_first(), site.serving)


def deploy_a_failed_version_again(cluster):
    site = Site(cluster, healthy_time="2s")
    site.write("exit 1")
    assert site.server.cli("deploy", site.directory, check=False).returncode == 1
    site.api.wait("the failure", "/v1/job/web/deployment", lambda deployment: deployment["Status"] == "failed")
    return Trial(["deploy", site.directory], None, site.keeps_first)


def job_submit(cluster):
    site = Site(cluster)
    runs, result = Path(cluster.folder, "runs"), site.directory / "result"
    runs.touch()
    (site.directory / "input").write_text("rows")
    script = f"echo >> {runs}; cp input result"
    return Trial(["job", "submit", "-wait", "-driver=raw_exec", "-upload", site.directory, "-collect", "result", script],
                 lambda: result.read_text() == "rows", lambda: len(runs.read_text()) <= 1 and site.keeps_first())


def job_run(cluster):
    site = Site(cluster)
    return Trial(["job", "run", site.write(SERVE + "0")], lambda: site.serving(JobVersion=1) and not site.keeps_first(), site.serving)


def job_restart(cluster):
    site = Site(cluster)

    def restarts():
        return until("the service", site.serving)[0]["TaskStates"]["t"]["Restarts"]
    return Trial(["job", "restart", "web"], lambda: restarts() == 1, lambda: restarts() <= 1 and site.keeps_first())


def job_rollback(cluster):
    site = Site(cluster)
    site.server.cli("job", "run", site.write(SERVE + "0"))
    return Trial(["job", "rollback", "web"], lambda: site.serving(JobVersion=2), lambda: site.serving() and site.api.get("/v1/job/web")["Version"] <= 2)


def var_set(cluster):
    site = Site(cluster)
    return Trial(["var", "set", "nomad/jobs/web", "WORD=better"], lambda: not site.keeps_first(), site.serving)


def var_set_a_bad_value(cluster):
    site = Site(cluster, healthy_time="2s")
    return Trial(["var", "set", "nomad/jobs/web", "WORD=bad"], None, site.keeps_first)


def node_drain(cluster):
    site = Site(cluster, 2)
    return Trial(["node", "drain", "-enable", "-yes", site.first["NodeName"]], lambda: not site.keeps_first(), site.serving)


def node_remove(cluster):
    site = Site(cluster, 2, VOLUME)
    return Trial(["node", "remove", "-yes", "-move-to", site.other_node, site.first["NodeName"]],
                 lambda: len(site.api.get("/v1/nodes")) == 1 and site.has_moved_rows(), site.keeps_rows)


def volume_move(cluster):
    site = Site(cluster, 2, VOLUME)
    return Trial(["volume", "move", "data", site.other_node], site.has_moved_rows, site.keeps_rows)


def volume_restore(cluster):
    site = Site(cluster, 1, VOLUME)
    wait_driver(site.server, "volume_backup")
    site.api.put("/v1/operator/store", {"Kind": "volume", "Volume": "store"})
    assert run(site.server, ["volume", "backup", "data"]).returncode == 0
    site.server.cli("job", "stop", "web")
    site.api.wait_allocs("web", lambda allocs: allocs[0]["ClientStatus"] == "complete")
    site.rows().write_text("later")

    def has_either():
        until("the end of the restore", lambda: all(job["Status"] == "dead" for job in site.api.get("/v1/jobs")), 5 * DEADLINE)
        return site.rows().read_text() in ("rows", "later")
    return Trial(["volume", "restore", "-replace", "data"], lambda: site.rows().read_text() == "rows", has_either)


SCENARIOS = [deploy, deploy_a_failed_version_again, job_submit, job_run, job_restart, job_rollback, var_set, var_set_a_bad_value, node_drain, node_remove,
             volume_move, volume_restore]


def start(address, command):
    return subprocess.Popen([BINARY, *command], env={**os.environ, "NOMAD_ADDR": address}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True)


def run(agent, command, fault=None):
    with FaultyProxy(agent.addresses()["http"], fault) as proxy, start(proxy.url, command) as process:
        try:
            process.output = process.communicate(timeout=6 * DEADLINE)[0]
        finally:
            process.kill()
    process.requests = proxy.requests
    return process


def attempt(scenario, fault):
    """Returns the command's requests, and what is wrong with its outcome."""
    with Cluster() as cluster:
        trial = scenario(cluster)
        done = run(cluster.servers[0], trial.command, fault)
        is_harmless = not fault or (fault.mode == "once" and fault.route.startswith("GET"))
        problems = {
            "success without the effect": done.returncode == 0 and not (trial.has_effect and trial.has_effect()),
            "no error message": done.returncode != 0 and (done.returncode not in (1, 2) or not done.output),
            "a read was not repeated": done.returncode != 0 and trial.has_effect and is_harmless,
            "something was stopped or deleted": not trial.is_intact(),
        }
    return done.requests, [f"{problem}: {fault}, exit code {done.returncode}\n{done.output}" for problem, holds in problems.items() if holds]


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario.__name__)
def test_a_failed_request_is_not_taken_for_an_answer(scenario):
    requests, problems = attempt(scenario, None)
    assert not problems, problems[0]
    faults = [Fault(route, number + 1, mode) for route, count in requests.items() for number in range(min(count, REPEATS_MAX)) for mode in MODES]
    if "NL_LONG" not in os.environ:
        # A wait outlasts a lasting failure of its reads for up to a minute.
        quick = [fault for fault in faults if fault.number == 1 and (fault.mode != "always" or not fault.route.startswith("GET"))]
        faults = [random.Random(os.environ.get("NL_SEED", "") + scenario.__name__).choice(sorted(quick))]
    with ThreadPoolExecutor(TRIALS_AT_ONCE) as pool:
        problems = [problem for _, found in pool.map(lambda fault: attempt(scenario, fault), faults) for problem in found]
    print(f"{scenario.__name__}: {len(faults)} faults")
    assert not problems, "\n".join(problems)


def test_a_wrong_address_fails_at_once():
    started = time.monotonic()
    with start(f"http://127.0.0.1:{free_port()}", ["job", "status"]) as process:
        assert "is an agent running?" in process.communicate()[0]
    assert time.monotonic() - started < 2 * slowdown()


def test_waits_and_logs_outlast_the_server_and_end_with_ctrl_c(tmp_path):
    with Cluster() as cluster:
        port = free_port()
        agent = cluster.ready(f"ports {{\n http = {port}\n}}\n")
        agent.cli("var", "put", "nomad/jobs/web", "WORD=good")
        job, gate = tmp_path / "web.hcl", tmp_path / "gate"
        os.mkfifo(gate)
        job.write_text(JOB % ("", "4m", 0, "false", f"echo one; echo two; cat {gate}; exec sleep 600"))
        # A test runner in the background ignores the signal, and its children would inherit that.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        commands = [start(f"http://127.0.0.1:{port}", ["job", "run", job])]
        try:
            (alloc,) = agent.api().wait_allocs("web", lambda allocs: [one for one in allocs if one["ClientStatus"] == "running"])
            until("the output", lambda: "two" in agent.api().logs(alloc["ID"], "t"))
            commands += [start(f"http://127.0.0.1:{port}", ["alloc", "logs", "-f", *flags, alloc["ID"]]) for flags in (["-stdout"], ["-n", "1"])]
            monitor, whole, tail = commands
            assert [whole.stdout.readline(), whole.stdout.readline(), tail.stdout.readline()] == ["one\n", "two\n", "two\n"]
            assert any("Monitoring deployment" in line for line in monitor.stdout)
            agent.kill()
            gate.write_text("three\n")
            assert any("for the servers" in line for line in monitor.stdout)
            agent.start()
            assert [whole.stdout.readline(), tail.stdout.readline()] == ["three\n"] * 2
            monitor.send_signal(signal.SIGINT)
            assert "the deployment, which continues" in monitor.stdout.read() and monitor.wait() == -signal.SIGINT
        finally:
            for command in commands:
                command.kill()
                command.communicate()


@pytest.mark.parametrize(("code", "is_rejected"), [
    ('const Value job = api.get({"job", id(")")})\n.value_or(Value());', True),
    ("auto items = read_items(context, *api).value_or(Map());", True),
    ("const auto job = api_.get(path); return job ? *job : Value();", True),
    ("if (!api->get(path)) { stop(); }", True),
    ("NL_TRY(const Value job, api.find(path));", False),
    ("const auto job = api.get(path); if (!job) { return failure_of(job.error()); }", False),
    ("const Value job = api.get_for_display(path);", False),
])
def test_the_linter_rejects_a_dropped_error(code, is_rejected):
    assert bool(list(runpy.run_path(f"{ROOT}/tools/check_requests.py")["findings"](code))) == is_rejected
