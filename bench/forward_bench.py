#!/usr/bin/env python3
"""Compares `pg_dump` through `port-forward`, through `ssh -L` and directly, and reports the peak memory of the forwarder and the agent.

usage: forward_bench.py [BINARY] [--megabytes N] [--rounds N]
It needs root, PostgreSQL and an sshd, which NL_SSHD may name. Everything runs on loopback, with the agent's API in plain HTTP.
"""
import argparse
import glob
import os
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
parser = argparse.ArgumentParser()
parser.add_argument("binary", nargs="?", default=ROOT / "build/release/static/nomad-lite")
parser.add_argument("--megabytes", type=int, default=1000)
parser.add_argument("--rounds", type=int, default=3)
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The imports below read it.
from driver_support import job, run, start_agent  # type: ignore[import-not-found]  # noqa: E402
from forwarding import forward, peak_memory_mib  # type: ignore[import-not-found]  # noqa: E402
from harness import Cluster, free_port, until  # type: ignore[import-not-found]  # noqa: E402

PROGRAMS = max(glob.glob("/usr/lib/postgresql/*/bin"))
SSHD = shutil.which(os.environ.get("NL_SSHD", "/usr/sbin/sshd")) or sys.exit("no sshd: install openssh-server, or set NL_SSHD")
ROW_BYTES = 10_000


def client(program: str, port: int) -> list[str]:
    return [f"{PROGRAMS}/{program}", "-h", "127.0.0.1", "-p", str(port), "-U", "app", "-d", "postgres"]


def await_database(port: int) -> None:
    until("the database", lambda: subprocess.run(client("pg_isready", port), capture_output=True, check=False).returncode == 0)


def measure(name: str, port: int) -> None:
    await_database(port)
    rates = []
    for _ in range(args.rounds):
        began = time.monotonic()
        counted = subprocess.run(["bash", "-o", "pipefail", "-c", '"$@" | wc -c', "dump", *client("pg_dump", port)], capture_output=True, check=True)
        assert int(counted.stdout) >= args.megabytes * 1_000_000
        rates.append(int(counted.stdout) / 1e6 / (time.monotonic() - began))
    print(f"{name}: {statistics.median(rates):.0f} MB/s", flush=True)


with Cluster() as cluster:
    os.chmod(cluster.folder, 0o755)
    agent, database, ssh_port, tunnel = start_agent(cluster), free_port(), free_port(), free_port()
    script = f"{PROGRAMS}/initdb -N -U app local/db && exec {PROGRAMS}/postgres -D local/db -h 127.0.0.1 -p {database} -k ''"
    run(agent, job("db", "raw_exec", {"command": "/bin/sh", "args": ["-c", script]}, "service", "nobody", Resources={"CPU": 500, "MemoryMB": 1024}))
    await_database(database)
    rows = args.megabytes * 1_000_000 // ROW_BYTES
    fill = f"create unlogged table t as select repeat(md5(n::text), {ROW_BYTES // 32 + 1}) from generate_series(1, {rows}) n"
    subprocess.run([*client("psql", database), "-qc", fill], check=True)
    measure("directly", database)

    with forward(agent, "db", f":{database}") as forwarder:
        await_database(forwarder.port)
        processes = {"port-forward": forwarder.process.pid, "the agent": agent.popen.pid}
        before = {name: peak_memory_mib(pid) for name, pid in processes.items()}
        measure("port-forward", forwarder.port)
        for name, pid in processes.items():
            print(f"  peak memory of {name}: {before[name]} MiB before, {peak_memory_mib(pid)} MiB after")

    key = f"{cluster.folder}/key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    os.makedirs("/run/sshd", exist_ok=True)
    settings = [f"ListenAddress=127.0.0.1:{ssh_port}", f"AuthorizedKeysFile={key}.pub", "StrictModes=no", "UsePAM=no", "PasswordAuthentication=no", "PidFile=none"]
    options = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "ConnectionAttempts=10", "LogLevel=error"]
    with (
        subprocess.Popen([SSHD, "-D", "-f", "/dev/null", "-h", key, *(f"-o{one}" for one in settings)]) as sshd,
        subprocess.Popen(["ssh", "-N", "-F", "none", "-i", key, "-p", str(ssh_port), *(f"-o{one}" for one in options),
                          "-L", f"{tunnel}:127.0.0.1:{database}", "127.0.0.1"]) as ssh,
    ):
        try:
            measure("ssh -L", tunnel)
        finally:
            ssh.terminate()
            sshd.terminate()
