"""The audit log records each request once with its caller. Also tests the hash chain and write failures."""

import glob
import json
import os
import signal
import socket
import subprocess
import threading
import urllib.parse

import pytest
from access.test_acl import ACL, TokenApi, bootstrap
from harness import BINARY, ApiError, Cluster, until
from ws import WebSocket

SECRET = "pl4nted-and-never-shown"
JOB = {
    "ID": "web",
    "Name": "web",
    "Type": "batch",
    "Datacenters": ["*"],
    "TaskGroups": [{"Name": "g", "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}, "Env": {"PASSWORD": SECRET}}]}],
}


def audit(more="", sink=""):
    return f'audit {{\n  enabled = true\n  sink "audit" {{\n    type = "file"\n{sink}  }}\n{more}}}\n'


def files(agent):
    return sorted(glob.glob(os.path.join(agent.data_dir, "audit", "audit-*.log"))) + [os.path.join(agent.data_dir, "audit", "audit.log")]


def lines(agent):
    out = []
    for path in files(agent):
        with open(path, encoding="utf-8") as f:
            out += [json.loads(line) for line in f]
    return out


def records(agents, endpoint, operation):
    """Collects (agent, stage, payload) for each matching record on any agent."""
    return [
        (agent.name, one["payload"]["stage"], one["payload"])
        for agent in agents
        for one in lines(agent)
        if one["payload"].get("request", {}).get("endpoint") == endpoint and one["payload"]["request"]["operation"] == operation
    ]


@pytest.fixture(scope="module")
def world():
    with Cluster() as cluster:
        servers = cluster.start_servers(2, agent=ACL + audit())
        made = bootstrap(cluster.leader().api())
        clients = cluster.start_clients(1, more=ACL + audit())
        manager = TokenApi(cluster.leader().addresses()["http"], made["SecretID"])
        manager.wait("the node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        yield cluster, servers + clients, manager, made


def test_each_request_once_with_who_asked(world):
    cluster, agents, manager, made = world
    leader = cluster.leader()
    follower = next(s for s in cluster.servers if s is not leader)
    for number, agent in enumerate([leader, follower, cluster.clients[0]]):
        job = dict(JOB, ID=f"web{number}", Name=f"web{number}")
        TokenApi(agent.addresses()["http"], made["SecretID"]).put(f"/v1/jobs?region=global&n={number}", {"Job": job})
        found = records(agents, f"/v1/jobs?region=global&n={number}", "PUT")
        assert [(name, stage) for name, stage, _ in found] == [(agent.name, "OperationReceived"), (agent.name, "OperationComplete")]
        received, complete = (payload for _, _, payload in found)
        assert received["id"] == complete["id"] and "response" not in received
        assert complete["response"] == {"status_code": 200}
        assert complete["request"]["object"] == f"job/web{number}" and complete["request"]["namespace"]["id"] == "default"
        assert complete["auth"]["accessor_id"] == made["AccessorID"] and complete["auth"]["type"] == "management"
        assert complete["request"]["request_meta"]["remote_address"].startswith("127.0.0.1:")


def test_refusals_and_strangers(world):
    _, agents, _, _ = world
    for agent in agents:
        for token, name in (("", "Anonymous Token"), ("c0000000-0000-0000-0000-000000000009", "not valid")):
            with pytest.raises(ApiError) as refused:
                TokenApi(agent.addresses()["http"], token).put(f"/v1/system/gc?{name[:3]}={agent.name}")
            assert refused.value.status == 403
            (_, _, _), (_, stage, payload) = records(agents, f"/v1/system/gc?{name[:3]}={agent.name}", "PUT")
            assert stage == "OperationComplete" and payload["response"]["status_code"] == 403
            assert payload["response"]["error"].startswith("Permission denied") and payload["auth"]["name"] == name


def test_a_session_is_on_record_with_the_token_of_its_first_message(world):
    cluster, agents, manager, made = world
    alloc = manager.wait_allocs("web0", lambda rows: [a["ID"] for a in rows if a["ClientStatus"] == "running"])[0]
    for agent in cluster.servers:
        query = urllib.parse.urlencode({"task": "t", "command": json.dumps(["echo", agent.name]), "tty": "false", "ws_handshake": "true"})
        with WebSocket(agent.addresses()["http"], f"/v1/client/allocation/{alloc}/exec?{query}") as session:
            session.send({"version": 1, "auth_token": made["SecretID"]})
            session.until_close()

        def ended(name=agent.name):
            payloads = [one["payload"] for a in agents for one in lines(a)]
            return [p for p in payloads if p["stage"] == "OperationComplete" and f'["echo", "{name}"]' in p["request"]["endpoint"]]

        (payload,) = until("the session's end", ended)
        assert payload["auth"]["accessor_id"] == made["AccessorID"] and payload["response"]["status_code"] == 101
        assert payload["request"]["object"] == f"allocation/{alloc}"


def test_secrets_are_left_out(world):
    _, agents, manager, made = world
    manager.put("/v1/var/app/db", {"Items": {"password": SECRET}})
    with pytest.raises(ApiError):  # the answer to a conflict has the variable in it
        manager.put("/v1/var/app/db?cas=1", {"Items": {"password": SECRET}})
    with pytest.raises(ApiError):
        manager.get(f"/v1/jobs?token={SECRET}&index=x")
    one_time = manager.put("/v1/acl/token/onetime")["OneTimeToken"]["OneTimeSecretID"]
    manager.put("/v1/acl/token/onetime/exchange", {"OneTimeSecretID": one_time})
    for agent in agents:
        for path in files(agent):
            with open(path, encoding="utf-8") as f:
                text = f.read()
            assert os.stat(path).st_mode & 0o077 == 0
            for secret in (SECRET, made["SecretID"], one_time):
                assert secret not in text, path


def test_the_chain_goes_over_restarts_and_crashes_and_a_change_is_named(world):
    cluster, _, _, _ = world
    client = cluster.clients[0]
    log = files(client)[-1]
    head = client.cli("operator", "audit", "verify", log).stdout.split("Head: ")[1].strip()
    client.kill()
    with open(log, "ab") as f:
        f.write(b'{"created_at":"2026')  # as a crash leaves it
    assert "truncated" in subprocess.run([BINARY, "operator", "audit", "verify", log], capture_output=True, text=True, check=False).stderr
    client.start()
    until("a request after the crash", lambda: answers(client.api()))
    assert "truncated by a crash" in next(one["payload"]["note"] for one in lines_with_torn(log) if "note" in one["payload"])
    client.cli("operator", "audit", "verify", f"-head={head}", os.path.dirname(log))
    with open(log, encoding="utf-8") as f:
        text = f.read()
    with open(log, "w", encoding="utf-8") as f:
        f.write(text.replace('"status_code":200', '"status_code":403', 1))
    number = text[: text.index('"status_code":200')].count("\n") + 2
    told = client.cli("operator", "audit", "verify", log, check=False)
    assert told.returncode == 1 and f"audit.log:{number}: the previous line" in told.stderr


def lines_with_torn(path):
    out = []
    with open(path, encoding="utf-8") as f:
        for line in f:
            try:
                out.append(json.loads(line))
            except ValueError:
                continue
    return out


class Listener:
    """Receives an audit log over a socket."""

    def __init__(self, path):
        self.text = b""
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.bind(path)
        self.socket.listen()
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        connection, _ = self.socket.accept()
        while data := connection.recv(65536):
            self.text += data


def test_a_request_that_cannot_be_recorded_is_refused():
    with Cluster() as cluster:
        path = os.path.join(cluster.folder, "audit.sock")
        quiet = '  filter "health" {\n    type = "HTTPEvent"\n    endpoints = ["/v1/agent/*"]\n    stages = ["*"]\n    operations = ["GET"]\n  }\n'
        agent = cluster.single(more=f'audit {{\n  enabled = true\n  sink "far" {{\n    type = "socket"\n    path = "unix://{path}"\n  }}\n{quiet}}}\n')
        api = agent.api()
        until("the agent to be well", lambda: answers(api))
        with pytest.raises(ApiError) as refused:
            api.get("/v1/jobs")
        assert refused.value.status == 500
        assert refused.value.text == (f"request rejected: failed to write to the audit log: failed to send to {path}: No such file or directory")
        batch = agent.cli("job", "submit", "-a", "http://" + agent.addresses()["rpc"], "echo hello", check=False)
        assert batch.returncode != 0 and "audit log" in batch.stdout + batch.stderr
        listener = Listener(path)
        assert api.get("/v1/jobs") == []
        agent.cli("job", "submit", "-a", "http://" + agent.addresses()["rpc"], "echo hello")
        rows = until("the lines", lambda: len(listener.text.splitlines()) >= 6 and [json.loads(line)["payload"] for line in listener.text.splitlines()])
        assert "lines were lost" in next(row["note"] for row in rows if "lost" in row.get("note", ""))
        assert [row["request"]["endpoint"] for row in rows if "request" in row][:4] == ["/v1/jobs"] * 2 + ["/scheduler.SchedulerService/SubmitJob"] * 2


def answers(api):
    try:
        return api.get("/v1/agent/health")
    except (ApiError, OSError):
        return None


def test_files_are_turned_and_best_effort_waits_for_nobody():
    with Cluster() as cluster:
        agent = cluster.single(more=audit(sink='    delivery_guarantee = "best-effort"\n    rotate_bytes = 4000\n    rotate_max_files = 2\n'))
        agent.api().wait_leader()
        for _ in range(40):
            agent.api().get("/v1/jobs")
        # A busy writer puts many lines into one file, so those requests may not have filled a fourth.
        until("a removed file", lambda: agent.api().get("/v1/jobs") == [] and "rotate_max_files is 2" in agent.log())
        agent.popen.send_signal(signal.SIGHUP)
        verify = ("operator", "audit", "verify", files(agent)[-1])
        until("a whole log", lambda: agent.cli(*verify, check=False).returncode == 0)
        # The writer lags behind the requests, so files are renamed and removed until the agent has stopped.
        agent.terminate()
        told = subprocess.run([BINARY, *verify], capture_output=True, text=True, check=True).stdout
        assert "in 3 files" in told and "older files have been removed" in told
        assert any("rotate_max_files is 2" in one["payload"].get("note", "") for one in lines(agent))
