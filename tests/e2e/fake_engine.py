"""A fake Docker Engine API on a Unix socket. Its containers run nothing, and exit when the test requests it.

It records requests and simulates rare conditions: a newer API version, slow removals and rejected pulls.
"""
import json
import os
import re
import socketserver
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler


class FakeEngine:
    def __init__(self, path, api="1.52", oldest="1.44", images=("app:1",), pull_error="", network="bridge", root="/var/lib/docker"):
        self.info = {"OSType": "linux", "Runtimes": {"runc": {}}, "SecurityOptions": [], "DockerRootDir": root}
        self.path = path
        self.version = {"Version": "29.0.0", "ApiVersion": api, "MinAPIVersion": oldest, "Os": "linux", "Arch": "amd64"}
        self.images = set(images)
        self.pull_error = pull_error
        self.network = network
        self.requests = []
        self.pulls = []
        self.containers = {}
        self.changed = threading.Condition()
        self.removal_seconds = 0
        self.slow = {}  # Seconds before the answer, by path.
        self.may_start = threading.Event()
        self.may_start.set()
        self.made = 0
        self.events = []
        engine = self

        class Handler(Connection):
            pass
        Handler.engine = engine
        self.server = Server(path, Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self):
        with self.changed:
            for one in self.containers.values():
                one["running"] = False
            self.changed.notify_all()
        self.server.shutdown()
        self.server.server_close()

    def end(self, container, code=0, oom=False):
        """Stops a container as if its program had exited."""
        with self.changed:
            self.containers[container].update(running=False, code=code, oom=oom)
            self.changed.notify_all()

    def named(self, name):
        return next((c for c in self.containers.values() if name in (c["Id"], c["name"])), None)


class Server(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    allow_reuse_address = True

    def handle_error(self, request, client_address):
        """Ignores errors from clients that disconnect."""


class Connection(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    engine = None

    def answer(self, code, what=None):
        data = b"" if what is None else json.dumps(what).encode()
        self.send_response(code)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def handle_any(self):
        e = self.engine
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        url = urllib.parse.urlsplit(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        e.requests.append((self.command, self.path))
        version = re.match(r"/v1\.(\d+)(/.*)", url.path)
        path = version.group(2) if version else url.path
        if version and int(version.group(1)) < int(e.version["MinAPIVersion"][2:]):
            return self.answer(400, {"message": "client version is too old"})
        with e.changed:
            e.changed.wait_for(lambda: False, e.slow.get(path, 0))
        if path in ("/version", "/_ping"):
            return self.answer(200, e.version)
        if path == "/info":
            return self.answer(200, e.info)
        if path == "/images/create":
            e.pulls.append((query, self.headers.get("X-Registry-Auth")))
            if e.pull_error:
                # Newer engines no longer send the "error" field.
                return self.answer(200, {"errorDetail": {"message": e.pull_error}})
            e.images.add(f"{query['fromImage']}:{query.get('tag', '')}")
            return self.answer(200, {"status": "Pull complete"})
        if image := re.match(r"/images/(.+)/json", path):
            name = urllib.parse.unquote(image.group(1))
            return self.answer(200, {"Id": "sha256:" + name, "Config": {}}) if name in e.images else self.answer(404, {"message": "No such image: " + name})
        if path == "/containers/create":
            with e.changed:
                if there := e.named(query["name"]):
                    return self.answer(409, {"message": f'Conflict. The container name "/{query["name"]}" is already in use by container "{there["Id"]}".'})
                e.made += 1
                container = {"Id": f"c{e.made}", "name": query["name"], "asked": json.loads(body), "running": False, "code": 0, "oom": False, "removing": False}
                e.containers[container["Id"]] = container
                e.changed.notify_all()
            return self.answer(201, {"Id": container["Id"]})
        if path == "/events":
            wanted = json.loads(query["filters"])
            found = [one for one in e.events if one["Action"] in wanted["event"] and one["Actor"]["ID"] in wanted["container"]]
            return self.answer(200, found[0] if found and "since" in query else None)
        if path == "/containers/json":
            return self.answer(200, [{"Id": c["Id"], "Names": ["/" + c["name"]], "Created": 1, "Labels": c["asked"].get("Labels", {})} for c in e.containers.values()])
        if match := re.match(r"/containers/([^/]+)(/.*)?", path):
            return self.container(e.named(urllib.parse.unquote(match.group(1))), match.group(2) or "")
        return self.answer(404, {"message": "there is no such thing"})

    def container(self, one, call):
        e = self.engine
        if one is None:
            return self.answer(404, {"message": "No such container"})
        if self.command == "DELETE":
            with e.changed:
                if one["removing"]:
                    return self.answer(409, {"message": f"removal of container {one['Id']} is already in progress"})
                one.update(running=False, removing=True)
                e.changed.notify_all()
                e.changed.wait_for(lambda: False, e.removal_seconds)
                e.containers.pop(one["Id"], None)
            return self.answer(204)
        if call == "/start":
            e.may_start.wait()
            with e.changed:
                one["running"] = True
                e.changed.notify_all()
            return self.answer(204)
        if call == "/wait":
            with e.changed:
                e.changed.wait_for(lambda: not one["running"])
            return self.answer(200, {"StatusCode": one["code"]})
        if call == "/kill":
            e.end(one["Id"], 143)
            return self.answer(204)
        if call == "/json":
            return self.answer(200, {
                "Id": one["Id"], "Config": {"Labels": one["asked"].get("Labels", {})},
                "State": {"Running": one["running"], "ExitCode": one["code"], "OOMKilled": one["oom"]},
                "NetworkSettings": {"Networks": {e.network: {"IPAddress": "10.9.0.2"}}}})
        if call == "/logs":
            with e.changed:
                e.changed.wait_for(lambda: not one["running"])
            return self.answer(200)
        return self.answer(404, {"message": "there is no such thing"})

    do_GET = do_POST = do_DELETE = do_HEAD = handle_any

    def log_message(self, *args):
        pass

    def address_string(self):
        return "unix"


def socket_in(folder):
    return os.path.join(folder, "engine.sock")
