#!/usr/bin/env python3
"""Measures the run time of `version`, and the memory of an idle agent that is both server and node.

usage: start_bench.py [BINARY] [--rounds R] [--against BINARY]
With --against, it only compares `version` of both programs, and prints the medians of R alternating rounds.
Memory is the RSS, including the executable's pages. It is sampled when the node is ready, and after 15 idle seconds.
"""
import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
parser = argparse.ArgumentParser()
parser.add_argument("binary", nargs="?", default=ROOT / "build/release/static/nomad-lite")
parser.add_argument("--rounds", type=int, default=3)
parser.add_argument("--against", metavar="BINARY")
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The import below reads it.
from harness import BINARY, Cluster  # type: ignore[import-not-found]  # noqa: E402

VERSION_RUNS = 15
COMPARED_RUNS = 100
IDLE_S = 15


def version_ms() -> float:
    start = time.perf_counter()
    subprocess.run([BINARY, "version"], stdout=subprocess.DEVNULL, check=True)
    return (time.perf_counter() - start) * 1000


def version_costs(program: str) -> dict[str, float]:
    quiet = [(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)]
    start = time.perf_counter()
    _, _, usage = os.wait4(os.posix_spawn(program, [program, "version"], {}, file_actions=quiet), 0)
    return {"version_ms": (time.perf_counter() - start) * 1000, "cpu_ms": (usage.ru_utime + usage.ru_stime) * 1000, "page_faults": usage.ru_minflt}


def medians(rows: list[dict[str, float]]) -> dict[str, float]:
    return {key: round(statistics.median(row[key] for row in rows), 2) for key in rows[0]}


def compare(programs: list[str]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        # The cost of a page fault depends on how the file got into the page cache, so both get there in the same way.
        copies = [shutil.copy(program, f"{folder}/{number}") for number, program in enumerate(programs)]
        rounds = [[medians([version_costs(copy) for _ in range(COMPARED_RUNS)]) for copy in copies] for _ in range(args.rounds)]
    for number, program in enumerate(programs):
        print(json.dumps({"program": program, **medians([one[number] for one in rounds])}))


def resident_mb(pid: int) -> float:
    return int(re.findall(r"VmRSS:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


if args.against:
    compare([str(args.binary), args.against])
    sys.exit()
times = [version_ms() for _ in range(VERSION_RUNS)]
ready = []
for _ in range(args.rounds):
    with Cluster() as cluster:
        ready.append(resident_mb(cluster.ready().popen.pid))
with Cluster() as cluster:
    agent = cluster.ready()
    time.sleep(IDLE_S)
    idle = resident_mb(agent.popen.pid)
print(json.dumps({"version_ms": round(statistics.median(times), 1), "ready_mb": round(statistics.median(ready), 1), "idle_mb": round(idle, 1)}))
print(f"version: median {statistics.median(times):.1f} ms, best {min(times):.1f}. Agent: {min(ready):.1f} to {max(ready):.1f} MB when ready, {idle:.1f} MB idle")
