"""A node's history has the CPU time and memory that workloads really used, and `job usage` and `top` show it."""
import contextlib
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from driver_support import CARDS, NS, ONE_CARD, finished, job, purge, run, running, start_agent, wait_cards, wait_driver, wait_output, wait_ready
from engines import IMAGE, RealEngine, usable
from harness import Cluster, until

MIB = 1 << 20
# It fills a buffer of 200 MiB for a second or two. The shell's own counters then give the true CPU time.
BURN = "dd if=/dev/zero of=/dev/null bs=200M count=40 2> /dev/null"
REPORT = "cat /proc/$$/stat"
ROOMY = {"CPU": 100, "MemoryMB": 1024}
LOADED_CARDS = CARDS + """
#include <unistd.h>
int nvmlDeviceGetUtilizationRates(Device d, unsigned* load) {
  if (unlink(HANG) == 0) { while (access(RELEASE, F_OK) != 0) { usleep(50000); } }
  load[0] = 80;
  load[1] = 5;
  return d == 0;
}
"""
needs_exec = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("runc"), reason="needs root and runc")


def shell(script):
    return {"command": "/bin/sh", "args": ["-c", script]}


def reported_cpu(stat):
    return sum(map(int, stat.rpartition(")")[2].split()[11:15])) / os.sysconf("SC_CLK_TCK")


def usage(agent, name):
    return agent.api().get(f"/v1/usage/tasks?job={name}")["Tasks"][0]


def wait_for_usage(agent, name, cpu_seconds):
    until(f"{cpu_seconds} s of CPU time", lambda: usage(agent, name)["CPUSeconds"] >= 0.9 * cpu_seconds)
    task = usage(agent, name)
    assert task["CPUSeconds"] == pytest.approx(cpu_seconds, rel=0.1)
    assert task["PeakMemoryBytes"] == pytest.approx(200 * MIB, rel=0.1)
    return task


def node_chart(agent):
    return agent.api().get(f"/v1/usage/node/{agent.api().get('/v1/nodes')[0]['ID']}")


@pytest.mark.parametrize("driver", [
    "raw_exec", pytest.param("exec", marks=needs_exec), pytest.param("docker", marks=pytest.mark.skipif(bool(usable("docker")), reason=usable("docker")))])
def test_a_known_workload_appears_within_a_tenth(driver):
    with contextlib.ExitStack() as stack:
        settings, config = "", shell(f"{BURN}; {REPORT}; exec sleep 1000")
        if driver == "docker":
            engine = RealEngine(driver, stack.enter_context(tempfile.TemporaryDirectory()))
            stack.callback(engine.stop)
            engine.load_image()
            settings = f'plugin "docker" {{\n config {{\n endpoint = "unix://{engine.socket}"\n}}\n}}\n'
            config = shell(f"busybox {config['args'][1]}") | {"image": IMAGE, "network_mode": "none"}
        agent = start_agent(stack.enter_context(Cluster()), settings)
        wait_driver(agent, driver)
        alloc = running(agent, run(agent, job("burn", driver, config, Resources=ROOMY, KillTimeout=NS)))
        wait_for_usage(agent, "burn", reported_cpu(wait_output(agent, alloc["ID"], r"\) .*\n")))
        assert [one["JobID"] for one in node_chart(agent)["Jobs"]] == ["burn"]
        agent.cli("job", "stop", "burn")


def test_an_array_is_one_series_that_outlives_its_job(tmp_path):
    with Cluster() as cluster:
        agent = start_agent(cluster)
        until("the cluster to accept submissions", lambda: agent.api().get("/v1/submitter")["Nodes"][0]["HasItemOptions"])
        line = f"{BURN}; {REPORT} > {{}}.stat"
        name = agent.cli("job", "submit", "-here", "-memory", "512M", "-each-line", "-", line, input="a\nb\n", cwd=tmp_path).stdout.strip()
        until("both items", lambda: usage(agent, name)["Completions"] == 2)
        task = wait_for_usage(agent, name, sum(reported_cpu((tmp_path / f"{item}.stat").read_text()) for item in "ab"))
        assert 250 <= task["SuggestedMemoryMB"] <= 320
        purge(agent, name)
        agent.terminate()
        agent.start()
        wait_ready(agent)
        assert re.search(rf"^Memory +512 MiB .* {task['SuggestedMemoryMB']} MiB$", agent.cli("job", "usage", name).stdout, re.M)
        assert re.search(rf"^{name} .* 2 succeeded ", agent.cli("job", "usage").stdout, re.M)


def test_a_restart_loses_no_cpu_time_and_a_damaged_history_stops_nothing(tmp_path):
    with Cluster() as cluster:
        agent = start_agent(cluster)
        script = f"{BURN}; echo half; cd {tmp_path}; until test -e go; do sleep 0.1; done; {BURN}; {REPORT} > stat; exec sleep 1000"
        alloc = running(agent, run(agent, job("burn", "raw_exec", shell(script), Resources=ROOMY)))
        wait_output(agent, alloc["ID"], "half")
        until("the first half's peak", lambda: usage(agent, "burn")["PeakMemoryBytes"] > 100 * MIB)
        agent.terminate()
        (tmp_path / "go").touch()
        stat = until("the second half", lambda: (tmp_path / "stat").exists() and (tmp_path / "stat").read_text())
        agent.start()
        wait_ready(agent)
        wait_for_usage(agent, "burn", reported_cpu(stat))

        agent.terminate()
        history = Path(agent.data_dir, "client/usage")
        for file in history.iterdir():
            file.write_bytes(b"garbage" * 100)
        agent.start()
        wait_ready(agent)
        assert until("a new history", lambda: usage(agent, "burn"))["CPUSeconds"] < 0.1
        assert "discarding the damaged history" in agent.log()


@needs_exec
def test_a_memory_kill_is_marked_and_raises_the_suggestion():
    with Cluster() as cluster:
        agent = start_agent(cluster)
        wait_driver(agent, "exec")
        finished(agent, run(agent, job("greedy", "exec", shell(f"exec {BURN}"))))
        assert until("the kill", lambda: agent.api().get("/v1/usage/job/greedy")["MemoryKills"])[0]["Count"] == 1
        task = usage(agent, "greedy")
        assert task["SuggestedMemoryMB"] > task["ReservedMemoryMB"] and "killed once" in task["Note"]


def test_a_node_without_history_is_named():
    with Cluster() as cluster:
        agent = start_agent(cluster, client="disable_usage_history = true\n")
        finished(agent, run(agent, job("short", "raw_exec", shell("true"))))
        assert [(gap["NodeName"], gap["Reason"]) for gap in node_chart(agent)["Gaps"]] == [("node1", "has its history turned off")]
        assert "Node node1 has its history turned off" in agent.cli("job", "usage").stderr
        agent.terminate()
        assert not Path(agent.data_dir, "client/usage").exists()


@pytest.mark.skipif(not shutil.which("cc"), reason="no C compiler for the library that plays the cards")
def test_a_simulated_cards_holder_and_load_are_visible(tmp_path, monkeypatch):
    names = [f'-DHANG="{tmp_path}/hang"', f'-DRELEASE="{tmp_path}/release"']
    subprocess.run(["cc", "-shared", "-fPIC", *names, "-x", "c", "-o", tmp_path / "libnvidia-ml.so.1", "-"], input=LOADED_CARDS, text=True, check=True)
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path))
    with Cluster() as cluster:
        agent = start_agent(cluster)
        wait_cards(agent)
        running(agent, run(agent, job("train", "raw_exec", shell("exec sleep 1000"), group={"MaxRunDuration": 7200 * NS}, Resources=ONE_CARD)))
        until("the load", lambda: [card["LoadPercent"] for card in agent.api().get("/v1/usage/gpus")] == [80, 80])
        screen = agent.cli("top", "-once").stdout
        assert re.search(r"GPU-\d{8} +node1 +train +in (1h59m|2h)\S* +80% +0/8192", screen), screen
        assert re.search(r"GPU-\d{8} +node1 +free +- +80%", screen), screen
        assert len(until("the cards' series", lambda: node_chart(agent)["Cards"])) == 2
        for chart in (node_chart(agent), agent.api().get("/v1/usage/job/train")):
            assert [(one["JobID"], one["CardID"][:4]) for one in chart["CardHolders"]] == [("train", "GPU-")]

        # A new agent measures its cards at once. A driver that hangs must not keep it from stopping.
        agent.terminate()
        (tmp_path / "hang").touch()
        try:
            agent.start()
            until("the driver to hang", lambda: not (tmp_path / "hang").exists())
            assert agent.terminate() == 0
        finally:
            (tmp_path / "release").touch()
