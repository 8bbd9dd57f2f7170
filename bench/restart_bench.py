#!/usr/bin/env python3
"""Times `restart` and `docker compose restart` for a project of independent services.

usage: restart_bench.py [BINARY] [--services N] [--rounds R]   (as root, with Docker and micromamba, in the tests' virtual environment)
`restart` waits until every service has stayed healthy for the job's min_healthy_time, which is printed separately.
"""

import argparse
import json
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
parser = argparse.ArgumentParser()
parser.add_argument("binary", nargs="?", default=ROOT / "build/release/static/nomad-lite")
parser.add_argument("--services", type=int, default=20)
parser.add_argument("--rounds", type=int, default=3)
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The import below reads it.
from compose_site import docker_site  # type: ignore[import-not-found]  # noqa: E402


def write_project(directory: Path) -> Path:
    directory.mkdir()
    services = {f"s{number}": {"image": "local/app:1", "restart": "always"} for number in range(args.services)}
    (directory / "compose.yaml").write_text(json.dumps({"services": services}))
    return directory


def median_seconds(restart: Callable[[], object]) -> float:
    times = []
    for _ in range(args.rounds):
        start = time.perf_counter()
        restart()
        times.append(time.perf_counter() - start)
    return round(statistics.median(times), 2)


with tempfile.TemporaryDirectory() as scratch, docker_site("a") as (site, (host,)):
    host.make_image("local/app:1", "app")
    theirs = write_project(Path(scratch, "compose"))
    host.compose(theirs, "up", "-d", "--wait")
    results = {"services": args.services, "compose_s": median_seconds(lambda: host.compose(theirs, "restart"))}
    host.compose(theirs, "stop")
    host.deploy(write_project(Path(scratch, "ours")))
    results["restart_s"] = median_seconds(lambda: site.server.cli("restart", "ours"))
    results["min_healthy_time_s"] = site.server.api("/v1/job/ours")["TaskGroups"][0]["Update"]["MinHealthyTime"] / 1e9
    print(json.dumps(results))
