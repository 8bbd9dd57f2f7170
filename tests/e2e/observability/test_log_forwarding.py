"""Task logs reach local receivers with their labels, despite rotation, killed agents, rejections and outages."""
import contextlib
import http.server
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import threading

import pytest
from harness import Cluster, free_port, until

ALLOC = re.compile(r"[0-9a-f]{8}-[0-9a-f-]{27}")


def job(name, script, kind="batch", meta=None, logs=None):
    return {"Job": {"ID": name, "Name": name, "Type": kind, "Datacenters": ["*"], "Meta": meta, "TaskGroups": [{
        "Name": "grp", "Tasks": [{"Name": "main", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]},
                                  "LogConfig": logs, "Resources": {"CPU": 20, "MemoryMB": 32}}]}]}}


def forwards(*blocks, more=""):
    return "  logs {\n" + more + "".join(
        f'    forward "{name}" {{\n      interval = "50ms"\n{settings}    }}\n' for name, settings in blocks) + "  }\n"


def metric(api, name, receiver):
    found = [one for kind in ("Gauges", "Counters") for one in api.get("/v1/metrics")[kind]
             if one["Name"] == name and one["Labels"].get("receiver") == receiver]
    return found[0].get("Value", found[0].get("Sum", 0)) if found else 0


class Web:
    """An HTTP log receiver. `refuse` maps a body to a status, or to None for 204. It listens only after serve()."""

    def __init__(self, refuse=lambda body: None):
        self.bodies = []
        self.headers = []
        self.refused = []
        self.says = b""
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                status = refuse(body)
                if status is None:
                    outer.headers.append(dict(self.headers))
                    outer.bodies.append(body)
                else:
                    outer.refused.append(status)
                self.send_response(status or (200 if outer.says else 204))
                if status == 429:
                    self.send_header("Retry-After", "1")
                self.send_header("Content-Length", str(len(outer.says)))
                self.end_headers()
                self.wfile.write(outer.says)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler, bind_and_activate=False)
        self.server.server_bind()
        self.address = f"http://127.0.0.1:{self.server.server_address[1]}"

    def serve(self):
        self.server.server_activate()
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.server_close()

    def streams(self):
        """Decodes the labels and lines of Loki requests."""
        out = {}
        for body in list(self.bodies):
            for stream in json.loads(body)["streams"]:
                out.setdefault(tuple(sorted(stream["stream"].items())), []).extend(stream["values"])
        return out

    def lines(self, kind="stdout"):
        return [text for labels, values in self.streams().items() if ("stream", kind) in labels for _, text, *_ in values]


def message(data):
    """Fields of a protobuf message: [(number, value)]."""
    out, at = [], 0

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
            out.append((key >> 3, varint()))
        else:
            size = 8 if key & 7 == 1 else varint()
            out.append((key >> 3, data[at:at + size]))
            at += size
    return out


def field(fields, number):
    return [value for key, value in fields if key == number]


def otlp_lines(bodies):
    """Attributes of the resource and text of each record."""
    out = []
    for body in bodies:
        for resource_logs in map(message, field(message(body), 1)):
            attributes = {}
            for pair in map(message, field(message(field(resource_logs, 1)[0]), 1)):
                attributes[field(pair, 1)[0].decode()] = field(message(field(pair, 2)[0]), 1)[0].decode()
            for scope in map(message, field(resource_logs, 2)):
                out += [(attributes, field(message(field(record, 5)[0]), 1)[0].decode()) for record in map(message, field(scope, 2))]
    return out


def test_every_kind_of_receiver_gets_each_line_with_its_labels():
    script = r"""echo one; printf 'bad \377 byte\n'; printf 'two '; echo halves; head -c 100000 /dev/zero | tr '\0' x; echo; echo oops >&2; printf end"""
    with Cluster() as cluster, Web() as loki, Web() as otlp, contextlib.ExitStack() as sockets:
        syslog, journal = (sockets.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)) for _ in range(2))
        for one, name in ((syslog, "syslog"), (journal, "journal")):
            one.bind(f"{cluster.folder}/{name}")
            one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
            one.settimeout(30)
        stream = sockets.enter_context(socket.create_server(("127.0.0.1", 0)))
        datagrams = sockets.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        datagrams.bind(("127.0.0.1", 0))
        datagrams.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        datagrams.settimeout(30)
        loki.serve()
        otlp.serve()
        with open(f"{cluster.folder}/token", "w", encoding="utf-8") as f:
            f.write("Authorization: Bearer of-the-file\n")
        agent = cluster.single(client=forwards(
            ("unix", f'      type = "syslog"\n      address = "unix://{cluster.folder}/syslog"\n      facility = "local1"\n'),
            ("udp", f'      type = "syslog"\n      address = "udp://127.0.0.1:{datagrams.getsockname()[1]}"\n'),
            ("tcp", f'      type = "syslog"\n      address = "tcp://127.0.0.1:{stream.getsockname()[1]}"\n'),
            ("journal", f'      type = "journald"\n      address = "unix://{cluster.folder}/journal"\n'),
            ("loki", f'      type = "loki"\n      address = "{loki.address}"\n'
             '      headers {\n        "X-Scope-OrgID" = "tenant"\n      }\n      labels {\n        place = "here"\n      }\n'),
            ("otlp", f'      type = "otlp"\n      address = "{otlp.address}"\n      headers_file = "{cluster.folder}/token"\n')))
        api = agent.api()
        api.wait_leader()
        api.put("/v1/jobs", job("many", script))
        long = "x" * 100000
        whole = ["one", "bad \ufffd byte", "two halves", long, "end"]

        until("Loki to have all", lambda: "end" in loki.lines())
        assert loki.lines() == whole
        assert loki.lines("stderr") == ["oops"]
        labels = dict(next(iter(loki.streams())))
        assert all(ALLOC.fullmatch(metadata["allocation"]) for values in loki.streams().values() for _, _, metadata in values)
        assert labels.pop("stream") in ("stdout", "stderr")
        assert labels == {"namespace": "default", "job": "many", "group": "grp", "task": "main", "node": "node1", "place": "here"}
        assert loki.headers[0]["X-Scope-OrgID"] == "tenant"
        for values in loki.streams().values():
            times = [int(time) for time, *_ in values]
            assert times == sorted(set(times)), "the same text at the same time would be one line for Loki"

        until("the collector to have all", lambda: any(text == "end" for _, text in otlp_lines(otlp.bodies)))
        records = otlp_lines(otlp.bodies)
        assert [text for attributes, text in records if attributes["nomad.stream"] == "stdout"] == whole
        assert records[0][0]["service.name"] == "many"
        assert otlp.headers[0]["Authorization"] == "Bearer of-the-file"

        def local(message):
            """The format of syslog(3), which journald and rsyslog expect on the local socket."""
            severity, text = re.fullmatch(rb"<(\d+)>[A-Z][a-z]{2} [ 1-3]\d \d\d:\d\d:\d\d main: (.*)", message).groups()
            return {b"142": "stdout", b"139": "stderr"}[severity], text

        def remote(message):
            header, _, text = message.partition(b"] ")
            assert b'job="many"' in header
            return header.split(b" ")[5].decode(), text

        for one, read in ((syslog, local), (datagrams, remote)):
            said = {"stdout": [], "stderr": []}
            while len(said["stderr"]) < 1 or said["stdout"][-1:] != [b"end"]:
                kind, text = read(one.recv(1 << 20))
                said[kind].append(text)
            assert said["stdout"][:3] == [b"one", b"bad \xff byte", b"two halves"]
            assert b"".join(said["stdout"][3:-1]).decode() == long, "in pieces that a syslog server takes"
            assert said["stderr"] == [b"oops"]

        entries = []
        while not any(b"MESSAGE=end\n" in entry for entry in entries):
            entries.append(journal.recv(1 << 20))
        assert entries[0].startswith((b"MESSAGE=one\nPRIORITY=6\nSYSLOG_IDENTIFIER=main\n", b"MESSAGE=oops\nPRIORITY=3\n"))
        assert b"NOMAD_JOB=many\n" in entries[0]

        connection, _ = stream.accept()
        connection.settimeout(30)
        received = b""
        while not re.search(rb"\] end(\d+ <|$)", received):
            received += connection.recv(1 << 20)
        size, _, rest = received.partition(b" ")
        assert re.match(rb"<1[14]>1 20", rest[:int(size)])
        connection.close()
        assert "of-the-file" not in agent.log()
        assert "tenant" not in agent.log()


def numbers(lines):
    return [int(text.split()[1]) for text in lines if text.startswith("number ")]


def test_nothing_is_lost_while_the_receiver_is_away_and_the_agent_is_killed():
    count = 150_000
    script = f"seq -f 'number %.0f of a line that is long enough' 1 {count}; echo done"
    with Cluster() as cluster, Web() as loki:
        agent = cluster.single(client=forwards(("away", f'      type = "loki"\n      address = "{loki.address}"\n')))
        api = agent.api()
        api.wait_leader()
        # Write seven megabytes, of which the job's log settings retain one file.
        api.put("/v1/jobs", job("loud", script, logs={"MaxFiles": 1, "MaxFileSizeMB": 1}))
        [alloc] = api.wait_allocs("loud", lambda allocs: allocs and allocs[0]["ClientStatus"] == "complete" and allocs)
        until("the receiver to be missed", lambda: "away failed and will be retried" in agent.log())
        agent.kill()
        agent.start()
        api = agent.api()
        api.wait_leader()
        api.put("/v1/system/gc")
        until("the allocation to be collected", lambda: alloc["ID"] not in [one["ID"] for one in api.get("/v1/allocations")])
        loki.serve()
        until("some lines", lambda: loki.bodies)
        agent.kill()
        agent.start()
        until("the last line", lambda: "done" in loki.lines())
        found = numbers(loki.lines())
        assert sorted(set(found)) == list(range(1, count + 1))
        # Only lines that were in flight when the agent was killed may be duplicated.
        assert len(found) <= count + 60_000
        assert metric(agent.api(), "nomad.client.logs.dropped_bytes", "away") == 0


def test_a_loki_without_structured_metadata_gets_the_label():
    with Cluster() as cluster, Web(lambda body: 400 if b',{"allocation"' in body else None) as loki:
        loki.serve()
        agent = cluster.ready(client=forwards(("old", f'      type = "loki"\n      address = "{loki.address}"\n')))
        agent.api().put("/v1/jobs", job("one", "echo kept"))
        until("the line", lambda: loki.lines() == ["kept"])
        assert ALLOC.fullmatch(dict(next(iter(loki.streams())))["allocation"])


def test_more_than_the_bound_is_dropped_and_told():
    with Cluster() as cluster, Web() as loki:
        agent = cluster.single(client=forwards(("away", f'      type = "loki"\n      address = "{loki.address}"\n'), more='    unsent_size = "2MiB"\n'))
        api = agent.api()
        api.wait_leader()
        api.put("/v1/jobs", job("loud", "seq -f 'number %.0f of a line that is long enough' 1 150000; echo done; exec sleep 600", "service",
                                logs={"MaxFiles": 1, "MaxFileSizeMB": 1}))
        [alloc] = api.wait_allocs("loud", lambda allocs: allocs and allocs[0]["ClientStatus"] == "running" and allocs)
        until("the task to have written all", lambda: agent.cli("alloc", "logs", "-tail", "-n", "1", alloc["ID"]).stdout.strip() == "done")
        waiting = f"{agent.data_dir}/alloc/{alloc['ID']}/.unsent"
        until("rotated files to be given up", lambda: len(os.listdir(waiting)) == 2 and "main.stdout.0" not in os.listdir(waiting))
        loki.serve()
        until("the last line", lambda: "done" in loki.lines())
        found = numbers(loki.lines())
        # Expect one gap. Lines that were read before their file was dropped may still arrive ahead of it.
        missing = sorted(set(range(1, 150_001)) - set(found))
        assert missing and found == [*range(1, missing[0]), *range(missing[-1] + 1, 150_001)], "what is left is whole"
        lost = sum(len(f"number {n} of a line that is long enough\n") for n in missing)
        # Deleted files are counted as full, although they end at a line break in their last sixteenth. The metric may still show an earlier part of the loss.
        until("the metric to show the loss", lambda: abs(metric(api, "nomad.client.logs.dropped_bytes", "away") - lost) < lost / 15 + 1000)
        until("the log to say so", lambda: "for away: the backlog exceeded" in agent.log())


def test_a_collector_that_refuses_a_line_holds_up_no_other():
    """Status 500 is permanent, unlike 429, 502, 503 and 504. A successful response may also reject some records."""
    def refuse(body):
        return 500 if b"poison" in body else None

    with Cluster() as cluster, Web(refuse) as otlp:
        otlp.serve()
        agent = cluster.single(client=forwards(("otlp", f'      type = "otlp"\n      address = "{otlp.address}"\n')))
        api = agent.api()
        api.wait_leader()
        api.put("/v1/jobs", job("mixed", "seq 4; echo poison; seq 5 8"))
        until("the good lines", lambda: {text for _, text in otlp_lines(otlp.bodies)} == set("12345678"))
        until("the bad one to be counted", lambda: metric(api, "nomad.client.logs.refused_lines", "otlp") == 1)
        # partial_success { rejected_log_records: 2 }
        otlp.says = b"\x0a\x02\x08\x02"
        api.put("/v1/jobs", job("partly", "printf 'a\\nb\\nc\\n'"))
        until("the refused part to be counted", lambda: metric(api, "nomad.client.logs.refused_lines", "otlp") >= 3)
        assert "lines were permanently rejected by otlp" in agent.log()


def test_refusals_and_a_reload():
    busy = threading.Event()

    def refuse(body):
        if not busy.is_set():
            return 429
        return 400 if b"poison" in body else None

    with Cluster() as cluster, Web(refuse) as loki, Web() as other:
        loki.serve()
        other.serve()
        block = ("first", f'      type = "loki"\n      address = "{loki.address}"\n')
        agent = cluster.single(client=forwards(block))
        api = agent.api()
        api.wait_leader()
        script = ("for i in 1 2 3 4 5 6 7 8; do echo number $i; done; echo poison; echo number 9; "
                  f"while [ ! -e {cluster.folder}/go ]; do sleep 0.1; done; echo number 10; exec sleep 600")
        api.put("/v1/jobs", job("mixed", script, "service"))
        api.put("/v1/jobs", job("quiet", "echo not for forwarding", meta={"log_forward": "none"}))
        until("a refusal", lambda: 429 in loki.refused)
        busy.set()
        until("the good lines", lambda: numbers(loki.lines()) == list(range(1, 10)))
        until("the bad one to be counted", lambda: metric(api, "nomad.client.logs.refused_lines", "first") == 1)
        # A new receiver gets only later lines. The first receiver resumes at its previous position.
        with open(agent.config_path, encoding="utf-8") as f:
            config = f.read()
        second = forwards(block, ("second", f'      type = "loki"\n      address = "{other.address}"\n'))
        with open(agent.config_path, "w", encoding="utf-8") as f:
            f.write(config.replace(forwards(block), second))
        os.kill(agent.popen.pid, signal.SIGHUP)
        until("the reload", lambda: "configuration reloaded" in agent.log())
        until("the second receiver", lambda: metric(api, "nomad.client.logs.up", "second") == 1)
        until("its positions", lambda: os.path.getsize(f"{agent.data_dir}/client/log_positions/second") > 0)
        with open(f"{cluster.folder}/go", "w", encoding="utf-8"):
            pass
        until("the new line", lambda: 10 in numbers(loki.lines()) and other.lines())
        assert other.lines() == ["number 10"]
        assert numbers(loki.lines()) == list(range(1, 11))
        assert "not for forwarding" not in loki.lines()


RSYSLOG = os.environ.get("RSYSLOGD") or shutil.which("rsyslogd")


@pytest.mark.skipif(not RSYSLOG, reason="Debian's rsyslog is not installed")
def test_rsyslog_reads_what_is_sent():
    """Uses a dedicated rsyslog that listens on loopback and writes to the test's directory."""
    with Cluster() as cluster:
        port, out = free_port(), f"{cluster.folder}/rsyslog.out"
        with open(f"{cluster.folder}/rsyslog.conf", "w", encoding="utf-8") as f:
            f.write(f'global(workDirectory="{cluster.folder}")\nmodule(load="imptcp")\ninput(type="imptcp" address="127.0.0.1" port="{port}")\n'
                    'template(name="all" type="string" string="%syslogseverity-text% %app-name% %procid% %structured-data%|%msg%\\n")\n'
                    f'action(type="omfile" file="{out}" template="all")\n')
        server = subprocess.Popen([RSYSLOG, "-n", "-f", f.name, "-i", f"{cluster.folder}/rsyslog.pid",
                                   *(["-M", os.environ["RSYSLOG_MODULES"]] if "RSYSLOG_MODULES" in os.environ else [])])
        try:
            agent = cluster.single(client=forwards(("rsyslog", f'      type = "syslog"\n      address = "tcp://127.0.0.1:{port}"\n')))
            api = agent.api()
            api.wait_leader()
            api.put("/v1/jobs", job("many", "echo one; echo two >&2; seq 3 1000"))
            [alloc] = api.wait_allocs("many", lambda allocs: allocs and allocs[0]["ClientStatus"] == "complete" and allocs)

            def said():
                if not os.path.exists(out):
                    return None
                with open(out, encoding="utf-8") as f:
                    lines = [line.rstrip("\n").rsplit("|", 1) for line in f]
                return len(lines) == 1000 and lines
            lines = until("all lines", said)
            assert [text.strip() for header, text in lines if header.startswith("info")] == ["one", *map(str, range(3, 1001))]
            [(header, text)] = [one for one in lines if one[0].startswith("err")]
            assert text.strip() == "two"
            assert header.startswith(f"err main {alloc['ID']} [nomad@32473 ")
            assert 'job="many"' in header
        finally:
            server.terminate()
            server.wait(30)
