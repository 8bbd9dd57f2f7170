"""Tests `install` and `uninstall` under a root directory, and the installed agent. tests/package/ covers service managers and users."""
import filecmp
import http.server
import os
import shutil
import ssl
import subprocess
import threading
import urllib.error
import urllib.request

import pytest
from harness import BINARY, ROOT, Cluster, free_port, until
from installed import ON_LOOPBACK, Machine
from private_network import long_test

# Makes the process see kernel version 2.6.
OLD_KERNEL = ("setarch", "--uname-2.6")


@pytest.fixture(name="cluster")
def a_cluster():
    with Cluster() as cluster:
        yield cluster


def files_of(machine):
    return {str(path.relative_to(machine.root)) for path in machine.root.rglob("*") if path.is_symlink() or path.is_file()}


def status_without_token(machine, path, method="GET"):
    url = (machine.files / "address").read_text().split()[0] + path
    try:
        with urllib.request.urlopen(urllib.request.Request(url, method=method), context=ssl.create_default_context(cafile=machine.files / "ca.pem")) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        return error.code


def test_from_the_first_job_over_an_upgrade_to_nothing(cluster):
    machine = Machine(cluster, "one")
    before = files_of(machine)
    said = machine.cli("install").stdout
    written = files_of(machine) - before
    assert {"usr/local/bin/nomad-lite", "usr/local/bin/nomad", "usr/local/share/man/man1/nomad-lite.1", "etc/nomad.d/nomad.hcl",
            "usr/local/share/bash-completion/completions/nomad-lite", "etc/systemd/system/multi-user.target.wants/nomad-lite.service"} <= written
    assert [path for path in written if path not in said] == [], "it says what it did"
    for name in ("prometheus.yml", "alerts.yml", "grafana-dashboard.json"):
        assert filecmp.cmp(f"{ROOT}/packaging/monitoring/{name}", machine.root / "usr/local/share/nomad-lite/monitoring" / name)
    machine.start()
    machine.run_sleeper("lives")
    allocation = until("the task", lambda: machine.running("lives"))["one"]
    process = machine.process_of(allocation)
    assert machine.cli("ui", "-authenticate", "-show-url").stdout.count("https://127.0.0.1:") == 1
    assert status_without_token(machine, "/v1/jobs") == 403
    assert status_without_token(machine, "/v1/acl/bootstrap", "PUT") == 400
    assert status_without_token(machine, "/v1/cluster/invitation", "PUT") == 403
    secret = (machine.files / "admin.token").read_text().strip()
    assert secret not in said + machine.log() and "expires on" not in machine.log()
    assert [path.name for path in machine.files.iterdir() if path.stat().st_mode & 0o077 and path.name not in ("ca.pem", "address")] == []

    newer = shutil.copy(BINARY, os.path.join(cluster.folder, "newer"))
    with open(newer, "ab") as program:
        program.write(b"newer")
    with open(machine.config, "a", encoding="utf-8") as config:
        config.write("# mine\n")
    said = machine.cli("install", program=newer).stdout
    assert f"Replaced {machine.root}/usr/local/bin/nomad-lite\n" in said and "Wrote" not in said
    assert machine.config.read_text().endswith("# mine\n")
    assert "tasks are still running on this node" in machine.refused("uninstall", "-purge")
    assert machine.terminate() == 0
    machine.cli("uninstall")
    assert {path for path in files_of(machine) if not path.startswith("var/lib/nomad-lite/")} == before | {"etc/nomad.d/nomad.hcl"}
    machine.install()
    assert (machine.files / "admin.token").read_text().strip() == secret
    assert until("the task again", lambda: machine.running("lives")) == {"one": allocation} and machine.process_of(allocation) == process

    machine.cli("job", "stop", "-detach", "lives")
    until("the task's end", lambda: not os.path.exists(f"/proc/{process}"))
    until("that only the agent is in the way", lambda: "an agent still uses" in machine.refused("uninstall", "-purge"))
    assert machine.terminate() == 0
    volume = machine.root.parent / "volume"
    (volume / "kept").mkdir(parents=True)
    if os.geteuid() == 0:
        (machine.files.parent / "mounted").mkdir()
        subprocess.run(["mount", "--bind", volume, machine.files.parent / "mounted"], check=True)
    machine.cli("uninstall", "-purge")
    assert files_of(machine) == before and (volume / "kept").exists()


def voters(machine):
    servers = (machine.get("/v1/operator/raft/configuration") or {}).get("Servers", [])
    return sorted(server["Node"].split(".")[0] for server in servers if server["Voter"])


@long_test
def test_uninstalling_servers_never_breaks_quorum(cluster):
    def server(name):
        """Creates a server whose RPC port survives a restart."""
        return Machine(cluster, name, ON_LOOPBACK.replace("rpc = 0", f"rpc = {free_port()}"))

    first = server("a").install("install", "-no-node")
    until("a leader", lambda: voters(first))
    first.cli("operator", "autopilot", "set-config", "-server-stabilization-time=1h", "-cleanup-dead-servers=false")
    second, third = (server(name).install(*first.invite("-server"), "-no-node") for name in "bc")
    until("three members", lambda: len(first.get("/v1/status/peers")) == 3)
    assert "no other server is a voter yet" in first.refused("uninstall")
    first.cli("operator", "autopilot", "set-config", "-server-stabilization-time=100ms")
    until("three voters", lambda: voters(first) == ["a", "b", "c"])

    third.kill()
    assert "other servers are down (c.global)" in first.refused("uninstall", "-purge")
    assert first.alive() and voters(first) == ["a", "b", "c"]
    assert "Removed this server" in third.cli("uninstall", "-purge").stdout
    assert voters(first) == ["a", "b"]

    assert second.terminate() == 0 and first.terminate() == 0
    assert "start its agent" in second.refused("uninstall", "-purge")
    first.start()
    second.start()
    servers = until("a leader again", lambda: (first.get("/v1/operator/raft/configuration") or {}).get("Servers"))
    leader, last = (first, second) if any(one["Leader"] and one["Node"] == "a.global" for one in servers) else (second, first)
    assert "Transferred leadership" in leader.cli("uninstall").stdout
    assert not leader.alive() and voters(last) == [last.name]
    last.cli("var", "put", "still", "writable=yes")

    last.cli("operator", "autopilot", "set-config", "-server-stabilization-time=100ms")
    leader.install()
    until("that the reinstalled server votes again", lambda: voters(last) == ["a", "b"])
    leader.cli("uninstall", "-package")
    assert not leader.alive() and voters(last) == [last.name]
    assert last.terminate() == 0
    last.cli("uninstall", "-purge")
    leader.cli("uninstall", "-purge", "-force")
    assert not leader.files.exists() and not last.files.exists()


def test_purge_asks_before_it_deletes_volumes(cluster):
    machine = Machine(cluster, "one").install()
    until("the node", machine.ready_nodes)
    machine.cli("volume", "create", "-", given='type = "host"\nname = "shop-db"\nplugin_id = "mkdir"\n')
    (volume,) = (machine.files.parent / "host_volumes").iterdir()
    assert f"shop-db ({volume})" in machine.refused("uninstall", "-purge")
    assert machine.terminate() == 0
    said = machine.refused("uninstall", "-purge", given="y\n")
    assert f"shop-db ({volume})" in said and "-yes" in said and volume.exists()
    machine.cli("uninstall", "-purge", "-yes")
    assert not volume.exists()


def test_what_is_there_stays(cluster):
    machine = Machine(cluster, "old")
    (machine.root / "usr/bin").mkdir(parents=True)
    (machine.root / "etc/systemd/system").mkdir(parents=True)
    theirs = {"usr/bin/nomad": "another program", "etc/systemd/system/nomad.service": "[Service]\n",
              "etc/nomad.d/nomad.hcl": 'data_dir = "/opt/nomad"\nclient {\n  enabled = true\n}\ntls {\n  rpc = true\n  cert_file = "a"\n  key_file = "b"\n}\n'}
    for path, text in theirs.items():
        (machine.root / path).write_text(text)
    before = files_of(machine)
    assert "Kept the configuration" in machine.cli("install").stdout
    assert not os.path.lexists(machine.root / "usr/local/bin/nomad") and not machine.files.exists()
    assert "a custom configuration" in machine.refused("install", "-join", "127.0.0.1:1", "-pin", "sha256:0", "-token", "node.1.a." + 32 * "0")
    machine.cli("uninstall", "-purge")
    assert files_of(machine) == before and all((machine.root / path).read_text() == text for path, text in theirs.items())

    machine.config.write_text("client {\n  enabld = true\n}\n")
    assert "nomad.hcl:2" in machine.refused("install")
    assert files_of(machine) == before


def test_a_package_takes_files_that_are_there_as_additions(cluster):
    machine = Machine(cluster, "one")
    machine.cli("install", "-package")
    assert "bootstrap_expect" in machine.config.read_text()

    flagged = Machine(cluster, "two")
    (flagged.root / "etc/systemd/system/nomad-lite.service.d").mkdir(parents=True)
    assert "Kept the configuration" in flagged.cli("install", "-package").stdout and not flagged.config.exists()


def test_openrc_gets_a_script(cluster):
    machine = Machine(cluster, "alpine")
    (machine.root / "sbin").mkdir()
    (machine.root / "sbin/openrc-run").touch()
    before = files_of(machine)
    machine.cli("install")
    script = machine.root / "etc/runlevels/default/nomad-lite"
    assert f'command="{machine.root}/usr/local/bin/nomad-lite"' in script.read_text() and not (machine.root / "etc/systemd").exists()
    subprocess.run(["sh", "-n", script], check=True)
    machine.cli("uninstall", "-purge")
    assert files_of(machine) == before


def test_the_token_goes_to_no_other_address(cluster):
    machine = Machine(cluster, "one").install("install", "-no-node")
    seen = []

    class Other(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            seen.append(self.headers.get("X-Nomad-Token"))
            self.send_error(404)

    with http.server.HTTPServer(("127.0.0.1", 0), Other) as other:
        threading.Thread(target=other.serve_forever, daemon=True).start()
        address = f"http://127.0.0.1:{other.server_port}"
        machine.cli("job", "status", check=False, NOMAD_ADDR=address)
        machine.cli("operator", "api", "-X", "GET", address + "/v1/jobs", check=False)
        other.shutdown()
    assert len(seen) >= 2 and not any(seen)
    machine.cli("job", "status", "-address", (machine.files / "address").read_text().split()[0])
    assert "Permission denied" in machine.refused("job", "status", NOMAD_TOKEN="00000000-0000-0000-0000-000000000001")


def test_a_kernel_that_is_too_old_makes_a_server_and_no_node(cluster):
    server = Machine(cluster, "server", before=OLD_KERNEL)
    assert "a node needs 5.14 or newer" in server.cli("install").stderr
    server.start()
    assert "running as a server only" in server.log()
    server.cli("var", "put", "a", "b=c")
    assert server.get("/v1/nodes") == []
    line = server.invite()
    assert "a node needs 5.14 or newer" in Machine(cluster, "old", before=OLD_KERNEL).refused(*line)
    Machine(cluster, "new").install(*line)
    until("the node, by the invitation that was not spent", lambda: server.ready_nodes() == ["new"])


def test_own_certificates_and_managed_ones_do_not_mix(cluster):
    machine = Machine(cluster, "one", ON_LOOPBACK + 'tls {\n  cert_file = "mine.pem"\n}\n')
    assert "conflicts with tls.ca_file, cert_file or key_file" in machine.refused("install")
    plain = cluster.single()
    plain.api().wait_leader()
    assert "invitations require managed_tls" in plain.cli("cluster", "invite", check=False).stderr
