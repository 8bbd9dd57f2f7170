"""Keys, sessions and tokens by Consul's HTTP API, and copying keys with `operator import`."""
import base64
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from consul_client import CONSUL_API, Consul
from dns_client import ask
from harness import ApiError, Cluster, until

LOCK_FLAGS = 3304740253564472344


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield cluster.ready(CONSUL_API)


@pytest.fixture
def consul(agent):
    return Consul(agent)


@pytest.mark.parametrize(("key", "value"), [
    ("v/a", b"text"), ("v/app.json", "gr\u00fc\u00df".encode()), ("v/with%20blank~", b"\xff\x00\xc0\x80"), ("v/folder/", b""), ("v/nul", b"\0")])
def test_a_value_comes_back(consul, key, value):
    assert consul.put(f"kv/{key}?flags={2**64 - 1}", value) is True
    [got] = consul.get(f"kv/{key}")
    assert (got["Key"], got["Flags"]) == (key.replace("%20", " "), 2**64 - 1)
    assert got["Value"] == (base64.b64encode(value).decode() or None) and consul.call("GET", f"kv/{key}?raw").body == value


def test_keys_are_variables(agent, consul):
    agent.cli("var", "put", "consul/kv/own", "value=blue")
    agent.cli("var", "put", "secret", "value=hidden")
    assert consul.call("GET", "kv/own?raw").body == b"blue"
    consul.put("kv/own", b"red")
    assert agent.api().get("/v1/var/consul/kv/own")["Items"] == {"value": "red"}
    assert not [key for key in consul.get("kv/?keys") if "secret" in key]


def test_prefixes(consul):
    for key in ("t/b/c", "t/a.b", "t/a", "t/b/d", "tree"):
        consul.put("kv/" + key, b"x")
    assert [k["Key"] for k in consul.get("kv/t?recurse")] == ["t/a", "t/a.b", "t/b/c", "t/b/d", "tree"]
    assert consul.get("kv/t/?keys&separator=/") == ["t/a", "t/a.b", "t/b/"]
    assert consul.delete("kv/t/?recurse") is True
    assert consul.get("kv/t?keys") == ["tree"] and consul.call("GET", "kv/t/?recurse").status == 404


def test_check_and_set(consul):
    assert [consul.put("kv/cas?cas=0", value) for value in (b"1", b"2")] == [True, False]
    index = consul.get("kv/cas")[0]["ModifyIndex"]
    assert [consul.put(f"kv/cas?cas={index}", value) for value in (b"3", b"4")] == [True, False]
    assert consul.delete(f"kv/cas?cas={index}") is False and consul.call("GET", "kv/cas?raw").body == b"3"
    assert consul.delete(f"kv/cas?cas={consul.get('kv/cas')[0]['ModifyIndex']}") is True
    assert consul.call("GET", "kv/cas").status == 404


@pytest.mark.parametrize("path", ["kv/w/k", "kv/w/?recurse"])
def test_waiting_for_a_key_to_come_and_go(consul, path):
    comes = consul.next_change(path)
    consul.put("kv/w/k", b"1")
    assert comes.result().json()[0]["Key"] == "w/k"
    goes = consul.next_change(path)
    consul.delete("kv/w/k")
    assert goes.result().status == 404


def test_limits_are_named(consul):
    for path, size, status, words in (("k" * 2049, 1, 400, b"2048"), ("big", 524289, 413, b"524288"), ("", 1, 400, b"Missing key name"),
                                      ("k?flags=-1", 1, 400, b"flags"), ("k?acquire=none", 1, 500, b"invalid session")):
        reply = consul.call("PUT", "kv/" + path, b"x" * size)
        assert reply.status == status and words in reply.body
    assert consul.call("PUT", "session/create", {"TTL": "1s"}).status == 400


def test_one_session_holds_a_lock(consul):
    one, two = (consul.put("session/create", {"Name": name})["ID"] for name in ("one", "two"))
    assert [consul.put(f"kv/lock?acquire={s}&flags={LOCK_FLAGS}", b"held") for s in (one, one, two)] == [True, True, False]
    [key] = consul.get("kv/lock")
    assert (key["Session"], key["LockIndex"], key["Flags"]) == (one, 1, LOCK_FLAGS)
    assert consul.put("kv/lock", b"advisory") is True and consul.get("kv/lock")[0]["Session"] == one
    assert [consul.put(f"kv/lock?release={s}") for s in (two, one)] == [False, True]
    assert consul.put(f"kv/lock?acquire={two}") is True and consul.get("kv/lock")[0]["LockIndex"] == 2
    assert consul.put(f"session/renew/{two}")[0]["Name"] == "two" and consul.get(f"session/info/{two}")[0]["Node"] == "node1"
    assert consul.put(f"session/destroy/{two}") is True
    assert "Session" not in consul.get("kv/lock")[0] and consul.get(f"session/info/{two}") == []
    assert consul.call("PUT", f"session/renew/{two}").status == 404


def test_a_session_ends_unless_it_is_renewed(consul):
    sessions, began = {}, time.monotonic()
    for name, behavior in (("renewed", "release"), ("released", "release"), ("deleted", "delete")):
        sessions[name] = consul.put("session/create", {"TTL": "10s", "LockDelay": "1ms", "Behavior": behavior})["ID"]
        assert consul.put(f"kv/ttl/{name}?acquire={sessions[name]}", b"x") is True
    released, deleted = consul.next_change("kv/ttl/released"), consul.next_change("kv/ttl/deleted")
    while not (released.done() and deleted.done()):
        consul.put(f"session/renew/{sessions['renewed']}")
        consul.call("GET", "event/list?index=1&wait=500ms")
    assert time.monotonic() - began >= 20, "clients such as Patroni rely on twice the TTL"
    assert "Session" not in released.result().json()[0] and deleted.result().status == 404
    assert consul.get("kv/ttl/renewed")[0]["Session"] == sessions["renewed"]
    assert {s["ID"] for s in consul.get("session/list")} & set(sessions.values()) == {sessions["renewed"]}


def test_the_lock_delay_follows_the_release_and_survives_a_new_leader():
    with Cluster() as cluster:
        servers = cluster.start_servers(3, agent=CONSUL_API)
        leader = cluster.leader()
        others = [server for server in servers if server is not leader]
        consul = Consul(others[0])
        successor = consul.put("session/create")["ID"]
        for key, behavior, delay in (("released", "release", "60s"), ("deleted", "delete", "60s"), ("brief", "release", "1s")):
            session = consul.put("session/create", {"Behavior": behavior, "LockDelay": delay})["ID"]
            assert consul.put(f"kv/{key}?acquire={session}") is True and consul.put(f"session/destroy/{session}") is True
        assert "Session" not in consul.get("kv/released")[0] and consul.call("GET", "kv/deleted").status == 404
        assert consul.put("kv/released", b"plain writes are allowed") is True
        leader.kill()
        cluster.leader(others)
        until("the brief delay to pass", lambda: consul.call("PUT", f"kv/brief?acquire={successor}").body == b"true")
        assert [consul.put(f"kv/{key}?acquire={successor}") for key in ("released", "deleted")] == [False, False]


def test_import_of_an_export(agent, consul, tmp_path):
    path = os.path.join(tmp_path, "keys.json")
    with open(path, "w", encoding="utf-8") as f:
        json.dump([{"key": "i/a.b", "flags": 2**64 - 1, "value": "aGk="}, {"key": "i/", "flags": 0, "value": ""},
                   {"key": "i/here", "flags": 0, "value": "bmV3"}, {"key": "i/" + "k" * 3000, "flags": 0, "value": ""}], f, indent=1)
    consul.put("kv/i/here", b"old")
    command = ("operator", "import", "-from-consul-export", path)
    assert "would be created" in agent.cli(*command, check=False).stdout and consul.get("kv/i/?keys") == ["i/here"]
    done = agent.cli(*command, "-apply", check=False)
    assert done.returncode == 1 and done.stdout.count("REJECTED") == 1
    assert [(k["Key"], k["Flags"], k["Value"]) for k in consul.get("kv/i/?recurse")] == [
        ("i/", 0, None), ("i/a.b", 2**64 - 1, "aGk="), ("i/here", 0, "b2xk")]
    agent.cli(*command, "-apply", "-overwrite", "-only", "key/i/here")
    assert consul.call("GET", "kv/i/here?raw").body == b"new"


def test_tokens_and_import_from_a_running_one(agent, consul):
    rules = 'namespace "default" {\n  variables {\n    path "consul/kv/open/*" {\n      capabilities = ["read", "list"]\n    }\n  }\n}\n'
    with Cluster() as cluster:
        guarded = cluster.single(CONSUL_API + "acl {\n  enabled = true\n}\n")
        guarded.api().wait_leader()
        root = guarded.api().put("/v1/acl/bootstrap")["SecretID"]
        guarded.cli("acl", "policy", "apply", "open", "-", token=root, input=rules)
        token = json.loads(guarded.cli("acl", "token", "create", "-policy", "open", "-json", token=root).stdout)["SecretID"]
        nobody, reader, manager = Consul(guarded), Consul(guarded, token), Consul(guarded, root)
        for key in ("open/a", "closed/a"):
            manager.put(f"kv/{key}?flags={LOCK_FLAGS}", b"x")
        assert [k["Key"] for k in reader.get("kv/?recurse")] == reader.get("kv/?keys") == ["open/a"]
        assert nobody.get(f"kv/open/a?token={token}") == reader.get("kv/open/a")
        for who, method, path in ((nobody, "GET", "kv/open/a"), (reader, "GET", "kv/closed/a"), (reader, "PUT", "kv/open/a"),
                                  (reader, "DELETE", "kv/open/?recurse"), (reader, "PUT", "session/create"), (reader, "GET", "agent/self"),
                                  (Consul(guarded, "unknown"), "GET", "catalog/services")):
            assert who.call(method, path).status == 403, (method, path)
        assert nobody.get("catalog/services") == {} and nobody.get("catalog/nodes") == [] and "consul" in manager.get("catalog/services")
        assert ask(nobody.dns, "consul.service.consul").code == "NXDOMAIN"
        agent.cli("operator", "import", "-from-consul", manager.address, "-from-token", root, "-apply")
    assert [consul.get(f"kv/{key}")[0]["Flags"] for key in ("open/a", "closed/a")] == [LOCK_FLAGS, LOCK_FLAGS]


def test_a_node_admits_and_records_with_acls(tmp_path):
    acl = "acl {\n  enabled = true\n}\n"
    log = os.path.join(tmp_path, "audit.log")
    with Cluster() as cluster:
        [server] = cluster.start_servers(1, agent=acl)
        server.api().wait_leader()
        root = server.api().put("/v1/acl/bootstrap")["SecretID"]
        [node] = cluster.start_clients(1, acl + CONSUL_API + f'consul_api {{\n  dns_token = "{root}"\n}}\n'
                                       f'audit {{\n  enabled = true\n  sink "file" {{\n    path = "{log}"\n  }}\n}}\n')
        nobody = Consul(node)
        assert nobody.call("GET", "agent/self").status == 403 and nobody.get(f"agent/self?token={root}")["Config"]["NodeName"] == "client1"
        assert nobody.put(f"kv/a?token={root}", b"x") is True and nobody.call("GET", "kv/a").status == 403
        assert ask(nobody.dns, "consul.service.consul").values() == ["127.0.0.1"]
        assert root not in node.cli("operator", "api", "/v1/agent/self", token=root).stdout + node.log()
    with open(log, encoding="utf-8") as f:
        recorded = f.read()
    assert "consul:/v1/kv/a" in recorded and root not in recorded


def test_a_refused_create_shows_the_variable_that_it_met(agent):
    """Deletions that are applied in the same batch as the refusal must not change its response."""
    def work(creates):
        api, shown = agent.api(), []
        for _ in range(100):
            try:
                if creates:
                    api.put("/v1/var/contested?cas=0", {"Items": {"a": "b"}})
                else:
                    api.delete("/v1/var/contested")
            except ApiError as refusal:
                assert refusal.status == 409
                shown.append(json.loads(refusal.text))
        return shown

    with ThreadPoolExecutor(8) as pool:
        refusals = [one for shown in pool.map(work, [False] * 2 + [True] * 6) for one in shown]
    assert refusals
    assert [one for one in refusals if not one["ModifyIndex"] or one["Items"] != {"a": "b"}] == []
