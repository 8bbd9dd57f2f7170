"""The cluster's own problems reach the overview, `top`, `doctor`, metrics and notifications alike."""
import contextlib
import http.server
import json
import shutil
import socket
import threading
from pathlib import Path

import netns
import pytest
from consul_client import Consul
from dns_client import ask
from fake_engine import FakeEngine
from harness import Cluster, until
from observability.test_notifications import Webhook, webhook
from private_network import long_test

needs_root = pytest.mark.skipif(bool(netns.why_not()), reason=netns.why_not() or "")


def listed_everywhere(agent, cause):
    """Waits until every reader has the condition, and returns it."""
    api = agent.api()
    (subject,) = until(cause, lambda: [one for one in api.get("/v1/overview")["Problems"] or [] if one["Verdict"]["Cause"] == cause])
    assert subject["Verdict"]["Help"] and subject["Verdict"]["Reason"][:30] in agent.cli("top", "-once").stdout
    doctor = json.loads(agent.cli("doctor", "-json", check=False).stdout)["Problems"]
    assert [one for one in doctor if subject["Verdict"]["Reason"] in one["Message"] and one["Severity"] == "error"], doctor
    until("the metric", lambda: [one for one in api.get("/v1/metrics")["Gauges"]
                                 if one["Name"].endswith("verdict.problem") and one["Labels"]["cause"] == cause])
    return subject


@long_test
def test_a_dead_server_and_lost_quorum_are_notified():
    with Webhook().listen() as hook, Cluster() as cluster:
        servers = cluster.start_servers(3, agent=webhook(hook.port))
        leader = cluster.leader()
        leader.api().wait("three servers", "/v1/operator/autopilot/health", lambda health: health["FailureTolerance"] == 1)
        leader.cli("operator", "autopilot", "set-config", "-cleanup-dead-servers=false")
        first, second = (one for one in servers if one is not leader)
        first.kill()
        assert listed_everywhere(leader, "server-down")["Name"].startswith(first.name)
        assert first.name in until("the notification", lambda: hook.about(kind="server-down"), 60)[0]["title"]
        second.kill()
        assert "has no leader" in until("the notification", lambda: hook.about(kind="no-quorum"), 60)[0]["title"]


@long_test
@pytest.mark.parametrize("restarts", [False, True])
def test_the_return_of_the_quorum_is_notified(restarts):
    with Webhook().listen() as hook, Cluster() as cluster:
        reporter, other = cluster.start_servers(2, agent=webhook(hook.port))
        cluster.leader()
        other.kill()
        until("the notification", lambda: hook.about(kind="no-quorum"), 60)
        if restarts:
            reporter.kill()
            reporter.start()
        other.start()
        until("its end", lambda: hook.about(kind="no-quorum")[-1]["notices"][0]["resolved"], 60)


def test_a_taken_port_is_a_condition_until_it_is_free():
    with contextlib.ExitStack() as taken, Cluster() as cluster:
        causes = ("load-balancer", "dns-listener", "consul-http-listener", "consul-dns-listener")
        site, dns, consul_http, consul_dns = ports = [taken.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in causes]
        agent = cluster.ready(f'consul_api {{\n  http = "127.0.0.1:{consul_http}"\n  dns = "127.0.0.1:{consul_dns}"\n}}\n',
                              f'publish {{\n  http = "127.0.0.1:{site}"\n}}\ndns {{\n  port = {dns}\n  bridge = false\n}}\n')
        for cause, port in zip(causes, ports, strict=True):
            assert str(port) in listed_everywhere(agent, cause)["Verdict"]["Reason"]
        taken.close()
        until("the conditions' end", lambda: not agent.api().get("/v1/overview")["Problems"])
        until("the published port", lambda: agent.api().get("/v1/services/published")["HTTP"] == [site])
        assert Consul(agent).get("status/leader") and ask(("127.0.0.1", consul_dns), "consul.service.consul").values()
        assert ask(("127.0.0.1", dns), "nothing.service.nomad").values() == []


def test_a_server_without_a_node_reports_its_taken_port():
    with socket.create_server(("127.0.0.1", 0)) as taken, Cluster() as cluster:
        (server,) = cluster.start_servers(1, agent=f'consul_api {{\n  http = "127.0.0.1:{taken.getsockname()[1]}"\n  dns = "127.0.0.1:0"\n}}\n')
        until("the condition", lambda: "consul_api.http is not open" in server.cli("top", "-once").stdout)
        taken.close()
        until("the listener", lambda: Consul(server).get("status/leader"))
        until("the condition's end", lambda: not server.api().get("/v1/overview")["Problems"])


@contextlib.contextmanager
def small_disk(path):
    """Mounts a disk of 160 MB, and yields a function that fills it or frees it again."""
    def fill(is_full):
        with open(path / "other-data", "wb") as file:
            file.write(bytes(shutil.disk_usage(path).free - 2**20 if is_full else 0))

    path.mkdir()
    netns.run("mount", "-t", "tmpfs", "-o", "size=160m", "none", str(path))
    try:
        yield fill
    finally:
        netns.run("umount", "--lazy", str(path))


@needs_root
def test_dockers_own_full_disk_is_a_condition(tmp_path):
    root = tmp_path / "docker"
    with small_disk(root) as fill, Cluster() as cluster, contextlib.closing(FakeEngine(f"{cluster.folder}/engine.sock", root=str(root))) as engine:
        agent = cluster.ready(f'plugin "docker" {{\n  config {{\n    endpoint = "unix://{engine.path}"\n  }}\n}}\n')
        fill(True)
        listed_everywhere(agent, "docker-disk-full")
        fill(False)
        until("the condition's end", lambda: not agent.api().get("/v1/overview")["Problems"])


def test_a_new_docker_has_other_directories_and_may_refuse_plain_http():
    with Cluster() as cluster, contextlib.closing(FakeEngine(f"{cluster.folder}/engine.sock")) as engine:
        engine.info |= {"DriverStatus": [["driver-type", "io.containerd.snapshotter.v1"]], "Containerd": {"Address": "/run/containerd/containerd.sock"},
                        "RegistryConfig": {"InsecureRegistryCIDRs": ["10.0.0.0/8"]}}
        agent = cluster.ready(f'plugin "docker" {{\n  config {{\n    endpoint = "unix://{engine.path}"\n  }}\n}}\n')
        until("the advice", lambda: "127.0.0.0/8" in agent.cli("doctor", check=False).stdout)
        assert "/var/lib/containerd" in agent.cli("node", "status", "-self", "-verbose").stdout


@needs_root
def test_a_follower_with_a_full_disk_is_unhealthy():
    with Cluster() as cluster, small_disk(Path(cluster.folder, "server3")) as fill:
        server, _, full = cluster.start_servers(3)

        def health():
            return json.loads(server.cli("operator", "autopilot", "health", "-json", check=False).stdout or "{}")

        until("a spare vote", lambda: health().get("FailureTolerance") == 1)
        fill(True)
        until("the lost vote", lambda: server.cli("namespace", "apply", "more", check=False).returncode == 0 and health().get("FailureTolerance") == 0)
        assert [one["Name"] for one in health()["Servers"] if not one["Healthy"]] == [f"{full.name}.global"]
        assert "unhealthy" in server.cli("server", "members").stdout
        # Only the leader has the cluster's metrics.
        listed_everywhere(cluster.leader(), "server-disk-full")
        fill(False)
        until("the spare vote's return", lambda: health().get("FailureTolerance") == 1)


@needs_root
def test_a_server_notifies_without_a_writable_disk():
    with Webhook().listen() as hook, Cluster() as cluster, small_disk(Path(cluster.folder, "server1")) as fill:
        (server,) = cluster.start_servers(1, agent=webhook(hook.port))
        server.api().wait_leader()
        fill(True)
        until("a refused write", lambda: server.cli("namespace", "apply", "more", check=False).returncode != 0)
        listed_everywhere(server, "server-disk-full")
        until("the notification", lambda: hook.about(kind="server-disk-full"))
        fill(False)
        until("its end", lambda: hook.about(kind="server-disk-full")[-1]["notices"][0]["resolved"], 60)


def test_doctor_shows_why_the_agent_exited(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken, Cluster() as cluster:
        port = taken.getsockname()[1]
        config = tmp_path / "agent.hcl"
        config.write_text(f'data_dir = "{tmp_path}/data"\nbind_addr = "127.0.0.1"\nports {{\n  http = {port}\n  rpc = 0\n  serf = 0\n}}\n'
                          "server {\n  enabled = true\n  bootstrap_expect = 1\n}\n")
        cli = cluster.single().cli
        assert cli("agent", "-config", str(config), check=False).returncode == 1
        problems = json.loads(cli("doctor", "-local", "-json", "-config", str(config), check=False).stdout)["Problems"]
        assert [one for one in problems if one["Name"] == "fatal-error" and str(port) in one["Message"]], problems


def test_the_leader_sends_heartbeats():
    seen = []

    class Monitor(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            seen.append(self.path)
            self.send_response(204)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.1", 0), Monitor) as monitor, Cluster() as cluster:
        threading.Thread(target=monitor.serve_forever, daemon=True).start()
        cluster.single(f'notify "monitor" {{\n  type = "heartbeat"\n  url = "http://127.0.0.1:{monitor.server_port}/ping"\n  interval = "1s"\n}}\n')
        until("two heartbeats", lambda: seen[:2] == ["/ping"] * 2)
        monitor.shutdown()
