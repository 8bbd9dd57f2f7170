"""A random user and a soak, each with a log compaction, a snapshot restore and a restart.

NL_STRESS_SECONDS makes each run longer, and NL_STRESS_SEED chooses another seed. Both scripts also run by themselves.
"""
import os
import shutil
import subprocess
import sys
import tempfile

import pytest
from harness import BINARY, SLOWDOWN
from private_network import long_test

SECONDS = os.environ.get("NL_STRESS_SECONDS", "15")
SEED = os.environ.get("NL_STRESS_SEED", "15076")
# For starting the agents and for the checks after the last operation.
OVERHEAD_SECONDS = 400 * SLOWDOWN
NAMESPACES = ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"]


def missing(*tools):
    """Returns why the scripts cannot run here, or None."""
    if absent := [tool for tool in ("unshare", "ip", *tools) if shutil.which(tool) is None]:
        return f"not installed: {', '.join(absent)}"
    if subprocess.run([*NAMESPACES, "true"], capture_output=True, check=False).returncode != 0:
        return "private namespaces need root"
    return None


def run(script, *arguments):
    work = tempfile.mkdtemp(prefix="nomad-lite-stress-")
    command = [sys.executable, os.path.join(os.path.dirname(__file__), script), "--bin", os.path.abspath(BINARY), "--seconds", SECONDS, "--seed", SEED]
    done = subprocess.run([*command, "--work", work, *arguments], capture_output=True, text=True, timeout=float(SECONDS) + OVERHEAD_SECONDS, check=False)
    assert done.returncode == 0, f"{done.stdout}{done.stderr}\nthe logs are in {work}"
    assert done.stdout.splitlines()[-1].startswith("PASS")
    shutil.rmtree(work, ignore_errors=True)


def test_a_random_user():
    if reason := missing():
        pytest.skip(reason)
    run("random_user.py")


@long_test
def test_a_soak():
    if reason := missing("busybox"):
        pytest.skip(reason)
    run("soak.py", "--rate", "30")
