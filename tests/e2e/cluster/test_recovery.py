"""Installed machines that are removed, copied or lost, and restores from a backup that is out of date."""

import base64
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from backup_support import TIMEOUT, static_volumes
from harness import BINARY, Cluster, free_port, until
from installed import ON_LOOPBACK, Machine
from private_network import long_test

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("restic"), reason="needs root and restic")

QUICK = 'server {\n  min_heartbeat_ttl = "2s"\n}\nautopilot {\n  server_stabilization_time = "1s"\n}\n'
STOPPED = "takes no further part in the cluster"


def fixed_ports():
    return f'bind_addr = "127.0.0.1"\nports {{\n  http = {free_port()}\n  rpc = {free_port()}\n  serf = 0\n}}\n' + QUICK


def voters(server):
    return sorted(one["Node"].split(".")[0] for one in (server.get("/v1/operator/raft/configuration") or {}).get("Servers", []) if one["Voter"])


def put(server, path, body):
    return json.loads(server.cli("operator", "api", "-X", "PUT", path, given=json.dumps(body)).stdout or "null")


def node_id(server, name):
    (found,) = [one["ID"] for one in server.get("/v1/nodes") if one["Name"] == name]
    return found


def create_volume(server, name, node):
    server.cli("volume", "create", "-", given=f'type = "host"\nname = "{name}"\nplugin_id = "mkdir"\nnode_id = "{node_id(server, node)}"\n')


def volume(server, name):
    (stub,) = [one for one in server.get("/v1/volumes?type=host") if one["Name"] == name]
    return server.get(f"/v1/volume/host/{stub['ID']}")


def rows_of(server, name):
    return Path(volume(server, name)["HostPath"], "rows")


def three_servers(cluster, names=("a", "b")):
    first = Machine(cluster, "first", fixed_ports()).install("install", "-no-node")
    others = [Machine(cluster, name, fixed_ports()).install(*first.invite("-server"), "-no-node") for name in names]
    until("three voters", lambda: len(voters(first)) == 3)
    return first, *others


def test_a_removed_node_and_a_copy_stop_and_keep_their_data():
    with Cluster() as cluster:
        server = Machine(cluster, "server", fixed_ports()).install("install", "-no-node")
        node = Machine(cluster, "node").install(*server.invite())
        until("the node", server.ready_nodes)
        create_volume(server, "data", "node")
        (rows := rows_of(server, "data")).write_text("kept")

        copy = Machine(cluster, "copy", ON_LOOPBACK.replace("127.0.0.1", "127.0.0.2"))
        copy.cli(*server.invite())
        for name in ("client-id", "secret-id"):
            shutil.copy(node.files.parent / "client" / name, copy.files.parent / "client")
        copy.start()
        server.run_sleeper("sleeper")
        process = server.process_of(until("the task", lambda: server.running("sleeper"))["node"])
        until("the copy to stop", lambda: STOPPED in copy.log())
        assert "is a copy of a running node" in copy.cli("doctor", "-local", check=False).stdout
        assert server.ready_nodes() == ["node"] and os.path.exists(f"/proc/{process}")

        node.kill()
        server.cli("node", "remove", "-yes", "-force", "node")
        node.start()
        until("the removed node to stop", lambda: STOPPED in node.log())
        assert not os.path.exists(f"/proc/{process}") and (node.files / "address").read_text() == ""
        assert rows.read_text() == "kept" and os.listdir(node.files.parent / "alloc")
        assert node.terminate() == 0
        node.cli("uninstall", "-purge", "-yes")


def test_a_lost_node_stays_listed_and_a_purged_one_can_be_removed():
    with Cluster() as cluster:
        server = Machine(cluster, "server", fixed_ports()).install("install", "-no-node")
        nodes = [Machine(cluster, name).install(*server.invite()) for name in ("lost", "purged")]
        until("the nodes", lambda: server.ready_nodes() == ["lost", "purged"])
        purged = node_id(server, "purged")
        for node in nodes:
            node.kill()
        until("the nodes to be down", lambda: [one["Status"] for one in server.get("/v1/nodes")] == ["down", "down"])
        server.cli("system", "gc")
        server.cli("node", "remove", "-yes", "lost")
        put(server, f"/v1/node/{purged}/purge", {})
        assert "complete ID" in server.refused("node", "remove", "-yes", "purged")
        server.cli("node", "remove", "-yes", purged)
        for node in nodes:
            node.start()
        until("the nodes to stop", lambda: all(STOPPED in node.log() for node in nodes))
        assert server.get("/v1/nodes") == []


def test_a_server_that_is_not_listed_is_locked_out():
    with Cluster() as cluster:
        first, _, lost = three_servers(cluster, ("a", "lost"))
        lost.kill()
        first.cli("operator", "raft", "remove-peer", "-peer-id", (lost.files.parent / "server/id").read_text().strip())
        until("its removal from the list", lambda: "lost.global" not in first.cli("server", "members").stdout)
        assert "trusts only the new CA" in first.cli("node", "remove", "-yes", "lost").stdout
        assert "403" in first.refused("server", "members", NOMAD_TOKEN=next(lost.files.glob("*token")).read_text().strip())
        until("its CA to be dropped", lambda: (lost.files / "ca.pem").read_text() not in (first.files / "ca.pem").read_text())


def test_doctor_says_why_the_servers_refuse_a_node():
    with Cluster() as cluster:
        server = Machine(cluster, "server", fixed_ports()).install("install", "-no-node")
        node = Machine(cluster, "node").install(*server.invite())
        until("the node", server.ready_nodes)
        assert "not-connected" not in node.cli("doctor", check=False).stdout
        assert node.terminate() == 0
        for name in ("client-id", "secret-id"):
            (node.files.parent / "client" / name).unlink()
        node.start()
        until("the refusal", lambda: "needs an invitation of its own" in node.log())
        done = node.cli("doctor", check=False)
        assert done.returncode == 1 and "needs an invitation of its own" in " ".join(done.stdout.split()), done.stdout


def test_a_node_with_its_own_state_directory_joins(tmp_path):
    with Cluster() as cluster:
        server = Machine(cluster, "server", fixed_ports()).install("install", "-no-node")
        Machine(cluster, "node", f'{ON_LOOPBACK}client {{\n  state_dir = "{tmp_path / "state"}"\n}}\n').install(*server.invite())
        until("the node", server.ready_nodes)


def test_a_copied_certificate_admits_no_new_node():
    def certified_ids(machine):
        text = subprocess.check_output(["openssl", "x509", "-noout", "-text", "-in", identity(machine)], text=True)
        return re.findall(r"DNS:([-\w]+)\.node\.nomad", text)

    def identity(machine):
        (file,) = [one for one in machine.files.glob("*.pem") if "PRIVATE KEY" in one.read_text()]
        return file

    with Cluster() as cluster:
        server = Machine(cluster, "server", fixed_ports()).install("install", "-no-node")
        original, earlier = (Machine(cluster, name).install(*server.invite()) for name in ("original", "earlier"))
        until("the nodes", lambda: len(server.ready_nodes()) == 2)

        copy = Machine(cluster, "copy")
        copy.cli(*server.invite())
        shutil.copy(identity(original), identity(copy))
        copy.start()
        until("the refusal", lambda: "`nomad-lite cluster invite`" in copy.log())
        assert server.ready_nodes() == ["earlier", "original"]
        copy.terminate()
        copy.install(*server.invite())
        until("the invited copy", lambda: "copy" in server.ready_nodes())

        # This node stands for one that an earlier release has admitted.
        earlier.terminate()
        shutil.copy(identity(original), identity(earlier))
        earlier.start()
        until("its own certificate", lambda: certified_ids(earlier) == [node_id(server, "earlier")])
        server.cli("node", "remove", "-yes", "original")
        rotation = server.cli("cluster", "rotate-ca")
        assert sorted(re.findall(r"^(\S+) +(?:server|node) ", rotation.stdout, re.M)) == ["copy", "earlier", "server.global"], rotation.stdout
        for said in (rotation.stderr, server.cli("doctor", check=False).stdout):
            assert re.findall(r'The node "(\w+)" has joined with a copy', said) == ["earlier"], said
        server.cli(*re.search(r"nomad-lite (var purge .*)`", rotation.stderr)[1].split())
        assert not server.cli("cluster", "rotate-ca", "-status").stderr and server.ready_nodes() == ["copy", "earlier"]

        # Release 0.2.0 joined without a node ID.
        unbound = Machine(cluster, "unbound")
        unbound.cli(*server.invite())
        key = subprocess.check_output(["openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"], text=True)
        public = subprocess.check_output(["openssl", "pkey", "-pubout"], input=key, text=True)
        invitation = server.invite()
        joined = put(server, "/v1/cluster/join", {"Token": invitation[invitation.index("-token") + 1], "PublicKey": public})
        identity(unbound).write_text(key + joined["Certificate"])
        assert not certified_ids(unbound)
        unbound.start()
        until("the binding", lambda: "unbound" in server.ready_nodes() and certified_ids(unbound) == [node_id(server, "unbound")])


def test_removed_servers_do_not_form_a_second_cluster():
    with Cluster() as cluster:
        first, *lost = three_servers(cluster)
        ids = [(server.files.parent / "server/id").read_text().strip() for server in lost]
        for server in lost:
            server.kill()
        until("the loss of quorum", lambda: "no quorum" in first.cli("server", "members", check=False).stderr)
        first.cli("server", "recover", "-yes")
        first.popen.wait()
        first.start()
        until("a leader", lambda: voters(first) == ["first"])
        # This is what `node remove` does to servers that it finds through their nodes.
        for one in ids:
            put(first, "/v1/cluster/revoke", {"ID": one})
        first.cli("cluster", "rotate-ca")
        for server in lost:
            server.start()
        until("the removed servers to stop", lambda: all(STOPPED in server.log() for server in lost))
        assert voters(first) == ["first"] and STOPPED not in first.log()


def test_the_leader_is_removed_with_its_token():
    with Cluster() as cluster:
        first, a, _ = three_servers(cluster)
        said = a.cli("node", "remove", "-yes", "first").stdout
        assert "servers left: 2" in said and "Deleted its administrator token" in said, said
        assert voters(a) == ["a", "b"] and sorted(one["Name"] for one in a.get("/v1/acl/tokens")) == ["Administrator of a", "Administrator of b"]
        until("the removed server to stop", lambda: STOPPED in first.log())


@long_test
def test_a_login_prefers_the_servers_with_the_newest_ca(tmp_path):
    with Cluster() as cluster:
        first, *lost = three_servers(cluster)
        invitation = first.cli("user", "invite", "-policy", "deploy", "ci").stdout.split()[-1]
        for server in lost:
            server.kill()
        until("the loss of quorum", lambda: "no quorum" in first.cli("server", "members", check=False).stderr)
        first.cli("server", "recover", "-yes")
        first.popen.wait()
        first.start()
        until("a leader", lambda: voters(first) == ["first"])
        first.cli("cluster", "rotate-ca")
        # Nothing has barred the others, so they form a second cluster, and the invitation names them first.
        for server in lost:
            server.start()
        until("the second cluster", lambda: lost[0].get("/v1/status/leader"))
        prefix, encoded = invitation.split(".")
        login = json.loads(base64.urlsafe_b64decode(encoded + "=" * (-len(encoded) % 4)))
        login["Addresses"].sort(key=lambda address: address.endswith((first.files / "address").read_text().strip().rsplit(":", 1)[1]))
        invitation = prefix + "." + base64.urlsafe_b64encode(json.dumps(login).encode()).decode().rstrip("=")
        for command in (["login", invitation], ["var", "put", "nomad/jobs/shop", "KEY=new"]):
            subprocess.run([BINARY, *command], env={"HOME": str(tmp_path), "NOMAD_LITE_ROOT": str(tmp_path)}, check=True, timeout=TIMEOUT)
        assert first.get("/v1/var/nomad/jobs/shop")["Items"] == {"KEY": "new"}


@long_test
def test_three_voters_remain_through_a_reboot():
    with Cluster() as cluster:
        first, a, b = three_servers(cluster)
        a.kill()

        def silence():
            servers = first.get("/v1/operator/autopilot/health")["Servers"]
            return [one["LastContact"] for one in servers if one["Name"].startswith("a.")]

        until("more silence than the cleanup tolerates", lambda: not (now := silence()) or "m" in now[0].replace("ms", ""), TIMEOUT)
        b.kill()
        a.start()
        until("a quorum of the other two", lambda: first.cli("namespace", "apply", "written", check=False).returncode == 0)


def test_a_restore_finds_what_happened_after_the_cluster_backup(tmp_path):
    with Cluster() as cluster:
        ports, store = fixed_ports(), f"client {{\n{static_volumes(shared=tmp_path / 'store')}}}\n"
        old = Machine(cluster, "old", ports + store).install()
        lost, source, target = (Machine(cluster, name, ON_LOOPBACK + store).install(*old.invite()) for name in ("lost", "source", "target"))
        until("the nodes", lambda: len(old.ready_nodes()) == 4)
        old.cli("operator", "store", "apply", "-", given='volume {\n  name = "shared"\n}\n')
        (tmp_path / "key").write_text(old.cli("cluster", "backup", "-key").stdout)
        old.cli("cluster", "backup", "-schedule", "0 3 1 1 *", "-exclude", "moved", "-exclude", "late")
        for name, node in (("replaced", "lost"), ("moved", "source"), ("late", "old")):
            create_volume(old, name, node)
            rows_of(old, name).write_text("older")
        old.cli("volume", "backup", "-schedule", "0 3 1 1 *", "moved")
        old.cli("cluster", "backup")
        backups = set(tmp_path.glob("store/_cluster/*/backups/*"))
        identities = {name: volume(old, name)["ID"] for name in ("replaced", "moved", "late")}

        lost.kill()
        old.cli("node", "remove", "-yes", "-restore-to", "old", "lost")
        assert old.get("/v1/volume/backup/replaced")["LastBackupID"]
        old.cli("volume", "move", "moved", "target")
        for name in ("replaced", "moved", "late"):
            rows_of(old, name).write_text("newer")
        for name in ("replaced", "late"):
            old.cli("volume", "backup", name)
        old.kill()
        # On a slow machine, the leader has had the time to back up the changed volumes' records by itself.
        for later in set(tmp_path.glob("store/_cluster/*/backups/*")) - backups:
            subprocess.run(["rm", "-r", later], check=True)

        new = Machine(cluster, "new", ports)
        restore = ("install", "-restore", str(tmp_path / "store"), "-key", str(tmp_path / "key"))
        new.install(*restore).cli(*restore)
        # The removal continues without the command, which shows its result when it is run again.
        new.cli("node", "remove", "-yes", "-detach", "-restore-to", "new", "lost")
        until("the removal", lambda: new.get("/v1/operations")[-1]["Status"] == "complete", TIMEOUT)
        assert 'Removed "lost"' in new.cli("node", "remove", "-yes", "-restore-to", "new", "lost").stdout
        assert {name: volume(new, name)["ID"] for name in identities} == identities
        until("the moved volume to be found", lambda: volume(new, "moved")["NodeID"] == node_id(new, "target"))
        assert [rows_of(new, name).read_text() for name in ("replaced", "moved", "late")] == ["newer"] * 3
        assert new.get("/v1/volume/backup/moved")["Schedule"] == "0 3 1 1 *"
        status = new.get("/v1/cluster/backup")
        assert status["Requested"] == status["Completed"] and len(list(tmp_path.glob("store/_cluster/*/backups/*"))) == len(backups)
        assert STOPPED not in source.log() + target.log()
        # A restore bars the old server, but would not stop it.
        asked = new.get("/v1/cluster/authority?server_id=" + (old.files.parent / "server/id").read_text().strip())
        assert asked["Removed"] is False
