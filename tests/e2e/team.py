"""Installed machines whose Unix group `lab` has the members one and two. The user `other` is not in it."""
import contextlib
import json
import os
import re
import subprocess
from pathlib import Path

import netns
import pytest
from harness import BINARY, DEADLINE, slowdown, until
from installed import REAL_PATHS, ManagedMachine

needs_machines = pytest.mark.skipif(bool(netns.why_not()), reason=str(netns.why_not()))
SOCKET = "/var/lib/nomad-lite/cluster/user.sock"
CA = "/var/lib/nomad-lite/cluster/ca.pem"
UIDS = {"one": 4711, "two": 4712, "other": 4713}
# Any user can open these two devices, unless a cgroup forbids it.
GPUS = """plugin "devices" {
  config {
    device {
      vendor = "acme"
      type   = "gpu"
      name   = "x"
      paths  = ["/dev/full", "/dev/random"]
    }
  }
}
"""


@contextlib.contextmanager
def own_cgroups():
    """Yields the start of a name for `cgroup_parent`. Agents with the same parent would change the cores of each other's tasks."""
    name = f"here{os.urandom(4).hex()}"
    yield name
    subprocess.run(["find", "/sys/fs/cgroup", "-depth", "-type", "d", "-path", f"*/{name}*", "-delete"], check=False, capture_output=True)


class TeamMachine(ManagedMachine):
    def __init__(self, site, number, cgroups):
        name, self.network = f"gpu{number}", f"nl{site.tag}-{number}"
        super().__init__(site, name, self.network, additions=f'client {{\n  cgroup_parent = "{cgroups}-{name}.slice"\n}}\n{GPUS}')
        self.homes = self.root / "var/lib/home"
        self.homes.mkdir()
        self.run("groupadd", "lab")
        for user, uid in UIDS.items():
            self.run("useradd", "-l", "-m", "-K", "HOME_MODE=0700", "-b", "/var/lib/home", "-u", uid, *["-G", "lab"] * (user != "other"), user)

    def power_cycle(self):
        """Kills all processes, and boots without starting the agent."""
        self.halt()
        (self.root / "run/agent.pid").unlink()
        self.boot(REAL_PATHS, network=self.network)

    def login(self, user, line):
        """Returns the command that runs a line of Bash in the user's home directory."""
        return [*self.before, "setpriv", "--reuid", user, "--regid", user, "--init-groups", "--reset-env", "bash", "-c", f"cd; {line}"]

    def sh(self, user, line, code=0, given="", deadline=2 * DEADLINE):
        done = subprocess.run(self.login(user, line), input=given, capture_output=True, text=True, errors="replace", timeout=deadline * slowdown(), check=False)
        assert code in (None, done.returncode), f"{user}: {line} exited {done.returncode}:\n{done.stdout}{done.stderr}"
        return done

    def here(self, user, flags, **options):
        return self.sh(user, f"nomad-lite job submit -here -wait {flags}", **options)

    def detach(self, user, flags, before=""):
        return self.sh(user, f"{before} nomad-lite job submit -here {flags}").stdout.strip()

    def call(self, user, method, path, body=None):
        """Sends a request through the socket, and returns the status and the body."""
        line = f"curl -s -w '\n%{{http_code}}' --unix-socket {SOCKET} -X {method} --data-binary @- 'http://localhost{path}'"
        text, _, status = self.sh(user, line, given=json.dumps(body or {})).stdout.rpartition("\n")
        return int(status), text

    def browse(self, token, method, path, body=None):
        """Sends a request to the HTTP port as a browser on any machine could, and returns the status and the body."""
        line = f"curl -s -w '\\n%{{http_code}}' --cacert {CA} -H 'X-Nomad-Token: {token}' -X {method} --data-binary @- 'https://127.0.0.1:4646{path}'"
        text, _, status = self.sh("other", line, given=json.dumps(body or {})).stdout.rpartition("\n")
        return int(status), text

    def link_code(self, user):
        return re.search(r"/ui/#sign-in=(\w+)$", self.sh(user, "nomad-lite ui -authenticate").stdout, re.M)[1]

    def sign_in(self, user):
        """Returns the token of a member's new browser session."""
        return json.loads(self.browse("", "PUT", "/v1/submitter/session", {"Code": self.link_code(user)})[1])["Token"]

    def allocations(self, user, job):
        return self.get(f"/v1/job/{job}/allocations?namespace=user.{user}") or []

    def wait_running(self, user, job):
        return until("the job to run", lambda: [one["ID"] for one in self.allocations(user, job) if one["ClientStatus"] == "running"])[0]

    def processes_of(self, user):
        return self.run("pgrep", "-a", "-u", user, code=None)

    def wait_for_team(self, name=None):
        until("the team's node", lambda: any(node["Name"] == (name or self.name) and node["Ready"] and node["Group"] for node in self.get("/v1/submitter/trust") or []))

    def node_identity(self):
        return [Path(self.root, "var/lib/nomad-lite/client", name).read_text().strip() for name in ("client-id", "secret-id")]

    def token_with(self, rules):
        self.cli("acl", "policy", "apply", "test", "-", given=rules)
        return re.search(r"Secret ID\s+= (\S+)", self.cli("acl", "token", "create", "-policy", "test").stdout)[1]


@contextlib.contextmanager
def team_machines(count=1, install=True):
    with own_cgroups() as cgroups, netns.NetCluster() as site:
        site.make_namespaces(count)
        machines = [TeamMachine(site, number, cgroups) for number in range(1, count + 1)]
        if install:
            machines[0].run(BINARY, "install", "-users", "lab")
            machines[0].wait_for_team()
        yield machines
