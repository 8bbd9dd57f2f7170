"""Tasks at a shutdown of their machine, and at a restart of their engine. tests/package/check_debian13.py really reboots."""
import os
import tempfile

import pytest
from batch_queue.test_job_submit import allocs, submit
from engines import IMAGE, RealEngine, usable
from harness import DEADLINE, Cluster, until

needs_docker = pytest.mark.skipif(bool(usable("docker")), reason=usable("docker"))
SIDECAR = {"Lifecycle": {"Hook": "prestart", "Sidecar": True}}
SIGNAL = {"KillSignal": "SIGUSR1"}
EXITS_ON_SIGNALS = 'trap "exit 0" TERM USR2; echo up; sleep 1000 & wait'
# Like an init process, this waits for SIGTERM without a handler. It needs its child to save its work.
STOPS_ITS_CHILD = """
import pathlib, signal, subprocess, sys
child = subprocess.Popen(["sh", "-c", "read line; sleep 0.3"], stdin=subprocess.PIPE)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
pathlib.Path(sys.argv[1] + ".up").touch()
signal.sigwait([signal.SIGTERM])
child.communicate()
if child.returncode == 0:
    pathlib.Path(sys.argv[1] + ".stopped").touch()
"""


@pytest.fixture(scope="module")
def docker():
    with tempfile.TemporaryDirectory(prefix="nl-") as directory:
        engine = RealEngine("docker", directory)
        try:
            engine.load_image()
            with Cluster() as cluster:
                agent = cluster.ready(f'plugin "docker" {{\n config {{ endpoint = "unix://{engine.socket}" }}\n}}\n')
                agent.api().wait("Docker", "/v1/nodes", lambda nodes: nodes[0]["Drivers"]["docker"]["Healthy"])
                yield engine, agent
        finally:
            engine.stop()


def printed(agent, job, word):
    return agent.cli("job", "logs", job, check=False).stdout.count(f"  {word}\n")


def register(agent, name, script, driver="docker", kind="service", group=None, **settings):
    config = {"command": "/bin/sh", "args": ["-c", script], **({"image": IMAGE} if driver == "docker" else {})}
    task = {"Name": "t", "Driver": driver, "Config": config, **settings}
    agent.api().put("/v1/jobs", {"Job": {"ID": name, "Type": kind, "TaskGroups": [{"Name": "g", "Tasks": [task], **(group or {})}]}})
    until(f"{name} to start", lambda: printed(agent, name, "up"))


def noting_task(name, path, settings=None):
    """Returns a task that creates the files PATH.up when it starts, and PATH.stopped when it is told to stop."""
    script = f"trap 'touch {path}.stopped; exit 0' TERM USR1; touch {path}.up; echo up; sleep 1000 & wait"
    return {"Name": name, "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}, **(settings or {})}


def container_of(engine, agent, job):
    return f"/containers/{next(one['Id'] for one in engine.containers() if allocs(agent, job)[0]['ID'] in one['Names'][0])}"


@needs_docker
def test_a_memory_kill_ends_a_submitted_container(docker):
    done = submit(docker[1], "-wait", "-image", IMAGE, "-memory", "32M", "busybox dd if=/dev/zero of=/dev/null bs=64M count=1; sleep 1000")
    assert done.returncode == 137 and "out of memory" in done.stderr


@needs_docker
def test_a_container_gets_its_stop_settings_and_never_less_time(docker):
    engine, agent = docker
    for name, settings, wanted in (("plain", {}, (None, None)), ("own", {"KillSignal": "SIGUSR2", "KillTimeout": 24_500_000_000}, ("12", 25))):
        register(agent, name, EXITS_ON_SIGNALS, **settings)
        config = engine.call("GET", container_of(engine, agent, name) + "/json")["Config"]
        assert (config.get("StopSignal"), config.get("StopTimeout")) == wanted
        agent.cli("job", "stop", "-detach", name)


@needs_docker
def test_only_the_engines_stop_signal_interrupts_a_batch_container(docker):
    engine, agent = docker
    jobs = [submit(agent, "-image", IMAGE, *flags, EXITS_ON_SIGNALS).stdout.strip() for flags in ((), (), (), ("-retries", "1"))]
    signaled, finished, interrupted, retried = jobs
    until("all to start", lambda: all(printed(agent, job, "up") for job in jobs))
    agent.cli("alloc", "signal", "-s", "SIGTERM", allocs(agent, signaled)[0]["ID"])
    assert submit(agent, "-attach", signaled).returncode == 0
    container = container_of(engine, agent, finished)
    agent.terminate()
    engine.call("POST", container + "/kill?signal=USR2")
    engine.call("POST", container + "/wait")
    engine.process.terminate()
    engine.process.wait(DEADLINE)
    engine.start()
    agent.start()
    agent.api().wait_leader()
    assert submit(agent, "-attach", finished).returncode == 0
    done = submit(agent, "-attach", interrupted)
    assert (done.returncode, done.stdout) == (1, "up\n") and "interrupted" in done.stderr
    until("the retry", lambda: printed(agent, retried, "up") == 2)
    assert len(allocs(agent, interrupted)) == 1


@needs_docker
def test_a_container_that_finishes_without_noticing_the_stop_signal_succeeds(docker):
    engine, agent = docker
    job = submit(agent, "-image", IMAGE, "echo up; exec sleep 15").stdout.strip()
    until("the start", lambda: printed(agent, job, "up"))
    engine.call("POST", container_of(engine, agent, job) + "/stop?t=60")
    assert submit(agent, "-attach", job).returncode == 0


def test_a_shutdown_sends_kill_signals_and_starts_spares_but_a_restart_does_neither(tmp_path, monkeypatch):
    def stopped():
        return {path.stem for path in tmp_path.glob("*.stopped")}

    state = tmp_path / "state"
    state.write_text("running\n")
    (tmp_path / "systemctl").write_text(f"#!/bin/sh\ncat {state}\n")
    (tmp_path / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, lambda _: 'heartbeat_grace = "10m"')
        (node,) = cluster.start_clients(1)
        server.api().wait_leader()
        register(server, "site", EXITS_ON_SIGNALS, "raw_exec", group={"Disconnect": {"Spare": True}})
        slow = f"trap 'touch {tmp_path}/signaled; until test -e {tmp_path}/saved; do sleep 0.1; done; exit 0' USR1; echo up; sleep 1000 & wait"
        register(server, "slow", slow, "raw_exec", "batch", KillSignal="SIGUSR1", KillTimeout=30 * 10**9)
        register(server, "plain", noting_task("t", tmp_path / "plain")["Config"]["args"][1], "raw_exec", "batch")
        # The start script ends at SIGTERM, while its program needs a moment to save its work.
        saving = noting_task("t", tmp_path / "early-main")["Config"]["args"][1].replace("trap '", "trap 'sleep 0.3; ")
        wrapped = {"Config": {"command": "/bin/sh", "args": ["-c", 'sh -c "$0"; echo ended', saving]}} if os.geteuid() == 0 else {}
        parent = {"Name": "t", "Driver": "raw_exec", "KillTimeout": 30 * 10**9,
                  "Config": {"command": "/usr/bin/python3", "args": ["-c", STOPS_ITS_CHILD, str(tmp_path / "parent")]}}
        for name, tasks in {"parent": [parent, noting_task("side", tmp_path / "parent-sidecar", SIDECAR | SIGNAL)],
                            "early": [noting_task("t", tmp_path / "early-main", wrapped), noting_task("side", tmp_path / "early-sidecar", SIDECAR | SIGNAL)],
                            "late": [noting_task("t", tmp_path / "late-main", SIGNAL), noting_task("side", tmp_path / "late-sidecar", SIDECAR)]}.items():
            server.api().put("/v1/jobs", {"Job": {"ID": name, "TaskGroups": [{"Name": "g", "Tasks": tasks}]}})
        until("the tasks with sidecars", lambda: len(list(tmp_path.glob("*.up"))) == 7)
        cluster.start_clients(1)
        server.api().wait("two nodes", "/v1/nodes", lambda nodes: [one["Status"] for one in nodes] == ["ready"] * 2)
        node.terminate()
        node.start()
        until("the node's return", lambda: printed(server, "slow", "up"))
        assert len(allocs(server, "site")) == 1 and not (tmp_path / "signaled").exists()

        state.write_text("stopping\n")
        node.popen.terminate()
        server.api().wait_allocs("site", lambda found: [one["ClientStatus"] for one in found] == ["running"] * 2)
        until("the kill signal", (tmp_path / "signaled").exists)
        first = {"parent", "parent-sidecar", "early-main", "early-sidecar", "late-main"}
        until("a sidecar's main task to stop with it", lambda: stopped() >= first)
        assert node.alive()
        (tmp_path / "saved").touch()
        node.popen.wait(DEADLINE)
        assert stopped() == first
        state.write_text("running\n")
        node.start()
        until("the interrupted task to run again", lambda: printed(server, "slow", "up") == 2)
        assert "unique.shutting_down" not in server.api().get(f"/v1/node/{allocs(server, 'slow')[0]['NodeID']}")["Attributes"]
