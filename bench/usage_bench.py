#!/usr/bin/env python3
"""Measures the CPU time that recording 100 tasks costs, and how long a node's two-week chart of them takes to load.

usage: usage_bench.py [BINARY] [--tasks N] [--seconds S] [--days D] [--store-bench PATH]
The cost is the run time of the agent's thread `history`. usage_store_bench writes the two weeks.
"""
import argparse
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
parser = argparse.ArgumentParser()
parser.add_argument("binary", nargs="?", default=ROOT / "build/release/static/nomad-lite")
parser.add_argument("--tasks", type=int, default=100)
parser.add_argument("--seconds", type=int, default=120)
parser.add_argument("--days", type=int, default=14)
parser.add_argument("--store-bench", default=shutil.which("usage_store_bench") or ROOT / "build/release/bin/usage_store_bench")
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The imports below read it.
from driver_support import job, run, start_agent, wait_ready  # type: ignore[import-not-found]  # noqa: E402
from harness import Cluster  # type: ignore[import-not-found]  # noqa: E402

# A task is read more often during its first 20 seconds.
WARM_UP_S = 25
CHART_ROUNDS = 5


def recorder_seconds(pid: int) -> float:
    thread = next(one for one in Path(f"/proc/{pid}/task").iterdir() if (one / "comm").read_text() == "history\n")
    return int((thread / "schedstat").read_text().split()[0]) / 1e9


with Cluster() as cluster:
    agent = start_agent(cluster)
    agent.terminate()
    history = Path(agent.data_dir, "client/usage")
    shutil.rmtree(history, ignore_errors=True)
    subprocess.run([args.store_bench, history, "0", str(args.days)], check=True)
    agent.start()
    wait_ready(agent)
    for number in range(args.tasks):
        run(agent, job(f"service-{number}", "raw_exec", {"command": "/bin/sleep", "args": ["10000"]},
                       group={"EphemeralDisk": {"SizeMB": 110}}, Resources={"CPU": 10, "MemoryMB": 10}))
    agent.api().wait("all tasks", "/v1/allocations", lambda allocs: [one["ClientStatus"] for one in allocs] == ["running"] * args.tasks, 120)
    time.sleep(WARM_UP_S)
    before = recorder_seconds(agent.popen.pid)
    time.sleep(args.seconds)
    percent = 100 * (recorder_seconds(agent.popen.pid) - before) / args.seconds

    path = f"/v1/usage/node/{agent.api().get('/v1/nodes')[0]['ID']}?range=14d"
    slowest = 0.0
    for _ in range(CHART_ROUNDS):
        start = time.perf_counter()
        steps = sum(value >= 0 for value in agent.api().get(path)["Total"]["Millicores"])
        slowest = max(slowest, time.perf_counter() - start)

print(f"Recording {args.tasks} tasks: {percent:.3f}% of a core. A chart with {steps} hours: at most {1000 * slowest:.0f} ms")
