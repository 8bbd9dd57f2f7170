"""Long scenarios for `deploy`: many versions under load, and a database on an installed cluster."""

import collections
import contextlib
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from balancer_support import Balancer
from deploy.test_deploy_containers import ORDERS, load_images_of_orders
from deploy.test_deploy_guards import server as http_server
from deploy_support import deploy, edit, write
from driver_support import wait_driver
from harness import Cluster, until
from private_network import Site

pytestmark = pytest.mark.skipif("NL_LONG" not in os.environ, reason="takes minutes: NL_LONG=1")

# It serves only its own version's script, and exits at once on SIGTERM.
APPLICATION = r"""import base64, hashlib, http.server, os, time
script = "/assets/app-%s.js" % hashlib.sha1(open("version", "rb").read()).hexdigest()[:8]
pages = {"/": script, "/slow": "ok", "/page": open("page.html").read(), script: ";"}
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        if key := self.headers["Sec-WebSocket-Key"]:
            accept = base64.b64encode(hashlib.sha1(key.encode() + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11").digest())
            self.wfile.write(b"HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n\r\n" % accept)
            while self.rfile.read(6)[:1] == b"\x81":
                self.wfile.write(b"\x81\0")
            self.close_connection = True
            return self.wfile.write(b"\x88\0")
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        time.sleep(20 if self.path == "/slow" else 0)
        body, kind = pages.get(self.path, ""), "javascript" if self.path == script else "html"
        self.wfile.write(f"HTTP/1.1 {200 if body else 404} X\r\nContent-Type: text/{kind}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    do_POST = do_GET
http.server.ThreadingHTTPServer.request_queue_size = 256
http.server.ThreadingHTTPServer((os.environ["NOMAD_IP_http"], int(os.environ["PORT"])), Handler).serve_forever()
"""
# Each script is loaded a second after the page that names it, and each WebSocket lasts 20 seconds.
PAGE = """<script>
const report = (what, ok) => console.log((ok ? 'PASSED ' : 'FAILED ') + what);
setInterval(() => fetch('/', {cache: 'no-store'}).then(page => page.text()).then(src => setTimeout(() => {
  const onload = () => report('script', true), onerror = () => report(src, false);
  document.head.append(Object.assign(document.createElement('script'), {src, onload, onerror}));
}, 1000), error => report(error, false)), 500);
setInterval(() => {
  const socket = new WebSocket(`wss://${location.host}/`);
  let left = 10;
  socket.onopen = socket.onmessage = () => left-- ? setTimeout(() => socket.send(''), 2000) : socket.close();
  socket.onclose = event => report('socket', event.wasClean && left < 0);
}, 3000);
</script>"""


def test_no_request_fails_during_twenty_deployments(tmp_path):
    app, log = write(tmp_path / "web", {"app.py": APPLICATION, "page.html": PAGE, "version": "0", "body": "x"}), tmp_path / "browser.log"
    finished, counts = threading.Event(), collections.Counter()
    with Cluster() as cluster, ThreadPoolExecutor(8) as pool, contextlib.ExitStack() as cleanup:
        cleanup.callback(finished.set)
        site = Balancer(cluster)
        wait_driver(site.agent, "exec")
        deploy(site.agent, app, "-host", "web.example.org")
        flags = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--disable-component-update", "--no-proxy-server"]
        flags += ["--remote-debugging-port=0", "--ignore-certificate-errors", "--enable-logging=stderr", f"--user-data-dir={tmp_path}/profile"]
        flags += ["--host-resolver-rules=MAP web.example.org 127.0.0.1, MAP * ~NOTFOUND", f"https://web.example.org:{site.https}/page"]
        browser = cleanup.enter_context(subprocess.Popen(["chromium", *flags], stderr=cleanup.enter_context(log.open("w"))))
        cleanup.callback(browser.terminate)
        until("the browser", lambda: '"PASSED' in log.read_text())

        def load(name, path, count, *options):
            command = ["h2load", f"-n{count}", "-c4", *options, f"--connect-to=127.0.0.1:{site.https}", f"https://web.example.org{path}"]
            while not finished.is_set():
                output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
                assert f" {count} succeeded" in output and f" {count} 2xx" in output, output
                counts[name] += count

        loads = [
            pool.submit(load, "GET", "/", 1000, "--rps=25", "-m4"),
            pool.submit(load, "POST", "/", 1000, "--rps=25", "--h1", f"--data={app}/body"),
            pool.submit(load, "slow", "/slow", 4, "--rate=1", "--rate-period=3s"),
        ]
        for version in range(1, 21):
            assert f"version {version}: 1 of 1 healthy" in deploy(site.agent, write(app, {"version": str(version)})).stderr
        until("the old versions to stop", lambda: site.running("web") == 1)
        finished.set()
        for one in loads:
            one.result()
        seen = log.read_text()
        counts.update({what: seen.count(f'"PASSED {what}') for what in ("script", "socket")})
        print(dict(counts))
        assert [line for line in seen.splitlines() if '"FAILED' in line] == [] and min(counts.values()) > 0


def test_a_database_and_its_migrations_through_a_follower_of_an_installed_cluster(tmp_path):
    with Site(2) as site:

        def machine(name):
            host = site.machine_with_engine(name)
            load_images_of_orders(host.engine)
            return host

        leader = machine("a")
        site.install()
        follower = machine("b").install(*leader.invite("-server"))
        site.wait_linked()
        token = next(leader.files.glob("*token")).read_text().strip()
        shop = write(tmp_path / "shop", {"README": ""})
        url = follower.cli("deploy", *ORDERS, "-volume", "/data", shop, NOMAD_TOKEN=token).stdout
        assert follower.sh(f"curl -sS {url}") == "1\n"

        # Later deployments need no access to variables.
        policy = 'namespace "default" {\ncapabilities = ["list-jobs", "submit-job", "read-job", "read-logs"]\n}\n'
        leader.cli("acl", "policy", "apply", "ci", "-", given=policy)
        token = leader.cli("acl", "token", "create", "-policy", "ci", "-t", "{{.SecretID}}").stdout.strip()
        edit(shop / "shop.nomad.hcl", "memory = 300", "memory = 200")
        url = follower.cli("deploy", "-no-build", shop, NOMAD_TOKEN=token).stdout
        assert follower.sh(f"curl -sS {url}") == "2\n"
        count = ("job", "run-once", "shop", "psql $DATABASE_URL -Atc 'select count(*) from t'")
        assert follower.cli(*count, NOMAD_TOKEN=token).stdout == "2\n"

        # Without its volume, the application can run on the other node than its database.
        (database,) = site.allocs("shop-postgres")
        leader.cli("node", "eligibility", "-disable", database.record["NodeID"])
        (shop / "shop.nomad.hcl").unlink()
        url = follower.cli("deploy", *ORDERS, shop, NOMAD_TOKEN=token).stdout
        assert follower.sh(f"curl -sS {url}") == "3\n"
        leader.cli("job", "stop", "-detach", "shop")
        assert follower.cli(*count, NOMAD_TOKEN=token).stdout == "3\n"


def test_the_output_of_a_program_that_does_not_respond_is_shown_before_the_deadline(tmp_path):
    program = 'import signal\nprint("no database\\n" + "\\tfrom /a.rb:1:in `load\\n" * 400, flush=True)\nsignal.pause()\n'
    app = write(tmp_path / "silent", {"app.py": program})
    with Cluster() as cluster:
        agent = cluster.ready(client='network_interface = "lo"\n')
        wait_driver(agent, "exec")
        write(app, {"silent.nomad.hcl": deploy(agent, app, "-output").stdout.replace("update {", 'update {\nhealthy_deadline = "80s"')})
        broken = write(tmp_path / "broken", {"app.py": http_server('500, ""')})
        with ThreadPoolExecutor() as pool:
            # Its deadline is five minutes, which is more than the command is given.
            failing = pool.submit(deploy, agent, broken, code=1)
            assert "Its latest output:\nno database\n" in deploy(agent, app, code=1).stderr
            assert "returned status 500" in failing.result().stderr.splitlines()[-1]
