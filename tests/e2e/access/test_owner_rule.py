"""An agent whose configuration says nothing about access control serves only root and its own user, and lists what its defaults would refuse."""

import json
import os
import socket
import subprocess
from pathlib import Path

import netns
import pytest
from driver_support import finished, job, output, run, start_agent
from harness import BINARY, DEADLINE, NO_CLOUD, Cluster, Process, free_port, until
from installed import ON_LOOPBACK, Machine, variant
from private_network import Place, Site
from releases import LAST_RELEASE, needs_last_release

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another account")
STRANGER = 4711
OPEN = "acl {\nenabled = false\n}\n"


def as_user(uid, *words):
    return subprocess.run(words, user=uid, group=uid, cwd="/", capture_output=True, text=True, check=False, timeout=DEADLINE).stdout


def get(uid, address, path):
    return as_user(uid, "curl", "-s", "--noproxy", "*", "-w", " %{http_code}", f"http://{address}{path}")


def rpc_answers(uid, address):
    """gRPC sends its settings to a client that it serves."""
    host, port = address.split(":")
    os.seteuid(uid)
    try:
        link = socket.socket()
    finally:
        os.seteuid(0)
    with link:
        link.settimeout(DEADLINE)
        link.connect((host, int(port)))
        link.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        try:
            return link.recv(8) != b""
        except ConnectionResetError:
            return False


@pytest.mark.parametrize("is_open", [False, True])
def test_other_accounts_and_tasks_are_served_only_by_choice(is_open):
    with Cluster() as cluster:
        agent = start_agent(cluster, OPEN * is_open + 'consul_api {\nhttp = "127.0.0.1:0"\n}\n')
        agent.cli("var", "put", "nomad/jobs/other", "password=swordfish")
        agent.cli("var", "put", "nomad/jobs/reader", "password=own")
        addresses = agent.addresses()
        refused = get(STRANGER, addresses["http"], "/v1/var/nomad/jobs/other")
        assert ("swordfish" in refused) == is_open
        assert is_open or ("acl { enabled = true }" in refused and "acl { enabled = false }" in refused and refused.endswith("403"))
        assert get(STRANGER, addresses["consul_http"], "/v1/catalog/services").endswith("200" if is_open else "403")
        assert get(STRANGER, addresses["http"], "/v2/").endswith("200" if is_open else "403")
        assert get(STRANGER, addresses["http"], "/v1/agent/health").endswith("200")
        assert rpc_answers(0, addresses["rpc"]) and rpc_answers(STRANGER, addresses["rpc"]) == is_open

        ask = 'curl -s --unix-socket secrets/api.sock -H "X-Nomad-Token: $NOMAD_TOKEN" -H "X-Nomad-Lite-Task-Api: 1" http://api/v1/var/nomad/jobs/'
        run(agent, job("reader", "raw_exec", {"command": "/bin/sh", "args": ["-c", f"{ask}reader; {ask}other"]}, Identity={"Env": True}))
        seen = output(agent, finished(agent, "reader")[0]["ID"])
        assert '"own"' in seen and ("swordfish" in seen) == is_open and (is_open or "acl { enabled = false }" in seen)


def test_a_development_agent_serves_the_user_of_sudo(monkeypatch):
    monkeypatch.setenv("SUDO_UID", str(STRANGER))
    with Cluster() as cluster:
        port, config = free_port(), Path(cluster.folder, "dev.hcl")
        config.write_text(f"{NO_CLOUD}ports {{\nhttp = {port}\nrpc = 0\nserf = 0\n}}\n")
        agent = Process(["agent", "-dev", "-config", str(config)], cluster.folder, "dev")
        agent.name = "dev"
        cluster.servers.append(agent)
        until("the agent to serve its caller", lambda: get(STRANGER, f"127.0.0.1:{port}", "/v1/jobs").endswith("200"))
        assert get(STRANGER + 1, f"127.0.0.1:{port}", "/v1/jobs").endswith("403")


def test_members_keep_the_rpc_port_and_new_machines_are_refused():
    if why := netns.why_not():
        pytest.skip(why)
    with Site(3) as site:
        def start(number, role, more=""):
            config = Path(site.folder, f"{number}.hcl")
            config.write_text(f'name = "m{number}"\ndata_dir = "{site.folder}/m{number}"\nbind_addr = "10.9.0.{number}"\n{NO_CLOUD}{role}{more}')
            with netns.entered(f"nl{site.tag}-{number}"):
                process = Process(["agent", "-config", str(config)], site.folder, f"m{number}")
            process.name, process.stopped = f"m{number}", False
            site.servers.append(process)
            return process

        def ask(number, to, path="/v1/nodes"):
            return Place(f"nl{site.tag}-{number}").sh(f"curl -s --noproxy '*' http://10.9.0.{to}:4646{path} || true")

        def ready():
            return [node["Name"] for node in json.loads(ask(2, 2)) if node["Status"] == "ready"]

        as_server, as_node = "server {\nenabled = true\nbootstrap_expect = 1\n}\n", 'client {\nenabled = true\nservers = ["10.9.0.1:4647"]\n}\n'
        server = start(1, as_server, OPEN)
        start(2, as_node)
        until("the first node", lambda: ready() == ["m2"])
        server.terminate()
        start(1, as_server)
        until("the member's requests and session", lambda: ready() == ["m2"] and json.loads(ask(2, 2, "/v1/agent/health"))["client"]["ok"])
        assert "acl { enabled = false }" in ask(3, 1)
        stranger = start(3, as_node)
        until("the new node to be refused", lambda: "acl { enabled = false }" in stranger.log())
        assert "acl { enabled = false }" in ask(3, 3) and ready() == ["m2"]


NEEDS = """job "%s" {
  type = "batch"
  periodic { crons = ["0 0 1 1 *"] }
  %s
  group "g" {
    task "disk" {
      driver = "docker"
      config {
        image        = "local/none:1"
        devices      = [{ host_path = "/dev/%s" }, { host_path = "/dev/fuse" }]
        security_opt = ["seccomp=unconfined"]
      }
    }
    task "root" {
      driver = "podman"
      config {
        image      = "local/none:1"
        privileged = true
        cap_add    = ["net_admin"]
        volumes    = ["/srv:/srv"]
      }
    }
    task "script" {
      run = "cat /etc/nomad.d/ca.pem; echo $LICENSE_SERVER $UNSET"
      artifact {
        source  = "s3::https://bucket.invalid/a/b"
        options { aws_profile = "default" }
      }
    }
  }
}
"""
PROTECTED_SITE = """job "office" {
  group "g" {
    count = 0
    network {
      port "http" {}
    }
    service {
      provider = "nomad"
      port     = "http"
      publish {
        hosts     = ["office.test"]
        allow_ips = ["10.9.0.3"]
      }
    }
    task "t" { run = "true" }
  }
}
"""
MOUNTS_STORE = """job "files" {
  group "g" {
    count = 0
    volume "data" {
      type   = "host"
      source = "shared"
    }
    task "t" { run = "true" }
  }
}
"""


@needs_last_release
def test_an_upgrade_stops_until_its_printed_lines_are_added(tmp_path):
    with Cluster() as cluster:
        ports = ON_LOOPBACK.replace("http = 0", f"http = {free_port()}").replace("rpc = 0", f"rpc = {free_port()}")
        machine = Machine(cluster, "a", ports + f'client {{\nhost_volume "shared" {{\npath = "{tmp_path}"\n}}\n}}\n'
                          'plugin "nomad-driver-podman" {\nconfig {\nsocket_path = "/nonexistent"\nvolumes {\nselinuxlabel = "z"\n}\n}\n}\n')
        machine.environment["LICENSE_SERVER"] = "secret"
        machine.cli("install", program=LAST_RELEASE)
        until("the node", machine.start().ready_nodes)
        machine.cli("job", "run", "-detach", "-", given=NEEDS % ("nightly", "", "sdx"))
        machine.cli("job", "run", "-detach", "-", given=NEEDS % ("elsewhere", 'datacenters = ["other"]', "sdy"))
        machine.cli("job", "stop", "-detach", "nightly")
        machine.cli("job", "run", "-detach", "-", given=PROTECTED_SITE)
        machine.cli("operator", "store", "apply", "-", given='volume {\nname = "shared"\n}\n')
        machine.cli("acl", "policy", "apply", "ci", "-", given='namespace "default" { policy = "write" }\nhost_volume "*" { policy = "write" }')
        token = json.loads(machine.cli("acl", "token", "create", "-json", "-policy", "ci").stdout)["SecretID"]
        machine.cli("job", "run", "-detach", "-", given=MOUNTS_STORE, NOMAD_TOKEN=token)
        program, new = machine.root / "usr/local/bin/nomad-lite", variant(cluster.folder, b"new")

        done = machine.cli("install", program=new, check=False)
        assert done.returncode == 1 and "nothing was changed" in done.stderr and program.stat().st_size == os.path.getsize(LAST_RELEASE)
        listed = [line.split("(")[1].split(")")[0] for line in done.stdout.splitlines() if line.startswith("Error")]
        assert sorted(listed) == ["default-" + name for name in ("config-files", "credentials", "docker-allow_devices", "docker-allow_security_opts",
                                                                 "podman-allow_caps", "podman-allow_privileged", "podman-volumes", "store", "variables")]
        assert "default/nightly" in done.stdout and "sdy" not in done.stdout and "UNSET" not in done.stdout and '"/dev/fuse"' in done.stdout
        assert "allow_ips, such as default/office," in done.stdout and "net_raw" in done.stdout

        machine.cli("install", "-force", program=new)
        machine.terminate()
        machine.start()
        until("the conditions", lambda: "be refused the devices /dev/sdx" in machine.cli("top", "-once", check=False).stdout)
        assert 'allow_devices = ["/dev/fuse","/dev/sdx"]' in machine.cli("doctor", check=False).stdout

        machine.cli("job", "stop", "-detach", "-purge", "files")
        lines = "".join(line + "\n" for line in done.stdout.splitlines() if line.startswith("    "))
        (machine.config.parent / "zz-allowed.hcl").write_text(lines)
        machine.cli("config", "validate", str(machine.config.parent), program=LAST_RELEASE)
        assert "Error" not in machine.cli("install", "-check", program=BINARY).stdout

        machine.cli("cluster", "settings", "set", "docker.volumes=true")
        until("the unneeded setting", lambda: "docker.volumes=false" in machine.cli("doctor", check=False).stdout)
