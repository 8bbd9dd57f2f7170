#!/usr/bin/env python3
"""Times `deploy` and `docker compose up -d --wait` for a project of three chained services, with no change and with one changed variable.

usage: deploy_bench.py [BINARY] [--rounds R]   (as root, with Docker and micromamba, in the tests' virtual environment)
After a change, `deploy` waits for the job's min_healthy_time, which is printed separately.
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
parser.add_argument("--rounds", type=int, default=5)
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The import below reads it.
from compose_site import docker_site  # type: ignore[import-not-found]  # noqa: E402


def write_project(directory: Path, mode: str) -> None:
    """The variable is in the Compose file, because release 0.2.0 ignores a change of .env."""
    services = {
        "web": {"image": "local/app:1", "ports": ["8080"], "depends_on": ["worker"]},
        "worker": {"image": "local/app:1", "environment": {"MODE": mode}, "depends_on": ["db"]},
        "db": {"image": "local/app:1", "volumes": ["data:/data"]},
    }
    (directory / "compose.yaml").write_text(json.dumps({"services": services, "volumes": {"data": {}}}))


def median_seconds(directory: Path, apply: Callable[[Path], object], changes: bool) -> float:
    times = []
    for number in range(args.rounds):
        if changes:
            write_project(directory, f"mode{number}")
        start = time.perf_counter()
        apply(directory)
        times.append(time.perf_counter() - start)
    return round(statistics.median(times), 2)


with tempfile.TemporaryDirectory() as scratch, docker_site("a") as (site, (host,)):
    host.make_image("local/app:1", "app")
    programs: dict[str, Callable[[Path], object]] = {"compose": lambda where: host.compose(where, "up", "-d", "--wait"), "deploy": host.deploy}
    results = {}
    for name, program in programs.items():
        project = Path(scratch, name)
        project.mkdir()
        write_project(project, "first")
        program(project)
        results[name] = {"no_change_s": median_seconds(project, program, False), "changed_variable_s": median_seconds(project, program, True)}
    job = site.server.api("/v1/job/deploy")
    if job["Version"] != args.rounds:
        sys.exit(f"{args.rounds} changes made {job['Version']} versions, so the times are not those of a change")
    results["deploy"]["min_healthy_time_s"] = job["TaskGroups"][0]["Update"]["MinHealthyTime"] / 1e9
    print(json.dumps(results))
