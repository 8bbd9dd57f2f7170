#!/usr/bin/env python3
"""Measures the README's figures side by side with Nomad and etcd in one run, prints them as a table, and draws their chart.

usage: sudo bench/headline.py [--binary PATH] [--nomad PATH] [--seconds N] [--only NAME[,NAME]] [--chart FILE]
It needs the release build, Debian's etcd-server, and the Nomad of tools/install_nomad. It runs in private namespaces, and takes about twelve
minutes on an otherwise idle machine.
"""

import argparse
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from headline_chart import Figure, chart, table

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e" / "stress"))
from sandbox import NO_CLOUD, call, isolate, remove_cgroups, until  # type: ignore[import-not-found]  # noqa: E402

CLIENTS = 64
PLACED_JOBS, PLACED_COUNT = 500, 10
STARTS = 11
IDLE_TASKS = 40
BACKLOG = 1000
FAILOVERS = 5
OUTAGES = 3
WAIT_SECONDS = 300
HTTP_PORT = 5046
CGROUP = "headline.slice"
Options = argparse.Namespace


def results(*command: object) -> list[dict[str, Any]]:
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{command} failed:\n{(done.stdout + done.stderr)[-2000:]}")
    return [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]


def api(path: str, body: object = None) -> Any:  # noqa: ANN401
    return call(HTTP_PORT, "GET" if body is None else "PUT", f"/v1/{path}", body, WAIT_SECONDS, {"X-Nomad-Token": ""}).json()


def wait(what: str, condition: Callable[[], object]) -> None:
    if not until(condition, WAIT_SECONDS):
        sys.exit(f"waited in vain for {what}")


@contextmanager
def cluster(program: str, servers: int) -> Iterator[subprocess.Popen[bytes]]:
    """Runs durable servers and one node, each as its own process, and yields the node."""
    work = Path(tempfile.mkdtemp(dir="."))
    peers = json.dumps([f"127.0.0.1:{HTTP_PORT + 10 * number + 2}" for number in range(servers)])
    server = f'server {{\n enabled = true\n bootstrap_expect = {servers}\n heartbeat_grace = "10m"\n server_join {{\n retry_join = {peers}\n}}\n}}\n'
    node = (f'client {{\n enabled = true\n servers = ["127.0.0.1:{HTTP_PORT + 1}"]\n network_interface = "lo"\n cpu_total_compute = 10000000\n'
            f' memory_total_mb = 10000000\n cgroup_parent = "{CGROUP}"\n options = {{\n {NO_CLOUD}\n}}\n}}\n'
            'plugin "raw_exec" {\n config {\n enabled = true\n}\n}\n')

    def start(number: int, role: str) -> subprocess.Popen[bytes]:
        port, config = HTTP_PORT + 10 * number, work / f"{number}.hcl"
        config.write_text(f'name = "a{number}"\ndata_dir = "{work.resolve()}/{number}"\nbind_addr = "127.0.0.1"\ndisable_update_check = true\n'
                          f"ports {{\n http = {port}\n rpc = {port + 1}\n serf = {port + 2}\n}}\nlimits {{\n http_max_conns_per_client = 0\n}}\n"
                          f'advertise {{\n http = "127.0.0.1"\n rpc = "127.0.0.1"\n serf = "127.0.0.1"\n}}\n{role}')
        with (work / f"{number}.log").open("wb") as log:
            return subprocess.Popen([program, "agent", "-config", config], stdout=log, stderr=log)

    agents = [start(number, server) for number in range(servers)]
    try:
        wait("a signing key", lambda: (call(HTTP_PORT, "GET", "/.well-known/jwks.json").json() or {}).get("keys"))
        agents.append(start(servers, node))
        wait("the node", lambda: [n for n in api("nodes") or [] if n["Status"] == "ready" and n["Drivers"].get("raw_exec", {}).get("Healthy")])
        yield agents[-1]
    finally:
        # This reaches only the processes of the private PID namespace, including the tasks.
        assert os.getppid() == 1
        os.kill(-1, signal.SIGKILL)
        for agent in agents:
            agent.wait()


def version(program: str) -> str:
    flag = "--version" if program == "etcd" else "version"
    lines = subprocess.run([program, flag], capture_output=True, text=True, check=True).stdout.splitlines()
    # The first line of nomad-lite names the version of Nomad that it is compatible with.
    return next((line for line in lines if line.startswith("nomad-lite")), lines[0])


def register(name: str, count: int, *command: str) -> None:
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": command[0], "args": command[1:]}, "Resources": {"CPU": 10, "MemoryMB": 16},
            "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}}
    group = {"Name": "g", "Count": count, "EphemeralDisk": {"SizeMB": 10}, "Tasks": [task]}
    response = call(HTTP_PORT, "PUT", "/v1/jobs", {"Job": {"ID": name, "Type": "batch", "TaskGroups": [group]}}, headers={"X-Nomad-Token": ""})
    if not response.ok:
        sys.exit(f"job {name} was rejected: {response.status} {response.text()}")


def placements(program: str) -> float:
    with cluster(program, 3) as node:
        # A stopped process keeps its registration, and takes no CPU time from the servers.
        node.send_signal(signal.SIGSTOP)
        begun = time.monotonic()
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda number: register(f"j{number}", PLACED_COUNT, "/bin/true"), range(PLACED_JOBS)))
        wait("the evaluations", lambda: api("evaluations?status=pending&per_page=1") == [])
        seconds = time.monotonic() - begun
        if (placed := len(api("allocations?task_states=false"))) != PLACED_JOBS * PLACED_COUNT:
            sys.exit(f"{program} placed only {placed} allocations")
        return placed / seconds


def start_time(program: str) -> float:
    with cluster(program, 1):
        times = []
        for number in range(STARTS):
            pipe = Path(tempfile.mkdtemp(dir=".")).resolve() / "started"
            os.mkfifo(pipe)
            begun = time.monotonic()
            register(f"j{number}", 1, "/bin/sh", "-c", f"echo > {pipe}")
            pipe.read_bytes()
            times.append(time.monotonic() - begun)
            wait("the job's end", lambda: {alloc["ClientStatus"] for alloc in api("allocations")} == {"complete"})
        return statistics.median(times) * 1000


def memory_per_task(program: str) -> float:
    def overhead_kb(jobs: int) -> int:
        wait("the tasks", lambda: [alloc["ClientStatus"] for alloc in api("allocations")] == ["running"] * jobs)
        total = 0
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(FileNotFoundError, ProcessLookupError):
                if int(process.name) not in (1, os.getpid()) and (process / "comm").read_text() != "sleep\n":
                    # The proportional set size counts shared pages once.
                    total += sum(int(line.split()[1]) for line in (process / "smaps_rollup").read_text().splitlines() if line.startswith("Pss:"))
        return total

    with cluster(program, 1):
        register("first", 1, "/bin/sleep", "3600")
        before = overhead_kb(1)
        register("others", IDLE_TASKS, "/bin/sleep", "3600")
        return (overhead_kb(1 + IDLE_TASKS) - before) / IDLE_TASKS / 1000


def backlog(program: str) -> float:
    return float(results(sys.executable, ROOT / "bench/queue_bench.py", program, "--sizes", BACKLOG)[-1]["server_cpu_ms_per_job"])


def consensus(options: Options, what: str) -> dict[str, dict[str, Any]]:
    lines = results(options.bench, what, "--binary", options.binary, "--nomad", options.nomad, "--clients", CLIENTS, "--seconds", options.seconds)
    return {line["who"]: line for line in lines if line["bench"] == "beside"}


def writes(options: Options) -> list[Figure]:
    rates = consensus(options, "beside")
    names = {"nomad-lite, all servers": "nomad-lite", "nomad-lite, the leader alone": "nomad-lite, to the leader", "etcd, all servers": "etcd",
             "Nomad, all servers": "Nomad"}
    print("Writes included a snapshot:", ", ".join(name for who, name in names.items() if rates[who]["snapshot"]) or "none", file=sys.stderr)
    return [Figure("Durable writes", "per second", True, {name: rates[who]["per_second"] for who, name in names.items()}),
            Figure("Write latency (p99)", "ms", False, {name: rates[who]["p99_ms"] for who, name in names.items()})]


def registrations(options: Options) -> list[Figure]:
    rates = consensus(options, "register")
    return [Figure("Job registrations", "per second", True, {who.split(",")[0]: rate["per_second"] for who, rate in rates.items()})]


def failover(options: Options) -> list[Figure]:
    def median_ms(program: str) -> float:
        return float(results(options.bench, "failover", "--binary", program, "--rounds", FAILOVERS)[-1]["p50_ms"])
    return both("From a killed leader to the next write", "ms", False, median_ms)(options)


def outage(program: str) -> float:
    samples = results(sys.executable, ROOT / "bench/failover_bench.py", program, "--cases", "follower", "--rounds", OUTAGES)
    return statistics.median(float(sample["seconds_without_answer"]) for sample in samples)


def both(title: str, unit: str, more_is_better: bool, measure: Callable[[str], float]) -> Callable[[Options], list[Figure]]:
    return lambda options: [Figure(title, unit, more_is_better, {"nomad-lite": measure(options.binary), "Nomad": measure(options.nomad)})]


PARTS = {
    "writes": writes,
    "registrations": registrations,
    "placements": both("Placements through the log", "per second", True, placements),
    "start": both("From submission to a running process", "ms", False, start_time),
    "backlog": both(f"Server CPU per job, with {BACKLOG:,} waiting", "ms", False, backlog),
    "failover": failover,
    "outage": both("From a dead machine to the site's next answer", "s", False, outage),
    "memory": both("Memory per idle task", "MB", False, memory_per_task),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", type=os.path.abspath, default=str(ROOT / "build/release/bin/nomad-lite"))
    parser.add_argument("--bench", type=os.path.abspath, default=str(ROOT / "build/release/bin/consensus_bench"))
    parser.add_argument("--nomad", type=os.path.abspath, default=str(ROOT / "build/nomad/bin/nomad"))
    parser.add_argument("--seconds", type=int, default=40, help="the length of each measurement of writes and registrations")
    parser.add_argument("--only", default=",".join(PARTS))
    parser.add_argument("--chart", type=os.path.abspath, help="the SVG file to write")
    options = parser.parse_args()
    if unknown := set(options.only.split(",")) - set(PARTS):
        parser.error(f"unknown part {', '.join(sorted(unknown))}; there are {', '.join(PARTS)}")
    work = Path(os.environ.get("NL_SANDBOX_FOLDER") or tempfile.mkdtemp(prefix="nomad-lite-headline-", dir="/var/tmp"))
    isolate(work)
    print(f"{os.cpu_count()} cores; {'; '.join(version(program) for program in (options.binary, options.nomad, 'etcd'))}\n", flush=True)
    figures: list[Figure] = []
    begun = time.monotonic()
    try:
        for part in options.only.split(","):
            figures += PARTS[part](options)
            print(f"Measured {part} after {time.monotonic() - begun:.0f} s: {figures[-1].values}", file=sys.stderr)
    finally:
        remove_cgroups(CGROUP)
        # A killed node leaves the file systems of its secrets mounted.
        mounts = [line.split()[1] for line in Path("/proc/mounts").read_text().splitlines() if f" {work}/" in line]
        subprocess.run(["umount", "--lazy", "--quiet", *reversed(mounts)], check=False, capture_output=True)
        subprocess.run(["rm", "-rf", "--one-file-system", work], check=False)
    print(table(figures))
    if options.chart:
        Path(options.chart).write_text(chart(figures))


if __name__ == "__main__":
    main()
