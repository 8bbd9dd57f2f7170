"""Machines on which `install` uses the real paths and restarts the agent itself.

Each has private /etc, /run, /usr/local and /var/lib directories and its own processes. A script stands in for systemd.
"""
import os
import shutil
import subprocess
from pathlib import Path

from harness import ABORT, BINARY, DEADLINE, NO_CLOUD, RAW_EXEC, until

SSHD = os.environ.get("NL_SSHD", "/usr/sbin/sshd")
# A program that ends with this mark makes its agent exit at the start.
CRASHES = b"crashes"
SYSTEMCTL = r"""#!/bin/bash
running() { [ -s /run/agent.pid ] && kill -0 "$(cat /run/agent.pid)" 2> /dev/null; }
stop() { if running; then kill "$(cat /run/agent.pid)"; while running; do sleep 0.1; done; fi; }
case $1 in
  daemon-reload) ;;
  is-active) running ;;
  stop) stop ;;
  restart)
    stop
    [ "$(tail -c 7 /usr/local/bin/nomad-lite)" != crashes ] || export NOMAD_LITE_INJECT_FAULT=invalid
    rm -f /var/lib/nomad-lite/addresses.json
    setsid $(sed -n 's/^ExecStart=//p' /etc/systemd/system/nomad-lite.service) >> /run/agent.log 2>&1 < /dev/null &
    echo $! > /run/agent.pid
    until [ -e /var/lib/nomad-lite/addresses.json ]; do running || exit 1; sleep 0.1; done ;;
  *) exit 1 ;;
esac 2> /dev/null
"""
BOOT = """set -e
# tools/install_postgresql puts its programs there.
programs=/usr/local/lib/nomad-lite-tests
if [ -d $programs ]; then mount --bind -o ro --mkdir $programs {root}$programs; fi
for place in etc usr/local var/lib run; do mount --rbind {root}/$place /$place; done
hostname {name}
{sshd}
touch /run/up
while :; do sleep 1000 & wait; done
"""


def variant(folder, mark):
    """Returns another program, which behaves like the one under test."""
    program = shutil.copy(BINARY, os.path.join(folder, mark.decode()))
    with open(program, "ab") as file:
        file.write(mark)
    return program


class ManagedMachine:
    """Runs in the network namespace with that name. With `key`, an sshd admits the key's owner as root."""

    def __init__(self, folder, name, namespace, key=None, settings=""):
        self.name = name
        self.root = root = Path(folder, name)
        for place in ("usr/local/bin", "usr/local/sbin", "var/lib", "run/systemd/system", "run/sshd"):
            (root / place).mkdir(parents=True)
        subprocess.run(["cp", "-a", "/etc", root], check=True)
        shutil.rmtree(root / "etc/nomad.d", ignore_errors=True)
        (root / "etc/nomad.d").mkdir()
        (root / "etc/nomad.d/test.hcl").write_text(NO_CLOUD + RAW_EXEC + settings)
        (root / "usr/local/sbin/systemctl").write_text(SYSTEMCTL)
        (root / "usr/local/sbin/systemctl").chmod(0o755)
        sshd = ""
        if key:
            with open(root / "etc/passwd", "a", encoding="utf-8") as users:
                users.write("sshd:x:65533:65534::/run/sshd:/usr/sbin/nologin\n")
            sshd = f"{SSHD} -f /dev/null -h {key} -o AuthorizedKeysFile={key}.pub -o StrictModes=no -o UsePAM=no -o 'SetEnv={ABORT}=1'"
        self.environment = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": str(root), ABORT: os.environ.get(ABORT, "")}
        self.holder = subprocess.Popen(["nsenter", f"--net=/run/netns/{namespace}", "unshare", "--mount", "--pid", "--uts", "--fork", "--kill-child", "--mount-proc",
                                        "bash", "-c", BOOT.format(root=root, name=name, sshd=sshd)], env=self.environment)
        until(f"{name} to boot", (root / "run/up").exists)
        self.init = Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children").read_text(encoding="ascii").split()[0]
        self.program = root / "usr/local/bin/nomad-lite"

    def run(self, *words, code=0, given=""):
        """Returns the command's output and errors. `code` is the expected exit code, or None for any."""
        done = subprocess.run(["nsenter", "-t", self.init, "-n", "-m", "-p", "-u", *map(str, words)], env=self.environment, input=given,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=10 * DEADLINE, check=False)
        assert code in (None, done.returncode), f"{words} exited {done.returncode}:\n{done.stdout}"
        return done.stdout

    def cli(self, *words, **options):
        return self.run("nomad-lite", *words, **options)

    def runs(self, program):
        """Returns true if that program is installed, and the agent is running it. The tests' programs differ in size."""
        running = self.run("sh", "-c", "stat -Lc %s /proc/$(cat /run/agent.pid)/exe")
        return int(running) == self.program.stat().st_size == os.path.getsize(program)

    def __enter__(self):
        return self

    def __exit__(self, kind, *args):
        log = self.root / "run/agent.log"
        if kind and log.exists():
            print(f"--- {self.name}\n{log.read_text()[-8000:]}")
        self.holder.kill()
        self.holder.wait()
        until("the machine's processes to end", lambda: not os.path.exists(f"/proc/{self.init}/ns/mnt"))
