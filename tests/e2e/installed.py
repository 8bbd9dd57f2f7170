"""Machines set up by `nomad-lite install`. Every test machine is a Machine, and netns.py makes the networks between them.

Each has a private root directory, and after `boot` its own processes and mounts. Its agent is started with the command from the generated unit.
"""
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from harness import ABORT, BINARY, DEADLINE, NO_CLOUD, RAW_EXEC, Process, until

ON_LOOPBACK = 'bind_addr = "127.0.0.1"\nports {\n  http = 0\n  rpc = 0\n  serf = 0\n}\n'
SLEEPER = """job "%s" {
  type = "%s"
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo $$; exec sleep 100000"]
      }
      resources {
        cpu    = 10
        memory = 16
      }
    }
  }
}
"""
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
REAL_PATHS = """# tools/install_postgresql puts its programs there.
programs=/usr/local/lib/nomad-lite-tests
if [ -d $programs ]; then mount --bind -o ro --mkdir $programs .$programs; fi
for place in etc usr/local var/lib run; do mount --rbind $place /$place; done
"""
# Process 1 of a machine.
INIT = """set -e
hostname {name}
{set_up}
touch booted
set +e
{services}
while :; do sleep 1000 & wait $!; done
"""


def variant(folder, mark):
    """Returns another program, which behaves like the one under test."""
    program = shutil.copy(BINARY, os.path.join(folder, mark.decode()))
    with open(program, "ab") as file:
        file.write(mark)
    return program


class Machine(Process):
    """An installed machine. `additions` is written to an extra configuration file, and `before` is prefixed to each command."""

    def __init__(self, cluster, name, additions=ON_LOOPBACK, before=()):
        self.name, self.before, self.cluster = name, list(before), cluster
        self.root, self.init, self.stopped = Path(cluster.folder) / name, None, False
        self.files = self.root / "var/lib/nomad-lite/cluster"
        self.config = self.root / "etc/nomad.d/nomad.hcl"
        self.log_path = os.path.join(cluster.folder, name + ".log")
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith(("NOMAD_", "SUDO_"))} | {"NOMAD_LITE_ROOT": str(self.root)}
        self.environment[ABORT] = os.environ.get(ABORT, "")
        self.config.parent.mkdir(parents=True)
        (self.config.parent / "test.hcl").write_text(f'name = "{name}"\n{NO_CLOUD}{RAW_EXEC}{additions}')

    def boot(self, set_up, services="", network=None, directory="/"):
        """Starts process 1, which runs both scripts in the root, and waits for the first. Later commands run in its namespaces, in `directory`.

        `network` names a network namespace. By default, the machine gets an empty one.
        """
        (self.root / "booted").unlink(missing_ok=True)
        unshare = ["nsenter", f"--net=/run/netns/{network}", "unshare"] if network else ["unshare", "--net"]
        script = INIT.format(name=self.name, set_up=set_up, services=services)
        with open(self.log_path, "ab") as log:
            command = [*unshare, "--mount", "--pid", "--uts", "--fork", "--kill-child", "--mount-proc", "bash", "-c", script]
            self.popen = subprocess.Popen(command, cwd=self.root, env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if self not in self.cluster.servers:
            self.cluster.servers.append(self)
        until(f"{self.name} to boot", (self.root / "booted").exists)
        self.init = int(subprocess.check_output(["pgrep", "-P", str(self.popen.pid)]))
        self.before = ["nsenter", f"--target={self.init}", "--net", "--mount", "--pid", "--uts", f"--wdns={directory}"]

    def halt(self):
        """Kills all processes of a machine that has booted."""
        if self.init:
            os.kill(self.init, signal.SIGKILL)
            self.popen.wait()
            self.init = None

    def kill(self):
        self.halt()
        super().kill()

    def terminate(self, deadline=DEADLINE):
        self.halt()
        return super().terminate(deadline)

    def run(self, *words, code=0, given=""):
        """Runs any program, and returns its output and errors. `code` is the expected exit code, or None for any."""
        done = subprocess.run([*self.before, *map(str, words)], env=self.environment, input=given, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=10 * DEADLINE, check=False)
        assert code in (None, done.returncode), f"{self.name}: {words} exited {done.returncode}:\n{done.stdout}"
        return done.stdout

    def cli(self, *words, check=True, program=BINARY, given=None, **variables):
        done = subprocess.run([*self.before, program, *words], env=self.environment | variables, input=given or "", capture_output=True, text=True,
                              timeout=2 * DEADLINE, check=False)
        assert not check or done.returncode == 0, f"{self.name}: {words} exited {done.returncode}:\n{done.stdout}{done.stderr}"
        return done

    def refused(self, *words, **more):
        """Runs a command that must fail, and returns its error output."""
        done = self.cli(*words, check=False, **more)
        assert done.returncode == 1, done.stdout + done.stderr
        return done.stderr

    def get(self, path):
        """Returns the API response, or None if the request fails."""
        done = self.cli("operator", "api", "-X", "GET", path, check=False)
        try:
            return json.loads(done.stdout)
        except ValueError:
            return None

    def invite(self, *flags):
        """Returns the arguments of the printed command, without the program name."""
        (line,) = self.cli("cluster", "invite", *flags).stdout.splitlines()
        assert line.startswith("nomad-lite install -join ")
        return line.split()[1:]

    def start(self):
        command = re.search(r"^ExecStart=(.*)$", (self.root / "etc/systemd/system/nomad-lite.service").read_text(), re.M)[1]
        (self.files / "address").unlink(missing_ok=True)
        with open(self.log_path, "ab") as log:
            self.popen = subprocess.Popen([*self.before, *command.split()], env=self.environment, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        if self not in self.cluster.servers:
            self.cluster.servers.append(self)
        until(f"{self.name} to answer", lambda: (self.files / "address").exists() or not self.alive())
        assert self.alive(), self.log()[-3000:]
        return self

    def install(self, *words):
        """Runs `install`, or the given command, and starts the agent."""
        if "-restore" in words:
            self.said = self.refused(*words)
            assert "start the agent, and run this command again" in self.said
        else:
            self.said = self.cli(*(words or ["install"])).stdout
        return self.start()

    def install_first(self, private_network=True):
        """Installs the first server, and waits for its node. Below a test root, `install` itself leaves the private network off."""
        self.cli("install")
        text = self.config.read_text()
        assert "bootstrap_private_network = false" in text
        self.config.write_text(text.replace("private_network = false", f"private_network = {json.dumps(private_network)}"))
        until("the first node", self.start().ready_nodes)
        return self

    def ready_nodes(self):
        return sorted(node["Name"] for node in self.get("/v1/nodes") or [] if node["Status"] == "ready")

    def running(self, job):
        """Returns the job's running allocations, keyed by node name."""
        return {one["NodeName"]: one["ID"] for one in self.get(f"/v1/job/{job}/allocations") or [] if one["ClientStatus"] == "running"}

    def run_sleeper(self, job, kind="service"):
        self.cli("job", "run", "-detach", "-", given=SLEEPER % (job, kind))

    def process_of(self, allocation):
        """Returns the PID of a sleeper task. A second line of output would mean that it restarted."""
        (line,) = until("the task's output", lambda: self.cli("alloc", "logs", allocation, check=False).stdout.split())
        assert os.path.exists(f"/proc/{line}")
        return int(line)


class ManagedMachine(Machine):
    """Here `install` uses the real paths, and restarts the agent through a stand-in for systemd. With `key`, an sshd admits the key's owner as root."""

    def __init__(self, cluster, name, network, key=None, additions=""):
        super().__init__(cluster, name, additions)
        root = self.root
        for place in ("usr/local/bin", "usr/local/sbin", "var/lib", "run/systemd/system", "run/sshd"):
            (root / place).mkdir(parents=True)
        subprocess.run(["cp", "-a", *(one for one in Path("/etc").iterdir() if one.name != "nomad.d"), root / "etc"], check=True)
        (root / "usr/local/sbin/systemctl").write_text(SYSTEMCTL)
        (root / "usr/local/sbin/systemctl").chmod(0o755)
        sshd = ""
        if key:
            with open(root / "etc/passwd", "a", encoding="utf-8") as users:
                users.write("sshd:x:65533:65534::/run/sshd:/usr/sbin/nologin\n")
            sshd = f"{SSHD} -f /dev/null -h {key} -o AuthorizedKeysFile={key}.pub -o StrictModes=no -o UsePAM=no -o 'SetEnv={ABORT}=1'"
        self.environment = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": str(root), ABORT: self.environment[ABORT]}
        self.program, self.log_path = root / "usr/local/bin/nomad-lite", root / "run/agent.log"
        self.boot(REAL_PATHS + sshd, network=network)

    def installed_cli(self, *words, **options):
        """Runs the installed program, which may be of another release than the one under test."""
        return self.run("nomad-lite", *words, **options)

    def runs(self, program):
        """Returns true if that program is installed, and the agent is running it. The tests' programs differ in size."""
        running = self.run("sh", "-c", "stat -Lc %s /proc/$(cat /run/agent.pid)/exe")
        return int(running) == self.program.stat().st_size == os.path.getsize(program)
