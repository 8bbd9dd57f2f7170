"""Errors carry their reason through RPC and HTTP, and commands decide by it. No test here depends on the words of a server's message."""

import http.client
import json
import subprocess

import pytest
from harness import BINARY, DEADLINE, Agent, Cluster, free_port

JOB = {"ID": "web", "Type": "service", "TaskGroups": [{"Name": "web", "Tasks": [{
    "Name": "web", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}, "Resources": {"CPU": 10, "MemoryMB": 16}}]}]}


def respond(agent, method, path, body=None):
    """Returns the status, the reason and the body."""
    connection = http.client.HTTPConnection(agent.addresses()["http"], timeout=DEADLINE)
    connection.request(method, path, None if body is None else json.dumps(body))
    response = connection.getresponse()
    return response.status, response.getheader("X-Nomad-Lite-Reason"), response.read().decode()


@pytest.fixture(scope="module")
def cluster():
    """Requests go to a node without a server, so each error crosses a connection between agents."""
    with Cluster() as made:
        api = made.start_servers(1)[0].api()
        made.start_clients(1)
        api.wait_leader()
        api.put("/v1/jobs", {"Job": JOB})
        made.alloc = api.wait_allocs("web", lambda allocs: allocs[0]["ClientStatus"] == "running" and allocs[0]["ID"])
        yield made


@pytest.mark.parametrize(("method", "path", "body", "expected"), [
    ("GET", "/v1/acl/policies", None, (400, "acl-disabled")),
    ("GET", "/v1/allocation/web", None, (500, "malformed-id")),
    ("GET", "/v1/jobs?region=moon", None, (500, "unknown-region")),
    ("PUT", "/v1/jobs", {"Job": JOB, "EnforceIndex": True, "JobModifyIndex": 1}, (500, "job-index-conflict")),
    ("GET", "/v1/client/fs/stream/{alloc}?path=missing", None, (400, "no-such-file")),
    ("GET", "/v1/client/fs/ls/{alloc}?path=alloc/logs/web.stdout.0/x", None, (500, "not-a-directory")),
    ("GET", "/v1/job/missing", None, (404, None)),
])
def test_a_response_names_its_reason(cluster, method, path, body, expected):
    assert respond(cluster.clients[0], method, path.format(alloc=cluster.alloc), body)[:2] == expected


def test_a_conflict_with_a_lock_reveals_no_items(cluster):
    node = cluster.clients[0]
    node.api().put("/v1/var/a?lock-acquire", {"Items": {"key": "secret"}, "Lock": {"TTL": "5m"}})
    status, _, body = respond(node, "PUT", "/v1/var/a?lock-acquire", {"Lock": {"TTL": "5m"}})
    assert status == 409
    assert "secret" not in body


def test_commands_decide_by_the_reason(cluster, tmp_path):
    node = cluster.clients[0]
    (tmp_path / "web.json").write_text(json.dumps({"Job": JOB}))
    assert node.cli("job", "run", "-json", "-check-index=1", tmp_path / "web.json", check=False).stderr.endswith("Job not updated\n")
    assert 'No allocation(s) with prefix or id "webs" found' in node.cli("alloc", "status", "webs", check=False).stderr
    done = subprocess.run([BINARY, "job", "status", f"-address=http://127.0.0.1:{free_port()}"], capture_output=True, text=True, check=False)
    assert "is an agent running?" in done.stderr


def test_a_node_that_is_not_connected(cluster):
    server = cluster.servers[0]
    cluster.clients[0].kill()
    try:
        assert respond(server, "GET", f"/v1/client/allocation/{cluster.alloc}/checks")[:2] == (500, "node-not-connected")
    finally:
        cluster.clients[0].start()


def test_servers_without_a_leader():
    with Cluster() as made:
        made.servers.append(Agent(made, "alone", "ports {\n http = 0\n rpc = 0\n serf = 0\n}\nserver {\n enabled = true\n bootstrap_expect = 3\n}\n"))
        assert respond(made.servers[0], "GET", "/v1/jobs")[:2] == (500, "no-leader")
