"""Agent startup: under systemd, with common address settings, while another agent exits, and server discovery."""
import json
import os
import signal
import socket
import ssl
import stat
import subprocess
import threading
import urllib.request

import pytest
from harness import BINARY, DEADLINE, Agent, Cluster, until


class ServiceManager:
    """Emulates systemd for a unit with Type=notify."""

    def __init__(self, folder):
        self.path = os.path.join(folder, "notify")
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(self.path)
        self.socket.settimeout(30)

    def next(self):
        return dict(line.split("=", 1) for line in self.socket.recv(4096).decode().splitlines())


def test_systemd_is_told(monkeypatch):
    with Cluster() as cluster:
        manager = ServiceManager(cluster.folder)
        monkeypatch.setenv("NOTIFY_SOCKET", manager.path)
        agent = cluster.single()
        monkeypatch.delenv("NOTIFY_SOCKET")
        ready = manager.next()
        assert ready["READY"] == "1" and ready["MAINPID"] == str(agent.popen.pid)
        assert agent.api().get("/v1/agent/self")
        agent.popen.send_signal(signal.SIGHUP)
        reloading = manager.next()
        assert reloading["RELOADING"] == "1" and int(reloading["MONOTONIC_USEC"]) > 0
        assert manager.next()["READY"] == "1"
        # Tasks must not be able to notify systemd on the agent's behalf.
        agent.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        agent.api().put("/v1/jobs", {"Job": {"ID": "env", "Name": "env", "Type": "batch", "Datacenters": ["*"], "TaskGroups": [{"Name": "g", "Tasks": [
            {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/usr/bin/env"}, "Resources": {"CPU": 20, "MemoryMB": 32}}]}]}})
        alloc = agent.api().wait_allocs("env", lambda a: a and a[0]["ClientStatus"] == "complete" and a[0]["ID"])
        assert "NOTIFY_SOCKET" not in agent.api().logs(alloc, "t")
        agent.popen.send_signal(signal.SIGTERM)
        assert manager.next()["STOPPING"] == "1"


def configured(cluster, name, text):
    """An agent with exactly this configuration, apart from its folder and free ports."""
    agent = Agent(cluster, name, f"ports {{\n  http = 0\n  rpc = 0\n  serf = 0\n}}\n{text}\n")
    cluster.servers.append(agent)
    return agent


SINGLE = "server {\n  enabled = true\n  bootstrap_expect = 1\n}\n"


def test_an_open_api_is_used_and_warned_of():
    with Cluster() as cluster:
        agent = configured(cluster, "open", 'addresses {\n  http = "0.0.0.0"\n}\nacl {\n  enabled = false\n}\n' + SINGLE)
        agent.api().wait_leader()
        warning = "requires no authentication"
        until("the log's line", lambda: warning in agent.log())
        assert warning in json.dumps(agent.api().get("/v1/agent/self")["stats"]["warnings"])
        assert warning in agent.cli("agent-info").stdout
        shown = agent.api().get("/v1/agent/self")["config"]
        assert shown["Addresses"]["HTTP"] == "0.0.0.0" and not shown["AdvertiseAddrs"]["HTTP"].startswith("0.0.0.0")
        # Blocks that were not configured are also present, as Nomad's clients expect.
        assert shown["Server"]["JobTrackedVersions"] == 6 and shown["Autopilot"]["MaxTrailingLogs"] == 250
        assert shown["Client"]["TemplateConfig"]["FunctionDenylist"] == ["executeTemplate", "plugin", "writeToFile"]


def test_several_addresses_and_a_template():
    with Cluster() as cluster:
        agent = configured(cluster, "several", 'addresses {\n  http = "127.0.0.1 {{ GetInterfaceIP `lo` }} 127.0.0.2"\n}\n'
                           'advertise {\n  http = ""\n  rpc = "{{ GetInterfaceIP \\"lo\\" }}"\n}\n' + SINGLE)
        agent.api().wait_leader()
        bound = [line for line in agent.log().splitlines() if "Bind Addrs" in line][0]
        assert bound.count("127.0.0.1:") == 3 and "127.0.0.2:" in bound, bound


def test_retry_join_asks_a_program_and_names_what_it_does_not_know():
    with Cluster() as cluster:
        server, = cluster.start_servers(1)
        program = os.path.join(cluster.folder, "find-servers")
        with open(program, "w", encoding="utf-8") as f:
            f.write(f"#!/bin/sh\n[ \"$1\" = all ] && echo 127.0.0.1:{cluster.rpc_ports[0]}\n")
        os.chmod(program, stat.S_IRWXU)
        client = configured(cluster, "seeker", 'client {\n  enabled = true\n  server_join {\n'
                            f'    retry_join = ["provider=aws tag_key=x tag_value=y", "exec={program} all"]\n  }}\n}}\n')
        server.api().wait("the node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        assert "provider=aws" in client.log()


def test_a_start_waits_for_its_port():
    with Cluster() as cluster, socket.socket() as holder:
        holder.bind(("127.0.0.1", 0))
        holder.listen()
        port = holder.getsockname()[1]
        threading.Timer(0.5, holder.close).start()
        agent = Agent(cluster, "late", f"ports {{\n  http = {port}\n  rpc = 0\n  serf = 0\n}}\n{SINGLE}")
        cluster.servers.append(agent)
        agent.api().wait_leader()
        assert agent.addresses()["http"] == f"127.0.0.1:{port}"


# ---- certificates

def tls(folder, *words):
    subprocess.run([BINARY, "tls", *words], cwd=folder, capture_output=True, text=True, check=True)


def serial(agent, folder):
    """Returns the serial number of the certificate that the HTTP API serves to a new connection."""
    host, port = agent.addresses()["http"].split(":")
    context = ssl.create_default_context(cafile=f"{folder}/nomad-agent-ca.pem")
    context.check_hostname = False
    with socket.create_connection((host, int(port)), timeout=10) as plain, context.wrap_socket(plain) as s:
        return s.getpeercert()["serialNumber"]


class Callers:
    """Threads that send one request per connection until they are stopped."""

    def __init__(self, address, context, count=8):
        self.address, self.context = address, context
        self.answered, self.failures, self.ended = 0, [], threading.Event()
        self.threads = [threading.Thread(target=self.call) for _ in range(count)]
        for thread in self.threads:
            thread.start()

    def call(self):
        while not self.ended.is_set():
            try:
                with socket.create_connection(self.address, timeout=DEADLINE) as plain, self.context.wrap_socket(plain) as s:
                    s.sendall(b"GET /v1/status/leader HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
                    assert s.recv(100).startswith(b"HTTP/1.1 200")
                self.answered += 1
            except (OSError, AssertionError) as error:
                self.failures.append(repr(error))

    def end(self):
        self.ended.set()
        for thread in self.threads:
            thread.join()
        assert self.answered > 0 and not self.failures, self.failures[:3]


def test_certificates_that_end_soon_are_warned_of_and_replaced_under_load():
    with Cluster() as cluster:
        tls(cluster.folder, "ca", "create")
        tls(cluster.folder, "cert", "create", "-server", "-days", "10")
        agent = configured(cluster, "tls", SINGLE + f'''tls {{
  http = true
  rpc  = true
  ca_file   = "{cluster.folder}/nomad-agent-ca.pem"
  cert_file = "{cluster.folder}/global-server-nomad.pem"
  key_file  = "{cluster.folder}/global-server-nomad-key.pem"
}}
''')
        host, port = agent.addresses()["http"].split(":")
        context = ssl.create_default_context(cafile=f"{cluster.folder}/nomad-agent-ca.pem")
        context.check_hostname = False

        def get(path):
            with urllib.request.urlopen(f"https://{host}:{port}{path}", context=context, timeout=DEADLINE) as answer:
                return json.load(answer)

        def days_left():
            ends = {g["Name"]: g["Value"] / 86400 for g in get("/v1/metrics")["Gauges"] if ".tls." in g["Name"]}
            return ends["nomad.agent.tls.cert.expiration_seconds"]
        until("the log's line", lambda: "global-server-nomad.pem expires on" in agent.log())
        assert "expires on" in json.dumps(get("/v1/agent/self")["stats"]["warnings"])
        assert 9 < days_left() < 11
        with socket.create_connection((host, int(port)), timeout=DEADLINE) as plain, context.wrap_socket(plain) as kept:
            before = kept.getpeercert()["serialNumber"]
            callers = Callers((host, int(port)), context)
            for name in ("global-server-nomad.pem", "global-server-nomad-key.pem"):
                os.unlink(os.path.join(cluster.folder, name))
            tls(cluster.folder, "cert", "create", "-server")
            agent.popen.send_signal(signal.SIGHUP)
            until("the new certificate", lambda: serial(agent, cluster.folder) != before)
            until("its end in the metrics", lambda: days_left() > 300)
            callers.end()
            kept.sendall(b"GET /v1/status/leader HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert kept.recv(100).startswith(b"HTTP/1.1 200")
        assert "expires on" not in json.dumps(get("/v1/agent/self")["stats"].get("warnings", {}))


# ---- introduction of clients

@pytest.mark.parametrize("level", ["strict", "warn"])
def test_clients_are_introduced(level):
    with Cluster() as cluster:
        server, = cluster.start_servers(1, more=lambda _: f'client_introduction {{\n  enforcement = "{level}"\n}}')
        server.api().wait_leader()

        def client(name, token):
            folder = os.path.join(cluster.folder, name, "client")
            os.makedirs(folder)
            if token:
                with open(os.path.join(folder, "intro_token.jwt"), "w", encoding="utf-8") as f:
                    f.write(token + "\n")
            agent = configured(cluster, name, f'client {{\n  enabled = true\n  servers = ["127.0.0.1:{cluster.rpc_ports[0]}"]\n}}\n')
            return agent

        def ready(name):
            return server.api().wait(name, "/v1/nodes", lambda nodes: [n for n in nodes if n["Name"] == name and n["Status"] == "ready"])
        garbage = client("garbage", "aaa.bbb.ccc")
        until("its refusal", lambda: "invalid node introduction token" in garbage.log())
        made = json.loads(server.cli("node", "intro", "create", "-node-name", "known", "-json").stdout)["JWT"]
        other = client("other", made)
        until("its refusal", lambda: 'the token was issued for "known"' in other.log())
        client("known", made)
        ready("known")
        without = client("without", "")
        if level == "strict":
            until("its refusal", lambda: "requires an introduction token for new nodes" in without.log())
            assert [n["Name"] for n in server.api().get("/v1/nodes")] == ["known"]
        else:
            ready("without")
            assert "is registering without an introduction token" in server.log()

