"""`job shell` for a member of a team, in a real terminal and with pipes."""
import contextlib
import fcntl
import os
import pty
import re
import signal
import struct
import subprocess
import termios

import pytest
from harness import until
from private_network import long_test
from team import needs_machines, team_machines

pytestmark = needs_machines
ALL_CORES = f"-cpus {len(os.sched_getaffinity(0))}"


@pytest.fixture(scope="module")
def lab():
    with team_machines() as (machine,):
        yield machine


class Terminal:
    def __init__(self, lab, flags=""):
        self.lab, self.seen = lab, ""
        self.fd, theirs = pty.openpty()
        self.resize(24, 80)
        os.set_blocking(self.fd, False)
        self.client = subprocess.Popen(lab.login("one", f"exec nomad-lite job shell {flags}"), stdin=theirs, stdout=theirs, stderr=theirs,
                                       start_new_session=True, preexec_fn=self.take_terminal)
        os.close(theirs)

    @staticmethod
    def take_terminal():
        fcntl.ioctl(0, termios.TIOCSCTTY, 0)
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.signal(signal.SIGHUP, signal.SIG_DFL)

    def resize(self, rows, columns):
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))

    def type(self, text):
        os.write(self.fd, text.encode())

    def has_shown(self, pattern):
        with contextlib.suppress(OSError):
            self.seen += os.read(self.fd, 1 << 16).decode(errors="replace")
        return re.search(pattern, self.seen)

    def expect(self, pattern):
        try:
            found = until(pattern, lambda: self.has_shown(pattern))
        finally:
            print(self.seen)
        self.seen = self.seen[found.end():]

    def exit_code(self):
        until("the client's end", lambda: self.client.poll() is not None)
        return self.client.returncode

    def kill_client(self):
        self.lab.run("kill", "-KILL", self.lab.run("pgrep", "-u", "one", "-f", "^nomad-lite job shell").strip())


def wait_until_idle(lab):
    until("the jobs to end", lambda: all(job["Status"] == "dead" for job in lab.get("/v1/jobs?namespace=*")))
    until("the processes to end", lambda: not lab.processes_of("one"))


def test_a_shell_waits_in_the_queue_and_is_a_terminal_within_its_limits(lab):
    blocker = lab.detach("two", f"{ALL_CORES} 'sleep 1000'")
    lab.wait_running("two", blocker)
    terminal = Terminal(lab, "-gpus 1 -memory 100M")
    terminal.expect("Waiting in the queue")
    lab.run("systemctl", "restart")
    until("the stop", lambda: lab.sh("two", f"nomad-lite job stop {blocker}", code=None).returncode == 0)
    terminal.expect(r"\$ ")
    terminal.type("echo $(id -un) $PWD $(nproc) $NOMAD_MEMORY_LIMIT $(head -qc 1 /dev/full /dev/random 2> /dev/null | wc -c) $(stty size < /dev/tty)\n")
    terminal.expect("one /var/lib/home/one 1 100 1 24 80")
    terminal.type("until [ \"$(stty size)\" = '50 132' ]; do sleep 0.1; done; echo re''sized; sleep 1000\n")
    terminal.resize(50, 132)
    terminal.expect("resized")
    until("the sleep", lambda: "sleep 1000" in lab.processes_of("one"))
    terminal.type("\x03")
    until("the sleep to end", lambda: "sleep 1000" not in lab.processes_of("one"))
    terminal.type("echo code=$?; exit 7\n")
    terminal.expect("code=130")
    assert terminal.exit_code() == 7
    wait_until_idle(lab)


@pytest.mark.parametrize("event", ["kill", "hangup", "restart", "stop"])
def test_a_shell_ends_with_its_client_or_its_job(lab, event):
    terminal = Terminal(lab, ALL_CORES)
    terminal.expect(r"\$ ")
    terminal.type("setsid -f sleep 1001; nohup sleep 1002 &\n")
    until("the background processes", lambda: lab.processes_of("one").count("sleep 100") == 2)
    if event == "kill":
        terminal.kill_client()
    elif event == "hangup":
        os.close(terminal.fd)
    elif event == "restart":
        lab.run("systemctl", "restart")
        terminal.expect("the job ends with it")
    else:
        terminal.type("kill %1; nomad-lite job stop -detach $NOMAD_JOB_ID\n")
        terminal.expect(": stopped")
    assert terminal.exit_code() != 0
    until("the agent", lambda: lab.sh("two", "nomad-lite job status", code=None).returncode == 0)
    wait_until_idle(lab)
    lab.here("two", f"{ALL_CORES} true")


@long_test
def test_a_client_that_vanishes_in_the_queue_holds_nothing_for_long(lab):
    blocker = lab.detach("two", f"{ALL_CORES} 'sleep 1000'")
    lab.wait_running("two", blocker)
    terminal = Terminal(lab, f"{ALL_CORES} 'touch ran'")
    terminal.expect("Waiting in the queue")
    terminal.kill_client()
    lab.sh("two", f"nomad-lite job stop {blocker}")
    until("the job to end", lambda: all(job["Status"] == "dead" for job in lab.get("/v1/jobs?namespace=*")), 60)
    assert terminal.exit_code() != 0 and not (lab.homes / "one/ran").exists()


def test_limits_end_a_shell(lab):
    terminal = Terminal(lab, "-time 2s")
    terminal.expect("timed out after 2s")
    assert terminal.exit_code() == 124
    assert "out of memory" in lab.sh("one", "nomad-lite job shell -memory 32M 'dd if=/dev/zero of=/dev/null bs=64M count=1'", code=137).stderr


def test_pipes_carry_all_bytes_and_the_exit_code(lab):
    done = lab.sh("one", "nomad-lite job shell -- sh -c 'cat; echo err >&2; exit 5'", given="in\n", code=5)
    assert (done.stdout, done.stderr) == ("in\n", "err\n")
    # The reader starts only when the command has had time to fill every buffer.
    slow = "(until test -e written || test $((n += 1)) = 30; do sleep 0.1; done; wc -c)"
    assert lab.sh("one", f"set -o pipefail; nomad-lite job shell 'head -c 30M /dev/zero; touch written' | {slow}").stdout == f"{30 << 20}\n"
    assert lab.sh("one", "head -c 30M /dev/zero | nomad-lite job shell 'sleep 1; wc -c'").stdout == f"{30 << 20}\n"
    assert "No such file" in lab.sh("one", "nomad-lite job shell no-such-program", code=127).stderr


@pytest.mark.parametrize(("flags", "said"), [("-cpus 1.5", "-cpus"), ("-time 0s", "-time"), ("-memory lots", "-memory"), ("-gpus 9", "No node can run")])
def test_bad_input_runs_nothing(lab, flags, said):
    assert said in lab.sh("one", f"nomad-lite job shell {flags} 'touch ran'", code=2).stderr
    wait_until_idle(lab)
    assert not (lab.homes / "one/ran").exists()


def test_a_shell_starts_before_its_owners_waiting_items_and_an_administrator_sees_both(lab):
    array = lab.detach("one", f"{ALL_CORES} -each-line - 'until [ -e go{{}} ]; do sleep 0.1; done'", before="seq 3 |")
    lab.wait_running("one", array)
    terminal = Terminal(lab, "'bash -l'")
    terminal.expect("Waiting in the queue")
    assert lab.cli("queue", "jobs").stdout.count("user.one") == 2
    lab.sh("one", "touch go1")
    terminal.expect(r"\$ ")
    shell = next(job["ID"] for job in lab.get("/v1/jobs?namespace=user.one") if job["Status"] == "running" and job["ID"] != array)
    assert lab.get(f"/v1/job/{shell}?namespace=user.one")["TaskGroups"][0]["Tasks"][0]["KillSignal"] == "SIGHUP", "a quoted shell also ignores SIGTERM"
    terminal.type("touch go2 go3; exit\n")
    wait_until_idle(lab)
