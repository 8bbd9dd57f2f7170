"""Traces beyond a job's start: over gRPC, from the command line to the first output, steps of workflows, and spans that the collector refuses."""

import os
import subprocess
from concurrent import futures

import grpc
from harness import BINARY, DEADLINE, Cluster, until
from observability.test_monitoring import attributes, job, of, put_traced

TRACE, CALLER = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
HELLO = """job "hello" {
  type = "batch"
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "echo"
        args    = ["hello"]
      }
    }
  }
}
"""
FLOW = """job "flow" {
  type = "batch"
  group "fetch" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "true"
      }
    }
  }
  group "build" {
    after = ["fetch"]
    restart {
      attempts = 0
      mode     = "fail"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "false"
      }
    }
  }
}
"""
EXPORT = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"


class GrpcCollector(grpc.GenericRpcHandler):
    """Receives spans over OTLP/gRPC."""

    def __init__(self, answer=b""):
        self.spans = []
        self.keys = set()
        self.answer = answer
        self.server = grpc.server(futures.ThreadPoolExecutor(4))
        self.server.add_generic_rpc_handlers((self,))
        self.port = self.server.add_insecure_port("127.0.0.1:0")

    def service(self, call_details):
        return grpc.unary_unary_rpc_method_handler(self.take) if call_details.method == EXPORT else None

    def take(self, request, context):
        self.keys |= {value for key, value in context.invocation_metadata() if key == "x-key"}
        for resource in of(request, 1):
            sender = attributes(of(of(resource, 1)[0], 1))
            for span in of(of(resource, 2)[0], 2):
                parent = of(span, 4)
                self.spans.append({
                    "trace": of(span, 1)[0].hex(), "id": of(span, 2)[0].hex(), "parent": parent[0].hex() if parent else "", "name": of(span, 5)[0].decode(),
                    "begun": of(span, 7)[0], "ended": of(span, 8)[0], "attributes": attributes(of(span, 9)), "events": [of(one, 2)[0].decode() for one in of(span, 11)],
                    "agent": sender.get("service.instance.id", ""), "service": sender.get("service.name", "")})
        return self.answer

    def named(self, name):
        return [span for span in self.spans if span["trace"] == TRACE and span["name"] == name]

    def __enter__(self):
        self.server.start()
        return self

    def __exit__(self, *args):
        self.server.stop(0).wait()


def traces(port, more=""):
    return f'telemetry {{\n  traces {{\n    endpoint = "http://127.0.0.1:{port}"\n    protocol = "grpc"\n    headers = "X-Key=a%20b"\n    delay_ms = 50\n{more}  }}\n}}\n'


def test_from_the_command_line_to_the_first_output():
    with GrpcCollector() as collector, Cluster() as cluster:
        agent = cluster.single(traces(collector.port))
        api = agent.api()
        api.wait("a node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        path = os.path.join(cluster.folder, "hello.nomad.hcl")
        with open(path, "w", encoding="utf-8") as f:
            f.write(HELLO)
        environment = dict(
            os.environ, NOMAD_ADDR="http://" + agent.addresses()["http"], TRACEPARENT=f"00-{TRACE}-{CALLER}-01",
            OTEL_EXPORTER_OTLP_ENDPOINT=f"http://127.0.0.1:{collector.port}", OTEL_EXPORTER_OTLP_PROTOCOL="grpc")
        done = subprocess.run([BINARY, "job", "run", "-detach", path], env=environment, capture_output=True, text=True, timeout=DEADLINE, check=False)
        assert done.returncode == 0, done.stderr
        (command,) = collector.named("nomad-lite job run")
        assert command["parent"] == CALLER and command["service"] == "nomad-lite"
        (request,) = until("the request", lambda: collector.named("PUT /v1/jobs"))
        assert request["parent"] == command["id"]
        (output,) = until("the first output", lambda: collector.named("first output"))
        (start,) = until("the task's start", lambda: collector.named("start task"))
        assert output["parent"] == start["id"] and output["events"] == ["first output"]
        assert output["attributes"] == {"nomad.task": "t", "nomad.stream": "stdout"}
        assert collector.keys == {"a b"}
        # A command without a collector still propagates its caller's trace context.
        del environment["OTEL_EXPORTER_OTLP_ENDPOINT"]
        environment["TRACEPARENT"] = f"00-{TRACE}-{1:016x}-01"
        subprocess.run([BINARY, "job", "run", "-detach", path], env=environment, capture_output=True, timeout=DEADLINE, check=True)
        until("the second request", lambda: [span for span in collector.named("PUT /v1/jobs") if span["parent"] == f"{1:016x}"])


def test_steps_of_a_workflow():
    with GrpcCollector() as collector, Cluster() as cluster:
        agent = cluster.single(traces(collector.port))
        api = agent.api()
        api.wait("a node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        path = os.path.join(cluster.folder, "flow.nomad.hcl")
        with open(path, "w", encoding="utf-8") as f:
            f.write(FLOW)
        environment = dict(os.environ, NOMAD_ADDR="http://" + agent.addresses()["http"], TRACEPARENT=f"00-{TRACE}-{CALLER}-01")
        subprocess.run([BINARY, "job", "run", "-detach", path], env=environment, capture_output=True, timeout=DEADLINE, check=True)
        (run,) = until("the run", lambda: collector.named("workflow run"))
        assert run["attributes"]["nomad.run.state"] == "failed" and run["attributes"]["nomad.job_id"] == "flow"
        states = {}
        for name in ("fetch", "build"):
            (step,) = until(f"step {name}", lambda name=name: collector.named(f"step {name}"))
            assert step["parent"] == run["id"] and run["begun"] <= step["begun"] <= step["ended"] <= run["ended"]
            states[name] = step["attributes"]["nomad.step.state"]
        assert states == {"fetch": "succeeded", "build": "failed"}
        # Both steps' tasks belong to the trace.
        until("two tasks", lambda: len(collector.named("start task")) == 2)


def test_refused_spans_are_counted():
    # ExportTraceServiceResponse { partial_success { rejected_spans: 1 } }
    with GrpcCollector(answer=b"\x0a\x02\x08\x01") as collector, Cluster() as cluster:
        agent = cluster.single(traces(collector.port))
        api = agent.api()
        api.wait_leader()
        put_traced(agent.addresses()["http"], job("traced", "true", "batch"), f"00-{TRACE}-{CALLER}-01")

        def refused():
            return sum(one["Sum"] for one in api.get("/v1/metrics")["Counters"] if one["Name"] == "nomad.traces.spans_refused")
        until("refused spans", refused)
        assert "the collector rejected some spans" in agent.log()
