"""`port-forward` and `cp`, with Docker and with the exec driver."""
import concurrent.futures
import http.client
import io
import json
import os
import re
import shutil
import socket
import stat
import subprocess
import tarfile
import tempfile
from pathlib import Path

import pytest
from driver_support import job, run, running, start_agent, wait_driver
from engines import RealEngine, usable
from forwarding import forward, running_forwarder
from harness import BINARY, DEADLINE, Cluster, free_port, unmount_leftovers, until
from marks import needs_exec
from team import needs_machines, team_machines

pytestmark = needs_exec
NOBODY = 65534
AS_NOBODY = {"user": NOBODY, "group": NOBODY, "extra_groups": [], "cwd": "/"}
# It responds only after the end of the request, with the request in reverse.
REVERSER = """import os, socket
server = socket.create_server(("127.0.0.1", int(os.environ["NOMAD_PORT_data"])))
while True:
    with server.accept()[0] as client, client.makefile("rb") as request:
        client.sendall(request.read()[::-1])
"""


def load_image_without_shell(engine):
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        tar.add(os.path.realpath(shutil.which("busybox")), "httpd")
    engine.call("POST", "/images/create?fromSrc=-&repo=bare&tag=1", archive.getvalue(), "application/x-tar")


@pytest.fixture(scope="module")
def agent():
    with tempfile.TemporaryDirectory(prefix="nl-engine-") as folder:
        engine = None if usable("docker") else RealEngine("docker", folder)
        try:
            with Cluster() as cluster:
                os.chmod(cluster.folder, 0o755)
                settings = "audit {\n enabled = true\n}\n"
                if engine:
                    load_image_without_shell(engine)
                    settings += f'plugin "docker" {{\n config {{\n endpoint = "unix://{engine.socket}"\n }}\n}}\n'
                yield start_agent(cluster, settings)
        finally:
            if engine:
                engine.stop()
                unmount_leftovers(folder)


def start_site(agent, name, driver, network="none"):
    """Serves the task's local directory as nobody, on a loopback port that the function returns."""
    if driver == "docker" and usable("docker"):
        pytest.skip(usable("docker"))
    wait_driver(agent, driver)
    port = free_port()
    arguments = ["-f", "-p", f"127.0.0.1:{port}", "-h", "/local" if driver != "raw_exec" else "local"]
    config = {"command": shutil.which("busybox"), "args": ["httpd", *arguments]}
    if driver == "docker":
        config = {"image": "bare:1", "command": "/httpd", "args": arguments, "network_mode": network}
    page = {"EmbeddedTmpl": '{{ env "NOMAD_ALLOC_ID" }}', "DestPath": "local/index.html"}
    user = str(NOBODY) if driver == "docker" else "nobody"
    run(agent, job(name, driver, config, "service", user, Templates=[page], KillSignal="SIGKILL"))
    return running(agent, name)["ID"], port


def fetch(port, path="/"):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=2 * DEADLINE)
    try:
        connection.request("GET", path)
        return connection.getresponse().read()
    finally:
        connection.close()


def audited(agent, route):
    lines = Path(agent.data_dir, "audit/audit.log").read_text(encoding="utf-8").splitlines()
    return [line for line in lines if route in json.loads(line)["payload"]["request"]["endpoint"]]


@pytest.mark.parametrize("driver,network", [("exec", ""), ("docker", "none"), ("docker", "host")])
def test_a_port_is_forwarded_to_the_successor_too(agent, driver, network):
    name = f"site-{driver}{network}"
    first, port = start_site(agent, name, driver, network)
    with forward(agent, name, f":{port}") as forwarder:
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            assert set(pool.map(lambda _: fetch(forwarder.port), range(40))) == {first.encode()}
        agent.cli("alloc", "stop", "-detach", first)
        until("the successor", lambda: agent.api().get(f"/v1/allocation/{first}")["NextAllocation"])
        assert fetch(forwarder.port).decode() == agent.api().get(f"/v1/allocation/{first}")["NextAllocation"]
    assert len(audited(agent, f"{first}/port-forward")) >= 40


def test_each_direction_ends_by_itself(agent):
    network = {"Networks": [{"DynamicPorts": [{"Label": "data"}]}]}
    request = job("reverser", "exec", {"command": "/usr/bin/python3", "args": ["-c", REVERSER]}, "service", group=network)
    running(agent, run(agent, request))
    data = os.urandom(8 << 20)
    with forward(agent, "reverser", ":data") as forwarder, socket.create_connection(("127.0.0.1", forwarder.port), DEADLINE) as client:
        client.sendall(data)
        client.shutdown(socket.SHUT_WR)
        assert client.makefile("rb").read() == data[::-1]
    assert "neither a port number nor the label" in agent.cli("port-forward", "reverser", ":other", check=False).stderr


@pytest.mark.parametrize("driver", ["exec", "docker"])
def test_a_port_of_another_program_is_not_reached(agent, driver):
    start_site(agent, f"guest-{driver}", driver, "host")
    with socket.create_server(("127.0.0.1", 0)) as foreign, forward(agent, f"guest-{driver}", f":{foreign.getsockname()[1]}") as forwarder:
        assert "no process of the allocation listens" in forwarder.output()
        before = len(audited(agent, f"port={foreign.getsockname()[1]}"))
        with socket.create_connection(("127.0.0.1", forwarder.port)):
            until("two attempts", lambda: len(audited(agent, f"port={foreign.getsockname()[1]}")) >= before + 4)
        foreign.setblocking(False)
        with pytest.raises(BlockingIOError):
            foreign.accept()


def test_only_the_own_user_may_connect(agent):
    alloc, port = start_site(agent, "mine", "exec")
    for flags, expected in (([], ""), (["-any-user"], alloc)):
        with forward(agent, *flags, alloc[:8], f":{port}") as forwarder:
            command = ["curl", "-s", "--noproxy", "*", f"http://127.0.0.1:{forwarder.port}/"]
            assert subprocess.run(command, capture_output=True, text=True, check=False, **AS_NOBODY).stdout == expected
            assert (f"Refused a connection from user {NOBODY}" in forwarder.output()) == (not flags)


def describe(root):
    return {str(path.relative_to(root)): os.readlink(path) if path.is_symlink() else (path.stat().st_mode, path.is_file() and path.read_bytes())
            for path in root.rglob("*")}


@pytest.mark.parametrize("driver", ["exec", "docker", "raw_exec"])
def test_files_are_copied_with_the_rights_of_the_task(agent, driver, tmp_path):
    name = f"files-{driver}"
    alloc, _ = start_site(agent, name, driver)
    on_node, tree = Path(agent.data_dir, "alloc", alloc, "t/local"), tmp_path / "tree"
    (tree / "bin/empty").mkdir(parents=True)
    (tree / "bin/run").write_bytes(os.urandom(300_000))
    (tree / "bin/run").chmod(0o750)
    (tree / "bin").chmod(0o751)
    (tree / "größe").touch()
    (tree / "link").symlink_to("bin/run")
    agent.cli("cp", str(tree), f"{name}:local")
    assert describe(on_node / "tree") == describe(tree) and (on_node / "tree/bin/run").stat().st_uid == NOBODY
    agent.cli("cp", name, "t:local/tree", str(tmp_path / "back"))
    assert describe(tmp_path / "back") == describe(tree)
    assert audited(agent, f"{alloc}/upload") and audited(agent, f"{alloc}/download")

    (on_node / "of-root").mkdir(mode=0o755)
    (on_node / "of-root/secret").write_text("secret")
    (on_node / "of-root/secret").chmod(0o600)
    for arguments in ((f"{name}:local/of-root/secret", str(tmp_path / "secret")), (str(tree), f"{name}:local/of-root")):
        refused = agent.cli("cp", *arguments, check=False)
        assert refused.returncode == 1 and "Permission denied" in refused.stderr
    assert not (tmp_path / "secret").exists() and os.listdir(on_node / "of-root") == ["secret"]


@pytest.mark.parametrize("driver", ["exec", "docker"])
def test_no_link_or_special_file_gets_out(agent, driver, tmp_path):
    name = f"links-{driver}"
    alloc, _ = start_site(agent, name, driver)
    on_node, outside = Path(agent.data_dir, "alloc", alloc, "t/local/odd"), Path(agent.data_dir).parent / f"outside-{driver}"
    for directory in (on_node, outside):
        directory.mkdir()
        directory.chmod(0o777)
    (outside / "file").write_text("of the node")
    (on_node / "absolute").symlink_to(outside)
    (on_node / "relative").symlink_to(os.path.relpath(outside, on_node))
    os.mknod(on_node / "device", stat.S_IFCHR | 0o666, os.makedev(1, 3))
    (on_node / "setuid").touch()
    (on_node / "setuid").chmod(0o6755)
    for link in ("absolute", "relative"):
        assert "No such file" in agent.cli("cp", f"{name}:/local/odd/{link}/file", str(tmp_path), check=False).stderr
        assert agent.cli("cp", __file__, f"{name}:/local/odd/{link}/new", check=False).returncode == 1
    assert os.listdir(outside) == ["file"]
    copied = agent.cli("cp", f"{name}:/local/odd/.", str(tmp_path), check=False)
    assert copied.returncode == 1 and "without 2 links" in copied.stderr and "device" in copied.stderr
    assert describe(tmp_path) == {"setuid": (stat.S_IFREG | 0o755, b"")}


@pytest.mark.parametrize("driver", ["exec", "docker"])
def test_an_interrupted_copy_leaves_the_old_file(agent, driver, tmp_path):
    name = f"large-{driver}"
    alloc, _ = start_site(agent, name, driver)
    on_node = Path(agent.data_dir, "alloc", alloc, "t/local")
    for directory in (on_node, tmp_path):
        (directory / "old").write_text("old")
        with open(directory / "large", "wb") as large:
            large.truncate(64 << 30)
    before = sorted(os.listdir(on_node)), sorted(os.listdir(tmp_path))
    for paths in ((tmp_path / "large", f"{name}:/local/old"), (f"{name}:/local/large", tmp_path / "old")):
        with subprocess.Popen([BINARY, "cp", "-address", "http://" + agent.addresses()["http"], *paths]) as copy:
            try:
                counters = Path(f"/proc/{copy.pid}/io")
                until("the copy to start", lambda counters=counters: int(re.search(r"wchar: (\d+)", counters.read_text())[1]) > 8 << 20)
            finally:
                copy.kill()
        until("no temporary file", lambda: (sorted(os.listdir(on_node)), sorted(os.listdir(tmp_path))) == before)
    assert (on_node / "old").read_text() == (tmp_path / "old").read_text() == "old"
    (on_node / "large").unlink()


def test_the_permission_is_checked_for_each_connection():
    with Cluster() as cluster:
        agent = cluster.single("acl {\n enabled = true\n}\n")
        agent.api().wait_leader()
        admin = until("the token", lambda: json.loads(agent.cli("acl", "bootstrap", "-json", check=False).stdout)["SecretID"])

        def allow(capabilities):
            rules = f'namespace "default" {{\n capabilities = {json.dumps(["list-jobs", "read-job", "read-fs", *capabilities])}\n}}'
            agent.cli("acl", "policy", "apply", "test", "-", input=rules, token=admin)
        allow(["alloc-exec"])
        token = json.loads(agent.cli("acl", "token", "create", "-json", "-policy", "test", token=admin).stdout)["SecretID"]
        port = free_port()
        site = job("site", "raw_exec", {"command": shutil.which("busybox"), "args": ["httpd", "-f", "-p", f"127.0.0.1:{port}"]}, "service")
        agent.cli("job", "run", "-detach", "-json", "-", input=json.dumps(site), token=admin)
        until("the site", lambda: "running" in agent.cli("job", "allocs", "site", token=admin).stdout.split("Status")[-1])
        commands = (("port-forward", "site", f":{port}"), ("cp", "site:local", cluster.folder))
        assert all("alloc-node-exec" in agent.cli(*command, token=token, check=False).stderr for command in commands)
        allow(["alloc-exec", "alloc-node-exec"])
        with forward(agent, "site", f":{port}", token=token) as forwarder:
            assert b"404" in fetch(forwarder.port)
            allow([])
            with pytest.raises(ConnectionError):
                fetch(forwarder.port)
        assert all("Permission denied" in agent.cli(*command, token=token, check=False).stderr for command in commands)


def test_every_agent_relays_and_a_node_may_refuse(tmp_path):
    with Cluster() as cluster:
        os.chmod(cluster.folder, 0o755)
        servers = cluster.start_servers(2)
        cluster.start_clients(1)
        servers[0].api().wait("the node", "/v1/nodes", lambda nodes: nodes[0]["Status"] == "ready")
        alloc, port = start_site(servers[0], "site", "raw_exec")
        cluster.start_clients(1, client="disable_remote_exec = true\n")
        nodes = servers[0].api().wait("both nodes", "/v1/nodes", lambda nodes: [n["Status"] for n in nodes] == ["ready"] * 2 and nodes)
        (tmp_path / "data").write_bytes(data := os.urandom(3 << 20))
        for one in (*servers, *cluster.clients):
            one.cli("cp", str(tmp_path / "data"), f"site:local/{one.name}")
            with forward(one, "site", f":{port}") as forwarder:
                assert fetch(forwarder.port) == alloc.encode() and fetch(forwarder.port, f"/{one.name}") == data
        request = job("closed", "raw_exec", {"command": "/bin/sleep", "args": ["1000"]}, "service")
        request["Job"]["Constraints"] = [{"LTarget": "${node.unique.name}", "RTarget": max(n["Name"] for n in nodes), "Operand": "="}]
        running(servers[0], run(servers[0], request))
        for command in (("port-forward", "closed", ":80"), ("cp", "closed:local", str(tmp_path))):
            assert "disable_remote_exec" in servers[0].cli(*command, check=False).stderr


@needs_machines
def test_a_member_reaches_only_an_own_job():
    with team_machines() as (lab,):
        lab.sh("one", "echo of one > index.html")
        name = lab.detach("one", "-name notebook busybox httpd -f -p 127.0.0.1:8888")
        alloc = lab.wait_running("one", name)
        with running_forwarder(lab.login("one", "exec nomad-lite port-forward notebook :8888")) as forwarder:
            visit = f"curl -s --noproxy '*' http://127.0.0.1:{forwarder.port}/"
            assert lab.sh("one", visit).stdout == "of one\n"
            assert lab.sh("two", visit, code=None).stdout == ""
        assert lab.sh("one", "nomad-lite cp notebook:index.html copy && cat copy").stdout == "of one\n"
        assert "Permission denied" in lab.sh("one", "nomad-lite cp notebook:/etc/shadow .", code=1).stderr
        for target in (name, alloc, f"-namespace user.one {name}"):
            lab.sh("two", f"nomad-lite port-forward {target} :8888", code=1)
            lab.sh("two", f"nomad-lite cp {target}:index.html .", code=1)
        # The command line fails at its lookups, so these ask for the sessions themselves.
        for route in ("port-forward?task=run&port=8888", "download?task=run&path=index.html"):
            handshake = "-H 'Connection: Upgrade' -H 'Upgrade: websocket' -H 'Sec-WebSocket-Version: 13' -H 'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=='"
            line = f"curl -s -m 2 {handshake} --unix-socket /var/lib/nomad-lite/cluster/user.sock 'http://localhost/v1/client/allocation/{alloc}/{route}'"
            assert '"connected"' in lab.sh("one", line, code=None).stdout
            assert '"connected"' not in lab.sh("two", line, code=None).stdout
        own = lab.detach("two", "sleep 1000")
        lab.wait_running("two", own)
        with running_forwarder(lab.login("two", f"exec nomad-lite port-forward {own} :8888")) as forwarder:
            assert "no process of the allocation listens" in forwarder.output()
