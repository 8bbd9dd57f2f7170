#!/usr/bin/env python3
"""Measures the CPU cost of tracing, metrics and log forwarding on an agent that starts and runs many allocations.

usage: observing_bench.py [BINARY] [--allocs N] [--rounds N] [--seconds S] [--only NAME,NAME]
The tasks use the mock driver and cost nothing themselves, so the relative overhead is an upper bound. Each writes a line every 10 seconds.
Per-task metrics are scraped every 15 seconds. The script itself receives the traces and logs.
The variants alternate, and their medians are compared. Startup cost is relative to an agent with all three disabled, and steady-state cost is
relative to the machine's capacity.
"""
import argparse
import contextlib
import http.server
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "tests", "e2e"))
from harness import stop_leftovers  # type: ignore[import-not-found]  # noqa: E402

parser = argparse.ArgumentParser()
parser.add_argument("binary", nargs="?", default=os.path.join(HERE, "..", "build", "release", "bin", "nomad-lite"))
parser.add_argument("--allocs", type=int, default=10_000)
parser.add_argument("--rounds", type=int, default=3)
parser.add_argument("--seconds", type=int, default=15)
parser.add_argument("--only", default="")
args = parser.parse_args()
JOBS = 10
SCRAPE_EVERY = 15
LINE = "127.0.0.1 - GET /index.html 200 5123 a line of a task, as long as lines of logs are\n"


class Taker(http.server.BaseHTTPRequestHandler):
    """Accepts all traces and logs."""
    protocol_version = "HTTP/1.1"
    taken = 0

    def do_POST(self) -> None:
        Taker.taken += len(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


taker = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Taker)
threading.Thread(target=taker.serve_forever, daemon=True).start()
URL = f"http://127.0.0.1:{taker.server_port}"
TRACES = f'  traces {{\n    endpoint = "{URL}"\n  }}\n'
METRICS = "  publish_allocation_metrics = true\n"
LOGS = f'  logs {{\n    forward "bench" {{\n      type    = "loki"\n      address = "{URL}"\n    }}\n  }}\n'
# Each variant has its telemetry settings, its client settings, and whether metrics are scraped.
VARIANTS = {
    "nothing": ("", "", False),
    "traces": (TRACES, "", False),
    "metrics": (METRICS, "", True),
    "logs": ("", LOGS, False),
    "all of it": (TRACES + METRICS, LOGS, True),
}


def call(address: str, path: str, body: object = None) -> bytes:
    request = urllib.request.Request(f"http://{address}{path}", data=None if body is None else json.dumps(body).encode(), method="GET" if body is None else "PUT")
    with urllib.request.urlopen(request, timeout=60) as answer:
        return bytes(answer.read())


def wait_for[T](look: Callable[[], T], seconds: float = 600) -> T:
    last = time.monotonic() + seconds
    while time.monotonic() < last:
        with contextlib.suppress(OSError, ValueError, urllib.error.URLError):
            if found := look():
                return found
        time.sleep(0.1)
    raise SystemExit("gave up waiting")


def job(number: int) -> dict[str, object]:
    config = {"run_for": "1h", "stdout_string": LINE, "stdout_repeat": 1000, "stdout_repeat_duration": "10s"}
    task = {"Name": "t", "Driver": "mock_driver", "Config": config, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}, "Resources": {"CPU": 1, "MemoryMB": 10}}
    group = {"Name": "g", "Count": args.allocs // JOBS, "EphemeralDisk": {"SizeMB": 10}, "Tasks": [task]}
    return {"Job": {"ID": f"job{number}", "Name": f"job{number}", "Type": "batch", "Datacenters": ["*"], "TaskGroups": [group]}}


def cpu_seconds(pid: int) -> float:
    """Returns the CPU time of all live threads. The agent's threads never exit."""
    total = 0
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{thread}/schedstat", encoding="utf-8") as f:
            total += int(f.read().split()[0])
    return total / 1e9


def start_and_run(pid: int, api: str, scrapes: bool) -> tuple[float, float]:
    """Returns the CPU time to start all allocations, and the share of the machine used afterwards."""
    def scrape(since: float) -> float:
        if scrapes and time.monotonic() - since >= SCRAPE_EVERY:
            call(api, "/v1/metrics?format=prometheus")
            return time.monotonic()
        return since
    before, scraped = cpu_seconds(pid), time.monotonic()
    for number in range(JOBS):
        call(api, "/v1/jobs", job(number))

    def all_run() -> bool:
        nonlocal scraped
        scraped = scrape(scraped)
        return sum(int(one["JobSummary"]["Summary"]["g"]["Running"]) for one in json.loads(call(api, "/v1/jobs"))) >= int(args.allocs)
    wait_for(all_run)
    starting = cpu_seconds(pid) - before
    if scrapes:
        # A node with many tasks collects their statistics infrequently.
        wait_for(lambda: call(api, "/v1/metrics?format=prometheus").count(b"\nnomad_client_allocs_running{") >= args.allocs)
    time.sleep(2)
    before, begun = cpu_seconds(pid), time.monotonic()
    # Scrape at the configured interval.
    scraped = begun - SCRAPE_EVERY
    while (left := begun + args.seconds - time.monotonic()) > 0:
        scraped = scrape(scraped)
        time.sleep(min(0.5, left))
    return starting, 100 * (cpu_seconds(pid) - before) / (time.monotonic() - begun) / (os.cpu_count() or 1)


def measure(telemetry: str, client: str, scrapes: bool) -> tuple[float, float]:
    # Use a tmpfs if possible, because disk activity would add noise.
    folder = tempfile.mkdtemp(prefix="nomad-lite-observing-", dir="/dev/shm" if os.path.isdir("/dev/shm") else None)
    config = os.path.join(folder, "agent.hcl")
    with open(config, "w", encoding="utf-8") as f:
        f.write(f'data_dir = "{folder}/data"\nbind_addr = "127.0.0.1"\nports {{\n  http = 0\n  rpc = 0\n  serf = 0\n}}\ntelemetry {{\n{telemetry}}}\n'
                "server {\n  enabled = true\n  bootstrap_expect = 1\n}\n"
                "client {\n  enabled = true\n  cpu_total_compute = 1000000\n  memory_total_mb = 1000000\n  disk_total_mb = 10000000\n"
                f'  options = {{\n    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"\n  }}\n{client}}}\n')
    with open(os.path.join(folder, "log"), "w", encoding="utf-8") as log:
        agent = subprocess.Popen([args.binary, "agent", "-config", config], stdout=log, stderr=log)

    def address() -> str:
        with open(f"{folder}/data/addresses.json", encoding="utf-8") as told:
            return str(json.load(told)["http"])
    try:
        api = wait_for(address, 60)
        wait_for(lambda: [n for n in json.loads(call(api, "/v1/nodes")) if n["Status"] == "ready"], 60)
        return start_and_run(agent.pid, api, scrapes)
    finally:
        agent.kill()
        agent.wait(60)
        stop_leftovers(folder)
        shutil.rmtree(folder, ignore_errors=True)


wanted = {name: variant for name, variant in VARIANTS.items() if not args.only or name in ("nothing", *args.only.split(","))}
results: dict[str, list[tuple[float, float]]] = {name: [] for name in wanted}
for _ in range(args.rounds):
    for name, variant in wanted.items():
        results[name].append(measure(*variant))
middle = {name: [statistics.median(column) for column in zip(*rows, strict=True)] for name, rows in results.items()}
least = middle["nothing"]
print(f"{args.allocs} allocations, each with a line every 10 s; medians of {args.rounds} rounds, with the range in brackets")
print(f"{'enabled':<12}{'CPU seconds to start them':>38}{'more':>8}{'% of the machine while they run':>42}{'more':>8}")
for name, rows in results.items():
    starting, running = zip(*rows, strict=True)
    first = f"{middle[name][0]:.2f} ({min(starting):.2f} to {max(starting):.2f})"
    second = f"{middle[name][1]:.2f} ({min(running):.2f} to {max(running):.2f})"
    print(f"{name:<12}{first:>38}{100 * (middle[name][0] / least[0] - 1):>+7.1f}%{second:>42}{middle[name][1] - least[1]:>+7.2f}%")
