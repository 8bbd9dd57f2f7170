"""Runs the CAs and the DNS server that the manual's certificate pages need, until it is terminated.

usage: manual_authorities.py PEBBLE NAME_SERVER, the built programs

It runs on OTHER_MACHINE (see manual_pages). Two Pebble servers replace Let's Encrypt and ZeroSSL, and all other names resolve to the page's machine. It writes
the `dns-record` program to the working directory, and finally `trusted.pem`, which verifies the two servers.
"""

import http.server
import re
import signal
import ssl
import sys
from pathlib import Path

from acme_authority import BUILT, Pebble
from manual_pages import block_of

HERE, PAGES_MACHINE = "10.1.0.5", "10.0.0.5"
LETS_ENCRYPT, ZEROSSL = "acme-v02.api.letsencrypt.org", "acme.zerossl.com"


def serve(first, second):
    directories = {f"{LETS_ENCRYPT}/directory": first, f"{ZEROSSL}/v2/DV90": second}

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            """Serves Pebble's directory at the public CA's path. The URLs in it point to Pebble."""
            pebble = directories[self.headers["Host"] + self.path]
            self.answer(pebble.ask(pebble.directory))

        def do_POST(self):
            """Makes the first CA announce that this certificate will be revoked soon."""
            first.suggest_renewal(self.rfile.read(int(self.headers["Content-Length"])).decode(), "2020-01-01T00:00:00Z", "2020-01-02T00:00:00Z")
            self.answer(b"")

        def answer(self, body):
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(first.ca_file, first.key_file)
    with http.server.ThreadingHTTPServer((HERE, 443), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        whole = Path("trusted.pem.new")
        whole.write_bytes(Path(first.ca_file).read_bytes() + Path(second.ca_file).read_bytes())
        whole.rename("trusted.pem")
        server.serve_forever()


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    BUILT["pebble"], BUILT["pebble-challtestsrv"] = sys.argv[1:]
    # The second CA accepts the account that the page shows.
    account = dict(re.findall(r'(key_id|mac_key) *= "(.*?)"', block_of("certificates.md", "# authorities.hcl")))
    bound = {"externalAccountBindingRequired": True, "externalAccountMACKeys": {account["key_id"]: account["mac_key"]}}
    folder = Path.cwd()
    with (
        Pebble(folder, 80, 443, "letsencrypt", address=HERE, dns_port=53, hosts=[LETS_ENCRYPT, ZEROSSL], domainBlocklist=["refused.example.org"]) as first,
        Pebble(folder, 80, 443, "zerossl", address=HERE, beside=first, **bound) as second,
    ):
        first.point_all(PAGES_MACHINE)
        first.point(LETS_ENCRYPT, HERE)
        first.point(ZEROSSL, HERE)
        first.dns_command(folder / "dns-record")
        serve(first, second)


main()
