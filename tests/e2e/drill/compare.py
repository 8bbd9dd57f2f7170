#!/usr/bin/env python3
"""Runs one seed of the drill on two programs, and lists the steps at which the newer one differs for the worse. It then exits with 1.

The variables NL_DRILL_* apply to both runs. No command is interrupted, because the result of that depends on timing.
"""

import argparse
import itertools
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

# Shorter commands often take twice as long by chance.
SECONDS_MIN = 5


def differences(old, new):
    """Compares two records of one step, which runner.py writes."""
    for before, after in zip(old["commands"], new["commands"], strict=False):
        if before["code"] != after["code"]:
            yield f"`{after['words']}` exits with {after['code']} instead of {before['code']}"
            # The later commands may be different ones.
            break
        if after["seconds"] > max(2 * before["seconds"], SECONDS_MIN):
            yield f"`{after['words']}` takes {after['seconds']:.0f} s instead of {before['seconds']:.0f} s"
    for name, count in new["counts"].items():
        if count > old["counts"].get(name, 0):
            yield f"{name}: {count} instead of {old['counts'].get(name, 0)}"
    for rule, details in new["violations"].items():
        if rule not in old["violations"]:
            yield f"{rule}: {details}"


def report(old_steps, new_steps):
    for number, (old, new) in enumerate(itertools.zip_longest(old_steps, new_steps), 1):
        lines = differences(old, new) if old and new else [f"not compared, because the {'newer' if old else 'older'} run had ended"]
        yield from (f"{number} {(old or new)['name']}: {line}" for line in lines)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("older", type=Path)
    parser.add_argument("newer", type=Path)
    parser.add_argument("seed")
    options = parser.parse_args()
    directory, runs = Path(tempfile.mkdtemp(prefix="nomad-lite-comparison-")), {}
    print(f"The logs are in {directory}.", flush=True)
    # Both run at once, so that they meet the same load.
    for name in ("older", "newer"):
        record = directory / f"{name}.json"
        variables = {"NOMAD_LITE": vars(options)[name].resolve(), "NL_DRILL_SEEDS": options.seed, "NL_DRILL_RECORD": record, "NL_DRILL_INTERRUPTIONS": "0"}
        test = f"{Path(__file__).with_name('test_drill.py')}::test_the_drill"
        with open(record.with_suffix(".log"), "wb") as log:
            command = [sys.executable, "-m", "pytest", "-s", "-rs", "-p", "no:cacheprovider", f"--basetemp={directory / name}", test]
            runs[record] = subprocess.Popen(command, env=os.environ | variables, stdout=log, stderr=log)
    for run in runs.values():
        run.wait()
    for record in runs:
        if not (record.exists() and json.loads(record.read_text())["steps"]):
            sys.exit(f"The {record.stem} program took no step; see {record.with_suffix('.log')}.")
    old, new = (json.loads(record.read_text()) for record in runs)
    lines = list(report(old["steps"], new["steps"]))
    if not (old["is_complete"] or new["is_complete"]):
        lines.append("Both runs ended early.")
    print("\n".join(lines) or f"The newer program is no worse in any of {len(new['steps'])} steps.")
    return int(bool(lines))


if __name__ == "__main__":
    sys.exit(main())
