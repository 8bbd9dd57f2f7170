"""Being here, this file puts its folder on pytest's path: the tests of all subfolders import the harness, and each other, from it."""
import subprocess

import pytest
from harness import Cluster

BUSIEST = 12


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    """A test that wavers may not fail again for hours, so its first failure tells what the agents of fixtures logged and how busy the machine was."""
    report = (yield).get_result()
    if not report.failed:
        return
    report.sections += [("agents of a fixture", cluster.logs()) for cluster in Cluster.entered]
    # Names only: other people's command lines may hold secrets.
    top = subprocess.run(["top", "-b", "-n", "2", "-d", "0.5", "-o", "%CPU"], capture_output=True, text=True, check=False).stdout
    report.sections.append(("machine", "\n".join(top[top.rfind("top - "):].splitlines()[:7 + BUSIEST])))
