"""A proxy on loopback that injects faults between the cluster and a real S3 server (s3_server.py)."""

import contextlib
import http.client
import http.server
import re
import threading
import time
from dataclasses import dataclass
from email.utils import formatdate


@dataclass
class Fault:
    #: "busy" responds with status 503, "deny" with 403, and "lack" with 501. "lose" lets the store act, and closes the connection.
    kind: str
    #: It applies to the requests whose "METHOD PATH" has a match.
    pattern: str = ""
    #: How many of them it applies to, or None for all.
    count: int | None = None


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        kind = self.server.fault_of(f"{self.command} {self.path}")
        if refusal := {"busy": (503, "SlowDown"), "deny": (403, "AccessDenied"), "lack": (501, "NotImplemented")}.get(kind):
            status, code = refusal
            self.respond(status, {}, f"<Error><Code>{code}</Code><Message>Injected</Message></Error>".encode())
            return
        with contextlib.closing(http.client.HTTPConnection(self.server.store)) as store:
            store.request(self.command, self.path, body, dict(self.headers))
            response = store.getresponse()
            content = response.read()
        with self.server.lock:
            self.server.traffic += len(body) + len(content)
        if kind == "lose":
            self.close_connection = True
        else:
            self.respond(response.status, dict(response.getheaders()), content)

    def respond(self, status, headers, content):
        headers.pop("Transfer-Encoding", None)
        headers["Date"] = formatdate(time.time() + self.server.seconds_ahead, usegmt=True)
        if self.command != "HEAD" or "Content-Length" not in headers:
            headers["Content-Length"] = len(content)
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay


class S3Proxy(http.server.ThreadingHTTPServer):
    """Use as a context manager. `traffic` counts the bytes of all bodies, and `seconds_ahead` shifts the clock that the store reports."""

    request_queue_size = 64

    def __init__(self, s3):
        super().__init__(("127.0.0.1", 0), Handler)
        self.store, self.address = f"{s3.host}:{s3.port}", f"http://127.0.0.1:{self.server_port}"
        self.faults, self.traffic, self.seconds_ahead, self.lock = [], 0, 0, threading.Lock()

    def fault_of(self, request):
        with self.lock:
            for fault in self.faults:
                if fault.count != 0 and re.search(fault.pattern, request):
                    fault.count = fault.count and fault.count - 1
                    return fault.kind
        return None

    @contextlib.contextmanager
    def injecting(self, *faults):
        self.faults = list(faults)
        yield
        self.faults = []

    def handle_error(self, request, client_address):
        """Clients close their connections at any moment."""

    def __enter__(self):
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def __exit__(self, kind, value, trace):
        self.shutdown()
        self.server_close()
