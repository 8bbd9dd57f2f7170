"""usage: soak.py --bin PROGRAM [--seconds 600] [--seed 1] [--rate 4] [--only OP,OP] [--work FOLDER]

Three durable servers and a node under steady churn of fixed jobs and requests, in private namespaces
(needs root, unshare, ip, busybox). Every 30 s it writes memory, open files, threads, mounts, control
groups and disk of each process to FOLDER/samples.jsonl. It begins with a restore, a log compaction
and a restart. At the end it checks that no server keeps an old state snapshot, removes what it made and says
what grew. `--only` repeats some operations alone, to find which one leaks. The last line is the verdict.
"""

import argparse
import base64
import contextlib
import json
import os
import random
import signal
import socket
import struct
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import quote

from sandbox import INSIDE, NO_CLOUD, ROOT_TOKEN, Agent, Answer, Fault, call, compact_log, isolate, remove_cgroups, restore, until

PROXY, SINK = 8080, 8099
# Exceeds the event history's capacity, so that its size is the same after each round.
RETENTION_WRITES = 150
SERVER = f"""
acl {{
  enabled = true
  token_min_expiration_ttl = "1s"
}}
autoscaler {{ enabled = true }}
notify "sink" {{
  type = "webhook"
  url = "http://127.0.0.1:{SINK}/notify"
}}
server {{
  enabled = true
  bootstrap_expect = 3
  server_join {{ retry_join = ["127.0.0.1:5147", "127.0.0.1:5247", "127.0.0.1:5347"] }}
  raft_multiplier = 2
  job_gc_interval = "20s"
  job_gc_threshold = "40s"
  eval_gc_threshold = "40s"
  batch_eval_gc_threshold = "40s"
  deployment_gc_threshold = "40s"
  acl_token_gc_threshold = "20s"
}}
autopilot {{ cleanup_dead_servers = false }}
"""
NODE = f"""
acl {{ enabled = true }}
telemetry {{
  publish_allocation_metrics = true
  collection_interval = "5s"
}}
client {{
  enabled = true
  servers = ["127.0.0.1:5147", "127.0.0.1:5247", "127.0.0.1:5347"]
  network_interface = "lo"
  cpu_total_compute = 100000
  gc_max_allocs = 20
  gc_interval = "20s"
  cgroup_parent = "CGROUP"
  options = {{
    {NO_CLOUD}
    "driver.allowlist" = "raw_exec,exec,mock_driver,static"
    "user.denylist" = ""
  }}
  publish {{ http = "127.0.0.1:{PROXY}" }}
  logs {{
    keep_for = "1m"
    keep_runs = 0
    forward "sink" {{
      type = "loki"
      address = "http://127.0.0.1:{SINK}"
    }}
  }}
}}
plugin "raw_exec" {{
  config {{ enabled = true }}
}}
"""
SMALL = "resources {\n cpu = 10\n memory = 32\n}\n"


def task(name: str, run: str, more: str = "") -> str:
    return f'task "{name}" {{\n run = {json.dumps(run)}\n {SMALL} {more}\n}}\n'


def web(name: str, stamp: int) -> str:
    template = ('template {\n destination = "local/index.html"\n change_mode = "noop"\n data = '
                '"{{ with nomadVar \\"nomad/jobs\\" }}{{ .k }}{{ end }} '
                '{{ range nomadService \\"web\\" }}{{ .Port }} {{ end }}{{ keyOrDefault \\"k/0\\" \\"\\" }}"\n}\n')
    run = "(while :; do echo tick; sleep 3; done) & exec busybox httpd -f -p 127.0.0.1:$NOMAD_PORT_http -h local"
    return f"""job "{name}" {{
 meta {{ stamp = "{stamp}" }}
 group "g" {{
  count = 2
  update {{
   min_healthy_time = "1s"
   auto_revert = true
  }}
  network {{
   port "http" {{}}
  }}
  service {{
   name = "{name}"
   provider = "nomad"
   port = "http"
   publish {{ hosts = ["{name}.test"] }}
   check {{
    type = "http"
    path = "/"
    interval = "5s"
    timeout = "4s"
   }}
  }}
  {task("t", run, template)}
 }}
}}"""


def batch(name: str, head: str, tasks: str) -> str:
    never = "restart { attempts = 0 }\nreschedule { attempts = 0 }\n"
    return f'job "{name}" {{\n type = "batch"\n {head}\n group "g" {{\n {never}{tasks} }}\n}}'


class Sink(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(204)
        self.end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        pass


class Soak:
    def __init__(self, program: str, work: Path, seed: int) -> None:
        self.work, self.rng, self.number = work, random.Random(seed), 0
        self.cgroup = f"soak-{work.name}.slice"
        self.servers = [Agent([program], work, f"s{n}", n, SERVER) for n in (1, 2, 3)]
        self.node = Agent([program], work, "node", 4, NODE.replace("CGROUP", self.cgroup))
        self.agents = [*self.servers, self.node]
        self.done: Counter[str] = Counter()
        self.odd: Counter[str] = Counter()
        self.doing = "start"
        self.held: list[tuple[float, socket.socket]] = []
        self.samples: list[dict[str, Any]] = []
        self.began = time.monotonic()

    def api(self, method: str, path: str, body: Any = None, consul: bool = False) -> Answer:
        agent = self.node if consul and "/agent/" in path else self.rng.choice(self.agents)
        answer = call(agent.consul if consul else agent.http, method, path, body,
                      headers={"X-Consul-Token": ROOT_TOKEN})
        if not answer.ok and answer.status != 404:
            self.odd[f"{self.doing}: {answer.status} {answer.text(70)}"] += 1
        return answer

    def fresh(self, stem: str) -> str:
        self.number += 1
        return f"{stem}-{self.number}"

    def run(self, text: str) -> None:
        job = self.api("PUT", "/v1/jobs/parse", {"JobHCL": text}).json()
        if job:
            self.api("PUT", "/v1/jobs", {"Job": job, "Submission": {"Source": text, "Format": "hcl2"}})

    def alloc(self) -> str:
        listed = self.api("GET", "/v1/job/web/allocations").json() or []
        running = [a["ID"] for a in listed if a["ClientStatus"] == "running"]
        return str(self.rng.choice(running)) if running else "0" * 36

    def abandon(self, port: int, path: str, headers: str = "", host: str = "localhost") -> None:
        """Sends a request and disconnects without reading the response, half of the time with a reset."""
        try:
            link = socket.create_connection(("127.0.0.1", port), 10)
            link.sendall(f"GET {path} HTTP/1.1\r\nHost: {host}\r\nX-Nomad-Token: {ROOT_TOKEN}\r\n"
                         f"X-Consul-Token: {ROOT_TOKEN}\r\n{headers}\r\n".encode())
        except OSError as error:
            self.odd[f"{self.doing}: {error}"] += 1
            return
        if self.rng.random() < 0.5:
            link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.held.append((time.monotonic() + self.rng.choice([0, 0.05, 1, 4]), link))

    def let_go(self, everything: bool = False) -> None:
        while self.held and (everything or len(self.held) > 40 or min(t for t, _ in self.held) < time.monotonic()):
            self.held.sort(key=lambda pair: pair[0])
            self.held.pop(0)[1].close()

    def somewhere(self) -> int:
        return self.rng.choice(self.agents).http

    def op_batch(self) -> None:
        self.run(batch(self.fresh("once"), "", task("t", self.rng.choice(["echo hello", "echo no >&2; exit 3"]))))

    def op_mock(self) -> None:
        self.run(batch(self.fresh("mock"), "", f'task "t" {{\n driver = "mock_driver"\n config {{ run_for = "10ms" }}\n {SMALL}}}\n'))

    def op_isolated(self) -> None:
        self.run(batch(self.fresh("exec"), "", f'task "t" {{\n driver = "exec"\n config {{ command = "/bin/true" }}\n {SMALL}}}\n'))

    def op_update(self) -> None:
        self.run(web("web", self.rng.randrange(10**9)))

    def op_service(self) -> None:
        listed = self.api("GET", "/v1/jobs?prefix=site-").json() or []
        for job in listed:
            if not job["Stop"]:
                self.api("DELETE", f"/v1/job/{job['ID']}?purge={self.rng.choice(['true', 'false'])}")
        self.run(web(self.fresh("site"), 0))

    def op_blocked(self) -> None:
        name = self.fresh("blocked")
        self.run(batch(name, f'constraint {{\n attribute = "${{meta.{name}}}"\n value = "{name}"\n}}', task("t", "true")))
        self.api("DELETE", f"/v1/job/{name}?purge={self.rng.choice(['true', 'false'])}")

    def op_dispatch(self) -> None:
        self.api("PUT", f"/v1/job/param/dispatch?idempotency_token={self.fresh('i')}",
                 {"Payload": base64.b64encode(b"x" * 2000).decode()})

    def op_periodic(self) -> None:
        self.api("PUT", "/v1/job/cron/periodic/force")

    def op_workflow(self) -> None:
        self.api("PUT", "/v1/job/flow/dispatch", {})

    def op_variable(self) -> None:
        name = self.fresh("v")
        self.api("PUT", f"/v1/var/soak/{name}", {"Items": {"k": name * 20}})
        self.api("DELETE", f"/v1/var/soak/{name}")
        self.api("PUT", "/v1/var/nomad/jobs", {"Items": {"k": name}})

    def op_lock(self) -> None:
        path = f"/v1/var/locks/{self.fresh('l')}"
        lock = self.api("PUT", path + "?lock-acquire", {"Items": {"k": "v"}, "Lock": {"TTL": "10s", "LockDelay": "1s"}}).json()
        if lock:
            self.api("PUT", path + "?lock-renew", {"Lock": lock["Lock"]})
            self.api("PUT", path + "?lock-release", {"Lock": lock["Lock"]})
        self.api("DELETE", path)

    def op_token(self) -> None:
        name = self.fresh("p")
        self.api("PUT", f"/v1/acl/policy/{name}", {"Name": name, "Rules": f'namespace "*" {{ policy = "read" }} # {name}'})
        token = self.api("PUT", "/v1/acl/token", {"Type": "client", "Policies": [name], "ExpirationTTL": "5s"}).json()
        if token:
            call(self.somewhere(), "GET", "/v1/jobs", headers={"X-Nomad-Token": token["SecretID"]})
            call(self.node.http, "GET", "/v1/client/stats", headers={"X-Nomad-Token": token["SecretID"]})
        self.api("DELETE", f"/v1/acl/policy/{name}")

    def op_namespace(self) -> None:
        name = self.fresh("ns")
        self.api("PUT", "/v1/namespace", {"Name": name})
        self.api("DELETE", f"/v1/namespace/{name}")

    def op_consul(self) -> None:
        name = self.fresh("c")
        session = self.api("PUT", "/v1/session/create", {"TTL": "10s", "Behavior": "delete", "LockDelay": "1s"}, True).json()
        if session:
            self.api("PUT", f"/v1/kv/held/{name}?acquire={session['ID']}", b"v", True)
            if self.rng.random() < 0.5:
                self.api("PUT", f"/v1/session/destroy/{session['ID']}", None, True)
        self.api("PUT", "/v1/kv/k/0", name.encode(), True)
        self.api("GET", "/v1/health/service/web?passing", None, True)

    def op_register(self) -> None:
        name = self.fresh("own")
        self.api("PUT", "/v1/agent/service/register", {"Name": name, "Port": 9, "Check": {"TTL": "10s"}}, True)
        self.api("PUT", f"/v1/agent/check/pass/service:{name}", None, True)
        self.api("PUT", f"/v1/agent/service/deregister/{name}", None, True)

    def op_dns(self) -> None:
        name = self.rng.choice(["web", self.fresh("no")])
        labels = b"".join(bytes([len(p)]) + p.encode() for p in (name, "service", "consul"))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
            link.sendto(struct.pack(">6H", 1, 256, 1, 0, 0, 0) + labels + b"\0\0\x21\0\1",
                        ("127.0.0.1", self.rng.choice(self.agents).consul + 1))

    def op_events(self) -> None:
        self.abandon(self.somewhere(), self.rng.choice(["/v1/event/stream?namespace=*", "/v1/agent/monitor"]))

    def op_blocking(self) -> None:
        agent, name = self.rng.choice(self.agents), self.fresh("w")
        path = self.rng.choice([f"/v1/job/{name}", f"/v1/var/{name}", f"/v1/service/{name}", "/v1/namespaces", "/v1/overview"])
        self.abandon(agent.http, f"{path}?index=999999999&wait=5m")
        index = call(agent.consul, "GET", f"/v1/kv/{name}", headers={"X-Consul-Token": ROOT_TOKEN}).headers.get("x-consul-index", "1")
        self.abandon(agent.consul, f"/v1/kv/{name}?index={index}&wait=5m")

    def op_logs(self) -> None:
        self.abandon(self.somewhere(), self.rng.choice([
            f"/v1/client/fs/logs/{self.alloc()}?task=t&type=stdout&follow=true",
            f"/v1/client/fs/stream/{self.alloc()}?path=t/local/index.html", "/v1/job/web/logs?follow=true"]))

    def op_exec(self) -> None:
        command = quote(json.dumps(self.rng.choice([["/bin/echo", "hi"], ["/bin/cat"], ["/bin/sleep", "1000"]])))
        self.abandon(self.somewhere(),
                     f"/v1/client/allocation/{self.alloc()}/exec?task=t&tty={self.rng.choice(['true', 'false'])}&command={command}",
                     "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                     "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n")

    def op_proxy(self) -> None:
        answer = call(PROXY, "GET", "/", headers={"Host": "web.test"})
        if not answer.ok:
            self.odd[f"proxy: {answer.status} {answer.text(70)}"] += 1
        self.abandon(PROXY, "/", host=self.rng.choice(["web.test", self.fresh("h") + ".test"]))

    def op_read(self) -> None:
        self.api("GET", self.rng.choice([
            "/v1/overview", "/v1/verdicts", "/v1/jobs/statuses?counts=true", "/v1/jobs/runs?per_page=20", "/v1/job/web/explain",
            "/v1/job/web/stats", "/v1/usage", "/v1/metrics?format=prometheus", "/v1/kept-logs?job=param",
            "/v1/allocations?filter=" + quote(f'JobID matches "{self.fresh("f")}"')]))

    def op_restart(self) -> None:
        self.api("PUT", f"/v1/client/allocation/{self.alloc()}/restart", {})

    def op_leader(self) -> None:
        self.api("PUT", "/v1/operator/raft/transfer-leadership?id=any")

    def op_reload(self) -> None:
        process = self.rng.choice(self.agents).process
        assert process is not None
        process.send_signal(signal.SIGHUP)

    def op_snapshot(self) -> None:
        self.abandon(self.somewhere(), "/v1/operator/snapshot")

    WEIGHTS = {"batch": 3, "mock": 3, "isolated": 0.3, "update": 0.5, "service": 0.5, "blocked": 3, "dispatch": 3,
               "periodic": 0.5, "workflow": 1, "variable": 8, "lock": 5, "token": 6, "namespace": 2, "consul": 6,
               "register": 4, "dns": 5, "events": 8, "blocking": 10, "logs": 8, "exec": 4, "proxy": 10, "read": 8,
               "restart": 0.3, "leader": 0.25, "reload": 0.4, "snapshot": 0.3}

    def start(self) -> None:
        threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", SINK), Sink).serve_forever, daemon=True).start()
        for agent in self.agents:
            agent.start()
        first = self.servers[0].http
        assert until(lambda: call(first, "PUT", "/v1/acl/bootstrap", {"BootstrapSecret": ROOT_TOKEN}).ok, 400), self.servers[0].log_tail()
        assert until(lambda: b'"ready"' in call(first, "GET", "/v1/nodes").body, 400), self.node.log_tail()
        self.op_variable()
        self.op_update()
        self.run(batch("param", "parameterized {}", task("t", "cat local/in", 'dispatch_payload { file = "in" }')))
        self.run(batch("cron", 'periodic { crons = ["* * * * *"] }', task("t", "test $(($(date +%s) / 60 % 2)) = 0")))
        self.run('job "flow" {\n type = "batch"\n in_order = true\n parameterized {}\n'
                 + task("list", "echo 'n=[1,2]' >> $NOMAD_VALUES; echo x > $NOMAD_ALLOC_DIR/f", 'output = ["alloc/f"]')
                 + task("load", "echo r=$NOMAD_EACH >> $NOMAD_VALUES", 'each = "${from.list.n}"') + "}")

    def leader(self) -> Agent:
        def find() -> list[Agent]:
            return [one for one in self.servers if one.alive and call(one.http, "GET", "/v1/status/leader").json() == f"127.0.0.1:{one.http + 1}"]
        found: list[Agent] = []
        if not until(lambda: found.extend(find()) or found, 60):
            raise Fault("no server is the leader")
        return found[0]

    def restore_compact_restart(self) -> None:
        """A follower misses a restore and a compaction, and must catch up from the leader's snapshot."""
        leader = self.leader()
        follower = next(one for one in self.servers if one is not leader)
        saved = call(leader.http, "GET", "/v1/operator/snapshot")
        restore(leader, saved)
        follower.stop(signal.SIGKILL)
        compact_log(leader)
        follower.start()

        def jobs(server: Agent) -> list[tuple[str, int]]:
            return [(job["ID"], job["JobModifyIndex"]) for job in call(server.http, "GET", "/v1/jobs?stale").json() or []]
        if not until(lambda: jobs(follower) == jobs(leader) != [], 60):
            raise Fault(f"{follower.name} does not catch up: {follower.log_tail()}")

    def retired_objects(self) -> list[float]:
        """Writes, and returns how many replaced objects each server cannot free yet."""
        leader, index = self.leader(), 0
        for number in range(RETENTION_WRITES):
            answer = call(leader.http, "PUT", "/v1/namespace/retention", {"Name": "retention", "Description": str(number)})
            index = max(index, int(answer.headers.get("x-nomad-index", 0)))
        if not until(lambda: all(one.gauge("nomad.state.snapshotIndex") >= index for one in self.servers), 60):
            raise Fault(f"not every server has applied index {index}")
        return [one.gauge("nomad.state.retired_objects") for one in self.servers]

    def check_retention(self) -> None:
        """A snapshot that is never released keeps at least two objects of every later write."""
        before = self.retired_objects()
        if not all(before):
            raise Fault(f"a server reports no retired objects: {before}")
        growing = set(range(len(self.servers)))
        for _ in range(5):
            after = self.retired_objects()
            growing = {n for n in growing if after[n] >= before[n] + RETENTION_WRITES}
            if not growing:
                return
            before = after
        raise Fault(f"{[self.servers[n].name for n in growing]} keep an old snapshot: {before} retired objects")

    def sample(self) -> None:
        row: dict[str, Any] = {"t": round(time.monotonic() - self.began), "ops": sum(self.done.values())}
        names = {a.process.pid: a.name for a in self.agents if a.process}
        pids = [int(p) for p in os.listdir("/proc") if p.isdigit()]
        for pid in pids:
            try:
                word = Path(f"/proc/{pid}/cmdline").read_text().split("\0")[0]
                name = names.get(pid) or next((w for w in ("supervisor", "guardian") if w in word), "")
                if not name:
                    continue
                status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
                stat = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
                row[f"{name}.rss_kb"] = int(status["RssAnon"].split()[0])
                row[f"{name}.threads"] = int(status["Threads"])
                row[f"{name}.files"] = len(os.listdir(f"/proc/{pid}/fd"))
                row[f"{name}.cpu_s"] = (int(stat[11]) + int(stat[12])) / 100
            except (OSError, KeyError):
                continue
        for agent in self.agents:
            size = count = 0
            for folder, folders, files in os.walk(agent.data):
                folders[:] = [f for f in folders if not os.path.ismount(f"{folder}/{f}")]
                for file in [*files, *folders]:
                    with contextlib.suppress(OSError):
                        size += os.lstat(f"{folder}/{file}").st_blocks // 2
                    count += 1
            row[f"{agent.name}.disk_kb"], row[f"{agent.name}.entries"] = size, count
            metrics = call(agent.http, "GET", "/v1/metrics?format=prometheus").body
            row[f"{agent.name}.series"] = metrics.count(b"\n")
        row["all.processes"] = len(pids)
        row["all.mounts"] = len(Path("/proc/mounts").read_text().splitlines())
        tops = [*Path("/sys/fs/cgroup").glob(f"*/{self.cgroup}"), Path("/sys/fs/cgroup") / self.cgroup]
        row["all.cgroups"] = sum(1 for top in tops for _ in os.walk(top))
        for noun in ("jobs", "allocations", "evaluations", "deployments", "vars", "acl/tokens", "runs", "services/instances"):
            answer = call(self.servers[0].http, "GET", f"/v1/{noun}?namespace=*")
            row[f"state.{noun}"] = len(answer.json() or [])
        self.samples.append(row)
        with (self.work / "samples.jsonl").open("a") as out:
            out.write(json.dumps(row) + "\n")
        (self.work / "counts.json").write_text(json.dumps({"done": self.done, "odd": self.odd}, indent=1))

    def growing(self) -> list[str]:
        """Finds the measurements that rose in every quarter of the run, with their growth in the second half."""
        rows, found = self.samples, []
        if len(rows) < 8:
            return []
        quarters = [rows[len(rows) * n // 4: len(rows) * (n + 1) // 4] for n in range(4)]
        for key in rows[-1]:
            if "." not in key or key.endswith("cpu_s"):
                continue
            lows = [min(row.get(key, 0) for row in quarter) for quarter in quarters]
            ops = quarters[3][0]["ops"] - quarters[1][0]["ops"]
            if lows[0] < lows[1] < lows[2] < lows[3] and lows[3] > 1.2 * lows[1] and ops:
                print(f"grows: {key} {lows}, {(lows[3] - lows[1]) * 1000 / ops:.1f} for 1000 operations")
                found.append(key)
        return found

    def finish(self) -> None:
        self.doing = "finish"
        self.let_go(True)
        for job in self.api("GET", "/v1/jobs").json() or []:
            self.api("DELETE", f"/v1/job/{quote(job['ID'], safe='')}?purge=true")
        until(lambda: b'"ClientStatus":"running"' not in self.api("GET", "/v1/allocations").body, 60)
        self.api("PUT", "/v1/system/gc")
        call(self.node.http, "PUT", "/v1/client/gc")
        self.check_retention()
        self.sample()
        print("emptied:", json.dumps(self.samples.pop()))


def churn(soak: Soak, args: argparse.Namespace) -> None:
    weights = {k: v for k, v in Soak.WEIGHTS.items() if not args.only or k in args.only.split(",")}
    end, next_sample = time.monotonic() + args.seconds, 0.0
    while time.monotonic() < end and all(a.alive for a in soak.agents) and not (soak.work / "stop").exists():
        began = time.monotonic()
        if began >= next_sample:
            soak.sample()
            next_sample = began + args.every
        soak.doing = soak.rng.choices(list(weights), list(weights.values()))[0]
        operation: Callable[[], None] = getattr(soak, "op_" + soak.doing)
        operation()
        soak.done[soak.doing] += 1
        soak.let_go()
        time.sleep(max(0, began + 1 / args.rate - time.monotonic()))


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--bin", required=True, type=os.path.abspath)
    parser.add_argument("--seconds", type=float, default=600)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rate", type=float, default=4, help="operations a second")
    parser.add_argument("--every", type=float, default=30, help="seconds between samples")
    parser.add_argument("--only", default="")
    parser.add_argument("--work", type=Path, default=Path(f"/tmp/nl-soak-{os.getpid()}"))
    args = parser.parse_args()
    work = Path(os.environ.get(INSIDE, args.work.absolute()))
    isolate(work)
    soak = Soak(args.bin, work, args.seed)
    faults = []
    try:
        soak.start()
        soak.restore_compact_restart()
        churn(soak, args)
        if all(a.alive for a in soak.agents):
            soak.finish()
    except Fault as fault:
        faults.append(str(fault))
    faults += [f"{a.name} ended: {a.log_tail()}" for a in soak.agents if not a.alive]
    faults += [f"{a.name} logged: {line}" for a in soak.agents if (line := a.contained_failure())]
    for agent in reversed([a for a in soak.agents if a.alive]):
        code = agent.stop()
        if code not in (0, 1):
            faults.append(f"{agent.name} stops with {code}: {agent.log_tail()}")
    remove_cgroups(soak.cgroup)
    print("done:", dict(soak.done))
    for what, count in soak.odd.most_common(25):
        print(f"refused {count} times: {what}")
    grown = soak.growing()
    faults += [f"{key} grows" for key in grown if key.endswith(("files", "threads", "mounts", "cgroups", "processes"))]
    print(f"{'FAIL: ' + '; '.join(faults) if faults else 'PASS'} ({sum(soak.done.values())} operations; "
          f"still growing: {', '.join(grown) or 'nothing'}; samples in {work})")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
