"""An HTTP proxy on loopback that fails one chosen request to an agent."""
import contextlib
import http.client
import http.server
import re
import select
import threading
from collections import Counter
from typing import NamedTuple

MODES = ("once", "always", "dropped")


class Fault(NamedTuple):
    #: The method and the path, with * in place of generated IDs.
    route: str
    #: The first request to a route has the number 1.
    number: int
    #: "once" and "always" respond with status 500 in the agent's place. "dropped" lets the agent act, and closes the connection.
    #: "timeout" responds with status 504 if the agent takes more than a second.
    mode: str


class Handler(http.server.BaseHTTPRequestHandler):
    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        mode = self.server.mode_of(f"{self.command} {re.sub(r'[0-9a-f][0-9a-f-]{7,}', '*', self.path.split('?')[0])}")
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(http.client.HTTPConnection(self.server.agent)) as agent:
            if mode in ("once", "always"):
                self.wfile.write(b"HTTP/1.0 500 Error\r\n\r\nNo cluster leader")
                return
            agent.request(self.command, self.path, body, {name: value for name, value in self.headers.items() if name.lower() != "host"})
            if mode == "timeout" and not select.select([agent.sock], [], [], 1)[0]:
                self.wfile.write(b"HTTP/1.0 504 Gateway Timeout\r\n\r\n")
                return
            response = agent.getresponse()
            if mode == "dropped":
                return
            self.send_response(response.status)
            for name, value in response.getheaders():
                if name.lower() not in ("transfer-encoding", "connection"):
                    self.send_header(name, value)
            self.end_headers()
            while chunk := response.read1():
                self.wfile.write(chunk)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay

    def log_message(self, *arguments):
        pass


class FaultyProxy(http.server.ThreadingHTTPServer):
    """Use as a context manager. `requests` counts the requests by route."""

    def __init__(self, agent, fault=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.agent, self.fault, self.requests, self.lock = agent, fault, Counter(), threading.Lock()
        self.url = f"http://127.0.0.1:{self.server_port}"

    def mode_of(self, route):
        with self.lock:
            self.requests[route] += 1
            number, fault = self.requests[route], self.fault
        if fault and route == fault.route and (number == fault.number or (number > fault.number and fault.mode == "always")):
            return fault.mode
        return None

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *exception):
        self.shutdown()
        self.server_close()
