"""A typical production cluster: agents on 0.0.0.0, address templates, certificates from Nomad's guide, a gossip key and ACLs. Each machine is a network namespace.
Also tests rejected joins.
"""
import json
import os
import shutil
import subprocess
import tempfile

import pytest
from engines import IMAGE, RealEngine
from harness import BINARY, DEADLINE, Process, until
from netns import SERF_PORT, NetCluster, why_not

MISSING = why_not() or (None if shutil.which("nsenter") else "nsenter is not installed")
pytestmark = pytest.mark.skipif(MISSING is not None, reason=str(MISSING))

COMMON = """
datacenter = "dc1"
data_dir   = "{data}"
name       = "{name}"
bind_addr  = "0.0.0.0"
advertise {{
  http = "{{{{ GetInterfaceIP \\"eth0\\" }}}}"
  rpc  = "{{{{ GetPrivateInterfaces | include \\"network\\" \\"{subnet}.0/24\\" | attr \\"address\\" }}}}"
}}
leave_on_terminate = false
acl {{
  enabled = true
}}
tls {{
  http      = true
  rpc       = true
  ca_file   = "{tls}/nomad-agent-ca.pem"
  cert_file = "{tls}/global-{role}-nomad.pem"
  key_file  = "{tls}/global-{role}-nomad-key.pem"

  verify_server_hostname = {verify}
  verify_https_client    = true
}}
"""
SERVER = """
server {{
  enabled          = true
  bootstrap_expect = 3
  encrypt          = "{key}"
  server_join {{
    retry_join = [{join}]
  }}
}}
"""
CLIENT = """
client {{
  enabled = true
  servers = [{servers}]
  options = {{
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
  }}
}}
plugin "raw_exec" {{
  config {{
    enabled = true
  }}
}}
plugin "docker" {{
  config {{
    endpoint = "{docker}"
  }}
}}
"""
JOB = """
job "{driver}" {{
  type = "batch"
  group "g" {{
    task "t" {{
      driver = "{driver}"
      config {{
        {image}
        command = "/bin/echo"
        args    = ["hello from {driver}"]
      }}
      resources {{
        cpu    = 20
        memory = 32
      }}
    }}
  }}
}}
"""


class Machine(Process):
    """An agent in a network namespace, and the command line there."""

    def __init__(self, cluster, number, text):
        self.cluster = cluster
        self.name = f"node{number}"
        self.namespace = f"/run/netns/nl{cluster.tag}-{number}"
        self.address = f"{cluster.subnet}.{number}"
        self.data_dir = os.path.join(cluster.folder, self.name)
        folder = os.path.join(cluster.folder, self.name + ".d")
        os.makedirs(folder, exist_ok=True)
        with open(os.path.join(folder, "nomad.hcl"), "w", encoding="utf-8") as f:
            f.write(text)
        super().__init__(["agent", "-config", folder], cluster.folder, self.name)

    def start(self):
        with open(self.log_path, "ab") as log:
            self.popen = subprocess.Popen(["nsenter", f"--net={self.namespace}", *self.arguments], stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def cli(self, *words, token="", check=True):
        tls = self.cluster.tls
        environment = dict(os.environ, NOMAD_ADDR="https://127.0.0.1:4646", NOMAD_CACERT=f"{tls}/nomad-agent-ca.pem",
                           NOMAD_CLIENT_CERT=f"{tls}/global-cli-nomad.pem", NOMAD_CLIENT_KEY=f"{tls}/global-cli-nomad-key.pem", NOMAD_TOKEN=token)
        done = subprocess.run(["nsenter", f"--net={self.namespace}", BINARY, *words], env=environment, capture_output=True, text=True, timeout=90, check=False)
        if check and done.returncode != 0:
            raise AssertionError(f"{words} exited {done.returncode}:\n{done.stdout}{done.stderr}\n{self.log()[-2000:]}")
        return done

    def leader(self):
        done = self.cli("operator", "api", "/v1/status/leader", check=False)
        return json.loads(done.stdout) if done.returncode == 0 and done.stdout.startswith('"') else ""


class Published(NetCluster):
    def __init__(self, servers, clients, spare=1):
        super().__init__()
        self.machines = []
        self.tls = os.path.join(self.folder, "tls")
        os.makedirs(self.tls)
        self.make_namespaces(servers + clients + spare)
        self.run("tls", "ca", "create")
        for role in ("-server", "-client", "-cli"):
            self.run("tls", "cert", "create", role)
        self.key = self.run("operator", "gossip", "keyring", "generate").strip()
        self.count = servers

    def run(self, *words):
        return subprocess.run([BINARY, *words], cwd=self.tls, capture_output=True, text=True, check=True).stdout

    def settings(self, number, role, verify="true", name=None):
        return COMMON.format(data=os.path.join(self.folder, f"node{number}"), name=name or f"node{number}", subnet=self.subnet, tls=self.tls, role=role,
                             verify=verify)

    def add(self, number, text):
        machine = Machine(self, number, text)
        self.clients.append(machine)
        return machine

    def add_server(self, number, key=None, role="server", verify="true"):
        join = ", ".join(f'"{self.subnet}.{n + 1}:{SERF_PORT}"' for n in range(self.count))
        return self.add(number, self.settings(number, role, verify) + SERVER.format(key=self.key if key is None else key, join=join))

    def add_client(self, number, verify="true", docker="unix:///nowhere"):
        servers = ", ".join(f'"{self.subnet}.{n + 1}"' for n in range(self.count))
        return self.add(number, self.settings(number, "client", verify) + CLIENT.format(servers=servers, docker=docker))


@pytest.fixture(scope="module")
def docker():
    """The address of an engine with the image; "" where none can be started."""
    folder = tempfile.mkdtemp(prefix="nomad-lite-published-")
    engine = None
    try:
        try:
            engine = RealEngine("docker", folder)
            engine.load_image()
        except (AssertionError, OSError):
            yield ""
            return
        yield f"unix://{engine.socket}"
    finally:
        if engine:
            engine.stop()
        subprocess.run(f"grep {folder} /proc/self/mounts | cut -d' ' -f2 | sort -r | xargs -r -n1 umount -l", shell=True, check=False)
        shutil.rmtree(folder, ignore_errors=True)


@pytest.mark.parametrize("verify", ["true", "false"])
def test_published_cluster(verify, docker):
    with Published(servers=3, clients=2) as cluster:
        servers = [cluster.add_server(n, verify=verify) for n in (1, 2, 3)]
        leads = until("a leader", lambda: servers[0].leader() or servers[1].leader())
        assert leads in [f"{s.address}:4647" for s in servers]
        follower = next(s for s in servers if f"{s.address}:4647" != leads)
        token = until("the first token", lambda: bootstrap(follower))
        nodes = [cluster.add_client(n, verify, docker or "unix:///nowhere") for n in (4, 5)]
        until("two ready nodes", lambda: follower.cli("node", "status", token=token).stdout.count(" ready") == 2)
        members = follower.cli("server", "members", token=token).stdout
        assert members.count("alive") == 3 and "0.0.0.0" not in members, members

        drivers = ["raw_exec"] + (["exec"] if shutil.which("runc") or shutil.which("crun") else []) + (["docker"] if docker else [])
        for driver in drivers:
            path = os.path.join(cluster.folder, driver + ".nomad.hcl")
            with open(path, "w", encoding="utf-8") as f:
                f.write(JOB.format(driver=driver, image=f'image = "{IMAGE}"' if driver == "docker" else ""))
            follower.cli("job", "run", "-detach", path, token=token)
            until(f"{driver} to end", lambda d=driver: "complete" in follower.cli("job", "status", d, token=token).stdout)
            # The logs stream from the node through the servers to another agent.
            said = nodes[0].cli("alloc", "logs", "-job", driver, token=token).stdout
            assert said == f"hello from {driver}\n"

        fresh = cluster.run("operator", "gossip", "keyring", "generate").strip()
        follower.cli("operator", "gossip", "keyring", "install", fresh, token=token)
        for server in servers:
            until("the new key everywhere", lambda s=server: fresh in s.cli("operator", "gossip", "keyring", "list", token=token).stdout)

        # A server cannot join with a client certificate or without the gossip key.
        impostor = cluster.add_server(6, role="client", verify="false")
        until("its refusal", lambda: "the peer's certificate is for client.global.nomad" in impostor.log())
        impostor.kill()
        shutil.rmtree(impostor.data_dir)
        keyless = cluster.add_server(6, key="")
        until("its refusal", lambda: "has no gossip key: server.encrypt must be the same" in keyless.log())
        assert follower.cli("server", "members", token=token).stdout.count("node") == 3


def bootstrap(server):
    done = server.cli("acl", "bootstrap", "-json", check=False)
    return json.loads(done.stdout)["SecretID"] if done.returncode == 0 else ""


PLAIN = """
data_dir  = "{data}"
name      = "{name}"
bind_addr = "0.0.0.0"
server {{
  enabled          = true
  bootstrap_expect = {expect}
  retry_join       = [{join}]
}}
"""


def test_without_protection_only_named_servers_join():
    with Published(servers=3, clients=0, spare=1) as cluster:
        def add(number, expect, *join):
            return cluster.add(number, PLAIN.format(data=os.path.join(cluster.folder, f"node{number}"), name=f"node{number}", expect=expect,
                                                    join=", ".join(f'"{cluster.subnet}.{n}"' for n in join)))

        def ask(machine, *words):
            return subprocess.run(["nsenter", f"--net={machine.namespace}", BINARY, *words], env=dict(os.environ, NOMAD_ADDR="http://127.0.0.1:4646"),
                                  capture_output=True, text=True, timeout=DEADLINE, check=False).stdout
        # The first server lists the second, and the third lists only the first. That is enough to bootstrap.
        first, second = add(1, 2, 2), add(2, 2, 1)
        until("both", lambda: ask(first, "server", "members").count("alive") == 2)
        until("the first election", lambda: "true" in ask(second, "server", "members"))
        third = add(3, 0, 1)
        until("the reason", lambda: f"`server join {cluster.subnet}.3`" in third.log())
        assert ask(second, "server", "members").count("node") == 2
        ask(second, "server", "join", third.address)
        until("the third", lambda: ask(first, "server", "members").count("alive") == 3)


def test_a_membership_that_never_had_a_leader_can_be_given_up():
    """Two of three initial servers lose their disks before the first election."""
    with Published(servers=3, clients=0, spare=0) as cluster:
        def add(number):
            return cluster.add(number, PLAIN.format(data=os.path.join(cluster.folder, f"node{number}"), name=f"node{number}", expect=3,
                                                    join=", ".join(f'"{cluster.subnet}.{n}"' for n in (1, 2, 3))))
        machines = [add(n) for n in (1, 2, 3)]
        stored = [os.path.join(m.data_dir, "server", "cluster") for m in machines]
        until("the bootstrap", lambda: os.path.exists(stored[0]))
        for machine in machines:
            machine.kill()
        # As if no leader had been elected yet. The log may not even have begun.
        shutil.rmtree(os.path.join(machines[0].data_dir, "server", "raft"), ignore_errors=True)
        for machine in machines[1:]:
            shutil.rmtree(machine.data_dir)
        for machine in machines:
            machine.start()
        until("a leader", lambda: subprocess.run(
            ["nsenter", f"--net={machines[0].namespace}", BINARY, "operator", "api", "/v1/status/leader"], capture_output=True, text=True,
            env=dict(os.environ, NOMAD_ADDR="http://127.0.0.1:4646"), check=False).stdout.startswith(f'"{cluster.subnet}'))
