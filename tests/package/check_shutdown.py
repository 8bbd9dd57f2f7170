#!/usr/bin/env python3
"""Shuts down a machine with a deployed site and program under real systemd, in namespaces. Each must end within five seconds of its last task.

usage: sudo check_shutdown.py STATIC_PROGRAM [ROUNDS]
"""
import contextlib
import select
import shutil
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import container
from check_package import ROOT, run
from check_systemd import UNIT, make_bootable

sys.path.insert(0, str(ROOT / "tools"))
import pidfd  # noqa: E402

SECONDS_MAX = 5
CHECK = r"""#!/bin/bash
set -eu
trap 'echo machine-ended 2' ERR
mkdir -p /etc/nomad.d site app
echo 'client { options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" } }' > /etc/nomad.d/test.hcl
./nomad-lite install
echo Hello | tee site/index.html > app/page
./nomad-lite deploy site
./nomad-lite deploy -command 'python3 -m http.server $PORT' app
echo shutting-down
systemctl --no-block poweroff
"""


def end_of_tasks():
    """Waits for the processes of the container's tasks, and returns the time."""
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if "nomad-lite-container." in (process / "cgroup").read_text() and b"NOMAD_TASK_NAME=" in (process / "environ").read_bytes():
                with open(pidfd.open_process(int(process.name)), "rb", buffering=0) as task:
                    select.select([task], [], [])
    return time.monotonic()


def seconds_to_shut_down(tree):
    lines, ends = [], []
    with ThreadPoolExecutor(1) as pool:
        def on_line(line):
            lines.append((line, time.monotonic()))
            if line.startswith("shutting-down"):
                ends.append((time.monotonic(), pool.submit(end_of_tasks)))
        container.boot(tree, "/sbin/init", "--show-status=false", on_line=on_line)
    assert ends, "".join(line for line, _ in lines)
    started, last_task = ends[0][0], ends[0][1].result()
    print(f"The tasks ended after {last_task - started:.1f} s, and the machine after {lines[-1][1] - started:.1f} s.", flush=True)
    return lines[-1][1] - last_task


def main():
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(prefix="nomad-lite-shutdown.") as directory:
        tree = Path(directory, "root")
        run("cp", "-a", str(make_bootable()), str(tree))
        run("apt-get", "install", "-y", "--no-install-recommends", "runc", root=tree)
        shutil.copy(sys.argv[1], tree / "root/nomad-lite")
        (tree / "root/check").write_text(CHECK)
        (tree / "root/check").chmod(0o755)
        (tree / "etc/systemd/system/check.service").write_text(UNIT)
        run("systemctl", "enable", "check.service", root=tree)
        times = [seconds_to_shut_down(tree) for _ in range(int(sys.argv[2]) if sys.argv[2:] else 3)]
    print("seconds:", *(f"{seconds:.1f}" for seconds in times))
    return int(max(times) > SECONDS_MAX)


if __name__ == "__main__":
    sys.exit(main())
