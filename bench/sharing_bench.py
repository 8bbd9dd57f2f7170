#!/usr/bin/env python3
"""Measures what a sweep of `job submit -here` and a site cost each other on one machine. Needs root, busybox-static, and for Docker dockerd.

usage: sharing_bench.py [PROGRAM] [--drivers exec,docker] [--rounds 5] [--items 8] [--seconds 10]

The site is busybox's httpd with the default resources. The sweep has the default limits, so it runs one item on each core. Run the benchmark
on an idle machine with two cores. It prints one JSON line for each driver, with the medians of the rounds:

  sweep_speed_percent   the sweep's speed next to the idle site, as a part of its speed alone
  p99_ms_alone          the site's 99th percentile at 100 requests a second, without a sweep
  p99_ms_with_sweep     the same while an item keeps each core busy
"""
import argparse
import contextlib
import http.client
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("binary", nargs="?", default=ROOT / "build/release/static/nomad-lite")
parser.add_argument("--drivers", default="exec,docker")
parser.add_argument("--rounds", type=int, default=5)
parser.add_argument("--items", type=int, default=8, help="each uses two seconds of CPU time")
parser.add_argument("--seconds", type=float, default=10, help="of each latency measurement")
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The imports below read it.
from engines import IMAGE, RealEngine  # type: ignore[import-not-found]  # noqa: E402
from harness import Agent, Cluster, free_port, until  # type: ignore[import-not-found]  # noqa: E402
from team import own_cgroups  # type: ignore[import-not-found]  # noqa: E402

CORES = len(os.sched_getaffinity(0))
REQUEST_INTERVAL = 0.01
SITE = """job "site" {
  group "site" {
    update { min_healthy_time = "1s" }
    task "site" {
      driver = "%s"
      config {
        %s
        command = "/bin/sh"
        args    = ["-c", "cd $${NOMAD_TASK_DIR}; echo hello > index.html; exec %s httpd -f -p 127.0.0.1:%d"]
      }
    }
  }
}
"""


def request_seconds(port: int) -> float:
    began = time.perf_counter()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)) as connection:
        connection.request("GET", "/")
        if connection.getresponse().read() != b"hello\n":
            raise SystemExit("sharing_bench: the site sent another page")
    return time.perf_counter() - began


def p99_ms(port: int) -> float:
    times = []
    for _ in range(max(int(args.seconds / REQUEST_INTERVAL), 2)):
        times.append(request_seconds(port))
        time.sleep(max(REQUEST_INTERVAL - times[-1], 0))
    return statistics.quantiles(times, n=100, method="inclusive")[-1] * 1000


def submit(agent: Agent, items: int, *arguments: str) -> str:
    command = [os.environ["NOMAD_LITE"], "job", "submit", "-address", "http://" + agent.addresses()["http"], "-here", "-each-line", "-", *arguments]
    return subprocess.run(command, input="x\n" * items, capture_output=True, text=True, check=True).stdout.strip()


def sweep_seconds(agent: Agent) -> float:
    began = time.perf_counter()
    submit(agent, args.items, "-wait", "--", "perl", "-MTime::HiRes=clock", "-e", "1 while clock() < 2")
    return time.perf_counter() - began


def wait_running(agent: Agent, job: str, count: int) -> None:
    path = f"/v1/job/{job}/allocations"
    agent.api().wait(f"{count} running of {job}", path, lambda allocs: sum(one["ClientStatus"] == "running" for one in allocs) == count)


def measure_round(agent: Agent, driver: str) -> dict[str, float]:
    alone = sweep_seconds(agent)
    port = free_port()
    options, busybox = (f'image = "{IMAGE}"\nnetwork_mode = "host"', "busybox") if driver == "docker" else ("", shutil.which("busybox"))
    agent.cli("job", "run", "-", input=SITE % (driver, options, busybox, port))
    until("the site", lambda: request_seconds(port))
    figures = {"sweep_speed_percent": 100 * alone / sweep_seconds(agent), "p99_ms_alone": p99_ms(port)}
    sweep = submit(agent, CORES, "--", "perl", "-e", "1 while 1")
    wait_running(agent, sweep, CORES)
    figures["p99_ms_with_sweep"] = p99_ms(port)
    for job in (sweep, "site"):
        agent.cli("job", "stop", job)
        wait_running(agent, job, 0)
    return figures


def measure(driver: str) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        settings = ""
        if driver == "docker":
            engine = RealEngine("docker", stack.enter_context(tempfile.TemporaryDirectory()))
            # Docker leaves the host's network namespace mounted there.
            stack.callback(subprocess.run, ["umount", "--quiet", f"{engine.folder}/exec/netns/default"], check=False)
            stack.callback(engine.stop)
            engine.load_image()
            settings = f'plugin "docker" {{\n config {{\n endpoint = "unix://{engine.socket}"\n}}\n}}\n'
        cgroups = stack.enter_context(own_cgroups())
        agent = stack.enter_context(Cluster()).ready(settings, f'cgroup_parent = "{cgroups}.slice"\n')
        rounds = [measure_round(agent, driver) for _ in range(args.rounds)]
    return {name: round(statistics.median(one[name] for one in rounds), 1) for name in rounds[0]}


if __name__ == "__main__":
    for name in args.drivers.split(","):
        print(json.dumps({"driver": name, "cores": CORES} | measure(name)), flush=True)
