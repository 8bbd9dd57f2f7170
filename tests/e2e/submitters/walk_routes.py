"""Sends the requests on standard input to a Unix socket or a local TLS port, and prints the responses. It runs as a user of a test machine."""
import http.client
import json
import socket
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor

PLAN = json.load(sys.stdin)
TLS = ssl.create_default_context(cafile="/var/lib/nomad-lite/cluster/ca.pem")


def send(request):
    method, path = request
    if PLAN["token"]:
        link = http.client.HTTPSConnection("127.0.0.1", 4646, context=TLS, timeout=120)
    else:
        link = http.client.HTTPConnection("localhost")
        link.sock = socket.socket(socket.AF_UNIX)
        link.sock.connect(PLAN["socket"])
        link.sock.settimeout(120)
    link.request(method, path, None if method == "GET" else json.dumps(PLAN["body"]), {"X-Nomad-Token": PLAN["token"]})
    connection, response, body = link.sock, link.getresponse(), b""
    try:
        if response.chunked:
            # A stream sends its past at once, and then stays open.
            connection.settimeout(1)
        while len(body) < 1 << 22 and (part := response.read1()):
            body += part
    except OSError:
        pass
    link.close()
    return [method, path, response.status, str(response.headers) + body.decode(errors="replace")]


with ThreadPoolExecutor(4) as pool:
    json.dump(list(pool.map(send, PLAN["requests"])), sys.stdout)
