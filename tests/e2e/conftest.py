"""This file makes pytest add its directory to the import path, so tests in subdirectories can import the harness and each other."""
import os
import shutil
import subprocess

import pytest
from harness import ABORT, E2E, Cluster

BUSIEST = 12
ORIGINAL_PATH = os.environ["PATH"]
if "NL_LONG" not in os.environ and shutil.which("restic") in ("/usr/local/bin/restic", "/usr/bin/restic"):
    os.environ["PATH"] = f"{E2E}/programs:{ORIGINAL_PATH}"


@pytest.fixture
def plain_restic(monkeypatch):
    """Lets agents find restic itself instead of programs/restic, so that `restic init` creates the repositories."""
    monkeypatch.setenv("PATH", ORIGINAL_PATH)


@pytest.fixture
def planted_faults(monkeypatch):
    """Lets agents contain failures and restart after crashes as in production, without failing the test."""
    monkeypatch.delenv(ABORT)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    """Adds the logs of fixture agents and the machine's load to a failure report, because a flaky test may not fail again for hours."""
    report = (yield).get_result()
    if not report.failed:
        return
    report.sections += [("agents of a fixture", cluster.logs()) for cluster in Cluster.entered]
    # Names only: other people's command lines may hold secrets.
    top = subprocess.run(["top", "-b", "-n", "2", "-d", "0.5", "-o", "%CPU"], capture_output=True, text=True, check=False).stdout
    report.sections.append(("machine", "\n".join(top[top.rfind("top - "):].splitlines()[:7 + BUSIEST])))
