"""Automatic certificates from Pebble, through two publishing nodes and across leader changes."""

import datetime
import http.client
import http.server
import json
import re
import socket
import ssl
import subprocess
import threading
from pathlib import Path

import pytest
from acme_authority import Pebble, own_addresses
from harness import DEADLINE, ApiError, Cluster, free_port, until

MAC_KEY = "c2VjcmV0LXNlY3JldC1zZWNyZXQtc2VjcmV0LXNlY3JldA"
CHALLENGES = "/.well-known/acme-challenge/"


class Server(http.server.ThreadingHTTPServer):
    """A fake HTTP server. `answer(path, body)` returns the status, headers and body."""

    def __init__(self, answer):
        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def do_GET(self):
                status, headers, body = answer(self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))))
                self.send_response(status)
                for name, value in {**headers, "Content-Length": len(body)}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body.encode())

            do_POST = do_GET

            def log_message(self, *_):
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Site:
    """Publishing nodes with the same ports, and a service behind them."""

    def __init__(self, cluster, nodes):
        self.cluster, self.addresses, self.http, self.https = cluster, own_addresses(nodes), free_port(), free_port()
        self.backend = Server(lambda *_: (200, {}, "the service"))
        self.agent, self.token = None, ""

    def block(self, number=0, more="", protocols=("http", "https")):
        lines = "".join(f'{protocol} = "{self.addresses[number]}:{getattr(self, protocol)}"\n' for protocol in protocols)
        return f"publish {{\n{lines}{more}\n}}\n"

    def publish(self, *hosts):
        service = {"Provider": "nomad", "Name": re.sub(r"\W", "x", hosts[0]), "Address": "127.0.0.1", "PortLabel": str(self.backend.server_port)}
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["900"]}, "Resources": {"CPU": 20, "MemoryMB": 16}}
        group = {"Name": "g", "Services": [service | {"Publish": [{"Hosts": hosts}]}], "Tasks": [task]}
        job = {"ID": service["Name"], "Type": "system", "Datacenters": ["*"], "TaskGroups": [group]}
        self.agent.cli("job", "run", "-detach", "-json", "-", input=json.dumps({"Job": job}), token=self.token)

    def command(self, *words, **more):
        return self.agent.cli("operator", "publishing", *words, **{"token": self.token} | more)

    def wait(self, name, wanted=lambda one: one["State"] == "valid"):
        seen = []

        def look():
            seen[:] = json.loads(self.command("status", "-json", name, check=False).stdout or "[]")
            return seen and wanted(seen[0]) and seen[0]

        try:
            return until(f"the status of {name}", look, deadline=90)
        except AssertionError as error:
            raise AssertionError(f"{error}: {seen}") from None

    def connect(self, name, trust, number=0):
        connection = http.client.HTTPConnection(name, self.https, timeout=DEADLINE)
        connection.sock = trust.wrap_socket(socket.create_connection((self.addresses[number], self.https), timeout=DEADLINE), server_hostname=name)
        return connection

    def served(self, name, trust, other_than=None):
        """Returns the certificate that every node serves."""

        def look():
            try:
                found = {self.connect(name, trust, number).sock.getpeercert(True) for number in range(len(self.addresses))}
            except ssl.SSLError:
                return None
            return len(found) == 1 and other_than not in found and found.pop()

        return until(f"a certificate for {name} on all nodes", look)

    def ask(self, name, path, number=0):
        connection = http.client.HTTPConnection(self.addresses[number], self.http, timeout=DEADLINE)
        connection.request("GET", path, headers={"Host": name})
        answer = connection.getresponse()
        return answer.status, answer.getheader("Content-Type"), answer.read().decode()

    def variable(self, path):
        return self.agent.api().get("/v1/var/" + path)["Items"]

    def logs(self):
        return "".join(agent.log() for agent in self.cluster.servers + self.cluster.clients)


@pytest.fixture(scope="module")
def fleet():
    """Three servers and two publishing nodes. The first CA rejects one name, and the second requires external account binding."""
    with Cluster() as cluster:
        site = Site(cluster, 2)
        cluster.start_servers(3)
        cluster.start_clients(1, client=site.block(0))
        site.agent = cluster.start_clients(1, client=site.block(1))[0]
        bound = {"externalAccountBindingRequired": True, "externalAccountMACKeys": {"kid-1": MAC_KEY}}
        with (
            site.backend,
            Pebble(cluster.folder, site.http, site.https, domainBlocklist=["blocked.example.org"]) as pebble,
            Pebble(cluster.folder, site.http, site.https, name="second", beside=pebble, **bound) as second,
        ):
            site.agent.api().wait("two nodes", "/v1/nodes", lambda nodes: [n["Status"] for n in nodes] == ["ready"] * 2)
            site.command("apply", pebble.settings(authorities=pebble.authority() + second.authority(f'key_id = "kid-1"\nmac_key = "{MAC_KEY}"')))
            yield site, pebble, second


def with_certificate(site, pebble, name):
    pebble.point(name, *site.addresses)
    site.publish(name)
    site.wait(name)
    return site.served(name, pebble.trust())


def test_a_published_name_is_enough(fleet):
    site, pebble, _ = fleet
    before = pebble.orders()
    pebble.point("www.example.org", *site.addresses)
    site.publish("www.example.org", "db.internal", "intranet")
    # The leader receives no API requests during this wait.
    site.served("www.example.org", pebble.trust())
    status = site.wait("www.example.org")
    assert (status["Authority"], status["Attempts"], status["NextAttempt"], status["Problem"]) == ("pebble", 0, "", "")
    assert status["RenewAt"] < status["NotAfter"] and pebble.orders() == before + 1
    assert site.variable("certificates/www_example_org")["managed"] == "acme"
    shown = site.command("status").stdout
    assert re.search(r"www\.example\.org +valid +pebble", shown) and "intranet" not in shown and "db.internal" not in shown
    assert site.agent.api().get("/v1/services/publishing?name=www.example.org")["Names"][0]["State"] == "valid"

    thumbprint = site.variable("certificates/acme")["thumbprint"]
    for node in (0, 1):
        assert site.ask("www.example.org", CHALLENGES + "a-B_9", node) == (200, "application/octet-stream", "a-B_9." + thumbprint)
    assert site.ask("other.example.org", CHALLENGES + "token")[0] == 404
    for token in ("", "a.b", "a/b", "a" * 129):
        assert site.ask("www.example.org", CHALLENGES + token)[0] == 301
        assert site.ask("intranet", CHALLENGES + token)[2] == "the service"
    told = site.logs() + shown + json.dumps(site.agent.api().get("/v1/operator/publishing"))
    assert "PRIVATE KEY" not in told and MAC_KEY not in told and "certificates/acme" not in told


def test_renewal_when_it_is_due_and_by_hand(fleet):
    """Under load: tests/e2e/deploy/test_deploy_docker.py."""
    site, pebble, _ = fleet
    name, trust = "renewed.example.org", pebble.trust()
    first = with_certificate(site, pebble, name)
    assert name not in site.command("renew", "-due").stdout
    pebble.suggest_renewal(ssl.DER_cert_to_PEM_cert(first), "2020-01-01T00:00:00Z", "2020-01-02T00:00:00Z")
    assert f"{name} is being ordered from pebble" in site.command("renew", "-due").stdout
    second = site.served(name, trust, other_than=first)
    site.wait(name)
    assert "two or more certificates in the last 7 days" in site.command("renew", name, input="n\n").stdout
    assert site.wait(name, lambda _: True)["State"] == "valid"
    site.command("renew", name, input="y\n")
    site.served(name, trust, other_than=second)
    assert pebble.log().count("is a replacement of") == 2


def test_a_stopped_site_in_maintenance_is_closed_on_all_nodes_and_renews(fleet):
    site, pebble, _ = fleet
    name, trust, job = "closed.example.org", pebble.trust(), "closedxexamplexorg"
    first = with_certificate(site, pebble, name)
    site.agent.cli("maintenance", "on", job)
    site.agent.cli("job", "stop", job)
    until("the job's end", lambda: not site.agent.api().get(f"/v1/job/{job}/services"))
    pebble.suggest_renewal(ssl.DER_cert_to_PEM_cert(first), "2020-01-01T00:00:00Z", "2020-01-02T00:00:00Z")
    site.command("renew", "-due")
    site.served(name, trust, other_than=first)
    for number in range(2):
        connection = site.connect(name, trust, number)
        connection.request("GET", "/")
        response = connection.getresponse()
        assert response.status == 503 and b"Down for maintenance" in response.read()


def test_a_name_that_leads_elsewhere_is_told_and_ordered_when_it_is_right(fleet):
    site, pebble, _ = fleet
    name, nobody = "late.example.org", own_addresses(1)[0]
    site.publish(name)
    status = site.wait(name, lambda one: "no address" in one["Problem"])
    assert status["State"] == "waiting"
    assert status["Problem"] == f"{name} has no address yet: add an A record for one of {', '.join(sorted(site.addresses))}"
    pebble.point(name, site.addresses[0], nobody)
    problem = site.wait(name, lambda one: "resolves to" in one["Problem"])["Problem"]
    assert problem == f"{name} resolves to {nobody}, which does not reach this cluster: change its A record. Retrying every 30 s."
    assert problem in site.command("status").stdout
    pebble.point(name, *site.addresses)
    site.wait(name)


def test_the_next_authority_is_asked_with_its_binding(fleet):
    site, pebble, second = fleet
    pebble.point("blocked.example.org", *site.addresses)
    site.publish("blocked.example.org")
    assert site.wait("blocked.example.org")["Authority"] == "second"
    site.served("blocked.example.org", second.trust())
    assert re.search(r"pebble rejected blocked.example.org \(rejectedIdentifier: .*\); trying second instead", site.logs())


def test_another_leader_and_a_restored_state_go_on_with_the_order_and_the_account(fleet, tmp_path):
    site, pebble, _ = fleet
    with_certificate(site, pebble, "before.example.org")
    leader, before, key = site.cluster.leader(), pebble.orders(), site.variable("nomad/publishing/account")["key"]
    pebble.point("fall.example.org", *site.addresses)
    site.publish("fall.example.org")
    until("the order", lambda: pebble.orders() > before)
    leader.kill()
    site.wait("fall.example.org")
    site.served("fall.example.org", pebble.trust())
    assert pebble.orders() == before + 1

    site.agent.cli("operator", "snapshot", "save", tmp_path / "state.snap")
    site.agent.cli("operator", "snapshot", "restore", tmp_path / "state.snap")
    with_certificate(site, pebble, "after.example.org")
    assert pebble.orders() == before + 2
    assert site.variable("nomad/publishing/account")["key"] == key and "2 accounts" not in pebble.log()


@pytest.fixture
def alone():
    with Cluster() as cluster:
        site = Site(cluster, 1)
        with site.backend:
            yield site


def test_without_port_80_by_handshake_and_wildcards_by_a_command(alone):
    site = alone
    site.agent = site.cluster.ready(client=site.block(protocols=["https"]))
    with Pebble(site.cluster.folder, site.http, site.https) as pebble:
        pebble.point("www.example.org", *site.addresses)
        site.publish("www.example.org", "a.apps.example.org", "b.apps.example.org")
        off = site.wait("www.example.org", lambda one: one["State"] == "waiting")
        assert off["Problem"] == "certificate ordering is not enabled: run nomad-lite operator publishing apply"
        site.command("apply", pebble.settings(domain="apps.example.org", more=f'dns_command = "{pebble.dns_command()}"'))
        site.wait("www.example.org")
        site.wait("a.apps.example.org")
        site.served("www.example.org", pebble.trust())
        assert site.served("a.apps.example.org", pebble.trust()) == site.served("b.apps.example.org", pebble.trust())
        assert pebble.orders() == 2
        calls = Path(pebble.folder, "dns-record.calls")
        until("the record to be removed", lambda: "cleanup" in calls.read_text())
        assert [line.split()[1:3] for line in calls.read_text().splitlines()] == [[verb, "_acme-challenge.apps.example.org."] for verb in ("present", "cleanup")]
        until("no answer to be left", lambda: sorted(site.variable("certificates/acme")) == ["managed", "thumbprint"])


def test_a_limit_outlasts_a_restart_and_own_certificates_are_left_alone(alone):
    site, asked = alone, []

    def limited(path, _):
        asked.append(path)
        return 429, {"Retry-After": "7200"}, json.dumps({"type": "urn:ietf:params:acme:error:rateLimited"})

    folder = site.cluster.folder
    for name in ("file", "variable"):
        request = f"-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN={name} -addext subjectAltName=DNS:*.{name}.example.org"
        subprocess.run(["openssl", "req", "-x509", *request.split(), "-keyout", f"{name}.key", "-out", f"{name}.crt"], cwd=folder, check=True, capture_output=True)
    files = f'certificate "mine" {{\n cert_file = "{folder}/file.crt"\n key_file = "{folder}/file.key"\n}}\n'
    site.agent = site.cluster.ready(client=site.block(more=files + 'allow {\n default = ["*.example.org"]\n}'))
    site.agent.cli("var", "put", "certificates/mine", f"certificate=@{folder}/variable.crt", f"key=@{folder}/variable.key")
    with Server(limited) as authority, Pebble(folder, site.http, site.https) as pebble:
        pebble.point_all(site.addresses[0])
        site.command("apply", pebble.settings(authorities=pebble.authority(directory=authority.url + "/dir")))
        site.publish("shop.example.org", "a.file.example.org", "a.variable.example.org", "shop.example.com")
        status = site.wait("shop.example.org", lambda one: one["NextAttempt"] and "will not accept an order" in one["Problem"])
        then = datetime.datetime.fromisoformat(status["NextAttempt"])
        assert status["Problem"] == f"pebble will not accept an order for shop.example.org before {then.day} {then:%B %H:%M} (rateLimited)."
        for name in ("a.file.example.org", "a.variable.example.org"):
            site.wait(name, lambda one: one["State"] == "own")
            assert "user-supplied certificate" in site.command("renew", name, check=False).stderr
        site.wait("shop.example.com", lambda one: "client.publish.allow" in one["Problem"])
        assert site.ask("shop.example.com", CHALLENGES + "token")[0] == 404
        site.agent.kill()
        site.agent.start()
        assert site.wait("shop.example.org", lambda one: "will not accept an order" in one["Problem"])["NextAttempt"] == status["NextAttempt"]
        assert "waits: pebble will not accept an order" in site.command("renew", "shop.example.org").stdout
        assert asked == ["/dir"]


def test_a_certificate_that_is_not_renewed_is_a_warning_and_a_notification(alone):
    site, told = alone, []
    brief = {"default": {"description": "", "validityPeriod": 86400}, "brief": {"description": "", "validityPeriod": 12}}
    with Server(lambda _, body: (told.append(body.decode()), (200, {}, ""))[1]) as receiver:
        site.agent = site.cluster.ready(f'notify "ops" {{\n type = "webhook"\n url = "{receiver.url}"\n}}\n', client=site.block())
        with Pebble(site.cluster.folder, site.http, site.https, profiles=brief) as pebble:
            pebble.point_all(site.addresses[0])
            site.command("apply", pebble.settings(authorities=pebble.authority('profile = "brief"')))
            site.publish("shop.example.org")
            site.wait("shop.example.org", lambda one: one["NotAfter"])
        until("the notification", lambda: [text for text in told if "certificate-expires" in text and "shop.example.org" in text])
    assert re.search(r"WARN.*the certificate for shop.example.org expire.* has not been renewed", site.agent.log())


def test_rights_and_mistakes(alone, tmp_path):
    site = alone
    token_file = tmp_path / "token"
    token_file.write_text("")
    site.agent = site.cluster.single("acl {\n enabled = true\n}\n", client=site.block(more=f'token_file = "{token_file}"'))
    site.agent.api().wait_leader()
    site.token = site.agent.api().put("/v1/acl/bootstrap")["SecretID"]

    def token(name, rules):
        site.agent.cli("acl", "policy", "apply", name, "-", input=rules, token=site.token)
        return json.loads(site.agent.cli("acl", "token", "create", "-json", "-policy", name, token=site.token).stdout)["SecretID"]

    token_file.write_text(token("node", 'namespace "default" {\n variables {\n path "certificates/*" {\n capabilities = ["list", "read"]\n}\n}\n}'))
    operator = token("operator", 'operator {\n policy = "write"\n}')
    developer = token("developer", 'namespace "default" {\n capabilities = ["submit-job"]\n}')
    with Pebble(site.cluster.folder, site.http, site.https) as pebble:
        pebble.point_all(site.addresses[0])
        for words in (["apply", pebble.settings()], ["status"], ["renew", "-due"]):
            assert "Permission denied" in site.command(*words, token=developer, check=False).stderr
        for more, said in (
            ('dns_command = "/bin/true"', "changing dns_command requires a management token"),
            ("emial = 1", 'certificates: unknown key "emial"; valid keys are email,'),
            ('challenge = "smoke"', 'challenge must be http, tls or dns (which requires a dns_command), got "smoke"'),
            ('authority "own" {}', 'authority "own": directory is required'),
        ):
            assert said in site.command("apply", pebble.settings(more=more), token=operator, check=False).stderr
        disagreed = Path(pebble.settings()).read_text().replace("agree = true", "")
        assert "agree = true" in site.command("apply", "-", input=disagreed, check=False).stderr
        site.command("apply", pebble.settings(domain="apps.example.org"), token=operator)
        site.publish("shop.example.org")
        site.wait("shop.example.org")
        site.served("shop.example.org", pebble.trust())
    own = json.loads(site.agent.cli("operator", "api", "/v1/services/publishing", token=developer).stdout)
    assert (own["Domain"], own["Certificates"], [one["Name"] for one in own["Names"]]) == ("apps.example.org", True, ["shop.example.org"])
    with pytest.raises(ApiError, match="403"):
        site.agent.api().get("/v1/services/publishing")
    assert site.agent.cli("var", "get", "nomad/publishing/account", token=token_file.read_text(), check=False).returncode != 0


def test_a_node_without_https_answers_the_authority_too(alone):
    site = alone
    site.agent = site.cluster.ready(client=site.block(protocols=["http"]))
    site.publish("www.example.org")
    with Pebble(site.cluster.folder, site.http, site.https) as pebble:
        pebble.point_all(site.addresses[0])
        site.command("apply", pebble.settings())
        site.wait("www.example.org")
