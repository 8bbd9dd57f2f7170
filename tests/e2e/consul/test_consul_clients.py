"""The requests of Terraform, Vault and Spring Cloud, sent to a node that forwards them to its server."""
import base64
import http.server
import json
import os
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from consul.test_consul_register import Health, done, passing, start
from consul_client import Consul
from dns_client import ask
from harness import DEADLINE, Cluster, until

TERRAFORM = os.environ.get("NL_TERRAFORM")


@pytest.fixture(scope="module")
def node():
    with Cluster() as cluster:
        [client] = start(cluster, 1)
        until("transactions", lambda: Consul(client).call("PUT", "txn", [operation("set", "ready")]).status == 200)
        yield client


def operation(verb, key, value="", **more):
    return {"KV": {"Verb": verb, "Key": key, "Value": base64.b64encode(str(value).encode()).decode(), **more}}


def test_concurrent_transfers_keep_the_total(node):
    consul = Consul(node)
    consul.put("txn", [operation("set", "bank/a", 20), operation("set", "bank/b", 0)])

    def transfer():
        keys = [one["KV"] for one in consul.put("txn", [operation("get-tree", "bank/")])["Results"]]
        a, b = (int(base64.b64decode(key["Value"])) for key in keys)
        totals.add(a + b)
        writes = [operation("set", "bank/b", b + 1), operation("cas", "bank/a", a - 1, Index=keys[0]["ModifyIndex"])]
        return consul.call("PUT", "txn", writes).status == 200
    totals = set()
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: until("a transfer", transfer), range(20)))
    assert totals == {20} and consul.get("kv/bank/b?raw") == 20


def test_meta_separate_checks_and_maintenance_survive_a_restart(node):
    consul = Consul(node)
    service = {"ID": "v:1", "Name": "vault", "Meta": {"secure": "false"}, "EnableTagOverride": True, "Weights": {"Passing": 3, "Warning": 1}}

    def failing():
        return {check for check, one in consul.get("agent/checks").items() if one["Status"] == "critical"}
    done(consul, "service/register", service)
    done(consul, "check/register", {"ID": "sealed", "Name": "Sealed", "ServiceID": "v:1", "TTL": "1h", "Status": "critical"})
    done(consul, "service/register", service | {"Tags": ["active"]})
    assert failing() == {"sealed"}
    done(consul, "check/pass/sealed")
    until("the check to pass", lambda: passing(consul, "vault"))
    done(consul, "maintenance?enable=true&reason=disk")
    assert passing(consul, "vault") == [] and ask(consul.dns, "vault.service.consul").values() == []
    done(consul, "service/maintenance/v:1?enable=true")
    for path, status in (("maintenance", 400), ("service/maintenance/none?enable=true", 404), ("check/deregister/none", 404)):
        assert consul.call("PUT", "agent/" + path).status == status

    node.terminate()
    node.start()
    consul = Consul(node)
    until("the node", lambda: consul.call("PUT", "agent/check/deregister/sealed").status == 200)
    assert failing() == {"_node_maintenance", "_service_maintenance:v:1"}
    until("the end of the maintenance", lambda: consul.call("PUT", "agent/maintenance?enable=false").status == 200)
    done(consul, "service/maintenance/v:1?enable=false")
    [entry] = consul.get("health/service/vault?passing")
    assert all(entry["Service"][field] == service[field] for field in ("Meta", "EnableTagOverride", "Weights"))


def test_a_check_sends_its_tls_server_name(node, tmp_path):
    node.cli("tls", "ca", "create", cwd=tmp_path)
    context, names = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), set()
    context.load_cert_chain(tmp_path / "nomad-agent-ca.pem", tmp_path / "nomad-agent-ca-key.pem")
    context.sni_callback = lambda _socket, name, _context: names.add(name)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Health) as server:
        server.status, server.socket = 200, context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        check = {"HTTP": f"https://127.0.0.1:{server.server_address[1]}/health", "Interval": "1s", "TLSServerName": "db.test", "TLSSkipVerify": True}
        done(Consul(node), "service/register", {"Name": "db", "Check": check})
        until("the check to pass", lambda: passing(Consul(node), "db"))
        done(Consul(node), "service/deregister/db")
        server.shutdown()
    assert names == {"db.test"}


@pytest.mark.skipif(not TERRAFORM, reason="runs on request: set NL_TERRAFORM")
def test_terraform_stores_and_locks_its_state(node, tmp_path):
    consul = Consul(node)
    (tmp_path / "main.tf.json").write_text(json.dumps({
        "terraform": {"backend": {"consul": {"address": consul.address, "path": "tf/state"}}},
        "output": {"text": {"value": '${file("text")}', "sensitive": True}}}))

    def terraform(*arguments, status=0):
        result = subprocess.run([TERRAFORM, *arguments], cwd=tmp_path, env={"HOME": str(tmp_path), "CHECKPOINT_DISABLE": "1"},
                                capture_output=True, text=True, timeout=2 * DEADLINE, check=False)
        assert result.returncode == status, result.stderr
        return result.stdout + result.stderr
    terraform("init")
    for size, keys in ((300_000, 1), (1_300_000, 4), (10, 1)):
        (tmp_path / "text").write_text("x" * size)
        terraform("apply", "-auto-approve")
        assert len(terraform("output", "-raw", "text")) == size and len(consul.get("kv/tf/?keys")) == keys
    session = consul.put("session/create")["ID"]
    assert consul.put(f"kv/tf/state/.lock?acquire={session}&flags=3304740253564472344")
    assert "Error acquiring the state lock" in terraform("plan", status=1)
