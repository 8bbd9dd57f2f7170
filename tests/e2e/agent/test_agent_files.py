"""What an agent keeps on its disk, seen by its operator: its log file, the servers' log and a node's memory while it is stopped, an allocation's disk
as a tar, and the identity that the servers sign for a node."""
import io
import json
import os
import re
import tarfile
import urllib.request

import pytest
from harness import Cluster, until
from http_stand_in import StandIn

JOB = {"Job": {"ID": "keeps", "Name": "keeps", "Type": "service", "Datacenters": ["*"], "TaskGroups": [{"Name": "g", "Tasks": [{
    "Name": "t", "Driver": "raw_exec", "Resources": {"CPU": 10, "MemoryMB": 16},
    "Config": {"command": "/bin/sh", "args": ["-c", "echo shared > ../alloc/data/a; mkdir local/b; echo own > local/b/c; ln -s /etc/passwd local/link; exec sleep 600"]}}]}]}}


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        log = os.path.join(cluster.folder, "logs", "agent.log")
        agent = cluster.single(f'log_file = "{log}"\nlog_level = "DEBUG"\n')
        agent.log_file = log
        agent.api().wait_leader()
        agent.node = agent.api().wait("a ready node", "/v1/nodes", lambda n: [x for x in n if x["Status"] == "ready"])[0]["ID"]
        agent.api().put("/v1/jobs", JOB)
        agent.alloc = agent.api().wait_allocs("keeps", lambda a: [x for x in a if x["ClientStatus"] == "running"])[0]["ID"]
        yield agent


def test_the_disk_of_an_allocation_as_a_tar(agent):
    def pack():
        with urllib.request.urlopen(f"http://{agent.addresses()['http']}/v1/client/allocation/{agent.alloc}/snapshot", timeout=20) as answer:
            with tarfile.open(fileobj=io.BytesIO(answer.read())) as archive:
                return {m.name: archive.extractfile(m).read() if m.isfile() else m.linkname for m in archive.getmembers()}
    found = until("the task's files", lambda: (lambda f: f if "t/local/link" in f else None)(pack()))
    assert found["alloc/data/a"] == b"shared\n"
    assert found["t/local/b/c"] == b"own\n"
    # What a link points to stays where it is.
    assert found["t/local/link"] == "/etc/passwd"
    assert not [name for name in found if "secrets" in name or name.startswith("alloc/logs")]


def test_the_log_file_and_its_export(agent):
    with open(agent.log_file, encoding="utf-8") as f:
        first = f.readline()
    assert first.startswith("20")
    for where in ([], ["-node-id", agent.node[:8]], ["-server-id", "leader"]):
        exported = agent.cli("monitor", "export", "-on-disk", *where).stdout
        assert exported.startswith(first)
    for wrong in ([], ["-on-disk", "-service-name", "nomad"], ["-on-disk", "-follow"]):
        assert agent.cli("monitor", "export", *wrong, check=False).returncode == 1
    refused = agent.cli("monitor", "export", "-service-name", "sshd", check=False)
    assert refused.returncode == 1 and "must include 'nomad" in refused.stderr


def test_the_identity_of_a_node(agent):
    api = agent.api()
    claims = api.get(f"/v1/client/identity?node_id={agent.node}")["Claims"]
    assert claims["nomad_node_id"] == agent.node and claims["aud"] == "nomadproject.io"
    assert claims["sub"] == f"node:global:default:{agent.node}:default"
    assert claims["exp"] - claims["iat"] == 24 * 3600
    assert api.get("/v1/client/identity")["Claims"] == claims
    assert api.call("POST", "/v1/client/identity/renew", {"NodeID": agent.node})[0] == {}
    renewed = api.get("/v1/client/identity")["Claims"]
    assert renewed["jti"] != claims["jti"]
    shown = agent.cli("node", "identity", "get", agent.node[:8]).stdout
    assert shown.splitlines()[0].split("  ")[0] == "Claim Key" and renewed["jti"] in shown
    assert agent.cli("node", "identity", "renew", agent.node).stdout == ""
    assert api.get("/v1/client/identity")["Claims"]["jti"] != renewed["jti"]


def test_a_snapshot_without_its_keys(agent, tmp_path):
    whole, less = tmp_path / "whole.snap", tmp_path / "less.snap"
    agent.cli("operator", "snapshot", "save", str(whole))
    agent.cli("operator", "snapshot", "save", "-redact", str(less))
    keys = agent.api().get("/v1/operator/keyring/keys")
    states = [json.loads(agent.cli("operator", "snapshot", "state", str(file)).stdout) for file in (whole, less)]
    for state in states:
        assert [k["KeyID"] for k in state["RootKeys"]] == [k["KeyID"] for k in keys]
        assert [j["ID"] for j in state["Jobs"]] == ["keeps"]
    sizes = [json.loads(agent.cli("operator", "snapshot", "inspect", "-json", str(file)).stdout)["Index"] for file in (whole, less)]
    assert sizes[1] >= sizes[0]
    before = whole.stat().st_size
    agent.cli("operator", "snapshot", "redact", str(whole))
    assert whole.stat().st_size < before
    redacted = json.loads(agent.cli("operator", "snapshot", "state", str(whole)).stdout)
    # The archive's own description tells its size, which is smaller.
    assert redacted.pop("SnapshotMeta")[0]["Index"] == states[0].pop("SnapshotMeta")[0]["Index"]
    assert redacted == states[0]


def test_a_stopped_agent_tells_what_it_holds(agent):
    busy = agent.cli("operator", "raft", "info", agent.data_dir, check=False)
    assert busy.returncode == 1 and "failed to open raft logs" in busy.stderr
    index = agent.api().call("GET", "/v1/jobs")[1]
    addresses = agent.addresses()
    agent.kill()
    agent.addresses = lambda: addresses
    info = dict(line.split(":", 1) for line in agent.cli("operator", "raft", "info", agent.data_dir).stdout.splitlines())
    assert int(info["length"]) > 0 and int(info["last index"]) >= index
    entries = json.loads(agent.cli("operator", "raft", "logs", agent.data_dir).stdout)
    assert len(entries) == int(info["length"]) and entries[-1]["Index"] == int(info["last index"])
    assert "job register" in {e.get("CommandType") for e in entries}
    state = json.loads(agent.cli("operator", "raft", "state", agent.data_dir).stdout)
    assert [j["ID"] for j in state["Jobs"]] == ["keeps"] and [a["ID"] for a in state["Allocs"]] == [agent.alloc]
    registered = next(e["Index"] for e in entries if e.get("CommandType") == "job register")
    earlier = json.loads(agent.cli("operator", "raft", "state", "-last-index", str(registered - 1), agent.data_dir).stdout)
    assert earlier["Jobs"] == []
    kept = json.loads(agent.cli("operator", "client-state", agent.data_dir).stdout)["Allocations"]
    assert kept[agent.alloc]["Alloc"]["JobID"] == "keeps"
    assert kept[agent.alloc]["Tasks"]["t"]["RemoteState"]["State"] == "running"
    assert "Nothing to migrate" in agent.cli("operator", "raft", "migrate-backend", agent.data_dir).stdout
    assert agent.cli("operator", "raft", "info", "/nowhere", check=False).returncode == 1


def modes_under(umask):
    """Of everything that an agent and its servers made for a task of another user; ids and numbers in names are all the same."""
    with Cluster() as cluster, StandIn((200, {}, b"fetched\n", 0)) as web:
        os.chmod(cluster.folder, 0o755)
        before = os.umask(umask)
        try:
            agent = cluster.ready(client='  artifact {\n    egress_allow = ["127.0.0.1/32"]\n  }\n')
        finally:
            os.umask(before)
        job = {"ID": "modes", "Name": "modes", "Type": "batch", "Datacenters": ["*"], "TaskGroups": [{"Name": "g", "Tasks": [{
            "Name": "t", "Driver": "raw_exec", "User": "daemon", "Resources": {"CPU": 10, "MemoryMB": 16}, "Identity": {"File": True},
            "Artifacts": [{"GetterSource": f"{web.url}/one", "RelativeDest": "local/in/here"}],
            "Templates": [{"EmbeddedTmpl": "rendered", "DestPath": "local/deep/file"}, {"EmbeddedTmpl": "secret", "DestPath": "secrets/file"}],
            "Config": {"command": "/bin/sh", "args": ["-c", "cat local/in/here/one local/deep/file && touch local/own ../alloc/data/own ../alloc/tmp/own && echo"
                                                      " $HOME $USER $LOGNAME"]}}]}]}
        agent.api().put("/v1/jobs", {"Job": job})
        alloc = agent.api().wait_allocs("modes", lambda a: a and a[0]["ClientStatus"] in ("complete", "failed") and a[0])
        said = agent.api().logs(alloc["ID"], "t")
        found = {}
        for folder, folders, files in os.walk(agent.data_dir):
            for name in folders + files:
                path = os.path.join(folder, name)
                if not os.path.islink(path):
                    found[re.sub(r"[0-9a-f]{8}-[-0-9a-f]{27}|\d+", "N", os.path.relpath(path, agent.data_dir))] = oct(os.lstat(path).st_mode)
        return said, found


@pytest.mark.skipif(os.geteuid() != 0, reason="tasks of other users are started by root")
def test_modes_do_not_depend_on_who_started_the_agent():
    usual, strict, none = (modes_under(umask) for umask in (0o022, 0o077, 0))
    for said, found in (usual, strict, none):
        assert said == "fetched\nrendered/usr/sbin daemon daemon\n"
        assert {p: (m, found[p]) for p, m in usual[1].items() if found.get(p, m) != m} == {}
