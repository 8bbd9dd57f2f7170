"""Rotates keys, certificates and tokens with 1,000 event streams open over TLS. Authorized streams survive. -s prints measurements."""

import asyncio
import json
import os
import signal
import socket
import ssl
import subprocess
import time
import urllib.request

from harness import BINARY, DEADLINE, Agent, Cluster, until

STREAMS = 1_000
SOME = 100  # of them with the token that is taken away


def certificates(folder, *kinds):
    for kind in kinds:
        subprocess.run([BINARY, "tls", *kind.split()], cwd=folder, check=True, capture_output=True, timeout=DEADLINE)


class Streams:
    """Event streams for two tokens. Each records when it closed and the last index that it received."""

    def __init__(self, port, context):
        self.port, self.context = port, context
        self.ended = {}
        self.seen = {}

    async def open(self, number, token):
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port, ssl=self.context, server_hostname="localhost")
        writer.write(f"GET /v1/event/stream?topic=NodePool HTTP/1.1\r\nHost: localhost\r\nX-Nomad-Token: {token}\r\n\r\n".encode())
        head = await reader.readuntil(b"\r\n\r\n")
        assert b" 200 " in head, head
        return asyncio.create_task(self.follow(number, reader, writer))

    async def follow(self, number, reader, writer):
        try:
            while line := await reader.readline():
                if b"rotation-" in line:
                    self.seen[number] = line
                if line == b"0\r\n":
                    break
        except (ConnectionError, ssl.SSLError):
            pass
        self.ended[number] = time.monotonic()
        writer.close()


def test_rotation_under_a_thousand_streams():
    with Cluster() as cluster:
        folder = cluster.folder
        certificates(folder, "ca create", "cert create -server", "cert create -cli")
        server = Agent(
            cluster,
            "server1",
            f"""
ports {{
  http = 0
  rpc = 0
  serf = 0
}}
server {{
  enabled = true
  bootstrap_expect = 1
}}
limits {{
  http_max_conns_per_client = 0
  https_handshake_timeout = "60s"
}}
acl {{
  enabled = true
}}
tls {{
  http = true
  rpc = true
  ca_file = "{folder}/nomad-agent-ca.pem"
  cert_file = "{folder}/global-server-nomad.pem"
  key_file = "{folder}/global-server-nomad-key.pem"
}}
""",
        )
        cluster.servers.append(server)
        address = server.addresses()["http"]
        words = [
            "-address",
            f"https://{address}",
            "-ca-cert",
            f"{folder}/nomad-agent-ca.pem",
            "-client-cert",
            f"{folder}/global-cli-nomad.pem",
            "-client-key",
            f"{folder}/global-cli-nomad-key.pem",
        ]

        def cli(*command, token=""):
            # Flags must precede arguments.
            at = next((i for i, w in enumerate(command) if w.startswith("-") or w.startswith("@")), len(command))
            line = [BINARY, *command[:at], *words, *command[at:]]
            done = subprocess.run(line, env=dict(os.environ, NOMAD_TOKEN=token), capture_output=True, text=True, timeout=DEADLINE, check=False)
            return done.stdout if done.returncode == 0 else ""

        token = json.loads(until("the bootstrap", lambda: cli("acl", "bootstrap", "-json")))["SecretID"]
        other = json.loads(until("a token", lambda: cli("acl", "token", "create", "-type=management", "-json", token=token)))
        context = ssl.create_default_context(cafile=f"{folder}/nomad-agent-ca.pem")
        context.load_cert_chain(f"{folder}/global-cli-nomad.pem", f"{folder}/global-cli-nomad-key.pem")
        figures = asyncio.run(scenario(server, int(address.rsplit(":", 1)[1]), context, folder, cli, token, other))
        print(json.dumps(figures))


async def scenario(server, port, context, folder, cli, token, other):
    streams = Streams(port, context)
    figures = {"streams": STREAMS}

    async def timed(name, work):
        began = time.monotonic()
        answer = await work
        figures[name] = round(time.monotonic() - began, 3)
        return answer

    async def run(*command):
        return await asyncio.to_thread(lambda: cli(*command, token=token))

    async def told(name, alive):
        """Every living stream hears of a new node pool."""
        await asyncio.to_thread(call, port, context, token, "PUT", "/v1/node/pools", {"Name": name})
        while len([n for n in alive if name.encode() in streams.seen.get(n, b"")]) < len(alive):
            assert time.monotonic() < deadline, (name, len(streams.seen), len(streams.ended))
            await asyncio.sleep(0.01)

    deadline = time.monotonic() + 180
    tasks = []

    async def open_all():
        for start in range(0, STREAMS, 10):
            tasks.extend(await asyncio.gather(*(streams.open(n, other["SecretID"] if n < SOME else token) for n in range(start, start + 10))))

    await timed("opened_s", open_all())
    everybody = range(STREAMS)
    await timed("event_to_all_s", told("rotation-0", everybody))

    assert await timed("root_key_s", run("operator", "root", "keyring", "rotate", "-now", "-full"))
    await told("rotation-1", everybody)

    before = certificate(port, context)
    os.unlink(f"{folder}/global-server-nomad.pem")
    os.unlink(f"{folder}/global-server-nomad-key.pem")
    certificates(folder, "cert create -server")
    server.popen.send_signal(signal.SIGHUP)

    async def renewed():
        while await asyncio.to_thread(certificate, port, context) == before:
            assert time.monotonic() < deadline

    await timed("certificate_s", renewed())
    await told("rotation-2", everybody)
    assert not streams.ended

    await asyncio.to_thread(call, port, context, token, "DELETE", f"/v1/acl/token/{other['AccessorID']}", {})

    async def gone():
        while len(streams.ended) < SOME:
            assert time.monotonic() < deadline, len(streams.ended)
            await asyncio.sleep(0.01)

    await timed("revoked_streams_gone_s", gone())
    await told("rotation-3", range(SOME, STREAMS))
    figures["lost"] = len([n for n in streams.ended if n >= SOME])
    assert figures["lost"] == 0 and set(streams.ended) == set(range(SOME))
    assert figures["revoked_streams_gone_s"] < 5
    for task in tasks:
        task.cancel()
    return figures


def call(port, context, token, method, path, body):
    request = urllib.request.Request(f"https://127.0.0.1:{port}{path}", data=json.dumps(body).encode(), method=method, headers={"X-Nomad-Token": token})
    with urllib.request.urlopen(request, timeout=DEADLINE, context=context) as answer:
        answer.read()


def certificate(port, context):
    with socket.create_connection(("127.0.0.1", port), timeout=20) as plain, context.wrap_socket(plain, server_hostname="localhost") as secure:
        return secure.getpeercert(binary_form=True)
