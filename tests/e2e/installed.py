"""Machines set up by `nomad-lite install`, each with a private root directory and optionally a network namespace.

They have no service manager, so the agent is started with the command from the generated unit.
"""
import json
import os
import re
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


class Machine(Process):
    """An installed machine. `additions` is written to an extra configuration file, and `before` is prefixed to each command."""

    def __init__(self, cluster, name, additions=ON_LOOPBACK, before=()):
        self.name, self.before, self.cluster = name, list(before), cluster
        self.root = Path(cluster.folder) / name
        self.files = self.root / "var/lib/nomad-lite/cluster"
        self.config = self.root / "etc/nomad.d/nomad.hcl"
        self.log_path = os.path.join(cluster.folder, name + ".log")
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith(("NOMAD_", "SUDO_"))} | {"NOMAD_LITE_ROOT": str(self.root)}
        self.environment[ABORT] = os.environ.get(ABORT, "")
        self.config.parent.mkdir(parents=True)
        (self.config.parent / "test.hcl").write_text(f'name = "{name}"\n{NO_CLOUD}{RAW_EXEC}{additions}')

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
        self.said = self.cli(*(words or ["install"])).stdout
        return self.start()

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
