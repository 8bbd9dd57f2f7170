#!/usr/bin/env python3
"""Runs the same random commands against nomad-lite and Nomad on two full nodes, each with its own command line. Needs root.

It compares whether the command ends, its exit code, and the fewest instances that were in the catalog meanwhile. Where Nomad's command ends,
ours must end with the same code. Where it does not, ours must end with 0. Ours must never serve with fewer instances,
except that a restart takes exactly one instance out for its shutdown_delay. Every run also restarts a slow database, and
the job that reads its address must not restart more often than on Nomad. An update of a system job that leaves a node behind ends with 2.
--nomad may also name an earlier release of nomad-lite.
"""

import argparse
import os
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from differential import Side
from differential_jobs import SERVE
from sandbox import SLOWDOWN, isolate, remove_cgroups, until

ENDS_WITHIN = 60 * SLOWDOWN
SHUTDOWN_DELAY = 6
# A shorter gap in the catalog is the time that a process takes to start.
SHORTEST_GAP = 4
TEMPLATE_WAIT = 6
OPERATIONS = ["alloc stop", "restart", "revert", "check", "drain", "pinned drain", "system update"]


@dataclass(frozen=True)
class Trial:
    name: str
    operation: str
    count: int
    canary: bool
    delay: int

    def text(self, revision=0, interval="5s", memory=5000):
        is_system = self.operation == "system update"
        canary = "canary = 1\n auto_promote = true" if self.canary and not is_system else ""
        pin = 'constraint {\n attribute = "${node.unique.name}"\n value = "a"\n}' if self.operation == "pinned drain" else ""
        migrate = "" if is_system else f'count = {self.count}\n migrate {{\n min_healthy_time = "1s"\n}}'
        return f"""job "{self.name}" {{
  type = "{"system" if is_system else "service"}"
  group "g" {{
    {migrate}
    {pin}
    update {{\n min_healthy_time = "1s"\n {canary}\n}}
    network {{\n port "p" {{}}\n}}
    task "t" {{
      driver = "raw_exec"
      shutdown_delay = "{self.delay}s"
      env {{\n V = "{revision}"\n}}
      resources {{\n cpu = 20\n memory = {memory}\n}}
      service {{
        name = "{self.name}"
        provider = "nomad"
        port = "p"
        check {{\n type = "tcp"\n port = "p"\n interval = "{interval}"\n timeout = "1s"\n on_update = "ignore"\n}}
      }}
      config {{\n command = "/bin/sh"\n args = ["-c", "{SERVE}"]\n}}
    }}
  }}
}}
"""


def dependency(name, stop_time, has_check):
    """Returns a database with a group service, and a job that reads its address."""
    check = 'check {\n type = "tcp"\n interval = "1s"\n timeout = "1s"\n on_update = "ignore"\n}' if has_check else ""
    service = f'network {{\n port "p" {{}}\n}}\nservice {{\n name = "{name}-db"\n provider = "nomad"\n port = "p"\n {check}\n}}'
    template = f'template {{\n destination = "local/db"\n splay = "0s"\n data = "{{{{range nomadService `{name}-db`}}}}{{{{.Port}}}}{{{{end}}}}"\n}}'
    return [f'job "{name}-{role}" {{\n group "g" {{\n update {{\n min_healthy_time = "1s"\n}}\n {of_group}\n task "t" {{\n driver = "raw_exec"\n'
            f'kill_timeout = "20s"\n resources {{\n cpu = 20\n memory = 32\n}}\n {of_task}\n'
            f'config {{\n command = "/bin/sh"\n args = ["-c", "{SERVE.replace("exit 0", f"sleep {pause}; exit 0")}"]\n}}\n}}\n}}\n}}\n'
            for role, of_group, of_task, pause in (("db", service, "", stop_time), ("app", "", template, 0))]


@dataclass
class Outcome:
    #: None if the command did not end.
    code: int | None
    fewest: int
    output: str


class Operator:
    def __init__(self, program, side):
        self.program, self.side = program, side
        self.environment = {**os.environ, "NOMAD_ADDR": f"http://127.0.0.1:{side.server.http}"}

    def start(self, *arguments, job=None):
        log = self.side.server.log.with_name("command.txt")
        with log.open("w") as output:
            process = subprocess.Popen([self.program, *arguments], stdin=subprocess.PIPE, stdout=output, stderr=output, env=self.environment, text=True)
        process.stdin.write(job or "")
        process.stdin.close()
        return process, log

    def must(self, *arguments, job=None):
        process, log = self.start(*arguments, job=job)
        assert process.wait(2 * ENDS_WITHIN) == 0, f"{arguments}: {log.read_text()}"

    def prepare(self, trial):
        """Deploys the job, fills what it leaves free, and returns the command with its input."""
        nodes = {node["Name"]: node["ID"] for node in self.side.get("nodes")}
        is_small = trial.operation in ("revert", "check", "system update")
        memory = 2000 if is_small else 5000
        self.must("job", "run", "-", job=trial.text(memory=memory))
        if trial.operation == "revert":
            self.must("job", "run", "-", job=trial.text(revision=1, memory=memory))
        self.side.wait("the old allocations to stop", lambda: all(
            a["DesiredStatus"] == "run" or a["ClientStatus"] == "complete" for a in self.side.get("allocations")))
        live = self.side.live(trial)
        for name in nodes:
            free = 8000 - memory * sum(a["NodeName"] == name for a in live)
            # The system job's update fits on one node.
            free -= 1000 if trial.operation == "system update" and name == "a" else 0
            self.must("job", "run", "-detach", "-", job=(
                f'job "filler-{name}" {{\n constraint {{\n attribute = "${{node.unique.name}}"\n value = "{name}"\n}}\n group "g" {{\n'
                f'task "t" {{\n driver = "raw_exec"\n resources {{\n cpu = 20\n memory = {free - 10}\n}}\n'
                f'config {{\n command = "/bin/sh"\n args = ["-c", "{SERVE}"]\n}}\n}}\n}}\n}}\n'))
            self.side.wait("the filler", lambda name=name: any(a["ClientStatus"] == "running" for a in self.side.get(f"job/filler-{name}/allocations")))
        drain = ("node", "drain", "-enable", "-yes", "-deadline")
        return {
            "alloc stop": (("alloc", "stop", live[0]["ID"]), None),
            "restart": (("job", "restart", "-yes", "-on-error=fail", trial.name), None),
            "revert": (("job", "revert", trial.name, "0"), None),
            "check": (("job", "run", "-"), trial.text(interval="6s", memory=memory)),
            "drain": ((*drain, "15s", live[0]["NodeID"]), None),
            "pinned drain": ((*drain, "1h", nodes["a"]), None),
            "system update": (("job", "run", "-"), trial.text(revision=1, memory=memory + 500)),
        }[trial.operation]

    def run(self, trial):
        arguments, job = self.prepare(trial)
        process, log = self.start(*arguments, job=job)
        samples, end = [], time.monotonic() + ENDS_WITHIN
        ended = None
        while time.monotonic() < (ended + trial.delay + SHORTEST_GAP + 1 if ended else end):
            samples.append((time.monotonic(), len(self.side.get(f"service/{trial.name}") or [])))
            ended = ended or (process.poll() is not None and time.monotonic())
            time.sleep(0.2)
        code = process.poll()
        process.kill()
        process.wait()
        lasting = [max(n for at, n in samples if since <= at <= since + SHORTEST_GAP) for since, _ in samples if since + SHORTEST_GAP <= samples[-1][0]]
        outcome = Outcome(code, min(lasting), log.read_text())
        self.clean()
        return outcome

    def restarts_of_dependent(self, jobs, flags):
        for job in jobs:
            self.must("job", "run", "-", job=job)
        self.must("job", "restart", "-yes", "-on-error=fail", *flags, "shop-db")

        def restarts(job):
            return sum(a["TaskStates"]["t"]["Restarts"] for a in self.side.get(f"job/{job}/allocations"))
        self.side.wait("the database's restart", lambda: restarts("shop-db"))
        # A template acts on a change within this time.
        until(lambda: restarts("shop-app") > 1, TEMPLATE_WAIT)
        count = restarts("shop-app")
        self.clean()
        return count

    def clean(self):
        for job in self.side.get("jobs"):
            self.side.send(f"job/{job['ID']}?no_shutdown_delay=true", None, "DELETE")
        for node in self.side.get("nodes"):
            self.side.send(f"node/{node['ID']}/drain", {"DrainSpec": None, "MarkEligible": True})
        self.side.wait("all tasks to stop", lambda: all(a["ClientStatus"] not in ("running", "pending") for a in self.side.get("allocations")))


def draw(rng, name):
    operation = rng.choice(OPERATIONS)
    count = 1 if operation == "pinned drain" else rng.randint(1, 2)
    return Trial(name, operation, count, rng.random() < 0.6, rng.choice([0, SHUTDOWN_DELAY]))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True)
    parser.add_argument("--nomad", required=True)
    parser.add_argument("--work", required=True, type=Path)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=4)
    options = parser.parse_args()
    cgroup = os.environ.setdefault("NL_DIFFERENTIAL_CGROUP", f"differential{os.getpid()}.slice")
    isolate(options.work)
    operators = [Operator(program, Side(program, options.work / name, number, cgroup))
                 for program, name, number in ((options.bin, "ours", 0), (options.nomad, "nomad", 3))]
    rng, faults = random.Random(options.seed), 0
    try:
        for operator in operators:
            operator.side.start_nodes()
            operator.side.wait_for_nodes()
        for number in range(options.rounds):
            trial = draw(rng, f"j{number}")
            with ThreadPoolExecutor() as pool:
                ours, theirs = pool.map(lambda operator, trial=trial: operator.run(trial), operators)
            # A command of Nomad that never ends has not done its work, which may be why more instances serve.
            floor = theirs.fewest if theirs.code is not None else trial.count - 1
            # Nomad kills a task that it restarts at once. Ours leaves the catalog for its shutdown_delay first, one instance at a time.
            waits_unlisted = trial.operation == "restart" and trial.delay > 0
            serves_enough = ours.fewest == trial.count - 1 if waits_unlisted else ours.fewest >= floor
            is_right = ours.code == (2 if trial.operation == "system update" else theirs.code or 0) and serves_enough
            faults += not is_right
            print(f"{'same' if is_right else 'DIFFERENT'}: {trial}: exit code {ours.code} with {ours.fewest} serving; "
                  f"Nomad: {theirs.code} with {theirs.fewest}", *([] if is_right else ["\n", ours.output, "\n", theirs.output]), flush=True)
        jobs, flags = dependency("shop", rng.choice([2, 8]), rng.random() < 0.5), rng.choice([[], ["-all-tasks"], ["-task=t"]])
        with ThreadPoolExecutor() as pool:
            ours, theirs = pool.map(lambda operator: operator.restarts_of_dependent(jobs, flags), operators)
        faults += ours > theirs
        print(f"{'DIFFERENT' if ours > theirs else 'same'}: job restart {flags} restarted the dependent job {ours} times; Nomad: {theirs}")
    finally:
        # This reaches only the processes of the private PID namespace, which keep the cgroups in use.
        assert os.getppid() == 1
        os.kill(-1, 9)
        until(lambda: remove_cgroups(cgroup) or not list(Path("/sys/fs/cgroup").glob(f"*/{cgroup}")), 5)
    print(f"{'FAIL' if faults else 'PASS'}: {options.rounds + 1} commands, {faults} different")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
