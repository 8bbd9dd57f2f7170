#!/usr/bin/env python3
"""Applies the same random jobs and operations to nomad-lite and to Nomad, and compares the settled outcomes. Needs root.

Each program has a server and two nodes, in a private network namespace. Outcomes leave out IDs and the choice of a node. A difference must be
explained by a rule in differential_rules.py. When the states of a job differ, it is purged and a new job takes its place.
"""

import argparse
import os
import random
import sys
import time
from pathlib import Path

from differential_jobs import CLUSTER_OPERATIONS, EDITS, new_job, next_operation
from differential_rules import Difference, explain
from sandbox import NO_CLOUD, SLOWDOWN, Fault, call, isolate, remove_cgroups, until
from sandbox import Agent as LiteAgent

# Nomad batches the updates of allocations, deployments and drains for up to a second each.
QUIET_SECONDS = 2.5 * SLOWDOWN
SETTLE_SECONDS = 120 * SLOWDOWN
DRAIN_SECONDS = 8
RESPONSE_KEYS = {"accepted", "plan"}


class Agent(LiteAgent):
    """An agent whose configuration both programs accept."""

    def __init__(self, program, work, name, number, config):
        super().__init__([program], work, name, number, "")
        listeners = self.file.read_text().split("consul_api")[0]
        self.file.write_text(f'{listeners}advertise {{\n http = "127.0.0.1"\n rpc = "127.0.0.1"\n serf = "127.0.0.1"\n}}\n'
                             f"disable_update_check = true\nlimits {{\n http_max_conns_per_client = 0\n}}\n{config}")


class Side:
    """The cluster of one program."""

    def __init__(self, program, work, first_number, cgroup):
        (work / "volume").mkdir(parents=True)
        self.seen = set()
        self.server = Agent(program, work, "server", first_number, "server {\n enabled = true\n bootstrap_expect = 1\n}\n")
        self.nodes = [Agent(program, work, name, first_number + number, (
            f'client {{\n enabled = true\n servers = ["127.0.0.1:{self.server.http + 1}"]\n network_interface = "lo"\n cpu_total_compute = 8000\n'
            f' memory_total_mb = 8000\n cgroup_parent = "{cgroup}"\n meta {{\n tier = "gold"\n}}\n options = {{\n {NO_CLOUD}\n}}\n'
            + (f' host_volume "only-on-a" {{\n path = "{work}/volume"\n}}\n' if name == "a" else "")
            + '}\nplugin "raw_exec" {\n config {\n enabled = true\n}\n}\n')) for number, name in ((1, "a"), (2, "b"))]
        self.server.start()

    def start_nodes(self):
        # Until it has a signing key, Nomad fails evaluations.
        self.wait("a signing key", lambda: (call(self.server.http, "GET", "/.well-known/jwks.json").json() or {}).get("keys"))
        for node in self.nodes:
            node.start()

    def wait(self, what, condition):
        if not until(condition, SETTLE_SECONDS):
            raise Fault(f"waited in vain for {what}; see the logs in {self.server.log.parent}")

    def wait_for_nodes(self):
        self.wait("two ready nodes", lambda: [node["Status"] for node in self.get("nodes") or []] == ["ready", "ready"] and
                  all(node["Drivers"].get("raw_exec", {}).get("Healthy") for node in self.get("nodes")))

    def get(self, path):
        return call(self.server.http, "GET", f"/v1/{path}", headers={"X-Nomad-Token": ""}).json()

    def send(self, path, body, method="PUT"):
        return call(self.server.http, method, f"/v1/{path}", body, headers={"X-Nomad-Token": ""})

    def live(self, job):
        return [a for a in self.get(f"job/{job.name}/allocations") or [] if (a["ClientStatus"], a["DesiredStatus"]) == ("running", "run")]

    def change_cluster(self, operation, tier):
        node = next(node["ID"] for node in self.get("nodes") if node["Name"] == "b")
        if operation == "agent":
            self.nodes[0].stop()
            self.nodes[0].start()
            # The node reaches the servers again once they can relay a request to it.
            other = next(node["ID"] for node in self.get("nodes") if node["Name"] == "a")
            self.wait("the restarted agent", lambda: self.get(f"client/metadata?node_id={other}"))
            return
        response = self.send(*{
            "gc": ("system/gc", {}),
            "drain": (f"node/{node}/drain", {"DrainSpec": {"Deadline": DRAIN_SECONDS * 10**9}}),
            "eligible": (f"node/{node}/eligibility", {"Eligibility": "eligible"}),
            "tier": (f"client/metadata?node_id={node}", {"Meta": {"tier": tier}}, "POST"),
        }[operation])
        if not response.ok:
            raise Fault(f"{operation} failed: {response.text()}")
        if operation == "tier":
            self.wait("the new metadata", lambda: self.get(f"node/{node}")["Meta"]["tier"] == tier)

    def apply(self, job, operation, argument):
        name, out = job.name, {}
        if operation in EDITS:
            parsed = self.send("jobs/parse", {"JobHCL": job.text()}).json()
            plan = self.send(f"job/{name}/plan", {"Job": parsed, "Diff": True}).json() or {}
            updates = (plan.get("Annotations") or {}).get("DesiredTGUpdates") or {}
            out["plan"] = sorted(f"{group}.{kind}={n}" for group, counts in updates.items() for kind, n in counts.items() if n and kind != "Ignore")
            response = self.send("jobs", {"Job": parsed})
        elif operation in ("stop", "purge"):
            response = self.send(f"job/{name}?purge={str(operation == 'purge').lower()}", None, "DELETE")
        else:
            first = min(self.live(job), key=lambda a: (a["Name"], a["JobVersion"], a["NodeName"]), default={}).get("ID")
            if operation in ("alloc_stop", "crash", "restart") and not first:
                return out
            deployment = (self.get(f"job/{name}/deployment") or {}).get("ID")
            response = self.send(*{
                "scale": (f"job/{name}/scale", {"Count": argument, "Target": {"Group": "g"}}),
                "revert": (f"job/{name}/revert", {"JobID": name, "JobVersion": argument}),
                "promote": (f"deployment/promote/{deployment}", {"DeploymentID": deployment, "All": True}),
                "eval": (f"job/{name}/evaluate", {"JobID": name, "EvalOptions": {"ForceReschedule": bool(argument % 2)}}),
                "alloc_stop": (f"allocation/{first}/stop", {}),
                "crash": (f"client/allocation/{first}/signal", {"Signal": "SIGUSR1"}),
                "restart": (f"client/allocation/{first}/restart", {}),
            }[operation])
            if operation == "crash" and response.ok:
                self.wait("the crash", lambda: self.get(f"allocation/{first}")["ClientStatus"] != "running")
        return {**out, "accepted": response.ok}

    def activity(self):
        """Returns a value that changes with the state, or None while work is in progress."""
        allocs, deployments = self.get("allocations"), self.get("deployments")
        running = {d["ID"] for d in deployments if d["Status"] == "running"}
        versions = {(d["JobID"], d["JobVersion"]) for d in deployments if d["ID"] in running}
        for alloc in allocs:
            undecided = (alloc["JobID"], alloc["JobVersion"]) in versions and (alloc.get("DeploymentStatus") or {}).get("Healthy") is None
            restarting = any(task["State"] == "pending" for task in (alloc.get("TaskStates") or {}).values())
            if alloc["ClientStatus"] == "pending" or (alloc["ClientStatus"] == "running" and (alloc["DesiredStatus"] != "run" or undecided or restarting)):
                return None
        if self.get("evaluations?status=pending") or any(node["Drain"] for node in self.get("nodes")):
            return None
        return [(one["ID"], one["ModifyIndex"]) for one in allocs + deployments]

    def outcome(self, job):
        stored, allocs = self.get(f"job/{job.name}") or {}, self.get(f"job/{job.name}/allocations") or []
        created = {alloc["ID"] for alloc in allocs} - self.seen
        self.seen |= created
        deployment = (self.get(f"job/{job.name}/deployment") or {}).get("Status")
        # Only the node of a job that runs on every node does not depend on the scores.
        place = (lambda alloc: "@" + alloc["NodeName"]) if job.on_every_node else (lambda alloc: "")
        return {"status": stored.get("Status"), "version": stored.get("Version"), "created": len(created),
                "wanted": sum(group["Count"] for group in stored.get("TaskGroups") or []),
                "deploying": deployment == "running", "deployment_failed": deployment == "failed",
                "running": sorted(f"{a['TaskGroup']}v{a['JobVersion']}{place(a)}" for a in self.live(job)),
                "services": sorted(service["Tags"] for service in self.get(f"service/{job.name}") or [])}


def settle(sides):
    last, since = None, time.monotonic()

    def is_quiet():
        nonlocal last, since
        now = [side.activity() for side in sides]
        if None in now or now != last:
            last, since = now, time.monotonic()
        time.sleep(0.2)
        return time.monotonic() - since > QUIET_SECONDS
    if not until(is_quiet, SETTLE_SECONDS):
        raise Fault(f"{'nomad-lite' if last[0] is None else 'Nomad'} did not settle")


class Trial:
    def __init__(self, sides, seed, count):
        self.sides, self.rng = sides, random.Random(seed)
        # A stream for each job keeps the other jobs' operations the same when one is replaced.
        self.streams = [random.Random(f"{seed}/{slot}") for slot in range(count)]
        self.jobs = [new_job(stream, f"j{slot}") for slot, stream in enumerate(self.streams)]
        self.tier, self.drained = "gold", False
        self.steps = self.explained = self.unexplained = 0

    def change_cluster(self):
        operation = self.rng.choice(CLUSTER_OPERATIONS)
        if operation == "drain":
            operation, self.drained = "eligible" if self.drained else "drain", not self.drained
        if operation == "tier":
            self.tier = "iron" if self.tier == "gold" else "gold"
        for side in self.sides:
            side.change_cluster(operation, self.tier)
        self.compare([(operation, None, [{}, {}])] * len(self.jobs))

    def change_jobs(self):
        operations = [next_operation(stream, job) for stream, job in zip(self.streams, self.jobs, strict=True)]
        self.compare([(*one, [side.apply(job, *one) for side in self.sides]) for job, one in zip(self.jobs, operations, strict=True)])

    def compare(self, steps):
        settle(self.sides)
        for slot, (job, (operation, argument, responses)) in enumerate(zip(self.jobs, steps, strict=True)):
            if not job.history and argument is None:
                continue
            job.history.append(operation if argument is None else f"{operation}({argument})")
            ours, theirs = ({**response, **side.outcome(job)} for side, response in zip(self.sides, responses, strict=True))
            keys = {key for key in ours | theirs if ours.get(key) != theirs.get(key)} - {"wanted"}
            is_misplaced = operation in EDITS and "tier" in job.settings and "tier" in job.history
            if not job.on_every_node and (operation in ("drain", "tier") or argument in ("distinct", "tier", "volume") or is_misplaced):
                # Which allocations have to move depends on the nodes that they happen to be on.
                keys -= {"created", "plan"}
            self.steps += 1
            before, job.outcome = job.outcome, ours
            if not keys:
                continue
            if reason := explain(Difference(job, operation, argument, keys, ours, theirs, before)):
                self.explained += 1
                print(f"listed: {reason}")
            else:
                self.unexplained += 1
                print(f"UNLISTED: {job}", *(f"\n    {key}: {ours.get(key)}, Nomad: {theirs.get(key)}" for key in sorted(keys)), f"\n    before: {before}")
            if keys - RESPONSE_KEYS:
                for side in self.sides:
                    side.apply(job, "purge", None)
                self.jobs[slot] = new_job(self.streams[slot], job.name + "x")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True)
    parser.add_argument("--nomad", required=True)
    parser.add_argument("--work", required=True, type=Path)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=12)
    parser.add_argument("--rounds", type=int, default=6)
    options = parser.parse_args()
    cgroup = os.environ.setdefault("NL_DIFFERENTIAL_CGROUP", f"differential{os.getpid()}.slice")
    isolate(options.work)
    sides = [Side(options.bin, options.work / "ours", 0, cgroup), Side(options.nomad, options.work / "nomad", 3, cgroup)]
    trial = Trial(sides, options.seed, options.jobs)
    try:
        for side in sides:
            side.start_nodes()
        for side in sides:
            side.wait_for_nodes()
        for number in range(options.rounds):
            trial.change_jobs()
            if number % 2 == 1:
                trial.change_cluster()
        for agent in (sides[0].server, *sides[0].nodes):
            if report := agent.contained_failure():
                raise Fault(report)
    finally:
        # This reaches only the processes of the private PID namespace, which keep the cgroups in use.
        assert os.getppid() == 1
        os.kill(-1, 9)
        until(lambda: remove_cgroups(cgroup) or not list(Path("/sys/fs/cgroup").glob(f"*/{cgroup}")), 5)
    print(f"{'FAIL' if trial.unexplained else 'PASS'}: {trial.steps} steps, {trial.explained} listed and {trial.unexplained} unlisted differences")
    return 1 if trial.unexplained else 0


if __name__ == "__main__":
    sys.exit(main())
