"""Snapshots that are larger than a request body or a log entry can be."""
import concurrent.futures
import contextlib
import hashlib
import http.client
import io
import os
import re
import subprocess
import tarfile

import pytest
from harness import BINARY, DEADLINE, ApiError, Cluster, until
from installed import Machine

VARIABLES = 620  # Above 32 MiB; variables are encrypted, so they do not compress.
VALUE = "x" * 60_000


@pytest.fixture(scope="module")
def snapshot(tmp_path_factory):
    """Saved through a node, which has to forward the download."""
    file = tmp_path_factory.mktemp("snapshot") / "large.snap"
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1)
        (node,) = cluster.start_clients(1)
        api = server.api()
        api.wait_leader()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda n: api.put(f"/v1/var/v{n}", {"Items": {"k": VALUE}}), range(VARIABLES)))
        node.api().wait_leader()
        node.cli("operator", "snapshot", "save", file)
    assert file.stat().st_size > 32 << 20
    assert sorted(os.listdir(file.parent)) == ["large.snap", "large.snap.key"]
    return file


def wait_for_variables(servers, count):
    for server in servers:
        server.api().wait(f"{count} variables on {server.name}", "/v1/vars?stale", lambda found: len(found) == count)


def start_upload(server, snapshot):
    """A chunked request, as Nomad's own client sends it."""
    connection = http.client.HTTPConnection(server.addresses()["http"], timeout=DEADLINE)
    connection.putrequest("PUT", "/v1/operator/snapshot")
    connection.putheader("Transfer-Encoding", "chunked")
    connection.putheader("X-Nomad-Lite-Snapshot-Key", snapshot.with_suffix(".snap.key").read_text().strip())
    connection.endheaders()
    return connection


def send_chunk(connection, data):
    connection.send(b"%x\r\n%s\r\n" % (len(data), data))


def finish_upload(connection, data):
    # A server that rejects the upload responds at once, and may close the connection before the rest is sent.
    with contextlib.suppress(BrokenPipeError, ConnectionResetError):
        send_chunk(connection, data)
        send_chunk(connection, b"")
    response = connection.getresponse()
    return response.status, response.read().decode()


def has_upload(server):
    """The leader collects the parts in a file without a name."""
    descriptors = f"/proc/{server.popen.pid}/fd"
    for name in os.listdir(descriptors):
        try:
            if "spool" in os.readlink(f"{descriptors}/{name}"):
                return True
        except OSError:
            continue
    return False


def test_it_is_restored_through_a_follower_and_survives_a_crash(snapshot):
    with Cluster() as cluster:
        cluster.start_servers(3)
        leader = cluster.leader()
        follower, down = (server for server in cluster.servers if server is not leader)
        for server in cluster.servers:
            server.api().wait_leader()
        down.kill()
        assert "Snapshot Restored" in follower.cli("operator", "snapshot", "restore", snapshot).stdout
        for server in cluster.servers:
            server.kill()
        for server in cluster.servers:
            server.start()
        wait_for_variables(cluster.servers, VARIABLES)
        assert down.api().wait("a variable", "/v1/var/v7?stale", lambda found: found)["Items"] == {"k": VALUE}


def test_a_leader_change_during_the_upload_leaves_the_old_state(snapshot):
    content = snapshot.read_bytes()
    with Cluster() as cluster:
        cluster.start_servers(3)
        leader = cluster.leader()
        leader.api().put("/v1/var/old", {"Items": {"k": "v"}})
        others = [server for server in cluster.servers if server is not leader]
        upload = start_upload(others[0], snapshot)
        send_chunk(upload, content[:20 << 20])
        until("the first part to arrive", lambda: has_upload(leader))
        leader.terminate()
        cluster.leader(others)
        status, text = finish_upload(upload, content[20 << 20:])
        assert status == 500, text
        wait_for_variables(others, 1)
        assert finish_upload(start_upload(others[0], snapshot), content)[0] == 200
        wait_for_variables(others, VARIABLES)


def test_an_upload_needs_a_management_token_before_anything_is_stored(snapshot):
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, agent="acl {\n  enabled = true\n}\n")
        server.api().wait_leader()
        refused = server.cli("operator", "snapshot", "restore", snapshot, check=False)
        assert refused.returncode == 1 and "403" in refused.stderr
        assert not has_upload(server)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def with_level_99(state):
    """Changes the feature level, which precedes the region's name, in a saved state of one block."""
    block, count = re.subn(rb"(?s)(?<=\x0c).(?=\x16\x06global)", bytes([99]), state[16:])
    assert count == 1
    return state[:12] + crc32c(block).to_bytes(4, "little") + block


@pytest.mark.parametrize(("change", "error"), [(lambda state: state[:-1], "the saved state is truncated"), (with_level_99, "uses feature level 99")])
def test_a_state_that_cannot_be_used_never_reaches_the_log(tmp_path, change, error):
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1)
        server.api().wait_leader()
        server.cli("operator", "snapshot", "save", tmp_path / "good.snap")
        with tarfile.open(tmp_path / "good.snap") as good:
            files = {"meta.json": good.extractfile("meta.json").read(), "state.bin": change(good.extractfile("state.bin").read())}
        files["SHA256SUMS"] = "".join(f"{hashlib.sha256(data).hexdigest()}  {name}\n" for name, data in files.items()).encode()
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w:gz") as bad:
            for name, data in files.items():
                member = tarfile.TarInfo(name)
                member.size = len(data)
                bad.addfile(member, io.BytesIO(data))
        with pytest.raises(ApiError, match=f"400 .*{error}"):
            server.api().put("/v1/operator/snapshot", archive.getvalue())
        server.terminate()
        log = subprocess.run([BINARY, "operator", "raft", "logs", server.data_dir], capture_output=True, text=True, check=True).stdout
        assert "LogCommand" in log and "snapshot restore" not in log


def test_a_newly_installed_machine_keeps_its_token(tmp_path):
    with Cluster() as cluster:
        old, new = (Machine(cluster, name).install("install", "-no-node") for name in ("old", "new"))
        for machine in (old, new):
            until("the first token", lambda machine=machine: machine.get("/v1/acl/token/self"))
        old.cli("namespace", "apply", "saved")
        old.cli("operator", "snapshot", "save", tmp_path / "a.snap")
        new.cli("operator", "snapshot", "restore", tmp_path / "a.snap")
        assert "saved" in new.cli("namespace", "list").stdout
        assert "saved" in new.cli("namespace", "list", NOMAD_TOKEN=(old.files / "admin.token").read_text().strip()).stdout
