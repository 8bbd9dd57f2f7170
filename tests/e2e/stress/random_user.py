"""usage: random_user.py --bin PROGRAM [--seconds 600] [--seed 1] [--steps 400] [--odd 0.35] [--work FOLDER]

A user who does valid-looking things in odd orders to a durable server and two nodes that have only the
mock driver, in private namespaces with loopback only and a read-only file system (needs root, unshare, ip).
Every few steps it reads everything; now and then it saves and restores snapshots, and restarts or kills agents.
Each round of --steps begins with an empty cluster and ends with a restore, a log compaction and a restart.
A crash, a failed assertion, a hang, a response that is not JSON, or a state that differs after a restart is a
fault; FOLDER/fault-N keeps the logs, the requests and, with gdb, the stack. A seed repeats the choices, not the timing.
FOLDER/answers.txt counts the kinds of 5xx answers, of which Nomad's API has many. The last line is the verdict.
"""

import argparse
import copy
import json
import os
import random
import re
import resource
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import quote

from random_jobs import GROUPS, JOBS, NOTHING, NUMBERS, SECOND, SPACES, TASKS, TEXTS, TIMES, Json, Maker
from sandbox import INSIDE, NO_CLOUD, ROOT_TOKEN, SLOWDOWN, Agent, Answer, Fault, call, compact_log, isolate, remove_cgroups, restore, until

SERVER = """
acl {
  enabled = true
  token_min_expiration_ttl = "1s"
}
autoscaler { enabled = true }
notify "nobody" {
  type = "webhook"
  url = "http://127.0.0.1:9/"
}
server {
  enabled = true
  bootstrap_expect = 1
  min_heartbeat_ttl = "2s"
  heartbeat_grace = "2s"
  failover_heartbeat_ttl = "5s"
  job_tracked_versions = TRACKED
  job_max_count = 200
  job_gc_interval = "5s"
  eval_gc_threshold = "SHORT"
  batch_eval_gc_threshold = "SHORT"
  deployment_gc_threshold = "SHORT"
}
"""
NODE = f"""
datacenter = "DC"
acl {{ enabled = true }}
client {{
  enabled = true
  servers = ["127.0.0.1:5147"]
  network_interface = "lo"
  cpu_total_compute = 2000
  memory_total_mb = 2000
  node_max_allocs = 40
  cgroup_parent = "CGROUP"
  disable_remote_exec = true
  options = {{
    {NO_CLOUD}
    "driver.allowlist" = "mock_driver"
  }}
}}
"""
OVERALL = ["overview", "verdicts?children=true", "jobs/statuses?counts=true&sort=verdict", "jobs/statuses?include_children=true", "jobs/runs?failed=true",
           "jobs/runs?latest=true", "runs?steps=true", "usage", "nodes?usage=true", "nodes/usage?by=pool", "services", "services/instances",
           "services/publishing", "metrics", "scaling/policies", "volumes?type=host", "volumes?type=csi", "volumes/claims", "plugins?type=csi",
           "quota-usages", "operator/rebalance/plan", "operator/rebalance", "operator/notifications", "vars", "acl/tokens", "kept-logs?job=a",
           "volume/backup/v", "allocations?resources=true&sort=job"]
OF_JOB = ["", "/explain", "/verdict", "/summary", "/runs?steps=true", "/run", "/run?version=0", "/versions?diffs=true", "/scale", "/allocations?all=true",
          "/deployment", "/restart", "/services", "/actions", "/outputs", "/regions", "/submission?version=0", "/evaluations"]
CONSUL = ["catalog/services", "catalog/nodes", "health/service/s", "health/state/any", "kv/?recurse", "session/list", "catalog/service/s2", "kv/?keys&separator=/"]
LASTING = ["namespaces", "node/pools", "quotas", "acl/policies", "acl/roles", "sentinel/policies", "operator/scheduler/configuration",
           "acl/binding-rules", "acl/auth-methods", "operator/rebalance/configuration"]
# Excluded routes: they contact other hosts, shut down the cluster or stream forever.
NEVER = re.compile(r"agent/(join|servers|force-leave|monitor|pprof|reload|schedulers/config|keyring)|operator/(raft|snapshot|publishing|store)|"
                   r"event/stream|fs/stream|/exec$|/action$|/logs|cluster/|network/enable|acl/(oidc|login|auth-method)|^/(?!v1)")


class Round:
    def __init__(self, program: str, work: Path, seed: int, odd: float, answers: Counter[str]) -> None:
        self.work, self.rng, self.oddness, self.answers = work, random.Random(seed), odd, answers
        self.program = program
        work.mkdir()
        server = SERVER.replace("TRACKED", self.rng.choice("126")).replace("SHORT", self.rng.choice(["1s", "1h"]))
        self.server = Agent([program], work, "server", 1, server)
        self.cgroup = f"random-{work.parent.name}.slice"
        self.nodes = [Agent([program], work, f"node{n}", n + 1, NODE.replace("DC", f"dc{n}").replace("CGROUP", self.cgroup)) for n in (1, 2)]
        self.away: set[str] = set()
        self.journal = (work / "requests.jsonl").open("w", buffering=1)
        self.seen: dict[str, list[Json]] = {}
        self.snapshots: list[Answer] = []
        self.requests = 0
        self.description: Json = {}
        self.make = Maker(self.rng, {})
        self.one, self.chance = self.make.one, self.make.chance

    def note(self, **what: Any) -> None:
        self.journal.write(json.dumps({"at": time.strftime("%T"), **what}) + "\n")

    def check_alive(self) -> None:
        for agent in [self.server, *self.nodes]:
            if agent.name not in self.away and not agent.alive:
                assert agent.process is not None
                raise Fault(f"{agent.name} ended with {agent.process.returncode}: {agent.log_tail(2)[-300:]}")

    def api(self, method: str, path: str, body: Any = None, consul: bool = False, headers: dict[str, str] | None = None) -> Answer:
        port = self.server.consul if consul else self.server.http
        answer = call(port, method, "/v1/" + path, body, 60, {"X-Consul-Token": ROOT_TOKEN, **(headers or {})})
        self.requests += 1
        if method != "GET" or answer.status <= 0:
            self.note(method=method, path=path, consul=consul, status=answer.status, answer=answer.text(200),
                      body=f"{len(body)} bytes" if isinstance(body, bytes) else body)
        if answer.status == -1:
            raise Fault(f"no answer in 60 s to {method} {path[:100]}")
        if answer.status == 0:
            time.sleep(1)
            until(lambda: not self.server.alive, 10)
            self.check_alive()
        if answer.status >= 500 or answer.status == 0:
            self.answers[f"{answer.status} {method} " + re.sub(r'"[^"]*"|[0-9a-f-]{36}|\d+', "_", answer.text(140))] += 1
        elif answer.ok and answer.body and "json" in answer.headers.get("content-type", ""):
            try:
                json.loads(answer.body.decode(), parse_constant=int)
            except ValueError as error:
                raise Fault(f"the response to {method} {path[:100]} is not JSON: {error}") from None
        if method != "GET":
            self.answers["(writes taken)" if answer.ok else "(writes refused)"] += 1
        return answer

    def put(self, path: str, body: Json, noun: str = "") -> Answer:
        if self.chance(self.oddness):
            self.make.mutate(body, noun, self.one(1, 1, 2, 3))
        return self.api("PUT", path, body)

    def pick(self, noun: str) -> Json:
        rows = self.seen.get(noun) or []
        return self.rng.choice(rows) if rows and self.chance(0.97) else {"ID": NOTHING, "Namespace": "default", "JobID": "a"}

    def id(self, noun: str) -> str:
        return str(self.pick(noun)["ID"])

    def at_job(self, tail: str = "", row: Json | None = None) -> tuple[str, str]:
        row = row or self.pick("jobs")
        return row["ID"], f"job/{quote(row['ID'], safe='')}{tail}{'&' if '?' in tail else '?'}namespace={quote(row['Namespace'])}"

    def small(self) -> int:
        return int(self.one(*NUMBERS) if self.chance(self.oddness / 2) else self.one(0, 0, 1, 1, 2, 3))

    def do_register(self) -> None:
        name, space = self.one(*JOBS[:4], *JOBS), self.one(*SPACES)
        job = self.make.job(name, space, next((j for j in self.seen.get("jobs", []) if (j["ID"], j["Namespace"]) == (name, space)), None))
        if self.chance(self.oddness):
            self.make.mutate(job, "Job", self.one(1, 1, 2, 3))
        self.submit(job)

    def submit(self, job: Json) -> None:
        body: Json = {"Job": job}
        self.make.some(body, 0.15, PreserveCounts=True)
        self.make.some(body, 0.1, PreserveResources=True)
        self.make.some(body, 0.2, Resume=True)
        self.make.some(body, 0.2, Submission={"Source": "x", "Format": "hcl2"})
        if self.chance(0.25):
            self.api("PUT", f"job/{quote(str(job.get('ID')), safe='')}/plan", {"Job": job, "Diff": True})
        if self.chance(0.05):
            self.api("PUT", "jobs/batch", {"Jobs": [body, {"Job": self.make.job(self.one(*JOBS), job.get("Namespace") or "default")}]})
        else:
            self.api("PUT", "jobs", body)

    def do_edit(self) -> None:
        """Reads a job or child job, modifies it and submits it again."""
        job = self.api("GET", self.at_job()[1]).json()
        if not job or not job.get("TaskGroups"):
            return
        group, other = self.rng.choice(job["TaskGroups"]), self.make.job(job["ID"], job["Namespace"], job)
        way = self.rng.randrange(11)
        if way == 0:
            group["Count"] = self.small()
        elif way == 1:
            group["Name"] = self.one(*GROUPS)
        elif way == 2:
            job["TaskGroups"].remove(group)
        elif way == 3:
            job["TaskGroups"].append({**copy.deepcopy(group), "Name": self.one(*GROUPS)})
        elif way == 4:
            job["ID"] = self.one(*JOBS)
        elif way == 5:
            key = self.one("Periodic", "ParameterizedJob", "NodePool", "After", "Priority")
            job[key] = other.get(key)
        elif way == 6:
            key = self.one("Networks", "Services", "Update", "Tasks", "Volumes", "After", "Each", "Type", "Disconnect", "Scaling", "Constraints")
            group[key] = other["TaskGroups"][0].get(key)
        elif way == 7:
            self.make.mutate(job, "Job", 1)
        elif way == 8:
            job["TaskGroups"].reverse()
        else:
            group["Tasks"][0]["Env"] = {"A": str(self.rng.random())}
        job["Stop"], job["Payload"] = self.chance(0.05), None
        self.submit(job)

    def do_stop(self) -> None:
        self.api("DELETE", self.at_job(f"?purge={self.one('true', 'false')}&no_shutdown_delay={self.one('true', 'false')}")[1])

    def do_launch(self) -> None:
        rows = [j for j in self.seen.get("jobs", []) if j.get("Periodic") or j.get("ParameterizedJob")]
        row = self.rng.choice(rows) if rows else self.pick("jobs")
        if row.get("ParameterizedJob") and self.chance(0.9):
            name, path = self.at_job("/dispatch" + self.one("", "", "?idempotency_token=x"), row)
            self.put(path, {"JobID": name, "Meta": {"k": "1"}, "Payload": self.one("", "eA=="), "IdPrefixTemplate": "", "Priority": 0})
        elif self.chance(0.7):
            self.api("PUT", self.at_job("/periodic/force", row)[1])
        else:
            span = self.one(["2026-03-01", "2026-03-03"], ["2026-03-01T00:00:00Z", "2026-03-01T00:00:07Z"], self.rng.sample(TIMES, 2))
            self.api("PUT", self.at_job("/backfill", row)[1], {"From": span[0], "To": span[1], "MaxParallel": self.small(), "DryRun": span[0] in TIMES})

    def do_job(self) -> None:
        name, path = self.at_job("/@")
        steps = self.rng.sample(GROUPS, self.one(0, 0, 1, 2))
        choices: list[tuple[str, Json]] = [
            ("revert", {"JobVersion": self.small()}), ("stable", {"JobVersion": self.small(), "Stable": self.chance(0.7)}),
            ("scale", {"Count": self.small(), "Target": {"Group": self.one(*GROUPS)}}), ("evaluate", {"EvalOptions": {"ForceReschedule": self.chance(0.7)}}),
            ("restart", {}), ("run/again", {"Steps": steps, "All": not steps and self.chance(0.5), "Only": bool(steps) and self.chance(0.5)}),
            ("run/again", {"All": True}), ("run/cancel", {}), ("run/pause", {"End": self.chance(0.6)}),
            (f"versions/{self.one('x', 'y')}/tag", {"Version": self.small()})]
        tail, body = self.rng.choice(choices)
        method = "DELETE" if tail.endswith(("tag", "restart")) and self.chance(0.3) else "PUT"
        body = {"JobID": name, **body} if tail in ("revert", "stable", "evaluate") else body
        self.api(method, path.replace("/@", "/" + tail), self.make.mutate(body, "", int(self.chance(self.oddness / 2))))

    def do_alloc(self) -> None:
        alloc = self.pick("allocations")
        path, body = self.one(
            ("allocation/@/stop?reschedule=" + self.one("true", "false"), {}), ("client/allocation/@/restart?", {"AllTasks": self.chance(0.5)}),
            ("client/allocation/@/signal?", {"Signal": "SIGHUP", "Task": self.one("", *TASKS)}), ("client/allocation/@/gc?", {}),
            ("client/allocation/@/pause?", {"Task": self.one(*TASKS), "ScheduleState": self.one("pause", "run", "scheduled")}), ("client/allocation/@/keep?", {}))
        self.put(path.replace("@", alloc["ID"]) + "&namespace=" + quote(alloc["Namespace"]), body)

    def do_deployment(self) -> None:
        active = [d for d in self.seen.get("deployments", []) if d["Status"] in ("running", "paused", "pending")]
        row = self.rng.choice(active) if active and self.chance(0.8) else self.pick("deployments")
        own = [a["ID"] for a in self.seen.get("allocations", []) if a["JobID"] == row["JobID"]] or [NOTHING]
        verb, body = self.one(("fail", {}), ("pause", {"Pause": self.chance(0.5)}), ("promote", {"All": True}), ("promote", {"Groups": [self.one(*GROUPS)]}),
                              ("unblock", {}), ("allocation-health", {self.one("HealthyAllocationIDs", "UnhealthyAllocationIDs"): self.rng.choices(own, k=2)}))
        self.put(f"deployment/{verb}/{row['ID']}?namespace={quote(row['Namespace'])}", {"DeploymentID": row["ID"], **body})

    def do_node(self) -> None:
        node, way = self.id("nodes"), self.rng.randrange(12)
        if way < 2:
            self.put(f"node/{node}/drain", {"NodeID": node, "DrainSpec": {"Deadline": self.one(-1, 0, SECOND, 3600 * SECOND), "IgnoreSystemJobs": self.chance(0.5)}})
        elif way < 8:
            for row in self.seen.get("nodes", []):
                if row["Drain"] or row["SchedulingEligibility"] != "eligible":
                    self.api("PUT", f"node/{row['ID']}/drain", {"NodeID": row["ID"], "DrainSpec": None, "MarkEligible": True})
        elif way == 8:
            self.api("PUT", f"node/{node}/eligibility", {"NodeID": node, "Eligibility": "ineligible"})
        elif way == 9:
            self.api("PUT", f"node/{node}/{self.one('purge', 'evaluate')}")
        else:
            self.api("PUT", f"client/metadata?node_id={node}", {"Meta": {"k": self.one("1", "2", None, self.one(*TEXTS))}})

    def do_collect(self) -> None:
        self.api("PUT", self.one("system/gc", "system/gc", "system/gc", "system/reconcile/summaries", "client/gc?node_id=" + self.id("nodes")))

    def do_scheduler(self) -> None:
        pause = self.chance(0.3)
        config = {"SchedulerAlgorithm": self.one("binpack", "spread"), "MemoryOversubscriptionEnabled": self.chance(0.5), "PauseEvalBroker": pause,
                  "PreemptionConfig": {k + "SchedulerEnabled": self.chance(0.7) for k in ("System", "SysBatch", "Batch", "Service")}}
        self.api("PUT", "operator/scheduler/configuration", config)
        if pause:
            for _ in range(self.one(0, 2, 5)):
                self.one(self.do_register, self.do_edit, self.do_stop, self.do_launch, self.do_collect, self.do_job)()
            self.api("DELETE", "evaluations", self.one({"EvalIDs": [self.id("evaluations")]}, {"Filter": 'Status != "x"'}, {"Filter": 'Status == "pending"'}))
            self.api("PUT", "operator/scheduler/configuration", {**config, "PauseEvalBroker": False})

    def do_noun(self) -> None:
        limit = {"CPU": self.one(0, -1, 50, 5000), "MemoryMB": self.one(0, 100), "Storage": {"VariablesMB": self.one(0, 1)}}
        nouns: list[tuple[str, str, Json]] = [
            ("namespace/n1", "Namespace", {"Name": "n1", "Quota": self.one("", "q"), "NodePoolConfiguration": {"Default": self.one("default", "p1")}}),
            ("namespace/default", "Namespace", {"Name": "default", "Quota": self.one("", "", "q")}),
            ("quota/q", "QuotaSpec", {"Name": "q", "Limits": [{"Region": "global", "RegionLimit": limit}]}),
            ("node/pool/p1", "NodePool", {"Name": "p1", "SchedulerConfiguration": {"SchedulerAlgorithm": "spread"}}),
            ("acl/policy/p", "ACLPolicy", {"Name": "p", "Rules": 'namespace "*" { policy = "read" }', "JobACL": {"Namespace": "default", "JobID": "a"}}),
            ("acl/role", "ACLRole", {"Name": self.one("r", "r2"), "Policies": [{"Name": "p"}]}),
            ("acl/token", "ACLToken", {"Type": "client", "Policies": ["p"], "Roles": self.one([], [{"Name": "r"}]), "ExpirationTTL": 2 * SECOND}),
            ("sentinel/policy/s", "SentinelPolicy", {"Name": "s", "Scope": "submit-job", "EnforcementLevel": "advisory", "Policy": "main = rule { job.priority < 60 }"}),
            ("operator/rebalance/configuration", "RebalanceConfiguration", {"Enabled": self.chance(0.5), "MovesPerHour": 3600, "MovesAtOnce": 2}),
            ("operator/rebalance", "", {"MaxMoves": self.small()}), ("operator/keyring/rotate?now=true&full=" + self.one("true", "false"), "", {}),
            ("var/nomad/jobs", "", {"Items": {"k": str(self.rng.random())}}),
            ("var/" + self.one("l", "consul/kv/k", "consul/sessions/" + NOTHING) + self.one("", "?lock-acquire"), "",
             {"Items": {self.one("k", "value", "flags", "value_base64"): self.one(*TEXTS)}, **self.one({}, {"Lock": {"TTL": "10s", "LockDelay": "10s"}})})]
        path, noun, body = self.rng.choice(nouns)
        if self.chance(0.25):
            self.api("DELETE", path)
        elif token := (self.put(path, body, noun).json() if path == "acl/token" else self.put(path, body, noun) and None):
            self.api("GET", self.one("acl/rights", "overview", "jobs"), headers={"X-Nomad-Token": token["SecretID"]})

    def do_volume(self) -> None:
        modes = [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]
        way = self.rng.randrange(8)
        if way < 3:
            volume = {"Name": "v", "PluginID": "mkdir", "Namespace": "default", "RequestedCapabilities": modes, **self.one({}, {"ID": self.id("volumes?type=host")})}
            self.api("PUT", "volume/host/create", {"Volume": self.make.mutate(volume, "HostVolume", int(self.chance(self.oddness)))})
        elif way == 3:
            self.api("DELETE", f"volume/host/{self.id('volumes?type=host')}?force={self.one('true', 'false')}")
        elif way == 4:
            volume = {"ID": "v", "Name": "v", "PluginID": "csi", "ExternalID": "x", "RequestedCapabilities": modes}
            self.api("PUT", "volume/csi/v", {"Volumes": [self.make.mutate(volume, "CSIVolume", int(self.chance(self.oddness)))]})
        elif way == 5:
            self.api("DELETE", self.one("volume/csi/v?force=true", "volumes/claim/" + self.id("volumes/claims"), "volume/backup/v/schedule"))
        else:
            self.api("PUT", "operator/store", {"Kind": "volume", "Volume": "store"})
            self.put("volume/" + self.one("backup/v", "backup/v/schedule", "backup/v/verify", "restore/v"),
                     self.one({}, {"Schedule": "*/5 * * * * * *", "Keep": self.small()}, {"Timeout": self.small()}))

    def do_consul(self) -> None:
        session = self.id("sessions")
        method, path, body = self.one(
            ("PUT", "session/create", {"TTL": self.one("", "10s"), "Behavior": self.one("release", "delete"), "LockDelay": self.one("0s", "1s", self.small())}),
            ("PUT", f"session/{self.one('destroy', 'renew')}/{session}", None),
            ("PUT", f"kv/{self.one('k', 'k/', 'k/l', 'k//l')}?{self.one('acquire=' + session, 'release=' + session, f'cas={self.small()}', f'flags={self.small()}')}",
             self.one(b"", b"v", b"\xff")),
            ("DELETE", self.one("kv/k", "kv/?recurse"), None))
        self.api(method, path, body, consul=True)
        self.seen["sessions"] = self.api("GET", "session/list", consul=True).json() or []

    def do_any(self) -> None:
        """Calls a random route from the OpenAPI document, with existing names and unusual parameters."""
        path, operations = self.rng.choice([p for p in self.description["paths"].items() if not NEVER.search(p[0])])
        method, operation = self.rng.choice(list(operations.items()))
        noun = next((n for n in ("allocation", "deployment", "evaluation", "node", "job") if f"/{n}/" in path), "allocation" if "{alloc}" in path else "")
        query = []
        for parameter in operation["parameters"]:
            odd = quote(str(self.one(self.one(*TEXTS), self.one(*NUMBERS), "true")), safe="")
            if parameter["in"] == "path":
                path = path.replace("{" + parameter["name"] + "}", quote(self.id(noun + "s"), safe="") if noun and self.chance(0.9) else odd)
            elif parameter["name"] not in ("index", "wait", "region") and self.chance(0.15):
                query.append(f"{parameter['name']}={odd}")
        schema = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema")
        body = self.make.odd(schema) if schema is not None else self.one(None, {}, [], b"null") if method == "put" else None
        if "volume/host/register" not in path:
            self.api(method.upper(), path[4:] + "?" + "&".join(query), body)

    def do_snapshot(self) -> None:
        if not self.snapshots or self.chance(0.55):
            self.save_snapshot()
        else:
            self.restore_snapshot()

    def save_snapshot(self) -> None:
        saved = self.api("GET", "operator/snapshot")
        self.note(saved=len(self.snapshots), status=saved.status)
        if not saved.ok:
            raise Fault(f"a snapshot was not saved: {saved.status} {saved.text()}")
        self.snapshots.append(saved)

    def restore_snapshot(self) -> None:
        number = self.rng.randrange(len(self.snapshots))
        self.note(restore=number)
        restore(self.server, self.snapshots[number])

    def lasting(self) -> Json:
        return {path: self.api("GET", path).json() for path in LASTING}

    def do_restart(self) -> None:
        before, how = self.lasting(), self.one(signal.SIGTERM, signal.SIGKILL)
        self.note(restart="server", signal=int(how))
        code = self.server.stop(how)
        if code not in (0, 1, -signal.SIGKILL, -signal.SIGTERM):
            raise Fault(f"the server stops with {code}: {self.server.log_tail(2)}")
        self.server.start()
        self.wait_for_server()
        after = self.lasting()
        for key in LASTING:
            if before[key] != after[key]:
                raise Fault(f"{key} is different after a restart: {before[key]!r:.300} and {after[key]!r:.300}")

    def do_node_away(self) -> None:
        node = self.rng.choice([n for n in self.nodes if n.name in self.away] or self.nodes)
        self.note(node=node.name, away=node.name not in self.away)
        if node.name not in self.away:
            self.check_alive()
            code = node.stop(self.one(signal.SIGTERM, signal.SIGKILL))
            self.away.add(node.name)
            if code not in (0, 1, -signal.SIGKILL, -signal.SIGTERM):
                raise Fault(f"{node.name} stops with {code}: {node.log_tail(2)}")
            if self.chance(0.5):
                return
        node.start()
        self.away.remove(node.name)

    def do_wait(self) -> None:
        time.sleep(self.one(0.1, 0.3, 1))

    def look(self, share: float) -> None:
        for noun in ("jobs", "allocations", "evaluations", "deployments", "nodes", "volumes?type=host", "volumes/claims"):
            self.seen[noun] = self.api("GET", f"{noun}{'&' if '?' in noun else '?'}namespace=*").json() or []
        policies = [row["ID"] for row in self.api("GET", "scaling/policies?namespace=*").json() or []]
        if len(policies) != len(set(policies)):
            raise Fault(f"scaling policies share an ID: {policies}")
        paths = [f"{p}{'&' if '?' in p else '?'}namespace=*" for p in OVERALL]
        for row in self.rng.sample(self.seen["jobs"], min(8, len(self.seen["jobs"]))):
            paths += [self.at_job(tail, row)[1] for tail in OF_JOB]
        for noun, tails in (("allocation", ["", "/explain", "/services"]), ("evaluation", ["?related=true", "/explain"]),
                            ("node", ["/explain", "/verdict", "/allocations"]), ("deployment", [""])):
            for row in self.rng.sample(self.seen[noun + "s"], min(6, len(self.seen[noun + "s"]))):
                paths += [f"{noun}/{row['ID']}{tail}" for tail in tails]
        for path in paths:
            if self.chance(share * (3 if re.search("explain|verdict|overview|run", path) else 1)):
                self.api("GET", path)
        for path in CONSUL:
            if self.chance(share):
                self.api("GET", path, consul=True)
        if self.chance(share):
            self.api("PUT", "search/fuzzy?namespace=*", {"Text": self.one("ba", "periodic", "node"), "Context": "all"})

    WEIGHTS = {"register": 18, "edit": 14, "stop": 6, "launch": 10, "job": 14, "alloc": 6, "deployment": 5, "node": 5, "collect": 4, "scheduler": 1.5,
               "noun": 6, "volume": 3, "consul": 2, "any": 8, "snapshot": 1.5, "restart": 0.4, "node_away": 0.8, "wait": 3}

    def wait_for_server(self) -> None:
        if not until(lambda: not self.server.alive or call(self.server.http, "GET", "/v1/jobs").status in (200, 403), 90) or not self.server.alive:
            raise Fault(f"the server does not come up: {self.server.log_tail(2)[-300:]}")

    def play(self, steps: int, end: float) -> None:
        for agent in [self.server, *self.nodes]:
            agent.start()
        self.wait_for_server()
        until(lambda: call(self.server.http, "PUT", "/v1/acl/bootstrap", {"BootstrapSecret": ROOT_TOKEN}).ok, 30)
        until(lambda: self.api("GET", "nodes").body.count(b'"ready"') == 2, 30)
        self.description = self.api("GET", "openapi.json").json()
        self.make.schemas = self.description["components"]["schemas"]
        self.api("PUT", "namespace/n1", {"Name": "n1"})
        self.api("PUT", "node/pool/p1", {"Name": "p1"})
        weights = [w * self.one(0, 0.5, 1, 1, 3) if name != "register" else w for name, w in self.WEIGHTS.items()]
        for step in range(steps):
            if time.monotonic() > end:
                break
            action: Callable[[], None] = getattr(self, "do_" + self.rng.choices(list(self.WEIGHTS), weights)[0])
            action()
            self.answers["(steps)"] += 1
            if step % 4 == 0:
                self.look(0.1)
            self.check_alive()
        self.look(1)
        self.check_rest()
        self.snapshots.clear()
        self.save_snapshot()
        self.restore_snapshot()
        self.compact()
        self.do_restart()
        self.look(0.3)
        self.check_alive()
        for agent in [self.server, *self.nodes]:
            if line := agent.contained_failure():
                raise Fault(f"{agent.name} logged: {line}")

    def compact(self) -> None:
        # Earlier steps may have set something that rejects every job.
        for policy in self.api("GET", "sentinel/policies").json() or []:
            self.api("DELETE", "sentinel/policy/" + quote(policy["Name"], safe=""))
        self.api("PUT", "namespace/default", {"Name": "default"})
        self.api("PUT", "operator/scheduler/configuration", {})
        compact_log(self.server)

    def check_rest(self) -> None:
        """An idle cluster must stop writing and must not keep a thread busy."""
        def busy() -> dict[str, int]:
            return {f"{a.name} {(t / 'comm').read_text().strip()}": sum(map(int, (t / "schedstat").read_text().split()[:2]))
                    for a in [self.server, *self.nodes] if a.alive and a.process for t in Path(f"/proc/{a.process.pid}/task").iterdir()}
        def index() -> int:
            return int(self.api("GET", "agent/self").json()["stats"]["raft"]["applied_index"])
        def completed() -> set[str]:
            return {a["ID"] for a in self.api("GET", "allocations?namespace=*").json() or [] if a["ClientStatus"] == "complete"}
        written, restless, done = 0, ["?"], completed()
        for attempt in range(8):
            if attempt == 4:
                # A backlog of periodic or dispatched runs that keep completing is work, so the cluster is not idle yet.
                if completed() <= done:
                    break
                for job in self.api("GET", "jobs?namespace=*").json() or []:
                    if job["Periodic"] or job["ParentID"]:
                        self.api("DELETE", self.at_job(row=job)[1])
            try:
                first, before = index(), busy()
                time.sleep(3)
                restless = [name for name, ns in busy().items() if ns - before.get(name, ns) > 2.7 * SECOND]
            except OSError:  # A thread has ended meanwhile.
                continue
            written = index() - first
            if written < 150 and not restless:
                return
        raise Fault(f"no rest: {written} entries in 3 s, busy: {restless}")

    def stacks(self) -> None:
        if not shutil.which("gdb"):
            return
        targets = [[self.program, str(core)] for core in self.work.parent.glob("core*")]
        hung = not targets and self.server.alive and self.server.process is not None
        for target in targets or ([["-p", str(self.server.process.pid)]] if hung and self.server.process else []):
            with (self.work / "stack.txt").open("a") as file:
                subprocess.run(["gdb", "-batch", "-ex", "thread apply all bt 15" if hung else "bt 30", *target], stdout=file, stderr=file, timeout=300)
        for core in self.work.parent.glob("core*"):
            core.unlink()

    def end(self) -> None:
        for agent in [self.server, *self.nodes]:
            if agent.alive:
                agent.stop(signal.SIGKILL)
        for pid in [p for p in os.listdir("/proc") if p.isdigit()]:  # Supervisors of this round's nodes.
            try:
                if str(self.work) + "/" in Path(f"/proc/{pid}/cmdline").read_text():
                    os.kill(int(pid), signal.SIGKILL)
            except OSError:
                pass
        for line in reversed(Path("/proc/mounts").read_text().splitlines()):
            if line.split()[1].startswith(str(self.work) + "/"):
                subprocess.run(["umount", "-l", line.split()[1]], check=False)
        remove_cgroups(self.cgroup)


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--bin", required=True, type=os.path.abspath)
    parser.add_argument("--seconds", type=float, default=600)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--steps", type=int, default=400)
    parser.add_argument("--odd", type=float, default=0.35, help="share of requests that get odd values")
    parser.add_argument("--work", type=Path, default=Path(f"/tmp/nl-random-{os.getpid()}"))
    args = parser.parse_args()
    work = Path(os.environ.get(INSIDE, args.work.absolute()))
    isolate(work, read_only=True)
    resource.setrlimit(resource.RLIMIT_CORE, (1 << 30, 1 << 30))
    if SLOWDOWN == 1:  # A sanitizer reserves terabytes of address space.
        resource.setrlimit(resource.RLIMIT_DATA, (6 << 30, 6 << 30))
    answers: Counter[str] = Counter()
    end, seed, faults, requests = time.monotonic() + args.seconds, args.seed, 0, 0
    while time.monotonic() < end and not (work / "stop").exists():
        game = Round(args.bin, work / f"round-{seed}", seed, args.odd, answers)
        fault = None
        try:
            game.play(args.steps, end)
        except Fault as found:
            fault, faults = found, faults + 1
            game.stacks()
        finally:
            game.end()
        if fault:
            game.work.rename(work / f"fault-{seed}")
            print(f"seed {seed}: {fault}")
        else:
            shutil.rmtree(game.work, ignore_errors=True)
        requests, seed = requests + game.requests, seed + 1
        (work / "answers.txt").write_text("".join(f"{n:6} {what}\n" for what, n in sorted(answers.items())))
    print(f"{'FAIL' if faults else 'PASS'}: {faults} faults in {seed - args.seed} rounds, {answers['(steps)']} steps, {requests} requests; see {work}")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
