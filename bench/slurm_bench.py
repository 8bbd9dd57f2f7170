#!/usr/bin/env python3
"""Runs the same sbatch and squeue commands on nomad-lite and on Debian's Slurm, one system at a time. Needs root.

usage: slurm_bench.py [PROGRAM] [--systems nomad-lite,slurm-htc,slurm-eager] [--items 500] [--waiting 10000] [--rounds 3]

Each system has one installed machine with all of this machine's cores. Slurm has no accounting, cgroups or authentication.

  slurm-htc     the settings in Slurm's High Throughput Computing Administration Guide, with its example of SchedulerParameters.
                It starts one item on each core about every 20 seconds, so a round of 500 items on two cores takes over an hour.
  slurm-eager   the same, but it schedules without any delay, which suits a small machine better

It prints one JSON line for each system, with the medians of the rounds:

  array_s             from sbatch until the last item of an array of `true` has left the queue
  squeue_ms           squeue with a held array, whose waiting items share one line
  squeue_each_ms      the same with --array, which prints a line for each item
"""
import argparse
import json
import os
import statistics
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("binary", nargs="?", default=ROOT / "build/release/static/nomad-lite")
parser.add_argument("--systems", default="nomad-lite,slurm-htc,slurm-eager")
parser.add_argument("--items", type=int, default=500)
parser.add_argument("--waiting", type=int, default=10_000)
parser.add_argument("--rounds", type=int, default=3)
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The imports below read it.
from slurm_support import WITHOUT_DELAYS, lines_of, real_slurm_lab, sbatch, slurm_lab  # type: ignore[import-not-found]  # noqa: E402
from team import TeamMachine  # type: ignore[import-not-found]  # noqa: E402

HIGH_THROUGHPUT = "PriorityType=priority/basic\nMinJobAge=5\nSlurmctldDebug=error\nSlurmdDebug=error\n"
SCHEDULING = {
    "slurm-htc": "SchedulerParameters=batch_sched_delay=20,bf_continue,bf_interval=300,bf_min_age_reserve=10800,bf_resolution=600,"
                 "bf_yield_interval=1000000,partition_job_depth=500,sched_max_job_start=200,sched_min_interval=2000000",
    "slurm-eager": WITHOUT_DELAYS,
}
SQUEUE_CALLS = 10
ROUND_SECONDS_MAX = 4 * 3600


def seconds_of(lab: TeamMachine, line: str) -> float:
    """The member's shell takes the time, so entering the machine does not count."""
    return float(lab.sh("one", f"set -e; TIMEFORMAT=%R; time {{ {line}; }}", deadline=ROUND_SECONDS_MAX).stderr.splitlines()[-1])


def array_seconds(lab: TeamMachine) -> float:
    # Slurm's own --wait polls ever more slowly, which would count against it.
    elapsed = seconds_of(lab, f"rm -rf out; mkdir out; sbatch -Q -a 1-{args.items} -o out/%a --wrap true; while squeue -h --me | grep -q .; do sleep 0.25; done")
    if len(os.listdir(lab.homes / "one/out")) != args.items:
        raise SystemExit("slurm_bench: not every item has run")
    return elapsed


def squeue_ms(lab: TeamMachine, flags: str) -> float:
    line = f"for _ in {{1..{SQUEUE_CALLS}}}; do squeue {flags} > /dev/null; done"
    return round(statistics.median(seconds_of(lab, line) for _ in range(args.rounds)) * 1000 / SQUEUE_CALLS, 1)


def measure(lab: TeamMachine) -> dict[str, float]:
    array_s = statistics.median(array_seconds(lab) for _ in range(args.rounds))
    sbatch(lab, f"--hold -a 1-{args.waiting} --wrap true")
    if len(lines_of(lab, "squeue -h --array")) != args.waiting:
        raise SystemExit("slurm_bench: squeue does not list every waiting item")
    return {"array_s": round(array_s, 2), "squeue_ms": squeue_ms(lab, ""), "squeue_each_ms": squeue_ms(lab, "--array")}


def main() -> None:
    for system in args.systems.split(","):
        if system == "nomad-lite":
            started = slurm_lab()
        else:
            programs = os.environ.get("NL_SLURM") or subprocess.check_output([ROOT / "tools/install_slurm"], text=True).strip()
            started = real_slurm_lab(programs, HIGH_THROUGHPUT + SCHEDULING[system])
        with started as lab:
            print(json.dumps({"system": system, "items": args.items, "waiting": args.waiting, **measure(lab)}), flush=True)


if __name__ == "__main__":
    main()
