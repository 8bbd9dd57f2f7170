"""Metrics under Nomad's names; Debian's Prometheus has data for every panel of the dashboard and every alert; one trace from a caller to its task."""
import contextlib
import http.server
import json
import os
import re
import shutil
import subprocess
import threading
import urllib.parse
import urllib.request

import pytest
from agent.test_agent_start import tls
from harness import DEADLINE, ROOT, Cluster, free_port, until
from observability.test_log_forwarding import Web, forwards

MONITORING = os.path.join(ROOT, "packaging", "monitoring")
# The metrics that Nomad reports for a server and a node after a few jobs, except those of its internals (Go memory, Serf, BoltDB, Consul, and worker-to-broker
# calls). Queries join or filter by labels of the second kind.
NOMADS = """
client_alloc_hook_prerun_elapsed:hook_name client_alloc_hook_prerun_success:hook_name client_allocated_cpu:node_id client_allocated_disk
client_allocated_max_memory client_allocated_memory client_allocations_blocked client_allocations_migrating client_allocations_pending
client_allocations_running:node_pool client_allocations_terminal client_allocs_complete:task client_allocs_cpu_allocated:alloc_id
client_allocs_cpu_system client_allocs_cpu_throttled_periods client_allocs_cpu_throttled_time client_allocs_cpu_total_percent:task_group
client_allocs_cpu_total_ticks client_allocs_cpu_total_ticks_count client_allocs_cpu_user client_allocs_failed client_allocs_memory_allocated
client_allocs_memory_rss client_allocs_memory_swap client_allocs_restart client_allocs_running client_host_cpu_idle:cpu client_host_cpu_system
client_host_cpu_total client_host_cpu_total_percent client_host_cpu_total_ticks client_host_cpu_total_ticks_count client_host_cpu_user
client_host_disk_available:disk client_host_disk_inodes_percent client_host_disk_size client_host_disk_used client_host_disk_used_percent
client_host_memory_available client_host_memory_free client_host_memory_total client_host_memory_used client_task_hook_prestart_elapsed:hook_name
client_task_hook_prestart_success client_tasks_dead client_tasks_pending client_tasks_running client_unallocated_cpu client_unallocated_disk
client_unallocated_memory client_uptime nomad_agent_http_connections:host nomad_autopilot_failure_tolerance nomad_autopilot_healthy
nomad_blocked_evals_cpu:node_pool nomad_blocked_evals_job_cpu:namespace nomad_blocked_evals_job_memory nomad_blocked_evals_memory
nomad_blocked_evals_total_blocked nomad_blocked_evals_total_escaped nomad_blocked_evals_total_quota_limit nomad_broker_batch_ready
nomad_broker_batch_unacked nomad_broker_process_time:triggered_by nomad_broker_response_time:eval_type nomad_broker_service_ready
nomad_broker_service_unacked nomad_broker_total_pending nomad_broker_total_ready nomad_broker_total_unacked nomad_broker_total_waiting
nomad_broker_wait_time:namespace nomad_client_list nomad_client_register nomad_client_update_alloc nomad_fsm_alloc_client_update
nomad_fsm_apply_plan_results:host nomad_fsm_cluster_meta nomad_fsm_register_job nomad_fsm_register_node nomad_heartbeat_active nomad_job_register
nomad_job_status_dead nomad_job_status_pending nomad_job_status_running nomad_job_summary_complete:task_group nomad_job_summary_failed
nomad_job_summary_lost nomad_job_summary_queued nomad_job_summary_running nomad_job_summary_starting nomad_job_summary_unknown nomad_leader_barrier
nomad_leader_establish_leadership nomad_plan_apply nomad_plan_evaluate nomad_plan_queue_depth nomad_plan_submit nomad_rpc_query nomad_rpc_request
nomad_worker_invoke_scheduler_batch nomad_worker_invoke_scheduler_service raft_appliedIndex raft_apply raft_barrier raft_commitTime raft_fsm_apply
raft_lastIndex raft_leader_dispatchLog raft_peers raft_state_candidate raft_state_follower raft_state_leader raft_transition_heartbeat_timeout
runtime_alloc_bytes runtime_num_goroutines runtime_sys_bytes state_snapshotIndex variables_locks_ttl_timer_num
""".split()  # noqa: SIM905
TELEMETRY = "telemetry {\n  publish_allocation_metrics = true\n%s}\n"


def job(name, script, kind="service", cpu=20, meta=None):
    return {"Job": {"ID": name, "Name": name, "Type": kind, "Datacenters": ["*"], "Meta": meta, "TaskGroups": [{
        "Name": "grp", "RestartPolicy": {"Attempts": 2, "Delay": 1_000_000, "Interval": 60_000_000_000, "Mode": "fail"},
        "Tasks": [{"Name": "main", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]},
                   "Resources": {"CPU": cpu, "MemoryMB": 32}}]}]}}


@pytest.fixture(scope="module")
def measured():
    """An agent with running, finished, failed and unplaceable jobs."""
    with Cluster() as cluster:
        agent = cluster.single(TELEMETRY % "")
        api = agent.api()
        api.wait_leader()
        api.wait("a node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        api.put("/v1/jobs", job("serving", "exec sleep 1000"))
        api.put("/v1/jobs", job("ending", "true", "batch"))
        api.put("/v1/jobs", job("failing", "exit 1", "batch"))
        api.put("/v1/jobs", job("large", "exec sleep 1000", cpu=9_000_000))
        api.wait_allocs("serving", lambda allocs: allocs and allocs[0]["ClientStatus"] == "running")
        yield agent


def series(text):
    """Parses the Prometheus text format into metric names and their labels."""
    found = {}
    for name, labels in re.findall(r"^(\w+?)(?:_sum|_count)?(?:\{(.*)\})? \S+$", text, re.M):
        found.setdefault(name, set()).update(re.findall(r'(\w+)="', labels))
    # A name may end in _count itself.
    found.update({name: {"host"} for name in re.findall(r"^# TYPE (\w+_count) ", text, re.M)})
    return found


def test_names_and_labels_are_nomads(measured):
    def missing():
        found = series(measured.api().get("/v1/metrics?format=prometheus"))
        return [row for row in NOMADS if f"nomad_{row.partition(':')[0]}" not in found or
                row.partition(":")[2] not in found[f"nomad_{row.partition(':')[0]}"] | {""}]
    try:
        until("every name", lambda: not missing())
    except AssertionError:
        pytest.fail(f"missing: {missing()}")
    names = {one["Name"].replace(".", "_") for kind in ("Gauges", "Counters", "Samples") for one in measured.api().get("/v1/metrics")[kind]}
    assert {f"nomad_{row.partition(':')[0]}" for row in NOMADS} <= names


def test_settings_hold_for_all_metrics():
    with Cluster() as cluster:
        agent = cluster.single(TELEMETRY % '  publish_node_metrics = false\n  disable_hostname = true\n  prefix_filter = ["-nomad.nomad.job_summary.lost"]\n'
                                           '  include_alloc_metadata_in_metrics = true\n  allowed_metadata_keys_in_metrics = ["team-name"]\n')
        api = agent.api()
        api.wait_leader()
        api.put("/v1/jobs", job("web", "exec sleep 1000", meta={"team-name": "blue", "other": "x"}))
        api.wait_allocs("web", lambda allocs: allocs and allocs[0]["ClientStatus"] == "running")

        def look():
            found = series(api.get("/v1/metrics?format=prometheus"))
            return found if "nomad_client_allocs_cpu_allocated" in found else None
        found = until("the task's figures", look)
    assert {"team_name"} == found["nomad_client_allocs_cpu_allocated"] & {"team_name", "other"}
    assert "nomad_nomad_job_summary_running" in found and "nomad_nomad_job_summary_lost" not in found
    assert not [name for name in found if name.startswith("nomad_client_host_")] and "nomad_client_allocated_cpu" in found
    assert not [name for name, labels in found.items() if "host" in labels and not name.endswith("_count")]


@contextlib.contextmanager
def prometheus(agents, folder):
    """Runs Debian's Prometheus with the packaged configuration and alerts, and provides a query function."""
    if shutil.which("prometheus") is None:
        pytest.skip("Debian's package prometheus is not installed")
    shutil.copy(os.path.join(MONITORING, "alerts.yml"), folder)
    addresses = ", ".join(f'"{agent.addresses()["http"]}"' for agent in agents)
    with open(os.path.join(MONITORING, "prometheus.yml"), encoding="utf-8") as f:
        config = f.read().replace('"127.0.0.1:4646"', addresses).replace("15s", "1s")
    (folder / "prometheus.yml").write_text(config)
    port = free_port()
    with open(folder / "log", "wb") as log:
        process = subprocess.Popen(["prometheus", f"--config.file={folder / 'prometheus.yml'}", f"--storage.tsdb.path={folder / 'data'}",
                                    f"--web.listen-address=127.0.0.1:{port}"], stdout=log, stderr=log, env=dict(os.environ, GOMAXPROCS="1"))

    def ask(query):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/query?query={urllib.parse.quote(query)}", timeout=10) as answer:
                rows = json.load(answer)["data"]["result"]
        except urllib.error.HTTPError as error:
            if error.code == 503:
                return []  # It starts.
            raise AssertionError(f"{query}: {error.read().decode()}") from None
        except OSError:
            return []
        return [row for row in rows if row["value"][1] != "NaN"]
    try:
        yield ask
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def watched_cluster():
    """Three servers and a node with data for every panel: certificates, a quota, a log receiver and an unreachable notification receiver."""
    with Cluster() as cluster, Web() as logs, Collector() as away:
        for words in (("ca", "create"), ("cert", "create", "-server"), ("cert", "create", "-client")):
            tls(cluster.folder, *words)

        def common(kind):
            pem = f"{cluster.folder}/global-{kind}-nomad"
            return TELEMETRY % "" + f'''tls {{
  rpc       = true
  ca_file   = "{cluster.folder}/nomad-agent-ca.pem"
  cert_file = "{pem}.pem"
  key_file  = "{pem}-key.pem"
}}
'''
        hook = f'notify "ops" {{\n  type = "webhook"\n  url = "http://127.0.0.1:{away.port}"\n}}\n'
        cluster.start_servers(3, agent=common("server") + hook)
        logs.serve()
        cluster.start_clients(1, more=common("client"), client=forwards(("loki", f'      type = "loki"\n      address = "{logs.address}"\n')))
        api = cluster.leader().api()
        api.wait("a node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        api.put("/v1/quota", {"Name": "team", "Limits": [{"Region": "global", "RegionLimit": {"CPU": 1000, "MemoryMB": 1000}}]})
        api.put("/v1/namespace/default", {"Name": "default", "Quota": "team"})
        yield cluster, api


def test_every_panel_and_alert_has_data(tmp_path, monkeypatch, planted_faults):
    monkeypatch.setenv("NOMAD_LITE_INJECT_FAULT", "request:assert:poison")
    with open(os.path.join(MONITORING, "grafana-dashboard.json"), encoding="utf-8") as f:
        panels = json.load(f)["panels"]
    wanted = {target["expr"].replace("$scrape", ".+"): panel["title"] for panel in panels for target in panel.get("targets", [])}
    with open(os.path.join(MONITORING, "alerts.yml"), encoding="utf-8") as f:
        alerts = dict(re.findall(r"alert: (\w+)\s+expr: (.*)", f.read()))
    # This alert needs a replicating region, so test_access_regions.py covers it.
    del alerts["NomadAccessNotFollowed"]
    # With "bool", a comparison returns 0 or 1 instead of filtering series.
    wanted.update({re.sub(r" (==|>|<) ", r" \1 bool ", expression): name for name, expression in alerts.items()})
    with watched_cluster() as (cluster, api), prometheus(cluster.servers + cluster.clients, tmp_path) as ask:
        api.put("/v1/jobs", job("failing", "exit 1", "batch"))
        until("every agent", lambda: len(ask("up == 1")) == 4)

        def step():
            """Generates activity, so that rates have data."""
            api.put("/v1/jobs", job("serving", "while sleep 0.2; do echo line; done"))
            api.put("/v1/jobs", job(f"more{len(wanted)}", "true", "batch"))
            for name in ("nobody", "poison"):
                with contextlib.suppress(Exception):
                    api.get(f"/v1/job/{name}")
            for expression in [one for one in wanted if ask(one)]:
                del wanted[expression]
            return not wanted
        try:
            until("data", step)
        except AssertionError:
            pytest.fail(f"no data: {wanted}")


def test_alerts_fire():
    if shutil.which("promtool") is None:
        pytest.skip("Debian's package prometheus is not installed")
    done = subprocess.run(["promtool", "test", "rules", "alerts_test.yml"], cwd=MONITORING, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


# ---- traces

def fields(message):
    """Protobuf's binary form: (number, value) of each field; a length-delimited value is bytes."""
    at = 0

    def varint():
        nonlocal at
        value = shift = 0
        while True:
            byte = message[at]
            at += 1
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value
    while at < len(message):
        key = varint()
        if key & 7 == 1:
            yield key >> 3, int.from_bytes(message[at:at + 8], "little")
            at += 8
        elif key & 7 == 2:
            size = varint()
            yield key >> 3, message[at:at + size]
            at += size
        else:
            yield key >> 3, varint()


def of(message, number):
    return [value for key, value in fields(message) if key == number]


def attributes(pairs):
    return {of(pair, 1)[0].decode(): of(of(pair, 2)[0], 1)[0].decode() for pair in pairs}


class Collector:
    """Receives spans over OTLP/HTTP, like an OpenTelemetry collector."""

    def __init__(self):
        self.spans = []
        self.headers = []
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                outer.headers.append((self.path, self.headers["Content-Type"], self.headers["X-Key"]))
                for resource in of(body, 1):
                    sender = attributes(of(of(resource, 1)[0], 1))
                    for span in of(of(resource, 2)[0], 2):
                        parent = of(span, 4)
                        outer.spans.append({
                            "trace": of(span, 1)[0].hex(), "id": of(span, 2)[0].hex(), "parent": parent[0].hex() if parent else "",
                            "name": of(span, 5)[0].decode(), "begun": of(span, 7)[0], "ended": of(span, 8)[0],
                            "attributes": attributes(of(span, 9)), "agent": sender["service.instance.id"]})
                self.send_response(200)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *args):
                pass
        # Binding without listening refuses connections.
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler, bind_and_activate=False)
        self.server.server_bind()
        self.port = self.server.server_port
        self.thread = threading.Thread(target=self.server.serve_forever, daemon=True)

    def listen(self):
        self.server.server_activate()
        self.thread.start()
        return self

    def __enter__(self):
        return self

    def __exit__(self, *args):
        if self.thread.is_alive():
            self.server.shutdown()
        self.server.server_close()


def traces(port, more=""):
    return f'telemetry {{\n  traces {{\n    endpoint = "http://127.0.0.1:{port}"\n    delay_ms = 50\n{more}  }}\n}}\n'


def put_traced(address, body, traceparent):
    request = urllib.request.Request(f"http://{address}/v1/jobs", data=json.dumps(body).encode(), method="PUT", headers={"traceparent": traceparent})
    with urllib.request.urlopen(request, timeout=DEADLINE) as answer:
        return json.load(answer)


def test_one_trace_from_the_caller_to_the_task():
    trace, caller = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
    with Collector().listen() as collector, Cluster() as cluster:
        settings = traces(collector.port, '    headers = "x-key=a%20b"\n')
        servers = cluster.start_servers(3, agent=settings)
        (node,) = cluster.start_clients(1, more=settings)
        leader = servers[0].api().wait_leader()
        follower = next(s for s in servers if s.addresses()["rpc"] != leader)
        api = follower.api()
        api.wait("a node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        put_traced(follower.addresses()["http"], job("traced", "echo $TRACEPARENT; exec sleep 1000"), f"00-{trace}-{caller}-01")
        alloc = api.wait_allocs("traced", lambda allocs: allocs and allocs[0]["ClientStatus"] == "running" and allocs[0])
        told = until("the task's output", lambda: api.logs(alloc["ID"], "main").strip())

        def mine():
            spans = [span for span in collector.spans if span["trace"] == trace]
            applied = {span["agent"] for span in spans if span["name"] == "apply job register"}
            known = {span["id"] for span in spans} | {caller}
            whole = len(applied) == 3 and {"evaluation", "start task"} <= {span["name"] for span in spans}
            return spans if whole and all(span["parent"] in known for span in spans) else None
        spans = until("the whole trace", mine)
    assert {span["agent"] for span in spans} == {s.name for s in servers} | {node.name}
    # mine() has checked that all spans descend from the caller's span.
    assert [span["name"] for span in spans if span["parent"] == caller] == ["PUT /v1/jobs"]
    assert all(span["begun"] <= span["ended"] for span in spans)
    assert {"PUT /v1/jobs", "raft commit", "schedule", "prepare task_dir"} <= {span["name"] for span in spans}
    start = next(span for span in spans if span["name"] == "start task")
    assert told == f"00-{trace}-{start['id']}-01"
    assert start["attributes"] == {"nomad.alloc_id": alloc["ID"], "nomad.task": "main", "nomad.driver": "raw_exec"}
    assert set(collector.headers) == {("/v1/traces", "application/x-protobuf", "a b")}


def test_a_collector_that_is_away_costs_a_bounded_queue():
    with Collector() as collector, Cluster() as cluster:
        agent = cluster.single(traces(collector.port, "    queue_max = 5\n    sampler = \"parentbased_traceidratio\"\n    ratio = 0\n"))
        api = agent.api()
        api.wait_leader()
        # With a sampling ratio of 0, a request without trace context starts no trace.
        api.put("/v1/jobs", job("untraced", "true", "batch"))

        def dropped():
            return sum(one["Sum"] for one in api.get("/v1/metrics")["Counters"] if one["Name"] == "nomad.traces.spans_dropped")
        assert dropped() == 0
        for number in range(5):
            put_traced(agent.addresses()["http"], job(f"traced{number}", "true", "batch"), f"00-{number + 1:032x}-{1:016x}-01")
        until("spans without room", dropped)
        collector.listen()
        until("the spans that were kept", lambda: collector.spans)
        assert {int(span["trace"], 16) for span in collector.spans} <= set(range(1, 6))
        assert "failed to export traces" in agent.log()
