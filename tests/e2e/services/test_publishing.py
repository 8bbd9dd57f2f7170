"""Services published by the agent itself: no request is lost while instances, certificates and their content change."""
import http.client
import json
import socket
import ssl
import subprocess
import threading

import pytest
from harness import DEADLINE, ApiError, Cluster, free_port, until

S = 1_000_000_000
# Responds with its version and the request. Like many programs, it exits immediately when signaled.
SERVER = """
import http.server, os, sys
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        text = "\\n".join([os.environ["VERSION"], self.path, *("%s: %s" % field for field in self.headers.items())]).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)
    do_POST = do_GET
    def log_message(self, *words):
        pass
http.server.ThreadingHTTPServer(("", int(os.environ["NOMAD_PORT_http"])), Handler).serve_forever()
"""


class Published:
    """An agent that publishes, and its ports."""

    def __init__(self, cluster):
        self.http, self.https, self.tcp = free_port(), free_port(), free_port()
        self.agent = cluster.single(client=f"""
  publish {{
    http  = "127.0.0.1:{self.http}"
    https = "127.0.0.1:{self.https}"
    tcp   = "127.0.0.1:{self.tcp}"
    instance_wait = "20s"
    certificate "gone" {{
      cert_file = "/nowhere/gone.crt"
      key_file  = "/nowhere/gone.key"
    }}
  }}
""")
        self.api = self.agent.api()
        self.api.wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])

    def run(self, version, count=2, publish=None, **group):
        self.api.put("/v1/jobs", {"Job": {"ID": "web", "Name": "web", "Type": "service", "Datacenters": ["*"], "TaskGroups": [{
            "Name": "g", "Count": count, "Networks": [{"DynamicPorts": [{"Label": "http"}]}],
            "Update": {"MaxParallel": 1, "HealthCheck": "checks", "MinHealthyTime": S // 10, "HealthyDeadline": 30 * S, "ProgressDeadline": 60 * S},
            "Services": [{"Provider": "nomad", "Name": "web", "PortLabel": "http", "Publish": publish or [{"Hosts": ["www.example.org"]}],
                          "Checks": [{"Type": "http", "Path": "/", "Interval": S, "Timeout": S}]}],
            "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "python3", "args": ["-c", SERVER]}, "Env": {"VERSION": version},
                       "Resources": {"CPU": 50, "MemoryMB": 32}}], **group}]}})

    def wait_version(self, version, count=2):
        def runs(allocs):
            alive = [a for a in allocs if a["ClientStatus"] == "running" and a["DesiredStatus"] == "run"]
            newest = max((a["JobVersion"] for a in allocs), default=0)
            ended = all(a["ClientStatus"] != "running" for a in allocs if a["JobVersion"] < newest)
            return newest == version and ended and len(alive) == count and all((a["DeploymentStatus"] or {}).get("Healthy") for a in alive)
        self.api.wait_allocs("web", runs)

    def ask(self, path="/", host="www.example.org", connection=None, method="GET", body=None):
        connection = connection or http.client.HTTPConnection("127.0.0.1", self.http, timeout=DEADLINE)
        connection.request(method, path, body=body, headers={"Host": host})
        answer = connection.getresponse()
        return answer.status, answer.read().decode(), answer


@pytest.fixture(scope="module")
def published():
    with Cluster() as cluster:
        yield Published(cluster)


class Load:
    """Clients that send requests until they are stopped, with and without keep-alive, and some with a body."""

    def __init__(self, published):
        self.published, self.over, self.wrong, self.versions, self.count = published, threading.Event(), [], set(), 0
        self.threads = [threading.Thread(target=self.run, args=(kind,)) for kind in ("kept", "new", "post", "kept")]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        for thread in self.threads:
            thread.join()

    def run(self, kind):
        kept = http.client.HTTPConnection("127.0.0.1", self.published.http, timeout=DEADLINE)
        while not self.over.is_set():
            try:
                status, text, _ = self.published.ask("/", connection=None if kind == "new" else kept, method="POST" if kind == "post" else "GET",
                                                     body="x" * 1000 if kind == "post" else None)
            except (OSError, http.client.HTTPException) as error:
                self.wrong.append(f"{kind}: {error!r}")
                return
            if status != 200:
                self.wrong.append(f"{kind}: {status} {text}")
            self.versions.add(text.split("\n", 1)[0])
            self.count += 1


def test_no_request_is_lost_while_all_instances_are_replaced(published):
    published.run("one")
    published.wait_version(0)
    with Load(published) as load:
        until("answers of the first version", lambda: "one" in load.versions or load.wrong)
        published.run("two")
        published.wait_version(1)
        until("answers of the second version", lambda: "two" in load.versions or load.wrong)
        # The only instance: requests wait for the next one.
        published.run("three", count=1)
        published.wait_version(2, count=1)
        until("answers of the third version", lambda: "three" in load.versions or load.wrong)
    assert load.wrong == []
    assert load.count > 100

    def counted():
        counters = [c for c in published.api.get("/v1/metrics")["Counters"] if c["Name"].endswith("client.publish.requests")]
        assert {c["Labels"]["code"] for c in counters} <= {"200"}
        return sum(c["Count"] for c in counters) >= load.count
    until("all requests in the metrics", counted)


def test_names_paths_and_ports(published):
    published.run("paths", count=1, publish=[{"Hosts": ["shop.example.org"], "Path": "/shop", "StripPath": True}, {"Port": published.tcp}])
    until("the new names", lambda: published.ask("/shop/cart?x=1", "shop.example.org")[0] == 200)
    status, text, _ = published.ask("/shop/cart?x=1", "shop.example.org")
    assert status == 200 and text.split("\n")[1] == "/cart?x=1"
    assert "X-Forwarded-For: 127.0.0.1" in text and "X-Forwarded-Prefix: /shop" in text
    assert published.ask("/other", "shop.example.org")[:2] == (404, "no service is published at shop.example.org/other\n")
    with socket.create_connection(("127.0.0.1", published.tcp), timeout=DEADLINE) as raw:
        raw.sendall(b"GET /raw HTTP/1.0\r\n\r\n")
        assert b"/raw" in raw.makefile("rb").read()
    assert "shop.example.org/shop to service" in published.agent.log()


def test_a_site_that_should_run_answers_503_and_hides_no_other(published):
    published.run("serving", count=1)
    until("the site", lambda: published.ask()[1].startswith("serving"))
    # The load balancer has never seen an instance of this job, as after a reboot.
    published.api.put("/v1/jobs", {"Job": {"ID": "down", "Datacenters": ["nowhere"], "TaskGroups": [{
        "Name": "g", "Networks": [{"DynamicPorts": [{"Label": "http"}]}],
        "Services": [{"Provider": "nomad", "Name": "down", "PortLabel": "http", "Publish": [{"Hosts": ["down.example.org", "www.example.org"], "Path": "/api"}]}],
        "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "true"}}]}]}})
    until("the temporary error", lambda: published.ask("/api/x", "down.example.org")[0] == 503)
    assert [published.ask(*where)[0] for where in (["/api/x"], ["/", "down.example.org"], ["/api", "unknown.example.org"])] == [200, 404, 404]
    published.agent.cli("job", "stop", "-detach", "down")
    until("the name to be unknown", lambda: published.ask("/api/x", "down.example.org")[0] == 404)


def test_the_node_says_at_which_ports(published):
    node = published.api.get("/v1/nodes")[0]["ID"]
    attributes = published.api.get(f"/v1/node/{node}")["Attributes"]
    assert {name.rsplit(".", 1)[1]: port for name, port in attributes.items() if name.startswith("nomad.publish.")} == {
        "http": str(published.http), "https": str(published.https), "tcp": str(published.tcp)}
    assert published.api.get("/v1/services/published") == {"HTTP": [published.http], "HTTPS": [published.https]}


def test_certificates_are_variables(published, tmp_path):
    published.run("tls", count=1)
    until("the name", lambda: published.ask()[0] == 200)
    context = ssl.create_default_context()

    def put(name):
        certificate, key = tmp_path / f"{name}.crt", tmp_path / f"{name}.key"
        # A subject for each: which of two trusted certificates with one subject OpenSSL checks against depends on its version.
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", f"/CN={name}",
                        "-addext", "subjectAltName=DNS:www.example.org", "-keyout", key, "-out", certificate], check=True, capture_output=True)
        published.agent.cli("var", "put", "-force", "certificates/www", f"certificate=@{certificate}", f"key=@{key}")
        context.load_verify_locations(certificate)

    def connect(name="www.example.org"):
        raw = socket.create_connection(("127.0.0.1", published.https), timeout=DEADLINE)
        try:
            return context.wrap_socket(raw, server_hostname=name)
        except ssl.SSLError:
            raw.close()
            return None

    put("one")
    first = until("the certificate", connect)
    serial = first.getpeercert()["serialNumber"]

    def ask(connection):
        connection.sendall(b"GET /tls HTTP/1.1\r\nHost: www.example.org\r\n\r\n")
        text = b""
        while b"X-Forwarded-Proto: https" not in text:
            piece = connection.recv(65536)
            assert piece, text
            text += piece

    ask(first)
    status, _, answer = published.ask("/a?b=c")
    assert status == 301 and answer.headers["Location"] == f"https://www.example.org:{published.https}/a?b=c"
    assert connect("other.example.org") is None
    put("two")

    def renewed():
        connection = connect()
        with connection:
            return connection.getpeercert()["serialNumber"] != serial
    until("the new certificate", renewed)
    ask(first)
    first.close()
    assert "PRIVATE KEY" not in published.agent.log()
    assert published.agent.log().count("failed to read certificate /nowhere/gone.crt") == 1


def test_wrong_settings_are_refused(tmp_path):
    with Cluster() as cluster:
        agent = cluster.single(client='  publish {\n    http = "80"\n  }\n')
        until("its end", lambda: not agent.alive())
        assert "client.publish: http = \"80\" is not an address with a port" in agent.log()
        agent.kill()


def test_jobs_say_what_is_wrong(published):
    with pytest.raises(Exception, match="cannot be published: port 99999 must be from 1 to 65535"):
        published.run("bad", publish=[{"Port": 99999}])
    assert json.dumps(published.api.get("/v1/job/web")["TaskGroups"][0]["ShutdownDelay"]) == str(2 * S)


class Backend:
    """A fake backend on the port of a job's service. `serve` handles each connection."""

    def __init__(self, published, name, serve):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.serve = serve
        threading.Thread(target=self.run, daemon=True).start()
        published.api.put("/v1/jobs", {"Job": {"ID": name, "Name": name, "Type": "service", "Datacenters": ["*"], "TaskGroups": [{
            "Name": "g", "Services": [{"Provider": "nomad", "Name": name, "Address": "127.0.0.1", "PortLabel": str(self.listener.getsockname()[1]),
                                       "Publish": [{"Hosts": [f"{name}.example.org"]}]}],
            "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["300"]}, "Resources": {"CPU": 20, "MemoryMB": 10}}]}]}})
        until(f"{name} to be published", lambda: f"routing {name}.example.org/ to" in published.agent.log())

    def run(self):
        while True:
            connection, _ = self.listener.accept()
            threading.Thread(target=self.serve, args=(connection, connection.makefile("rb")), daemon=True).start()


def head_of(file):
    lines = []
    while (line := file.readline().strip()) != b"":
        lines.append(line.decode())
    return lines


def test_streams_sessions_and_long_bodies(published):
    size = 20_000_000
    may_end = threading.Event()

    def serve(connection, file):
        while lines := head_of(file):
            if "Upgrade: websocket" in lines:
                connection.sendall(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhello")
                while piece := file.read1():
                    connection.sendall(piece.upper())
                connection.close()
                return
            if lines[0].startswith("PUT"):
                text = str(len(file.read(size))).encode()
                connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text))
            elif "/stream" in lines[0]:
                connection.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nfirst\r\n")
                may_end.wait(30)
                connection.sendall(b"4\r\nlast\r\n0\r\n\r\n")
            else:
                connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % size + b"x" * size)

    Backend(published, "protocols", serve)
    connection = http.client.HTTPConnection("127.0.0.1", published.http, timeout=DEADLINE)
    host = "protocols.example.org"
    assert published.ask("/", host, connection, "PUT", b"y" * size)[1] == str(size)
    assert len(published.ask("/", host, connection)[1]) == size
    connection.request("GET", "/stream", headers={"Host": host})
    answer = connection.getresponse()
    assert answer.read(5) == b"first"
    may_end.set()
    assert answer.read() == b"last"

    with socket.create_connection(("127.0.0.1", published.http), timeout=DEADLINE) as raw:
        raw.sendall(f"GET /ws HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n".encode())
        file = raw.makefile("rb")
        assert head_of(file)[0] == "HTTP/1.1 101 Switching Protocols"
        assert file.read(5) == b"hello"
        raw.sendall(b"ping")
        assert file.read(4) == b"PING"
        raw.shutdown(socket.SHUT_WR)
        assert file.read() == b""


def test_ambiguous_requests_are_refused(published):
    for fields in ("Content-Length: 3\r\nContent-Length: 4", "Content-Length: 3\r\nTransfer-Encoding: chunked", "Transfer-Encoding: gzip, chunked",
                   "Host: other.example.org", "Content-Length : 3", "X: " + "a" * 40_000):
        with socket.create_connection(("127.0.0.1", published.http), timeout=DEADLINE) as raw:
            raw.sendall(f"POST / HTTP/1.1\r\nHost: www.example.org\r\n{fields}\r\n\r\n".encode())
            status = raw.makefile("rb").read().split(b" ")[1]
            assert status == (b"431" if fields.startswith("X") else b"400"), fields


def test_a_new_cluster_publishes_from_its_first_request_on():
    job = {"Job": {"ID": "web", "Name": "web", "Type": "service", "Datacenters": ["*"], "TaskGroups": [{
        "Name": "g", "Services": [{"Provider": "nomad", "Name": "web", "PortLabel": "http", "Publish": [{"Hosts": ["www.example.org"]}]}],
        "Networks": [{"DynamicPorts": [{"Label": "http"}]}],
        "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "sleep", "args": ["600"]}}]}]}}

    def registers(api):
        try:
            return api.put("/v1/jobs", job)
        except ApiError as error:
            assert "No cluster leader" in error.text
            return None
    # The moment in which such a request could be refused is short.
    for _ in range(3):
        with Cluster() as cluster:
            api = cluster.single().api()
            until("the job to be registered", lambda api=api: registers(api))
