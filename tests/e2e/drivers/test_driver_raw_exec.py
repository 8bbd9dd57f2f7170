"""raw_exec: the contract of every driver, and nothing left of a task whatever it left behind itself."""
import os
import signal
import subprocess

import pytest
from driver_support import (beside, contract, ends_while_the_agent_is_away, finished, job, nothing_left, output, purge, refusal, restart, run, running, start_agent,
                            stop, wait_output)
from harness import Cluster, until


def sh(script):
    return {"command": "/bin/sh", "args": ["-c", script]}


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield start_agent(cluster, client='  host_volume "v" {\n    path = "/tmp"\n  }\n')


def test_contract(agent):
    nothing_left(agent, contract(agent, "raw_exec", sh))


def test_ends_while_the_agent_is_away(agent):
    ends_while_the_agent_is_away(agent, "raw_exec", sh)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root starts tasks of other users")
def test_a_task_of_another_user_has_its_folder(agent):
    """Also below a folder that is closed to it; and where the agent's own folders are all that lie above, it passes them and looks into none."""
    script = "id -un; echo x > local/f && cat local/f; ls ../.. 2>/dev/null || echo closed"
    above = os.path.dirname(agent.data_dir)
    for mode, more, expected in ((0o700, "", ""), (0o711, "; cat $NOMAD_TASK_DIR/f", "x\n")):
        os.chmod(above, mode)
        alloc, state = finished(agent, run(agent, job("raw-user", "raw_exec", sh(script + more), user="nobody")))
        assert output(agent, alloc["ID"]) == "nobody\nx\nclosed\n" + expected, state["Events"]
        purge(agent, "raw-user")
    os.chmod(above, 0o700)
    request = job("raw-user", "raw_exec", {"command": "local/run"}, user="nobody", Templates=[{"EmbeddedTmpl": "#!/bin/sh\nid -un\n", "DestPath": "local/run"}])
    alloc, state = finished(agent, run(agent, request))
    assert output(agent, alloc["ID"]) == "nobody\n", state["Events"]
    purge(agent, "raw-user")


def test_a_volume_is_refused(agent):
    """As by Nomad: the task sees the node's own paths."""
    request = job("raw-volume", "raw_exec", sh("true"), group={"Volumes": {"v": {"Name": "v", "Type": "host", "Source": "v"}}},
                  VolumeMounts=[{"Volume": "v", "Destination": "/v"}])
    assert 'task driver "raw_exec" for "t" does not support host volumes' in refusal(agent, request)


@pytest.mark.skipif(os.geteuid() != 0, reason="without control groups a process that left its session is not found")
def test_what_a_task_started_goes_with_it(agent):
    """Also what left its session, over a restart of the agent."""
    name = run(agent, job("raw-tree", "raw_exec", sh("setsid sleep 601 & echo $!; sleep 600"), kind="service"))
    alloc = running(agent, name)
    pid = int(wait_output(agent, alloc["ID"], "[0-9]+\n"))
    restart(agent)
    assert running(agent, name)["ID"] == alloc["ID"]
    stop(agent, name)
    until("the stray process to end", lambda: not os.path.exists(f"/proc/{pid}"))
    purge(agent, name)
    nothing_left(agent, alloc["ID"])


def test_a_later_agent_runs_programs_with_what_the_task_was_started_with(agent):
    """A process title overwrites the environment in /proc. The secret exists only in memory."""
    script = """cd /; exec perl -e '$0 = "master process"; $| = 1; print "up\\n"; sleep 999'"""
    secret = {"EmbeddedTmpl": 'TOKEN={{ printf "%s-%s" "only" "rendered" }}', "DestPath": "secrets/env", "Envvars": True}
    alloc = running(agent, run(agent, job("titled", "raw_exec", sh(script), "service", Templates=[secret])))["ID"]
    until("the title", lambda: output(agent, alloc) == "up\n")
    before = beside(agent, alloc, "env | sort; pwd; id")
    assert "TOKEN=only-rendered" in before[0]
    os.kill(agent.supervisor(), signal.SIGKILL)
    restart(agent)
    assert beside(agent, alloc, "env | sort; pwd; id") == before
    files = subprocess.run(["grep", "-rlD", "skip", "only-rendered", agent.data_dir], capture_output=True, text=True, check=False).stdout.split()
    assert [os.path.basename(one) for one in files] == ["env"]
    purge(agent, "titled")
