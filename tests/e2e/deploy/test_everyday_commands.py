"""No request fails during the everyday commands on the job file that `deploy` generates."""

import collections
import http.client
import threading

import netns
import pytest
from deploy_support import deploy, edit, visit, write
from driver_support import wait_driver
from harness import Cluster, free_port, until

SERVER = """import http.server, os
limit = int(os.environ["LIMIT"])
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = f"%s {limit}".encode()
        self.send_response(200); self.send_header("Content-Length", len(body)); self.end_headers(); self.wfile.write(body)
    def log_message(self, *arguments):
        pass
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""


class Visitor(threading.Thread):
    """Sends requests until it is stopped, and counts the results of each step."""

    def __init__(self, url):
        super().__init__(daemon=True)
        self.url, self.step, self.body = url, "the first version", b""
        self.results = collections.Counter()
        self.done = threading.Event()

    def run(self):
        while not self.done.wait(0.02):
            step = self.step
            try:
                status, self.body, _ = visit(self.url, "127.0.0.1")
            except (OSError, http.client.HTTPException) as error:
                status = repr(error)
            self.results[step, status] += 1


@pytest.fixture
def own_network():
    """Runs the test in a network namespace with an eth0, because a node does not route to another node's loopback address."""
    if why := netns.why_not():
        pytest.skip(why)
    with open("/proc/thread-self/ns/net", "rb") as outside:
        assert netns.LIBC.unshare(netns.CLONE_NEWNET) == 0
        try:
            netns.run("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "peer")
            netns.run("ip", "addr", "add", "10.77.0.1/24", "dev", "eth0")
            for link in ("lo", "eth0", "peer"):
                netns.run("ip", "link", "set", link, "up")
            yield
        finally:
            assert netns.LIBC.setns(outside.fileno(), netns.CLONE_NEWNET) == 0


def test_no_request_fails(tmp_path, own_network):
    with Cluster() as cluster:
        [server] = cluster.start_servers(1)
        client = 'network_interface = "eth0"\ncpu_total_compute = 20000\n'
        cluster.start_clients(1, client=client + f'publish {{\n http = "127.0.0.1:{free_port()}"\n}}\n')
        cluster.start_clients(1, client=client)
        api = server.api()
        api.wait("the nodes", "/v1/nodes", lambda nodes: len([n for n in nodes if n["Status"] == "ready"]) == 2)
        wait_driver(server, "exec")
        api.put("/v1/operator/publishing", {"Domain": "apps.test"})
        server.cli("var", "put", "nomad/jobs/shop", "LIMIT=1")
        app = write(tmp_path / "shop", {"app.py": SERVER % "one"})
        visitor = Visitor(deploy(server, app).stdout)
        visitor.start()

        def running():
            return [a for a in api.get("/v1/job/shop/allocations") if a["ClientStatus"] in ("pending", "running")]

        def settled(body, count=1):
            def look():
                allocs = running()
                is_stable = api.get("/v1/job/shop/deployment")["Status"] != "running"
                return is_stable and len(allocs) == count and all(a["DesiredStatus"] == "run" for a in allocs) and visitor.body == body
            until(f"{visitor.step} to finish", look, 60)
            return {a["ID"] for a in running()}

        try:
            settled(b"one 1")
            visitor.step = "a deploy"
            # The only edit: a crashing task is given up after seconds, and not after most of a minute.
            edit(app / "shop.nomad.hcl", "    update {", '    restart {\n      attempts = 1\n      delay = "1s"\n    }\n    update {')
            deploy(server, write(app, {"app.py": SERVER % "two"}))
            settled(b"two 1")

            visitor.step = "a revert"
            server.cli("job", "revert", "-detach", "shop", "0")
            settled(b"one 1")
            deploy(server, app)
            settled(b"two 1")

            visitor.step = "a failed deploy"
            deploy(server, write(app, {"app.py": "raise SystemExit('broken')"}), code=1)
            settled(b"two 1")

            visitor.step = "a good secret"
            assert "is healthy with the new value" in server.cli("var", "set", "nomad/jobs/shop", "LIMIT=2").stderr
            serving = settled(b"two 2")

            visitor.step = "a bad secret"
            refused = server.cli("var", "set", "nomad/jobs/shop", "LIMIT=five", check=False)
            assert refused.returncode == 1 and "The old one keeps running with the previous value" in refused.stderr, refused.stderr
            assert "'five'" in server.cli(*refused.stderr.splitlines()[-1].split()[4:]).stdout
            assert settled(b"two 2") == serving
            assert api.get("/v1/job/shop/verdict")["Cause"] == "successor-failed"
            server.cli("var", "set", "nomad/jobs/shop", "LIMIT=3")
            serving = settled(b"two 3")

            visitor.step = "a restart"
            server.cli("job", "restart", "-rolling", "shop")
            assert settled(b"two 3") != serving

            visitor.step = "scaling"
            for count in (2, 1):
                server.cli("job", "scale", "-detach", "shop", str(count))
                settled(b"two 3", count)

            visitor.step = "a drain"
            node = running()[0]["NodeID"]
            server.cli("node", "drain", "-enable", "-yes", node)
            settled(b"two 3")
            assert running()[0]["NodeID"] != node
        finally:
            visitor.done.set()
            visitor.join()
        assert {key: count for key, count in visitor.results.items() if key[1] != 200} == {}
        assert len({step for step, _ in visitor.results} - {"the first version"}) == 8
        server.cli("job", "stop", "-purge", "-yes", "-no-shutdown-delay", "shop")
