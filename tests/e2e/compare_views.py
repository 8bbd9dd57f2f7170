#!/usr/bin/env python3
"""Runs the same workloads on two programs, and prints the differences in what users see. It exits with 1 if there are any.

It compares reading commands, routes, metrics and notifications. Each program gets a new machine in private namespaces, so this needs root.
"""

import argparse
import collections
import contextlib
import difflib
import http.client
import itertools
import json
import re
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import mock

import interfaces
import netns
from deploy_support import write
from driver_support import busybox_layer
from engines import dockerd_command, usable
from harness import DEADLINE, until
from team import TeamMachine, own_cgroups

SETTINGS = """client {
  cpu_total_compute = 4000
  memory_total_mb   = 4000
}
notify "ops" {
  type    = "command"
  command = ["/bin/sh", "-c", "(cat; echo) >> /run/notifications"]
}
"""
JOB = """job "%s" {
  %s
  group "main" {
    %s
    task "main" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "%s"]
      }
      resources {
        cpu    = 150
        memory = 48
      }
    }
  }
}
"""
SERVICE = """network {
  port "http" { static = 8000 }
}
update { min_healthy_time = "1s" }
service {
  name     = "web"
  provider = "nomad"
  port     = "http"
  check {
    type     = "tcp"
    interval = "1s"
    timeout  = "5s"
  }
}"""
NO_RETRY = 'restart {\nattempts = 0\nmode = "fail"\n}\nreschedule {\nattempts = 0\nunlimited = false\n}'
JOBS = {
    "web": ("", SERVICE, "echo serving; exec busybox httpd -f -p 8000"),
    "nightly": ('type = "batch"\nperiodic { crons = ["0 3 29 2 *"] }', "", "echo report written"),
    "broken": ('type = "batch"', NO_RETRY, "echo no such table >&2; exit 3"),
}
COMPOSE = """name: shop
services:
  front:
    image: local/busybox:1
    ports: ["8080:80"]
    depends_on: [store]
    command: /bin/sh -c "echo front is up; echo hello > /tmp/index.html; exec /bin/busybox httpd -f -p 80 -h /tmp"
  store:
    image: local/busybox:1
    volumes: ["data:/data"]
    mem_limit: 64m
    command: /bin/sh -c "echo store is up; exec /bin/busybox httpd -f -p 9000 -h /data"
volumes:
  data: {}
"""
# Each item takes both GPUs, and waits for its exit code in a pipe. In the end, a has succeeded, b has failed, c runs, and d waits.
ARRAY = "-gpus 2 -memory 64M -each '*.in' 'echo fitting {}; read code < {}.pipe; exit $code'"

COMMANDS = """status; top -once; ps; doctor; job status -namespace '*'; job status -verdict; job runs -namespace '*'; job runs -usage; job usage -namespace '*'
    queue jobs -namespace '*'; queue jobs -running -namespace '*'; queue tenants; deployment list; namespace list; quota list
    node status; node status -verbose {node}; node status -verdict {node}; node pool list; explain {node}; server members; network status
    service list; service info web; volume status; var list; user list; user limits; user settings; cluster settings show; cluster backup -status
    operator notify status; operator publishing status; operator autopilot health; operator scheduler get-config"""
JOB_COMMANDS = """job status -verdict {job}; job allocs {job}; job history {job}; job deployments {job}; job inspect -hcl {job}
    job logs {job} {group}; job runs {job}; explain {job}; alloc status -verbose {alloc}; alloc checks {alloc}; alloc logs {alloc}; explain {alloc}"""
MEMBER_COMMANDS = """job status; job status {job}; job logs {job}; job logs -raw {job}; job runs; queue jobs; queue jobs -running; top -once; node status
    slurm squeue; slurm sinfo; slurm sacct; slurm scontrol show job; slurm scontrol show node"""
METRICS = "/v1/metrics?format=prometheus"
# These routes change something, never end, return no view, or repeat METRICS. The number of evaluations depends on timing.
UNREAD_ROUTES = re.compile(r"^/(ui/|$)|/(gc|snapshot|stream|monitor|export|action|exec|restart|openapi\.json|host|metrics|evaluations(/count)?)$|/backup-task/")

# What differs between two runs of one program. Keep each rule narrow, because nobody notices a change in a masked number.
VARYING_TEXT = [
    (r"[ \t]+", " "),
    (r"(?s)-----BEGIN .*-----END [A-Z ]+-----", "<certificate>"),
    (r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b[0-9a-f]{12,64}\b|(?<![\w.])[0-9a-f]{8}(?![\w.])|((?<=echo-)|(?<=\bhere))[0-9a-f]+|(?<=v1:)\d+", "<id>"),
    (r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?Z?|((?<=periodic-)|(?<=periodic_id=.))\d+|(?<= R )\d+:\d\d", "<time>"),
    (r"\b(\d[\dhms]*|\d+ (second|minute)s?)(?= ago| from now)", "<duration>"),
    (r"((?<=failed for )|(?<=RunTime=)|(?<=Uptime = )|(?<=CPU Time = )|(?<=Allocation Time = ))\S+", "<duration>"),
    # A server's last contact and last index, and the columns Took and Age.
    (r"(?<=true )\S+s \d+ \d+|(?<= )\d[\dhms]*s(?= (-|\d+ |http))", "<duration>"),
    # The core hours and GPU hours of `job runs`, and all of a row of `job usage` but its reservations.
    (r"\d+\.\d\d \d+\.\d\d$", "<used>"),
    (r"\d+ (?:s|min)((?:, \d+ succeeded)? \S+ (?:MHz|cores?)) .*? (\d+ MiB) .*", r"<duration>\1 <used> \2 <used>"),
    # The machine sees the disks that its host has mounted just now.
    (r'(?<=disk=")[^"]+', "<disk>"),
    # Of "used/reserved", only the first number is a measurement. "Allocated Resources" has none.
    (r"(?<= )\d+(?=/\d+(/\d+)?( \d+/[\d/]+)? ?$)|((?<=Peak Memory = )|(?<=bytesfree = )).*", "<used>"),
    (r"((Utilization|Task Resources:)\n.*\n)(.*)", lambda found: found[1] + re.sub(r"[\d.]+( \w*B)?/", "<used>/", found[3])),
]
VARYING_FIELDS = re.compile(
    r"(^\.Index|\w(Index|_index)|Timestamp|StatusUpdatedAt|AllocationTime|CPUTime|Times|Uptime|PeakMemoryBytes|RecentShare|bytesfree)$"
    r"|\.(n|exp|iat|nbf|last_applied|log_length|heartbeat_ttl|last_heartbeat|goroutines|CPUMhz|MemoryBytes|CPUTicksConsumed|LastContact)$"
    r"|(Core|GPU|CPU|Run|Card)Seconds$|\.(Mean|Busiest|Suggested)(CPU|Millicores)$"
    r"|\.(Used|CpuStats|MemoryStats|AllocDirStats|DiskStats\[\]|CPU\[\])\.|^\.Memory\."
)
VARYING_METRICS = re.compile(r"^(process|nomad_(runtime|raft|state|client_host|agent_tls|nomad_(rpc|http|agent_http|plan|state)))_|_uptime|_dns_queries")
VARIES = "<varies>"
# A difference names this many of the places where it appears.
PLACES_MAX = 3


class Installation:
    """A team's machine with its own Docker engine. `views` maps the name of each thing that a user can look at to its text."""

    def __init__(self, machine, program, cgroups):
        self.machine, self.views = machine, {}
        write(machine.root, {"etc/nomad.d/compare.hcl": SETTINGS, "run/notifications": "", "var/lib/shop/compose.yaml": COMPOSE})
        dockerd = " ".join(dockerd_command("/var/lib/docker", f"--cgroup-parent=/{cgroups}-docker"))
        machine.run("sh", "-c", f"setsid {dockerd} > /run/docker.log 2>&1 < /dev/null &")
        until("Docker", lambda: "Server:" in machine.run("docker", "version", code=None))
        command = [*machine.before, "docker", "import", "-", "local/busybox:1"]
        subprocess.run(command, env=machine.environment, input=busybox_layer(), stdout=subprocess.DEVNULL, check=True)
        machine.run(program, "install", "-users", "lab")
        until("the team's node", lambda: any(node["Ready"] and node["Group"] for node in self.get("/v1/submitter/trust")))

    def request(self, path):
        """Returns the status and the body of an administrator's request."""
        files = self.machine.files
        link = http.client.HTTPSConnection("127.0.0.1", 4646, timeout=DEADLINE, context=ssl.create_default_context(cafile=files / "ca.pem"))
        with netns.entered(self.machine.network), contextlib.closing(link):
            link.request("GET", path, headers={"X-Nomad-Token": next(files.glob("*token")).read_text().strip()})
            response = link.getresponse()
            return response.status, response.read().decode(errors="replace")

    def get(self, path):
        return json.loads(self.request(path)[1])

    def allocations(self, job):
        """Returns those of the job and of its children, oldest first."""
        return sorted((one for one in self.get("/v1/allocations?namespace=*") if one["JobID"].startswith(job)), key=lambda one: one["CreateIndex"])

    def wait_for(self, job, *statuses):
        until(f"the allocations of {job} to be {statuses}", lambda: tuple(one["ClientStatus"] for one in self.allocations(job)) == statuses)
        until("the scheduler to finish", lambda: all(one["Status"] != "pending" for one in self.get("/v1/evaluations?namespace=*")))

    def notifications(self):
        return [json.loads(line) for line in (self.machine.root / "run/notifications").read_text().splitlines() if line]

    def run_job(self, name):
        self.machine.installed_cli("job", "run", "-detach", "-", given=JOB % (name, *JOBS[name]))

    def start_workloads(self):
        """Starts one after the other, so that lists have a fixed order. Returns the array's ID."""
        machine = self.machine
        self.run_job("web")
        until("the deployment of web", lambda: self.get("/v1/job/web/deployment")["Status"] == "successful")
        self.run_job("nightly")
        machine.installed_cli("job", "periodic", "force", "-detach", "nightly")
        self.wait_for("nightly", "complete")
        self.run_job("broken")
        self.wait_for("broken", "failed")
        machine.sh("root", "cd /var/lib/shop; nomad-lite deploy")
        array = machine.detach("one", ARRAY, before="for item in a b c d; do touch $item.in; mkfifo $item.in.pipe; done;")
        self.wait_for(array, "running")
        machine.sh("one", "echo 0 > a.in.pipe")
        self.wait_for(array, "complete", "running")
        machine.sh("one", "echo 4 > b.in.pipe")
        self.wait_for(array, "complete", "failed", "running")
        until("the third item's output", lambda: "fitting c.in" in machine.sh("one", f"nomad-lite job logs {array}", code=None).stdout)
        until("the usage of every job", lambda: all(job["Measured"] for job in self.get("/v1/usage?namespace=*")["Jobs"]))
        until("the notification about the failed job", lambda: any(one["job"] == "broken" for one in self.notifications()))
        return array

    def read_commands(self, user, lines, known, label="", **values):
        for line in re.split(r"\s*[;\n]\s*", lines):
            if any(f"{line} ".startswith(f"{command} ") for command in known):
                flags = f"NOMAD_NAMESPACE={values.get('namespace', '')}" * ("namespace" in values)
                done = self.machine.sh(user, f"{flags} nomad-lite {line.format(**values)}", code=None)
                errors = "".join(f"stderr: {one}\n" for one in done.stderr.splitlines())
                self.views[f"{user}$ {line}{label}"] = f"{done.stdout}{errors}exit code {done.returncode}"

    def read_routes(self, routes, label="", namespace="*", prefixes=None):
        """Reads the routes without parameters, or those that start with a key of `prefixes`. Its value replaces the parameter."""
        for route in routes:
            paths = [re.sub(r"\{\w+\}", value, route, count=1) for start, value in prefixes.items() if route.startswith(start)] if prefixes else [route]
            if paths and "{" not in paths[0] and not UNREAD_ROUTES.search(route):
                status, body = self.request(f"{paths[0]}?namespace={namespace}")
                self.views[f"GET {route}{label}"] = body if status == 200 else f"status {status}: {body}"

    def read_everything(self, array, commands):
        routes = [path for path, operations in self.get("/v1/openapi.json")["paths"].items() if "get" in operations]
        node, outdated_metrics = self.get("/v1/nodes")[0]["ID"], self.request(METRICS)[1]
        self.read_commands("root", COMMANDS, commands, node=node)
        self.read_commands("one", MEMBER_COMMANDS, commands, job=array)
        for name, job in {**{name: name for name in JOBS}, "shop": "shop", "array": array}.items():
            alloc = self.allocations(job)[-1]
            self.read_commands("root", JOB_COMMANDS, commands, f" ({name})", job=job, group=alloc["TaskGroup"], alloc=alloc["ID"], namespace=alloc["Namespace"])
            prefixes = {"/v1/job/{": job, "/v1/service/{": job, "/v1/evaluation/{": alloc["EvalID"]}
            prefixes |= {"/v1/allocation/{": alloc["ID"], "/v1/client/allocation/{": alloc["ID"]}
            self.read_routes(routes, f" ({name})", alloc["Namespace"], prefixes)
        self.read_routes(routes, prefixes={"/v1/node/{id}": node})
        self.read_routes(routes)
        # Each collection has another uptime. The metrics of single tasks stay off, because they can stretch the interval to minutes.
        until("a new collection of the metrics", lambda: self.request(METRICS)[1] != outdated_metrics)
        self.views["metrics"] = self.request(METRICS)[1]
        self.views["notifications"] = json.dumps(self.notifications())
        return routes


def record(program):
    """Returns the names of the program's commands and routes, and its views as they were printed."""
    with mock.patch.object(interfaces, "BINARY", program):
        commands = list(interfaces.commands())
    with own_cgroups() as cgroups, netns.NetCluster() as site:
        site.subnet = "10.9.0"
        site.make_namespaces(1)
        installation = Installation(TeamMachine(site, 1, cgroups), program, cgroups)
        routes = installation.read_everything(installation.start_workloads(), commands)
    return {"names": [f"command {one}" for one in commands] + [f"route GET {one}" for one in routes], "views": installation.views}


def masked(text):
    for pattern, replacement in VARYING_TEXT:
        text = re.sub(pattern, replacement, text, flags=re.M)
    return text


def fields_of(value, path=""):
    """Yields the path and the text of each field. A list's elements are named instead of numbered, because many lists are sorted by ID."""
    if isinstance(value, dict) and value:
        for key, inner in value.items():
            yield from fields_of(inner, f"{path}.{'<pid>' if path.endswith('.Pids') else masked(key)}")
    elif isinstance(value, list) and any(isinstance(one, dict) for one in value):
        for one in value:
            name = next((one[key] for key in ("Name", "JobID", "ID", "Type") if one and one.get(key)), "")
            yield from fields_of(one, f"{path}[{masked(str(name))}]")
    else:
        # The other numbers are IDs, or times in nanoseconds. A configured duration is large too, but has whole seconds.
        is_amount = isinstance(value, int | float) and (value < 10**12 or (value < 10**18 and value % 10**9 == 0))
        yield path, VARIES if VARYING_FIELDS.search(path) else str(value) if is_amount else masked(json.dumps(value))


def fields_in(view, text):
    """Returns the values by path or by series, or None for plain text."""
    fields = collections.defaultdict(list)
    if view == "metrics":
        # Which timings have a series depends on the requests that happened to be made.
        timings = tuple(f"{name}{end}" for name in re.findall(r"^# TYPE (\S+) summary", text, re.M) for end in ("{", " ", "_sum", "_count"))
        samples = [line.rsplit(" ", 1) for line in text.splitlines() if not line.startswith(("#", *timings))]
        pairs = [(masked(series), VARIES if VARYING_METRICS.search(series) else value) for series, value in samples]
    else:
        try:
            pairs = list(fields_of(json.loads(text.removesuffix("exit code 0"))))
        except ValueError:
            return None
    for path, value in sorted(pairs):
        fields[path] = [VARIES] if value == VARIES else [*fields[path], value]
    return fields


def lines_in(text):
    """Returns the masked lines. Rows with measurements are sorted, because `top` orders them by their usage."""
    runs = itertools.groupby(map(str.strip, masked(text).splitlines()), lambda line: "<used>" in line or line.endswith(" 0 - -"))
    return [line for is_measured, lines in runs for line in (sorted(lines) if is_measured else lines)]


def differences(view, old, new):
    """Yields each difference of one view, with its place."""
    before, after = fields_in(view, old), fields_in(view, new)
    if before is None or after is None:
        before, after = lines_in(old), lines_in(new)
        for kind, start, end, new_start, new_end in difflib.SequenceMatcher(None, before, after, autojunk=False).get_opcodes():
            if kind != "equal":
                yield "\n".join([*(f"- {line}" for line in before[start:end]), *(f"+ {line}" for line in after[new_start:new_end])]), view
        return
    for path in sorted(before.keys() | after.keys()):
        if before[path] != after[path]:
            name = path.partition("{")[0] if view == "metrics" else ".".join(re.sub(r"\[.*?\]+(?=\.|$)", "", path).split(".")[-2:]).lstrip(".")
            values = (", ".join(dict.fromkeys(side[path]) if not (before[path] and after[path]) else side[path]) or "absent" for side in (before, after))
            yield f"{name}: {' -> '.join(values)}", f"{view} {path}"


def report(old, new):
    """Yields paragraphs. A difference that appears in many places is printed once."""
    for side, own, other in (("older", old, new), ("newer", new, old)):
        if names := sorted(set(own["names"]) - set(other["names"])):
            yield f"Only the {side} program has:\n" + "\n".join(f"    {name}" for name in names)
    places = collections.defaultdict(list)
    for view in filter(new["views"].__contains__, old["views"]):
        for difference, place in differences(view, old["views"][view], new["views"][view]):
            places[difference].append(place)
    for difference, found in places.items():
        more = [f"{len(found) - PLACES_MAX} more places"] * (len(found) > PLACES_MAX)
        yield difference + "".join(f"\n    in {place}" for place in found[:PLACES_MAX] + more)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("older", "newer"):
        parser.add_argument(name, type=Path, help="a program, or the .json file in which an earlier comparison saved its views")
    recordings = []
    for name, path in vars(parser.parse_args()).items():
        if path.suffix == ".json":
            recordings.append(json.loads(path.read_text()))
            continue
        if why := netns.why_not() or usable("docker"):
            parser.error(why)
        recordings.append(record(str(path.resolve(strict=True))))
        with tempfile.NamedTemporaryFile("w", prefix=f"nomad-lite-{name}-", suffix=".json", delete=False) as file:
            json.dump(recordings[-1], file)
        print(f"The views of {path} are saved in {file.name}.", file=sys.stderr)
    paragraphs = list(report(*recordings))
    print("\n\n".join(paragraphs) or f"There is no difference in {len(recordings[0]['views'])} views.")
    return int(bool(paragraphs))


if __name__ == "__main__":
    sys.exit(main())
