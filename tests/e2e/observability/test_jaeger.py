"""A real Jaeger shows one trace from the command line over three servers and a node to the first output. NL_JAEGER names its program (version 2)."""

import json
import os
import subprocess
import urllib.error
import urllib.request

import pytest
from harness import BINARY, DEADLINE, Cluster, free_port, until
from observability.test_traces import CALLER, HELLO, TRACE

CONFIG = """service:
  extensions: [jaeger_storage, jaeger_query]
  pipelines:
    traces:
      receivers: [otlp]
      processors: [batch]
      exporters: [jaeger_storage_exporter]
  telemetry:
    metrics:
      level: none
extensions:
  jaeger_query:
    storage:
      traces: memory
    ui:
      assets_path: "ASSETS"
    http:
      endpoint: 127.0.0.1:QUERY
    grpc:
      endpoint: 127.0.0.1:OTHER
  jaeger_storage:
    backends:
      memory:
        memory:
          max_traces: 1000
receivers:
  otlp:
    protocols:
      http:
        endpoint: 127.0.0.1:TAKES
processors:
  batch:
exporters:
  jaeger_storage_exporter:
    trace_storage: memory
"""


class Jaeger:
    def __init__(self, program, folder):
        self.query, self.takes = free_port(), free_port()
        path = os.path.join(folder, "jaeger.yaml")
        with open(path, "w", encoding="utf-8") as f:
            f.write(CONFIG.replace("QUERY", str(self.query)).replace("TAKES", str(self.takes)).replace("OTHER", str(free_port()))
                    .replace("ASSETS", os.environ.get("NL_JAEGER_UI", "")))
        with open(os.path.join(folder, "jaeger.log"), "wb") as log:
            self.process = subprocess.Popen([program, "--config", path], stdout=log, stderr=log)

    def stop(self):
        self.process.kill()
        self.process.wait()

    def get(self, path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.query}{path}", timeout=10) as answer:
                return json.load(answer)
        except (OSError, urllib.error.URLError):
            return None


def test_a_job_from_the_command_line_to_its_first_output():
    program = os.environ.get("NL_JAEGER")
    if not program:
        pytest.skip("NL_JAEGER names no program")
    with Cluster() as cluster:
        jaeger = Jaeger(program, cluster.folder)
        try:
            until("Jaeger", lambda: jaeger.get("/api/services"))
            traces = f'telemetry {{\n  traces {{\n    endpoint = "http://127.0.0.1:{jaeger.takes}"\n    delay_ms = 50\n  }}\n}}\n'
            servers = cluster.start_servers(3, agent=traces)
            (client,) = cluster.start_clients(1, traces)
            client.api().wait("the node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
            leader = cluster.leader()
            follower = next(one for one in servers if one is not leader)
            path = os.path.join(cluster.folder, "hello.nomad.hcl")
            with open(path, "w", encoding="utf-8") as f:
                f.write(HELLO)
            environment = dict(os.environ, NOMAD_ADDR="http://" + follower.addresses()["http"], TRACEPARENT=f"00-{TRACE}-{CALLER}-01",
                               OTEL_EXPORTER_OTLP_ENDPOINT=f"http://127.0.0.1:{jaeger.takes}")
            subprocess.run([BINARY, "job", "run", path], env=environment, capture_output=True, timeout=DEADLINE, check=True)

            def spans():
                found = jaeger.get(f"/api/traces/{TRACE}")
                named = {one["operationName"]: one for one in found["data"][0]["spans"]} if found and found.get("data") else {}
                return found["data"][0] if "first output" in named and "nomad-lite job run" in named else None
            trace = until("the whole trace", spans)
            agents = {tag["value"] for process in trace["processes"].values() for tag in process["tags"] if tag["key"] == "service.instance.id"}
            # The follower that received the request, the leader and the node.
            assert len(agents) >= 3, agents
            known = {span["spanID"] for span in trace["spans"]} | {CALLER}
            assert all(reference["spanID"] in known for span in trace["spans"] for reference in span["references"])
            if look := os.environ.get("NL_JAEGER_LOOK"):
                subprocess.run([look, f"http://127.0.0.1:{jaeger.query}/trace/{TRACE}"], check=True, timeout=2 * DEADLINE)
        finally:
            jaeger.stop()
