#!/usr/bin/env python3
"""A receiver of logs that can be killed: takes lines on loopback and writes each into a file before it answers.

usage: log_receivers.py loki|otlp|tcp|tls PORT FILE [CA CERTIFICATE KEY]
`tcp` and `tls` speak syslog with octet counting; `tls` wants a certificate of its clients.
"""
import http.server
import json
import socketserver
import ssl
import sys

KIND, PORT, FILE = sys.argv[1], int(sys.argv[2]), sys.argv[3]
OUT = open(FILE, "ab", buffering=0)  # noqa: SIM115  until the process ends


def keep(lines):
    OUT.write(b"".join(line + b"\n" for line in lines))


def message(data):
    """Decodes a protobuf message into (field number, value) pairs."""
    at = 0

    def varint():
        nonlocal at
        value = shift = 0
        while True:
            byte = data[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value
    while at < len(data):
        key = varint()
        if key & 7 == 0:
            yield key >> 3, varint()
        else:
            size = 8 if key & 7 == 1 else varint()
            yield key >> 3, data[at:at + size]
            at += size


def inside(data, *path):
    """Finds all values at a path of field numbers."""
    values = [data]
    for number in path:
        values = [value for one in values for key, value in message(one) if key == number]
    return values


class Web(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if KIND == "loki":
            keep(text.encode() for stream in json.loads(body)["streams"] for _, text, *_ in stream["values"])
        else:
            # resource_logs, scope_logs, log_records, body, string_value
            keep(inside(body, 1, 2, 2, 5, 1))
        self.send_response(204 if KIND == "loki" else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Syslog(socketserver.StreamRequestHandler):
    def setup(self):
        if KIND == "tls":
            context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=sys.argv[4])
            context.load_cert_chain(sys.argv[5], sys.argv[6])
            context.verify_mode = ssl.CERT_REQUIRED
            self.request = context.wrap_socket(self.request, server_side=True)
        super().setup()

    def handle(self):
        while size := self.read_until(b" "):
            keep([self.rfile.read(int(size)).partition(b"] ")[2]])

    def read_until(self, end):
        text = b""
        while (byte := self.rfile.read(1)) not in (b"", end):
            text += byte
        return text


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def handle_error(self, request, client_address):
        print(f"{KIND}: {sys.exc_info()[1]}", file=sys.stderr, flush=True)


Server(("127.0.0.1", PORT), Web if KIND in ("loki", "otlp") else Syslog).serve_forever()
