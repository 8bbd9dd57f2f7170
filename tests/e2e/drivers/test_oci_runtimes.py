"""The choice between runc and crun: what `doctor` advises, and what happens to running tasks when the runtime changes."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from driver_support import beside, job, purge, restart, run, running, start_agent
from harness import BINARY, Cluster, until

RUNTIME = shutil.which("runc")
pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not RUNTIME, reason="needs root and runc")

# Like crun 1.8, this starts the command of `exec` in a session whose leader exits at once.
LEADERLESS_EXEC = f"""#!{sys.executable}
import ctypes, os, sys
if "exec" not in sys.argv:
    os.execv("{RUNTIME}", sys.argv)
PR_SET_CHILD_SUBREAPER = 36
ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
if os.fork() == 0:
    os.setsid()
    if os.fork() == 0:
        os.execv("/bin/sh", ["sh", "-c", "echo $$; exec sleep 100"])
    os._exit(0)
os.wait()
os.wait()
"""
# The machine has these cgroups, and only the runtimes in the current directory.
CGROUPS = {"v2": "echo cpu memory > cgroup.controllers", "v1": "true", "hybrid": "mkdir unified; echo misc > unified/cgroup.controllers"}
DOCTOR = """mount -t tmpfs none /sys/fs/cgroup; (cd /sys/fs/cgroup; {cgroups})
for program in $(type -aP runc crun); do mount --bind /dev/null $program; done
PATH=$PWD:$PATH exec {binary} doctor -local -config agent.hcl"""


def write_program(path, text="#!/bin/sh\nexit 1\n"):
    path.write_text(text)
    path.chmod(0o755)


def start_service(agent):
    return running(agent, run(agent, job("sleeper", "exec", {"command": "/bin/sleep", "args": ["600"]}, kind="service")))["ID"]


def doctor(folder, cgroups, runtimes, config=""):
    for name in runtimes:
        write_program(folder / name)
    (folder / "agent.hcl").write_text(f'data_dir = "{folder}/data"\nclient {{\n  enabled = true\n}}\n{config}')
    script = DOCTOR.format(cgroups=CGROUPS[cgroups], binary=BINARY)
    done = subprocess.run(["unshare", "--mount", "bash", "-ec", script], cwd=folder, capture_output=True, text=True, check=False)
    assert "container runtimes" in done.stdout, done.stderr
    return done.stdout


@pytest.mark.parametrize(("cgroups", "runtimes", "advised", "is_warning"), [
    ("v2", [], "crun", True), ("v2", ["runc"], "crun", False), ("v2", ["crun"], None, False), ("v2", ["runc", "crun"], None, False),
    ("v1", [], "runc", True), ("v1", ["crun"], None, False),
    ("hybrid", ["crun"], "runc", True), ("hybrid", ["runc"], None, False)])
def test_doctor_advises_crun_only_where_it_works(tmp_path, cgroups, runtimes, advised, is_warning):
    text = doctor(tmp_path, cgroups, runtimes)
    assert re.findall(r"sudo .* (?:install |satisfy ')(runc|crun)", text) == ([advised] if advised else [])
    assert ("Warning (oci-runtime)" in text) == is_warning


def test_doctor_gives_no_tip_if_the_runtime_is_configured(tmp_path):
    assert "crun" not in doctor(tmp_path, "v2", ["runc"], 'plugin "exec" {\n  config {\n    runtime = "/usr/sbin/runc"\n  }\n}\n')


def test_a_running_task_keeps_its_runtime_when_another_is_installed(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with Cluster() as cluster:
        agent = start_agent(cluster)
        alloc = start_service(agent)
        for name in ("runc", "crun"):
            write_program(tmp_path / name)
        assert beside(agent, alloc, "echo entered") == ("entered\n", "", 0)
        restart(agent)
        until("the adopted task to be entered", lambda: beside(agent, alloc, "echo entered")[0] == "entered\n")
        purge(agent, "sleeper")


def test_a_disconnect_kills_a_command_whose_session_has_no_leader(tmp_path):
    write_program(tmp_path / "runtime", LEADERLESS_EXEC)
    with Cluster() as cluster:
        agent = start_agent(cluster, f'plugin "exec" {{\n  config {{\n    runtime = "{tmp_path}/runtime"\n  }}\n}}\n')
        address = "http://" + agent.addresses()["http"].removeprefix("http://")
        command = [BINARY, "alloc", "exec", "-address", address, "-i=false", "-t=false", start_service(agent), "true"]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as client:
            try:
                pid = int(client.stdout.readline())
                until("the session's leader to exit", lambda: not Path(f"/proc/{os.getsid(pid)}").exists())
            finally:
                client.kill()
        until("the command to be killed", lambda: not Path(f"/proc/{pid}").exists())
        purge(agent, "sleeper")
