"""A container's log has each line once and in order, or it says that it does not. NL_RUNS repeats the bursts, and `-s` prints their cost."""
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

import pytest
from driver_support import finished, job, output, purge, run, running, wait_driver
from engines import IMAGE, RealEngine, current_docker, usable
from harness import Cluster, until
from private_network import long_test

LOSS = "[nomad-lite] Lines of the log"
LONG_LINES = """busybox awk 'BEGIN { s = sprintf("%1000s", "x"); for (i = 1; i <= 30000; i++) print i, s }'"""


@pytest.fixture(scope="module", params=["docker", pytest.param("current", marks=long_test), pytest.param("podman", marks=long_test)])
def place(request):
    driver = "podman" if request.param == "podman" else "docker"
    programs = current_docker() if request.param == "current" else "/usr/sbin"
    if why := usable(driver) or (not programs and "the current Docker could not be fetched"):
        pytest.skip(why)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        stack.callback(subprocess.run, ["umount", "-lq", f"{folder}/data/overlay"], check=False)
        engine = RealEngine(driver, folder, before=("env", f"PATH={programs}:{os.environ['PATH']}"))
        stack.callback(engine.stop)
        engine.load_image()
        agent = stack.enter_context(Cluster()).ready(f'plugin "{driver}" {{\n config {{\n endpoint = "unix://{engine.socket}"\n}}\n}}\n')
        wait_driver(agent, driver)
        yield agent, driver


def start(place, name, script, **task):
    agent, driver = place
    limits = {"ulimit": {"nofile": "1024:4096", "nproc": "4096:4096"}} if driver == "podman" else {}
    return run(agent, job(name, driver, {"image": IMAGE, "network_mode": "none", "command": "/bin/sh", "args": ["-c", script], **limits}, **task))


def numbers_and_report(agent, name):
    """Returns the first word of each line, and whether both the log and an event report a loss."""
    alloc, state = finished(agent, name, 180)
    numbers = [int(line.split()[0]) for line in output(agent, alloc["ID"]).splitlines()]
    is_in_log = LOSS in agent.cli("alloc", "logs", "-stderr", alloc["ID"]).stdout
    assert is_in_log == any("Lines of the log" in event["DisplayMessage"] for event in state["Events"])
    purge(agent, name)
    return numbers, is_in_log


def cpu_seconds(agent):
    return sum(map(int, Path(f"/proc/{agent.popen.pid}/stat").read_text().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")


@long_test
@pytest.mark.parametrize(("script", "count"), [(LONG_LINES, 30_000), ("busybox seq 500000", 500_000)], ids=["long", "short"])
def test_a_burst_arrives_whole(place, script, count):
    agent, driver = place
    if driver == "podman":
        pytest.skip("applies only to Docker")
    costs = []
    for number in range(int(os.environ.get("NL_RUNS", "1"))):
        before = cpu_seconds(agent)
        name = start(place, f"burst-{count}-{number}", script)
        finished(agent, name, 180)
        costs.append(round((cpu_seconds(agent) - before) / count * 1e6, 1))
        assert numbers_and_report(agent, name) == (list(range(1, count + 1)), False)
    print(f"The agent's CPU time for each of {count} lines, in microseconds: {sorted(costs)}")


@long_test
def test_a_restart_of_the_agent_loses_and_repeats_nothing(place):
    agent, driver = place
    if driver == "podman":
        pytest.skip("applies only to Docker")
    name = start(place, "restart", "for i in $(busybox seq 0 39); do busybox seq $((i * 2000 + 1)) $((i * 2000 + 2000)); sleep 0.2; done")
    alloc = running(agent, name)
    until("the first lines", lambda: output(agent, alloc["ID"]))
    agent.kill()
    agent.start()
    agent.api().wait_leader()
    assert numbers_and_report(agent, name) == (list(range(1, 80_001)), False)


@pytest.mark.parametrize("pause", ["0", pytest.param("0.1", marks=long_test)])
def test_output_that_outgrows_the_engines_files_is_whole_or_reported(place, pause):
    # The task's files hold these lines, and each of Docker's a fifth of them.
    script = f"for i in $(busybox seq 0 29); do busybox seq $((i * 2500 + 1)) $((i * 2500 + 2500)); sleep {pause}; done"
    name = start(place, "small" + pause.replace(".", ""), script, LogConfig={"MaxFiles": 1, "MaxFileSizeMB": 1})
    numbers, is_reported = numbers_and_report(place[0], name)
    print(f"{len(numbers)} lines, {len(set(numbers))} different ones, reported: {is_reported}")
    assert is_reported or numbers == list(range(1, 75_001))


def test_output_that_docker_deleted_before_the_first_read_is_reported(place):
    agent, driver = place
    if driver == "podman":
        pytest.skip("applies only to Docker")
    script = "until [ -e /alloc/go ]; do sleep 0.1; done; busybox seq 75000; : > /alloc/done"
    name = start(place, "unread", script, LogConfig={"MaxFiles": 1, "MaxFileSizeMB": 1})
    shared = Path(agent.data_dir) / "alloc" / running(agent, name)["ID"] / "alloc"
    agent.kill()
    (shared / "go").touch()
    until("the end of the output", (shared / "done").exists)
    agent.start()
    agent.api().wait_leader()
    numbers, is_reported = numbers_and_report(agent, name)
    assert numbers[0] > 1 and numbers == list(range(numbers[0], 75_001))
    assert is_reported
