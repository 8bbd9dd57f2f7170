"""Nomad's own Go client, as published, used widely (go_client/main.go). Skips where no recent Go or no module proxy is at hand."""
import json
import os
import re
import shutil
import subprocess

import pytest
from harness import DEADLINE, E2E, Cluster
from region_set import one_agent_regions

GO = shutil.which("go") or "/usr/local/go/bin/go"
GO_BUILD_SECONDS = 1500  # Prometheus takes three minutes of two idle cores the first time, and shares them with other tests
SECTIONS = ["jobs", "plan", "batch", "allocations", "checks", "exec", "nodes", "events", "variables", "deployments", "search", "evaluations", "operator", "acl"]


def go_version():
    try:
        text = subprocess.run([GO, "env", "GOVERSION"], capture_output=True, text=True, timeout=DEADLINE, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return (0, 0)
    found = re.match(r"go(\d+)\.(\d+)", text)
    return (int(found[1]), int(found[2])) if found else (0, 0)


def go_program(folder, directory, package="."):
    """The Go program that is `package` in `folder` (beside this file, or anywhere), built in `directory`; skips where that cannot be."""
    if go_version() < (1, 26):
        pytest.skip("no Go 1.26 or newer is installed")
    binary = os.path.join(directory, "program")
    # These programs take much longer to optimize than to run.
    built = subprocess.run([GO, "build", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-w", "-o", binary, package],
                           cwd=os.path.join(E2E, folder), capture_output=True, text=True, timeout=GO_BUILD_SECONDS, check=False)
    assert built.returncode == 0, built.stderr
    return binary


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    return go_program("go_client", tmp_path_factory.mktemp("go"))


def run(program, agent, *arguments):
    environment = dict(os.environ, NOMAD_ADDR="http://" + agent.addresses()["http"])
    done = subprocess.run([program, *arguments], env=environment, capture_output=True, text=True, timeout=300, check=False)
    results = {}
    for line in done.stdout.splitlines():
        entry = json.loads(line)
        results[entry["section"]] = entry["error"]
    return results, done.stderr


@pytest.fixture(scope="module")
def results(program):
    with Cluster() as cluster:
        agent = cluster.single()
        agent.api().wait_leader()
        agent.api().wait("a ready node", "/v1/nodes", lambda n: [x for x in n if x["Status"] == "ready"])
        yield run(program, agent)


@pytest.mark.parametrize("section", SECTIONS)
def test_section(results, section):
    found, errors = results
    assert section in found, errors
    assert found[section] == ""


def test_access_control(program):
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n")
        agent.api().wait_leader()
        found, errors = run(program, agent, "secured")
    assert found.get("secured") == "", (found, errors)


def test_regions(program):
    """A client whose configuration names a region, as it is: a job with a Multiregion block, and Deployments().Unblock."""
    with one_agent_regions("east", "west") as (east, _):
        found, errors = run(program, east.agent, "regions")
    assert found.get("regions") == "", (found, errors)
