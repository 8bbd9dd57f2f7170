#!/usr/bin/env python3
"""Measures how a backlog of short batch jobs drains through a few slots. Needs root.

usage: queue_bench.py PROGRAM [--modes dispatch,quota] [--sizes 100,10000] [--seconds 10]

PROGRAM is the path of nomad-lite, of Nomad, or of Slurm's slurmctld. Each sample gets a new server and a
new node, as separate processes, in private network, mount and PID namespaces, with their data on tmpfs.
One job fills the node, the backlog is submitted, and then the first job ends. The sample lasts until the
backlog is empty or the time is over. One JSON line is printed for each sample.

Modes (* needs nomad-lite; Slurm has only dispatch, as an array, and jobs):
  dispatch    children of a parameterized job     jobs        separate jobs
  sizes       separate jobs of different sizes    count       one job with a large count
  preempt     dispatch with batch preemption on   max_allocs  dispatch, limited by node_max_allocs
  port        dispatch, one static port (1 slot)  quota*      dispatch, limited by a quota
  limit*      dispatch with max_parallel          bulk*       PUT /v1/jobs/batch
  each*       one workflow step with `each`       workflow*   dispatched workflows of two steps
  gpu*        dispatch, one declared GPU per job
  elsewhere   100 dispatches, behind a backlog that waits for another datacenter

Fields:
  server_cpu_ms_per_job, entries_per_task, server_written_kb_per_job   the cost of the drain
  kb_per_waiting_job   the growth of the server's anonymous memory while the backlog was submitted
  service_start_s      how long a service, for which there is room, took to start right after that
  out_of_order         among the first 350 starts, those that came more than two rounds of slots too early
  failed_evals         evaluations that ended as "failed", such as "maximum attempts reached"
  utilization          the share of slot time in which a task ran; it depends on the load of the machine
"""
import argparse
import concurrent.futures
import contextlib
import http.client
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

MODES = ("dispatch", "jobs", "sizes", "count", "preempt", "max_allocs", "port", "quota", "limit", "bulk", "each", "workflow", "gpu", "elsewhere")
SLOT_MB = 100
SERVICE_MB = 10
BULK_JOBS = 2000
ELSEWHERE_JOBS = 100
# So many jobs are submitted one after another, so that their order is known.
IN_ORDER = 400
Json = dict[str, Any]


def now() -> float:
    """Uses the clock of /proc/uptime, which the tasks read."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def until(condition: Callable[[], object], seconds: float, step: float = 0.1) -> bool:
    end = now() + seconds
    while now() < end:
        with contextlib.suppress(OSError, http.client.HTTPException):
            if condition():
                return True
        time.sleep(step)
    return False


def require(what: str, condition: Callable[[], object], seconds: float = 60) -> None:
    if not until(condition, seconds):
        raise SystemExit(f"queue_bench: waited {seconds} s in vain for {what}")


def many(call: Callable[[int], object], count: int, in_order: int = IN_ORDER) -> None:
    for number in range(min(count, in_order)):
        call(number)
    with concurrent.futures.ThreadPoolExecutor(24) as pool:
        list(pool.map(call, range(in_order, count)))


class Daemon:
    """A process that ends with the PID namespace."""

    def __init__(self, log: Path, *command: str) -> None:
        with log.open("a") as file:
            self.process = subprocess.Popen(command, stdout=file, stderr=file)

    def proc(self, name: str) -> str:
        return Path(f"/proc/{self.process.pid}/{name}").read_text()

    def cpu(self) -> float:
        return sum(map(int, self.proc("stat").rsplit(")", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def memory_kb(self) -> int:
        return int(self.proc("status").split("RssAnon:")[1].split()[0])

    def written(self) -> int:
        return int(self.proc("io").split("wchar:")[1].split()[0])

    def rest(self) -> None:
        """Waits until background work, such as generating the first keys, has ended."""
        def is_idle() -> bool:
            before = self.cpu()
            time.sleep(0.5)
            return self.cpu() - before < 0.015
        until(is_idle, 15)


class System:
    """A server and a node. Tasks record in a file when they start and end."""

    server: Daemon

    def __init__(self, folder: Path, mode: str, slots: int) -> None:
        self.folder, self.mode, self.slots = folder, mode, slots
        self.marks = folder / "marks"
        self.marks.touch()
        self.wait_for_release = f"until [ -e {folder}/go ]; do sleep 0.1; done"

    def script(self, label: object, work: str) -> str:
        mark = f"read t _ </proc/uptime; echo %s {label} $t >>{self.marks}"
        return f"{mark % 'S'}; {work}; {mark % 'E'}"

    def events(self, kind: str) -> list[tuple[str, float]]:
        rows = [line.split() for line in self.marks.read_text().splitlines()]
        return [(row[1], float(row[2])) for row in rows if len(row) == 3 and row[0] == kind and row[1] not in ("plug", "service")]

    def submit(self, size: int, work: str) -> None:
        raise NotImplementedError

    def settle(self) -> bool:
        self.server.rest()
        return True

    def start_service(self) -> float | None:
        return None

    def log_index(self) -> int | None:
        return None

    def failed_evaluations(self) -> int | None:
        return None


class Slurm(System):
    def __init__(self, program: str, folder: Path, mode: str, slots: int) -> None:
        super().__init__(folder, mode, slots)
        if mode not in ("dispatch", "jobs"):
            raise SystemExit(f"queue_bench: Slurm has no mode {mode}")
        # Slurm resolves no address on a machine that has only 127.0.0.1.
        subprocess.run(["ip", "address", "add", "127.0.0.2/32", "dev", "lo"], check=True)
        os.environ["SLURM_CONF"] = str(folder / "slurm.conf")
        (folder / "slurm.conf").write_text(f"""ClusterName=bench
SlurmctldHost={socket.gethostname().split(".")[0]}(127.0.0.1)
AuthType=auth/none
CredType=cred/none
SlurmUser=root
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/slurmd.pid
ProctrackType=proctrack/pgid
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
SchedulerParameters=batch_sched_delay=0,sched_min_interval=0
MaxArraySize=200001
MaxJobCount=400000
NodeName=node NodeAddr=127.0.0.1 CPUs={slots}
PartitionName=all Nodes=node Default=YES State=UP
""")
        self.server = Daemon(folder / "server.log", program, "-D", "-i")
        Daemon(folder / "node.log", os.path.join(os.path.dirname(program), "slurmd"), "-D", "-N", "node")
        require("Slurm's node", lambda: "idle" in subprocess.run(["sinfo", "-h"], capture_output=True, text=True, check=False).stdout)
        self.sbatch(self.script("plug", self.wait_for_release), f"--cpus-per-task={slots}")

    def sbatch(self, script: str, *options: str) -> None:
        subprocess.run(["sbatch", "--quiet", "--output=/dev/null", *options, "--wrap", script], check=True)

    def submit(self, size: int, work: str) -> None:
        if self.mode == "jobs":
            many(lambda number: self.sbatch(self.script(number, work)), size)
        else:
            self.sbatch(self.script("$SLURM_ARRAY_TASK_ID", work), f"--array=0-{size - 1}")


class Nomad(System):
    """Nomad or nomad-lite."""

    def __init__(self, program: str, folder: Path, mode: str, slots: int, node_config: str = "") -> None:
        super().__init__(folder, mode, slots)
        self.program, self.probes, self.local = program, 0, threading.local()
        node_slots = 20 * slots if mode in ("quota", "max_allocs", "port", "gpu") else slots
        cards = "".join(f'instance {{\n id = "card{number}"\n}}\n' for number in range(slots))
        gpus = f'plugin "devices" {{\n config {{\n device {{\n vendor = "acme"\n type = "gpu"\n name = "x"\n{cards}}}\n}}\n}}'
        self.server = self.agent("server", 5000, "server {\n enabled = true\n bootstrap_expect = 1\n}")
        require("a leader", lambda: self.call("GET", "/v1/status/leader"))
        self.agent("node", 6000, f"""client {{
  enabled = true
  servers = ["127.0.0.1:5001"]
  network_interface = "lo"
  cgroup_parent = "queuebench.slice"
  cpu_total_compute = 1000000
  memory_total_mb = {node_slots * SLOT_MB + SERVICE_MB}
  {f"node_max_allocs = {slots}" if mode == "max_allocs" else ""}
  options = {{
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist" = "raw_exec,exec,user"
  }}
}}
plugin "raw_exec" {{\n config {{\n enabled = true\n }}\n}}
{gpus if mode == "gpu" else ""}
{node_config}""")
        require("the node", lambda: any(node["Status"] == "ready" for node in self.call("GET", "/v1/nodes")))
        if mode == "quota":
            limit = {"Region": "global", "RegionLimit": {"MemoryMB": slots * SLOT_MB + SERVICE_MB}}
            self.call("PUT", "/v1/quota/q", {"Name": "q", "Limits": [limit]})
            self.call("PUT", "/v1/namespace/default", {"Name": "default", "Quota": "q"})
        if mode == "preempt":
            self.call("PUT", "/v1/operator/scheduler/configuration", {"SchedulerAlgorithm": "binpack", "PreemptionConfig": {"BatchSchedulerEnabled": True}})
        self.run("plug", self.group("plug", self.wait_for_release, (slots if mode == "quota" else node_slots) * SLOT_MB))

    def agent(self, name: str, port: int, body: str) -> Daemon:
        no_consul = "consul {\n auto_advertise = false\n server_auto_join = false\n client_auto_join = false\n}\n"
        config = self.folder / f"{name}.hcl"
        config.write_text(f"""name = "{name}"
data_dir = "{self.folder}/{name}"
bind_addr = "127.0.0.1"
disable_update_check = true
ports {{\n http = {port}\n rpc = {port + 1}\n serf = {port + 2}\n}}
advertise {{\n http = "127.0.0.1"\n rpc = "127.0.0.1"\n serf = "127.0.0.1"\n}}
{body}
{no_consul if os.path.basename(self.program) == "nomad" else ""}""")
        return Daemon(self.folder / f"{name}.log", self.program, "agent", "-config", str(config))

    def call(self, method: str, path: str, body: Json | None = None) -> Any:  # noqa: ANN401
        link, used = getattr(self.local, "link", (None, 0.0))
        if link is None or now() - used > 5:
            link = http.client.HTTPConnection("127.0.0.1", 5000, timeout=90)
        self.local.link = (None, 0.0)
        link.request(method, path, None if body is None else json.dumps(body))
        response = link.getresponse()
        data = response.read()
        self.local.link = (link, now())
        if response.status != http.HTTPStatus.OK:
            raise OSError(f"{method} {path}: {response.status} {data[:300].decode(errors='replace')}")
        return json.loads(data or "null")

    def group(self, label: object, work: str, memory_mb: int = SLOT_MB, cpu: int = 10, **more: object) -> Json:
        task = {"Name": "t", "Driver": "raw_exec", "Resources": {"CPU": cpu, "MemoryMB": memory_mb}, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1},
                "Config": {"command": "/bin/sh", "args": ["-c", self.script(label, work)]}}
        return {"Name": "g", "Count": 1, "EphemeralDisk": {"SizeMB": 10}, "Tasks": [task], **more}

    @staticmethod
    def job(name: str, *groups: Json, **more: object) -> Json:
        return {"Job": {"ID": name, "Type": "batch", "Datacenters": ["*"], "TaskGroups": list(groups), **more}}

    def run(self, name: str, *groups: Json, **more: object) -> None:
        self.call("PUT", "/v1/jobs", self.job(name, *groups, **more))

    def dispatch(self, name: str, size: int, *groups: Json, **more: object) -> None:
        limit = {"MaxParallel": self.slots} if self.mode == "limit" else {}
        self.run(name, *groups, ParameterizedJob={"MetaRequired": ["n"], **limit}, **more)
        many(lambda number: self.call("PUT", f"/v1/job/{name}/dispatch", {"Meta": {"n": str(number)}}), size)

    def submit(self, size: int, work: str) -> None:
        child = self.group("$NOMAD_META_n", work)
        if self.mode == "elsewhere":
            self.dispatch("other", size, self.group("other", work), Datacenters=["dc2"])
            self.dispatch("p", ELSEWHERE_JOBS, child)
        elif self.mode in ("jobs", "sizes"):
            many(lambda number: self.run(f"j{number}", self.group(number, work, cpu=10 + (number if self.mode == "sizes" else 0))), size)
        elif self.mode == "bulk":
            for first in range(0, size, BULK_JOBS):
                jobs = [self.job(f"j{number}", self.group(number, work)) for number in range(first, min(size, first + BULK_JOBS))]
                self.call("PUT", "/v1/jobs/batch", {"Jobs": jobs})
        elif self.mode == "count":
            self.run("p", self.group("$NOMAD_ALLOC_INDEX", work, Count=size))
        elif self.mode == "each":
            self.run("p", self.group("$NOMAD_EACH", work, Each=[str(number) for number in range(size)]))
        elif self.mode == "workflow":
            self.dispatch("p", size, self.group("first$NOMAD_META_n", work, Name="first"), {**child, "After": [{"Name": "first"}]})
        else:
            if self.mode == "port":
                child["Networks"] = [{"ReservedPorts": [{"Label": "lock", "Value": 7777}]}]
            if self.mode == "gpu":
                child["Tasks"][0]["Resources"]["Devices"] = [{"Name": "acme/gpu", "Count": 1}]
            self.dispatch("p", size, child)

    def start_service(self) -> float | None:
        began = now()
        self.run("service", self.group("service", "exec sleep 1000", SERVICE_MB, Update={"MaxParallel": 0}), Type="service")
        started = until(lambda: "S service" in self.marks.read_text(), 120, 0.01)
        took = now() - began
        self.call("DELETE", "/v1/job/service")
        return round(took, 2) if started else None

    def settle(self) -> bool:
        def is_quiet() -> bool:
            before = self.log_index()
            time.sleep(0.5)
            return self.log_index() == before and not self.call("GET", "/v1/evaluations?status=pending&per_page=1")
        return until(is_quiet, 120)

    def log_index(self) -> int:
        """Uses a write, and leaves those writes out, because the statistics of agent/self are cached."""
        self.probes += 1
        return int(self.call("PUT", "/v1/var/probe", {"Path": "probe", "Items": {"at": str(now())}})["ModifyIndex"]) - self.probes

    def failed_evaluations(self) -> int:
        return len(self.call("GET", "/v1/evaluations?status=failed"))


def measure(system: System, size: int, seconds: float, task_seconds: float) -> Json:
    server = system.server
    require("the first job", lambda: system.marks.stat().st_size)
    server.rest()
    idle_kb, idle_cpu = server.memory_kb(), server.cpu()
    system.submit(size, f"sleep {task_seconds}")
    service_start = system.start_service()
    settled = system.settle()
    submit_cpu, queued_kb = server.cpu() - idle_cpu, server.memory_kb()

    def finished() -> int:
        return sum(label.isdigit() for label, _ in system.events("E"))

    first_index = system.log_index()
    began, first_cpu, first_written = now(), server.cpu(), server.written()
    (system.folder / "go").touch()
    until(lambda: finished() >= (ELSEWHERE_JOBS if system.mode == "elsewhere" else size), seconds, 0.25)
    end, cpu, written = now(), server.cpu() - first_cpu, server.written() - first_written
    done, ends, starts, last_index = finished(), dict(system.events("E")), system.events("S"), system.log_index()
    if not done:
        raise SystemExit("queue_bench: no job finished")
    order = [int(label) for label, _ in starts if label.isdigit()]
    slots = 1 if system.mode == "port" else system.slots
    return {
        "mode": system.mode, "backlog": size, "seconds": round(end - began, 1), "settled": settled, "jobs_done": done,
        "server_cpu_ms_per_job": round(1000 * cpu / done, 2),
        "entries_per_task": None if first_index is None or last_index is None else round((last_index - first_index) / len(ends), 1),
        "server_written_kb_per_job": round(written / 1024 / done, 1),
        "submit_cpu_ms_per_job": round(1000 * submit_cpu / size, 2),
        "kb_per_waiting_job": round((queued_kb - idle_kb) / size, 1),
        "service_start_s": service_start,
        "out_of_order": sum(number - place > 2 * system.slots for place, number in enumerate(order[:350])),
        "ran_twice": len(order) - len(set(order)),
        "failed_evals": system.failed_evaluations(),
        "utilization": round(sum(ends.get(label, end) - at for label, at in starts) / (end - began) / slots, 2),
        "load": round(os.getloadavg()[0], 1),
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--modes", default="dispatch", help='a list of modes, or "all"')
    parser.add_argument("--sizes", default="100,10000")
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--slots", type=int, default=8)
    parser.add_argument("--task-seconds", type=float, default=0.2)
    parser.add_argument("--inside", nargs=3, help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.inside:
        folder, mode, size = args.inside
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        subprocess.run(["mount", "-t", "tmpfs", "bench", folder], check=True)
        name = os.path.basename(args.program)
        system = (Slurm if name == "slurmctld" else Nomad)(os.path.abspath(args.program), Path(folder), mode, args.slots)
        print(json.dumps({"program": name, **measure(system, int(size), args.seconds, args.task_seconds)}), flush=True)
        # The last tasks end, and the node removes their cgroups.
        system.server.process.kill()
        time.sleep(args.task_seconds + 0.5)
        return 0
    modes = MODES if args.modes == "all" else args.modes.split(",")
    if unknown := set(modes) - set(MODES):
        parser.error(f"unknown modes: {', '.join(sorted(unknown))}")
    private = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", sys.executable, *sys.argv]
    with tempfile.TemporaryDirectory(prefix="queue-bench-") as folder:
        return max(subprocess.run([*private, "--inside", folder, mode, size], check=False).returncode for mode in modes for size in args.sizes.split(","))


if __name__ == "__main__":
    sys.exit(main())
