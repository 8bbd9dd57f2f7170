"""What the manual's pages on certificates take for granted: public authorities and a name server, until this program is ended.

usage: manual_authorities.py PEBBLE NAME_SERVER, the built programs

It runs on the OTHER_MACHINE of manual_pages. Two Pebbles answer at the addresses of Let's Encrypt and ZeroSSL; every other name leads to the page's
machine. The working directory gets the reader's program `dns-record`, and last `trusted.pem`, with which those addresses are believed.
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
            """Pebble has its directory at another path. What that names leads to Pebble itself."""
            pebble = directories[self.headers["Host"] + self.path]
            self.answer(pebble.ask(pebble.directory))

        def do_POST(self):
            """The first authority announces that this certificate is revoked soon."""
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
    # The reader's account at the second authority is the one that the page shows.
    account = dict(re.findall(r'(key_id|mac_key) *= "(.*?)"', block_of("certificate-authorities.md", "# authorities.hcl")))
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
