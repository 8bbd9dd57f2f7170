"""The cluster's own problems reach the overview, `top`, `doctor`, metrics and notifications alike."""
import http.server
import json
import socket
import threading

from harness import Cluster, until
from observability.test_notifications import Webhook, webhook
from private_network import long_test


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
def test_the_return_of_the_quorum_is_notified():
    with Webhook().listen() as hook, Cluster() as cluster:
        _, other = cluster.start_servers(2, agent=webhook(hook.port))
        cluster.leader()
        other.kill()
        until("the notification", lambda: hook.about(kind="no-quorum"), 60)
        other.start()
        until("its end", lambda: hook.about(kind="no-quorum")[-1]["notices"][0]["resolved"], 60)


def test_a_taken_port_is_a_condition_until_it_is_free():
    with socket.create_server(("127.0.0.1", 0)) as taken, Cluster() as cluster:
        port = taken.getsockname()[1]
        agent = cluster.ready(client=f'publish {{\n  http = "127.0.0.1:{port}"\n}}\n')
        assert str(port) in listed_everywhere(agent, "load-balancer")["Verdict"]["Reason"]
        taken.close()
        until("the port to be used", lambda: agent.api().get("/v1/services/published")["HTTP"] == [port])
        until("the condition's end", lambda: not agent.api().get("/v1/overview")["Problems"])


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
