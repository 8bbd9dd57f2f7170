"""Clusters built with only `install` and `cluster invite`, and the automatic renewal of their certificates."""
import base64
import http.client
import itertools
import json
import socket
import ssl
import subprocess
import threading
import time

import netns
import pytest
from harness import DEADLINE, Cluster, free_port, until
from installed import Machine
from private_network import long_test

RENEWED = "certificate renewed"
# Several certificate lifetimes pass during the test. A renewal may still be 20 seconds late.
LIFE_S = 30


@pytest.fixture(name="network")
def a_network():
    if why := netns.why_not():
        pytest.skip(why)
    with netns.NetCluster() as cluster:
        yield cluster


def machines_of(network, names):
    network.make_namespaces(len(names))
    out = []
    for number, name in enumerate(names, 1):
        namespace = f"nl{network.tag}-{number}"
        out.append(Machine(network, name, "autopilot {\n  server_stabilization_time = \"1s\"\n}\n", ("nsenter", f"--net=/run/netns/{namespace}")))
        out[-1].namespace, out[-1].address, out[-1].stopped = namespace, f"{network.subnet}.{number}", False
    return out


def voters(server):
    return sorted(one["Address"].split(":")[0] for one in (server.get("/v1/operator/raft/configuration") or {}).get("Servers", []) if one["Voter"])


def end_of_certificate(machine):
    said = subprocess.run(["openssl", "x509", "-noout", "-enddate", "-in", machine.files / "agent.pem"], capture_output=True, text=True, check=True)
    return ssl.cert_time_to_seconds(said.stdout.strip().split("=")[1])


class Writers:
    """One thread per machine writes variables. Each write uses a new connection, so the certificate must be valid."""

    def __init__(self, machines, token):
        self.acknowledged, self.failures, self.token, self.stop = [], [], token, threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(machine,), daemon=True) for machine in machines]
        for thread in self.threads:
            thread.start()

    def work(self, machine):
        netns.enter(machine.namespace)
        trust = ssl.create_default_context(cafile=machine.files / "ca.pem")
        for number in itertools.count():
            path = f"load/{machine.name}/{number}"
            link = http.client.HTTPSConnection("127.0.0.1", netns.HTTP_PORT, context=trust, timeout=DEADLINE)
            try:
                link.request("PUT", f"/v1/var/{path}", '{"Items":{"a":"b"}}', {"X-Nomad-Token": self.token})
                answer = link.getresponse()
                if answer.status == 200:
                    self.acknowledged.append(path)
                else:
                    self.failures.append(f"{path}: {answer.status} {answer.read()}")
            except (OSError, http.client.HTTPException) as error:
                self.failures.append(f"{path}: {error!r}")
            link.close()
            if self.stop.wait(0.05):
                return

    def end(self):
        self.stop.set()
        for thread in self.threads:
            thread.join()


@long_test
def test_three_servers_and_two_nodes_renew_under_load_and_outlast_their_founder(network):
    machines = first, second, third, early, late = machines_of(network, ["first", "second", "third", "early", "late"])
    names = sorted(machine.name for machine in machines)
    first.install("install", "-certificate-ttl", f"{LIFE_S}s")
    # The invitation lists only one server.
    early.install(*first.invite())
    second.install(*first.invite("-server"))
    third.install(*second.invite("-server"))
    late.install(*third.invite())
    until("three voters", lambda: voters(third) == [first.address, second.address, third.address])
    until("five nodes", lambda: second.ready_nodes() == names)
    assert not (late.files / "ca-key.pem").exists() and "Client nodes do not store an admin token" in late.refused("node", "status")
    first.run_sleeper("everywhere", "system")
    tasks = until("a task on each", lambda: len(found := first.running("everywhere")) == len(machines) and found)
    processes = {name: first.process_of(allocation) for name, allocation in tasks.items()}

    def without_certificate():
        trust = ssl.create_default_context(cafile=late.files / "ca.pem")
        with trust.wrap_socket(socket.create_connection((first.address, netns.RPC_PORT), 60), server_hostname="server.global.nomad") as link:
            try:
                return link.recv(1)
            except ssl.SSLError as error:
                return error.reason
    assert network.in_namespace(late, without_certificate) in ("TLSV13_ALERT_CERTIFICATE_REQUIRED", b"")

    ends = max(end_of_certificate(machine) for machine in machines)
    writers = Writers(machines, (first.files / "admin.token").read_text().strip())
    until("that every certificate of the beginning has expired", lambda: time.time() > ends + 1)
    until("three renewals of each", lambda: all(machine.log().count(RENEWED) >= 3 for machine in machines))
    writers.end()
    assert writers.failures == [] and len(writers.acknowledged) > 10 * len(machines)

    # All agents reconnect, using renewed certificates.
    first.kill()
    until("a write without the founder", lambda: second.cli("var", "put", "-force", "after", "a=b", check=False).returncode == 0)
    renewals = early.log().count(RENEWED)
    until("a renewal by a server that came later", lambda: early.log().count(RENEWED) > renewals)
    assert {one["Path"] for one in third.get("/v1/vars?prefix=load/")} == set(writers.acknowledged)
    first.start()
    until("five nodes again", lambda: second.ready_nodes() == names)
    assert second.running("everywhere")["early"] == tasks["early"]
    assert {name: second.process_of(tasks[name]) for name in names if name != "first"} == {n: p for n, p in processes.items() if n != "first"}
    print(f"{len(writers.acknowledged)} writes, none failed or lost; renewals: {[machine.log().count(RENEWED) for machine in machines]}")


def test_a_server_and_a_node_whose_addresses_change_stay_in_the_cluster(network):
    first, second, third, node = machines_of(network, ["first", "second", "third", "node"])

    def move(machine, number):
        netns.run("ip", "-n", machine.namespace, "addr", "del", f"{machine.address}/24", "dev", "eth0")
        machine.address = f"{network.subnet}.{number}"
        netns.run("ip", "-n", machine.namespace, "addr", "add", f"{machine.address}/24", "dev", "eth0")

    first.install("install", "-no-node")
    move(first, 11)
    until("the only server at its new address", lambda: voters(first) == [first.address])
    for machine in (second, third):
        machine.install(*first.invite("-server"), "-no-node")
    node.install(*first.invite())
    until("three voters", lambda: len(voters(first)) == 3)
    first.run_sleeper("lives")
    allocation = until("the task", lambda: first.running("lives"))["node"]
    process = first.process_of(allocation)
    move(second, 12)
    move(node, 14)
    until("the server at its new address", lambda: voters(first) == sorted([first.address, second.address, third.address]))
    until("the node at its new address", lambda: [one["Address"] for one in first.get("/v1/nodes") if one["Status"] == "ready"] == [node.address])
    until("that the node knows where the server is", lambda: second.address + ":" in (node.files / "servers").read_text())
    # Its certificate names the address.
    first.cli("server", "members", "-address", f"https://{second.address}:4646", "-ca-cert", str(first.files / "ca.pem"),
              NOMAD_TOKEN=(first.files / "admin.token").read_text().strip())
    assert first.process_of(allocation) == process


def test_invitations_are_refused_with_their_reasons():
    with Cluster() as cluster:
        ours, theirs = (Machine(cluster, name).install("install", "-no-node") for name in ("ours", "theirs"))
        newcomer = Machine(cluster, "newcomer")

        def changed(line, flag, value):
            return [value if before == flag else word for before, word in zip(["", *line], line, strict=False)]

        short, line, foreign = ours.invite("-ttl", "1s"), ours.invite(), theirs.invite()
        until("the invitation's end", lambda: time.time() > int(short[-1].split(".")[1]))
        assert "the invitation expired at" in newcomer.refused(*short)
        assert "the invitation is for another cluster" in newcomer.refused(*changed(foreign, "-join", line[2]))
        assert "not issued by this cluster" in newcomer.refused(*changed(line, "-token", foreign[-1]))
        assert "its token was modified" in newcomer.refused(*changed(line, "-token", line[-1].replace("node.", "server.")))
        assert "copy the entire line" in newcomer.refused(*changed(line, "-token", line[-1][:-3]))
        assert "copy the entire command" in newcomer.refused(*line[:-2])
        assert "belongs to another cluster" in theirs.refused(*line)
        assert [path.name for path in newcomer.root.rglob("*") if path.is_file()] == ["test.hcl"]

        # If several machines use the invitation concurrently, only one joins.
        rivals = [newcomer, Machine(cluster, "rival1"), Machine(cluster, "rival2")]
        tries = [subprocess.Popen([ours.popen.args[0], *line], env=one.environment, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) for one in rivals]
        said = [one.communicate()[1] for one in tries]
        assert sorted(one.returncode for one in tries) == [0, 1, 1] and sum("the invitation was already used" in text for text in said) == 2
        assert line[-1] not in ours.log()


def test_a_node_comes_back_with_an_expired_certificate_while_the_cluster_knows_it():
    with Cluster() as cluster:
        ports = f"ports {{\n  http = {free_port()}\n  rpc = {free_port()}\n  serf = 0\n}}\n"
        server = Machine(cluster, "server", 'bind_addr = "127.0.0.1"\n' + ports).install("install", "-no-node")

        def let_certificates_live(life):
            (server.config.parent / "short.hcl").write_text(f'managed_tls {{\n  certificate_ttl = "{life}"\n}}\n')
            assert server.terminate() == 0
            server.start()

        known, forgotten = (Machine(cluster, name).install(*server.invite()) for name in ("known", "forgotten"))
        until("two nodes", lambda: len(server.ready_nodes()) == 2)
        let_certificates_live("10s")
        until("short certificates", lambda: max(end_of_certificate(known), end_of_certificate(forgotten)) < time.time() + 60)
        assert known.terminate() == 0 and forgotten.terminate() == 0
        let_certificates_live("1h")
        (purged,) = [one["ID"] for one in until("the nodes", lambda: server.get("/v1/nodes")) if one["Name"] == "forgotten"]
        server.cli("operator", "api", "-X", "PUT", f"/v1/node/{purged}/purge")

        # A certificate is public, so renewal also requires its private key.
        public = subprocess.run(["openssl", "pkey", "-pubout", "-in", forgotten.files / "agent.pem"], capture_output=True, text=True, check=True).stdout
        signed = subprocess.run(["openssl", "dgst", "-sha256", "-sign", forgotten.files / "agent.pem"], input=public.encode(), capture_output=True, check=True)
        shown = "-----BEGIN CERT" + (known.files / "agent.pem").read_text().split("-----BEGIN CERT")[1]
        asked = server.cli("operator", "api", "-X", "PUT", "/v1/cluster/certificate", check=False,
                           given=json.dumps({"Certificate": shown, "PublicKey": public, "Signature": base64.b64encode(signed.stdout).decode()}))
        assert "the signature does not match the certificate's key" in asked.stdout + asked.stderr

        ends = max(end_of_certificate(known), end_of_certificate(forgotten))
        until("the certificates' end", lambda: time.time() > ends + 1)
        known.start()
        forgotten.start()
        server.run_sleeper("back")
        assert list(until("a task", lambda: server.running("back"))) == ["known"]
        until("the reason", lambda: "join again with a new invitation" in forgotten.log())
        assert forgotten.terminate() == 0
        forgotten.install(*server.invite())
        until("the node that was invited anew", lambda: server.ready_nodes() == ["forgotten", "known"])


def test_a_renewed_certificate_stays_bound_to_its_node():
    def openssl(*words, given=None):
        return subprocess.run(["openssl", *words], input=given, capture_output=True, check=True).stdout

    with Cluster() as cluster:
        server = Machine(cluster, "server").install("install", "-no-node")
        node = Machine(cluster, "node").install(*server.invite())
        (registered,) = until("the node", lambda: server.get("/v1/nodes"))
        identity = node.files / "agent.pem"
        public = openssl("pkey", "-pubout", "-in", identity)
        request = {"Certificate": openssl("x509", "-in", identity).decode(), "PublicKey": public.decode(),
                   "Signature": base64.b64encode(openssl("dgst", "-sha256", "-sign", identity, given=public)).decode()}
        for other in ("", "11111111-2222-3333-4444-555555555555"):
            renewed = server.cli("operator", "api", "-X", "PUT", "/v1/cluster/certificate", given=json.dumps(request | {"NodeID": other})).stdout
            assert registered["ID"].encode() in openssl("x509", "-noout", "-text", given=json.loads(renewed)["Certificate"].encode())


def test_a_cluster_survives_corrections_of_its_clock(tmp_path):
    def openssl(*words):
        return subprocess.run(["openssl", *words], cwd=tmp_path, capture_output=True, text=True, check=True).stdout

    with Cluster() as cluster:
        server = Machine(cluster, "server").install("install", "-no-node")
        authority = server.files / "ca.pem"
        for moment in (1, int(time.time()) + 100 * 365 * 86400):
            assert "OK" in openssl("verify", "-attime", str(moment), "-CAfile", authority, authority)

        # The node gets the certificate that a server whose clock was far ahead would have issued.
        node = Machine(cluster, "node")
        node.cli(*server.invite())
        key = openssl("pkey", "-in", node.files / "agent.pem")
        (tmp_path / "index").touch()
        (tmp_path / "ca.cnf").write_text("[ca]\ndefault_ca=c\n[c]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\npolicy=p\n"
                                         "copy_extensions=copy\n[p]\ncommonName=supplied\n")
        openssl("req", "-new", "-key", node.files / "agent.pem", "-subj", "/CN=client.global.nomad", "-out", "request.pem",
                "-addext", "subjectAltName=DNS:client.global.nomad,DNS:localhost,IP:127.0.0.1", "-addext", "extendedKeyUsage=serverAuth,clientAuth")
        future = openssl("ca", "-batch", "-notext", "-config", "ca.cnf", "-cert", authority, "-keyfile", server.files / "ca-key.pem", "-in", "request.pem",
                         "-startdate", "21000101000000Z", "-enddate", "21000401000000Z")
        (node.files / "agent.pem").write_text(key + future)
        node.start()
        until("the node to join", lambda: server.ready_nodes() == ["node"])
        assert RENEWED in node.log()
