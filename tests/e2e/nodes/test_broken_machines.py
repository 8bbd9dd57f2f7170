"""A node's lost GPUs, and the administrator's health check."""
import os
import re
import shutil
import subprocess
import time

import pytest
from batch_queue.test_job_submit import submit
from driver_support import job, run, running
from harness import Cluster, until
from observability.test_usage_history import shell
from team import own_cgroups

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver needs root")
# The files in FOLDER break a card or the driver, with NVML's own codes.
BREAKABLE_CARDS = """
#include <stdio.h>
#include <unistd.h>
static int lost(long card) { return access(card == 1 ? FOLDER "/lost1" : FOLDER "/lost2", F_OK) ? 0 : 15; }
int nvmlInit_v2(void) { return access(FOLDER "/mismatch", F_OK) ? 0 : 18; }
int nvmlDeviceGetCount_v2(unsigned* count) { *count = 2; return 0; }
int nvmlDeviceGetHandleByIndex_v2(unsigned index, long* card) { *card = index + 1; return lost(*card); }
int nvmlDeviceGetHandleByUUID(const char* id, long* card) { *card = id[4] - '0'; return lost(*card); }
int nvmlDeviceGetUUID(long card, char* out, unsigned size) { snprintf(out, size, "GPU-%ld", card); return lost(card); }
"""


def healthy_cards(agent):
    node = agent.api().get("/v1/node/" + agent.api().get("/v1/nodes")[0]["ID"])
    return {card["ID"]: card["Healthy"] for group in node["NodeResources"]["Devices"] or [] for card in group["Instances"]}


def problems(agent):
    return " ".join(one["Verdict"]["Reason"] + " " + one["Verdict"]["Help"] for one in agent.api().get("/v1/overview")["Problems"] or [] if one["Kind"] == "machine")


@pytest.mark.skipif(not shutil.which("cc"), reason="no C compiler for the library that plays the cards")
def test_a_lost_card_gets_no_work_until_it_returns(tmp_path, monkeypatch):
    library = tmp_path / "libnvidia-ml.so.1"
    subprocess.run(["cc", "-shared", "-fPIC", f'-DFOLDER="{tmp_path}"', "-x", "c", "-o", library, "-"], input=BREAKABLE_CARDS, text=True, check=True)
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path))
    with own_cgroups() as name, Cluster() as cluster:
        agent = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        until("both cards", lambda: healthy_cards(agent) == {"GPU-1": True, "GPU-2": True})
        (tmp_path / "lost1").touch()
        values = [f"-each-value={number}" for number in range(6)]
        done = submit(agent, "-here", "-wait", "-gpus", "1", *values, "echo {} $NVIDIA_VISIBLE_DEVICES >> used", cwd=tmp_path)
        assert done.returncode == 0, done.stderr
        assert sorted((tmp_path / "used").read_text().splitlines()) == [f"{number} GPU-2" for number in range(6)]
        until("the condition", lambda: "GPU-1 gets no work" in problems(agent))

        # The cards are remembered, and a task that holds one is left alone.
        holder = submit(agent, "-here", "-gpus", "1", "touch began; until test -e go; do sleep 0.1; done", cwd=tmp_path).stdout.strip()
        until("the holder", (tmp_path / "began").exists)
        (tmp_path / "mismatch").touch()
        agent.terminate()
        agent.start()
        agent.api().wait_leader()
        until("the driver's fault", lambda: healthy_cards(agent) == {"GPU-1": False, "GPU-2": False} and "driver does not work" in problems(agent))
        waiting = submit(agent, "-here", "-gpus", "1", "true", cwd=tmp_path).stdout.strip()
        (tmp_path / "go").touch()
        agent.cli("job", "wait", holder)
        assert agent.api().get(f"/v1/job/{waiting}/allocations") == []

        (tmp_path / "mismatch").unlink()
        agent.api().wait_allocs(waiting, lambda allocs: allocs[0]["ClientStatus"] == "complete")
        agent.cli(*problems(agent).split("`sudo nomad-lite ")[1].split("`")[0].split())
        until("the accepted loss", lambda: healthy_cards(agent) == {"GPU-2": True} and not problems(agent))


def test_a_failing_check_holds_only_new_batch_work(tmp_path):
    check, body = tmp_path / "check", tmp_path / "body"
    check.write_text(f"#!/bin/sh\n. {body}\n")
    check.chmod(0o755)
    body.write_text("echo fine; echo '/scratch is not mounted.' >&2; exit 1\n")
    options = f'options = {{\n "health_check.program" = "{check}"\n "health_check.interval" = "1s"\n "health_check.timeout" = "1s"\n}}\n'
    with Cluster() as cluster:
        agent = cluster.ready(client=options)
        batch = run(agent, job("batch", "raw_exec", shell("true")))
        running(agent, run(agent, job("service", "raw_exec", shell("exec sleep 1000"), kind="service")))
        repair = {"Name": "g", "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": shell("true")}]}
        agent.api().put("/v1/jobs", {"Job": {"ID": "repair", "Type": "sysbatch", "TaskGroups": [repair]}})
        agent.api().wait_allocs("repair", lambda allocs: allocs[0]["ClientStatus"] == "complete")
        until("the reason", lambda: "fails: /scratch is not mounted" in problems(agent))
        body.write_text("echo waiting for NFS; exec sleep 1000\n")
        until("the hang", lambda: "has not ended within 1s, after: waiting for NFS" in problems(agent))
        assert agent.api().get(f"/v1/job/{batch}/allocations") == []
        assert "health check" in agent.cli("job", "status", "-explain", batch).stdout
        body.write_text("true\n")
        agent.api().wait_allocs(batch, lambda allocs: allocs[0]["ClientStatus"] == "complete")
        assert not problems(agent)


def test_every_view_has_the_peak_memory_of_all_processes(tmp_path):
    # Each worker holds its memory until all have theirs. One of them has its part in /dev/shm.
    script = f"""import os, multiprocessing
all_there = multiprocessing.Barrier(8)
is_first = all([os.fork() for _ in range(3)])
data = b'x' * ((1 if is_first else 50) << 20)
with open('/dev/shm/{os.getpid()}-peak', 'ab') as shared:
    shared.writelines([data] * 49 if is_first else [])
all_there.wait()
try:
    while True: os.wait()
except ChildProcessError: pass
if is_first: os.unlink(shared.name)
"""
    command = ("--", "/usr/bin/python3", "-c", script)
    with own_cgroups() as name, Cluster() as cluster:
        agent = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        until("the cluster to accept submissions", lambda: agent.api().get("/v1/submitter")["Nodes"][0]["HasItemOptions"])
        submitted = submit(agent, "-here", "-memory", "1G", *command, cwd=tmp_path).stdout.strip()
        agent.cli("job", "wait", submitted)
        (task,) = until("the usage", lambda: [one for one in agent.api().get("/v1/usage/tasks")["Tasks"] or [] if one["Completions"]])
        number = str(agent.api().get("/v1/submissions")[0]["Number"])
        peaks_mb = {
            "job items": agent.api().get(f"/v1/job/{submitted}/items")["Items"][0]["PeakMemoryBytes"] >> 20,
            "job usage": task["PeakMemoryBytes"] >> 20,
            "chart": max(agent.api().get(f"/v1/usage/job/{submitted}")["Total"]["MemoryBytes"]) >> 20,
            "job runs": re.search(r"([\d.]+) MiB", agent.cli("job", "runs", "-since", "1h").stdout)[1],
            "sacct": int(agent.cli("slurm", "sacct", "-nP", "-j", number, "-o", "MaxRSS").stdout.split()[-1].rstrip("K")) >> 10,
            "seff": re.search(r"Memory Utilized: ([\d.]+) MB", agent.cli("slurm", "seff", number).stdout)[1],
        }
        assert all(400 <= float(mb) <= 440 for mb in peaks_mb.values()), peaks_mb
        assert task["SuggestedMemoryMB"] < 1024
        assert submit(agent, "-here", "-wait", "-memory", f"{task['SuggestedMemoryMB']}M", *command, cwd=tmp_path).returncode == 0


def test_a_deleted_scratch_file_is_not_the_peak(tmp_path):
    with own_cgroups() as name, Cluster() as cluster:
        agent = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        command = "head -c 200M /dev/zero > scratch; until test -e go; do sleep 0.1; done; rm scratch"
        submitted = submit(agent, "-here", "-memory", "1G", command, cwd=tmp_path).stdout.strip()
        until("the file", lambda: (tmp_path / "scratch").exists() and (tmp_path / "scratch").stat().st_size == 200 << 20)
        written = time.time_ns()
        until("a later reading", lambda: agent.api().get("/v1/usage/tasks")["Tasks"][0]["LastTime"] > written)
        (tmp_path / "go").touch()
        agent.cli("job", "wait", submitted)
        assert agent.api().get(f"/v1/job/{submitted}/items")["Items"][0]["PeakMemoryBytes"] < 50 << 20
