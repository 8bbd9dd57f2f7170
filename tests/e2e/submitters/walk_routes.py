"""Sends the requests on standard input to a Unix socket or a local TLS port, and prints the responses. It runs as a user of a test machine."""
import contextlib
import http.client
import json
import socket
import ssl
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

PLAN = json.load(sys.stdin)
TLS = ssl.create_default_context(cafile="/var/lib/nomad-lite/cluster/ca.pem")
STREAM_SECONDS = 3
THREAD = threading.local()


def connect():
    if PLAN["token"]:
        return http.client.HTTPSConnection("127.0.0.1", 4646, context=TLS, timeout=120)
    link = http.client.HTTPConnection("localhost")
    link.sock = socket.socket(socket.AF_UNIX)
    link.sock.connect(PLAN["socket"])
    link.sock.settimeout(120)
    return link


def send(request):
    method, path = request
    if not hasattr(THREAD, "link") or THREAD.link.sock is None:
        THREAD.link = connect()
    link = THREAD.link
    link.request(method, path, None if method == "GET" else json.dumps(PLAN["body"]), {"X-Nomad-Token": PLAN["token"]})
    connection, response, body = link.sock, link.getresponse(), b""
    if response.length is not None:
        body = response.read()
    else:
        # A stream sends its past at once, and then stays open.
        connection.settimeout(STREAM_SECONDS)
        end = time.monotonic() + STREAM_SECONDS
        with contextlib.suppress(OSError):
            while time.monotonic() < end and (part := response.read1()):
                body += part
        link.close()
    return [method, path, response.status, str(response.headers) + body.decode(errors="replace")]


with ThreadPoolExecutor(4) as pool:
    json.dump(list(pool.map(send, PLAN["requests"])), sys.stdout)
