#!/usr/bin/env python3
"""Saves a large state from one server and restores it, through a follower, into three new ones.

usage: snapshot_bench.py [BINARY] [--mib N]
The state consists of variables, which are encrypted and so do not compress. It prints the time of each command and the peak resident memory of every
process. It needs about 5 times the state's size in memory, and 14 times on the disk of the temporary directory.
"""
import argparse
import concurrent.futures
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "tests" / "e2e"))
parser = argparse.ArgumentParser()
parser.add_argument("binary", nargs="?", default=HERE.parent / "build" / "release" / "bin" / "nomad-lite")
parser.add_argument("--mib", type=int, default=1024)
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The import below reads it.
from harness import BINARY, Agent, Cluster  # type: ignore[import-not-found]  # noqa: E402

VALUE_BYTES = 60_000
VARIABLES = (args.mib << 20) // VALUE_BYTES


def memory_mib(server: Agent, field: str) -> int:
    found = re.search(rf"{field}:\s+(\d+)", Path(f"/proc/{server.popen.pid}/status").read_text())
    assert found
    return int(found[1]) >> 10


def run_timed(server: Agent, command: str, file: Path) -> None:
    start = time.monotonic()
    process = subprocess.Popen([BINARY, "operator", "snapshot", command, f"-address=http://{server.addresses()['http']}", file])
    _, status, usage = os.wait4(process.pid, 0)
    assert status == 0
    print(f"{command}: {time.monotonic() - start:.1f} s, command peak {usage.ru_maxrss >> 10} MiB, file {file.stat().st_size >> 20} MiB", flush=True)


def save(file: Path) -> None:
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1)
        api = server.api()
        api.wait_leader()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: api.put(f"/v1/var/v{n}", {"Items": {"k": "x" * VALUE_BYTES}}) and None, range(VARIABLES)))
        before = memory_mib(server, "VmRSS")
        Path(f"/proc/{server.popen.pid}/clear_refs").write_text("5")  # Resets the peak.
        run_timed(server, "save", file)
        print(f"server: {before} MiB before, peak {memory_mib(server, 'VmHWM')} MiB")


def restore(file: Path) -> None:
    with Cluster() as cluster:
        # Three servers and their disk traffic share one machine.
        cluster.start_servers(3, lambda _: "raft_multiplier = 5")
        leader = cluster.leader()
        run_timed(next(server for server in cluster.servers if server is not leader), "restore", file)
        for server in cluster.servers:
            server.api().wait("the last variable", f"/v1/var/v{VARIABLES - 1}?stale", lambda found: found, deadline=600)
            print(f"{'leader' if server is leader else 'follower'}: peak {memory_mib(server, 'VmHWM')} MiB")


with tempfile.TemporaryDirectory() as directory:
    save(Path(directory) / "bench.snap")
    restore(Path(directory) / "bench.snap")
