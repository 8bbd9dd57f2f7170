"""An agent is killed after it has requested a task's start, and before it has recorded the response."""
import os
import signal
import subprocess

import pytest
from driver_support import finished, job, run, running, start_agent, stop, wait_ready
from harness import Cluster, until


def unread_bytes(pid):
    lines = subprocess.run(["ss", "-xpH"], capture_output=True, text=True, check=True).stdout.splitlines()
    return sum(int(line.split()[2]) for line in lines if f"pid={pid}," in line)


def is_alive(pid):
    return os.path.exists(f"/proc/{pid}/cwd")


@pytest.fixture
def agent():
    with Cluster() as cluster:
        yield start_agent(cluster)


def interrupt_start(agent, script, before_kill=lambda: None):
    """Returns the path of a file that gets the process ID of each start."""
    starts = os.path.join(agent.data_dir, "starts")
    supervisor = agent.supervisor()
    os.kill(supervisor, signal.SIGSTOP)
    try:
        run(agent, job("slow", "raw_exec", {"command": "/bin/sh", "args": ["-c", f"echo $$ >> {starts}; {script}"]}))
        until("the request to start", lambda: unread_bytes(supervisor) > len(starts) + 500)
        before_kill()
        agent.popen.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, agent.popen.pid, os.WSTOPPED)
    finally:
        os.kill(supervisor, signal.SIGCONT)
    try:
        until("the process", lambda: os.path.exists(starts) and pids(starts), 20)
    finally:
        agent.kill()
    return starts


def pids(starts):
    with open(starts, encoding="utf-8") as f:
        return [int(line) for line in f]


def test_a_task_that_still_runs_is_not_started_twice(agent):
    starts = interrupt_start(agent, "exec sleep 600")
    agent.start()
    wait_ready(agent)
    running(agent, "slow")
    stop(agent, "slow")
    assert [is_alive(pid) for pid in pids(starts)] == [False]


def test_a_task_that_has_exited_reports_its_exit_code(agent):
    starts = interrupt_start(agent, "exit 7")
    until("the exit", lambda: not is_alive(pids(starts)[0]))
    agent.start()
    wait_ready(agent)
    _, state = finished(agent, "slow", 20)
    assert [event["ExitCode"] for event in state["Events"] if event["Type"] == "Terminated"] == [7]
    assert len(pids(starts)) == 1


def test_a_task_that_was_stopped_meanwhile_is_not_left_running(agent):
    def stop_job():
        agent.api().delete("/v1/job/slow")
        agent.api().wait_allocs("slow", lambda allocs: allocs[0]["DesiredStatus"] == "stop")
        # The node receives allocations in order, so it has stored the stop when it reports a later one.
        run(agent, job("later", "raw_exec", {"command": "/bin/true"}))
        agent.api().wait_allocs("later", lambda allocs: allocs and allocs[0]["TaskStates"])

    starts = interrupt_start(agent, "exec sleep 600", stop_job)
    agent.start()
    wait_ready(agent)
    finished(agent, "slow")
    assert [is_alive(pid) for pid in pids(starts)] == [False]
