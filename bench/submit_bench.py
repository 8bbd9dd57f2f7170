#!/usr/bin/env python3
"""Measures `job submit`, and the same work with Slurm, GNU parallel and HyperQueue. Needs root, and for the peers Debian's slurmctld, slurmd,
slurm-client and parallel, and the Python package hyperqueue.

usage: submit_bench.py PROGRAM [--systems here,member,raw_exec,exec,runc,crun,slurm,parallel,hyperqueue,xargs] [--sizes 100,10000]
                       [--samples 5] [--against PROGRAM] [--disk]

PROGRAM is the path of nomad-lite. `raw_exec` runs it without isolation, like the peers, and `exec` with its default driver. Each sample gets
a new server and a new node with the same number of slots, in private namespaces and on tmpfs, and prints one JSON line. Every item is `true`,
unless --busy is given. `here` passes no limits, as the tutorial's users do, so it runs one item on each core. That is also the default
number of slots of the others. `member` runs the same command as a member of a team, on an installed machine with one agent, TLS and ACLs.
`runc` and `crun` are `exec` with the program of that name in PATH as its runtime. With several samples, the last lines have their medians.

Fields:
  single_ms                 the median time of `job submit -wait true` or `srun true`
  items_per_second          the size of the array, divided by the time until the command that submitted it returns
  server_cpu_ms_per_item    the server's CPU time during that command
  cpu_ms_per_item           that of all processes, including the command and the items, but no kernel threads
  server_kb_per_item        the growth of the server's resident memory during that command
  written_kb_per_item       what those processes wrote to files, with --disk
  bytes_per_record          what the server's memory has grown by for each further item, once the arrays are garbage-collected. The
                            allocator's slack counts too, so it is an upper bound that needs thousands of items. It includes the input.
"""
import argparse
import contextlib
import json
import os
import re
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from queue_bench import SLOT_MB, Json, Nomad, Slurm, now, require

ADDRESS = "http://127.0.0.1:5000"
RUNTIMES = ("runc", "crun")
PEERS = ("slurm", "parallel", "hyperqueue", "xargs")
SYSTEMS = ("here", "member", "raw_exec", "exec", *RUNTIMES, *PEERS)
HYBRID_CONTROLLERS = "/sys/fs/cgroup/unified/cgroup.controllers"
# It ends once it has used 0.1 s of CPU time.
BUSY = ["perl", "-MTime::HiRes=clock", "-e", "1 while clock() < 0.1"]
# jemalloc returns unused pages at once, so that resident memory shows what is in use.
EAGER_ALLOCATOR = "dirty_decay_ms:0,muzzy_decay_ms:0"
HYPERQUEUE = """
import sys
from hyperqueue import Job, LocalCluster
from hyperqueue.cluster import WorkerConfig
with LocalCluster(worker_config=WorkerConfig(cores=int(sys.argv[1]))) as cluster:
    job, client = Job(), cluster.client()
    for number in range(int(sys.argv[2])):
        job.program([*sys.argv[3:], str(number)])
    client.wait_for_jobs([client.submit(job)])
"""


def timed(*command: str) -> float:
    began = now()
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SystemExit(f"submit_bench: {' '.join(command[:8])} exited with {done.returncode}: {done.stderr[-2000:]}")
    return now() - began


def usage() -> tuple[float, int]:
    """Returns the CPU seconds and the written bytes of this PID namespace. A process inherits those of the children that it has waited for."""
    ticks = written = 0
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, (process / "stat").read_text().rsplit(")", 1)[1].split()[11:15]))
            written += int((process / "io").read_text().split("write_bytes:")[1].split()[0])
    return ticks / os.sysconf("SC_CLK_TCK"), written


def array_cost(size: int, *command: str) -> Json:
    before, seconds, after = usage(), timed(*command), usage()
    cpu, written = after[0] - before[0], after[1] - before[1]
    return {"items_per_second": round(size / seconds, 1), "cpu_ms_per_item": round(1000 * cpu / size, 2), "written_kb_per_item": round(written / 1e3 / size, 1)}


def bytes_per_record(system: Nomad, array: list[str], size: int) -> int:
    """Compares the memory after one more array with that before it, so that caches are already full."""
    def collected_kb() -> int:
        def is_empty() -> bool:
            system.call("PUT", "/v1/system/gc")
            return not system.call("GET", "/v1/allocations?per_page=1")
        require("garbage collection", is_empty)
        system.server.rest()
        return system.server.memory_kb()

    def run_array() -> None:
        # The job's retain block would keep it from being collected.
        text = subprocess.run(["-print" if word == "-wait" else word for word in array], capture_output=True, text=True, check=True).stdout
        job = system.folder / "array.hcl"
        job.write_text(re.sub(r"retain \{[^}]*\}", "", text))
        timed(system.program, "job", "run", "-address", ADDRESS, str(job))

    run_array()
    before = collected_kb()
    run_array()
    return round((collected_kb() - before) * 1024 / size)


def measure_member(program: str, folder: Path, size: int, item: list[str]) -> Json:
    os.environ["NOMAD_LITE"] = program
    tempfile.tempdir = str(folder)
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "e2e"))
    # The module reads the variable.
    from team import team_machines  # type: ignore[import-not-found]  # noqa: PLC0415

    with team_machines() as (machine,):
        machine.sh("one", f"mkdir inputs; cd inputs; seq {size} | xargs touch; nomad-lite job submit -here -wait true")
        return array_cost(size, *machine.login("one", f"cd inputs; nomad-lite job submit -here -wait -each '*' -- {shlex.join(item)} {{}}"))


def select_runtime(name: str) -> str:
    """Returns the node's configuration for this runtime."""
    path = shutil.which(name) or sys.exit(f"submit_bench: {name} is not installed")
    if name == "crun" and os.path.exists(HYBRID_CONTROLLERS):
        # crun runs only if the v2 hierarchy next to those of v1 lists no controller. This mount is private to the sample.
        subprocess.run(["mount", "--bind", "/dev/null", HYBRID_CONTROLLERS], check=True)
    return f'plugin "exec" {{\n config {{\n runtime = "{path}"\n }}\n}}'


def measure(options: argparse.Namespace, folder: Path, name: str, size: int) -> Json:
    inputs = folder / "inputs"
    inputs.mkdir()
    for number in range(size):
        (inputs / str(number)).write_bytes(os.urandom(int(options.upload * 1e6 / size)))
    os.chdir(inputs)
    os.environ["BALLAST"] = os.urandom(options.environment * 500).hex()
    item = BUSY if options.busy else ["/bin/true"]
    line = shlex.join(BUSY) if options.busy else "true"
    if name == "member":
        return measure_member(options.program, folder, size, item)
    if name == "xargs":
        return array_cost(size, "sh", "-c", f"ls | xargs -n 1 -P {options.slots} {shlex.join(item)}")
    if name == "parallel":
        return array_cost(size, "parallel", "--jobs", str(options.slots), line, ":::", *os.listdir())
    if name == "hyperqueue":
        return array_cost(size, sys.executable, "-c", HYPERQUEUE, str(options.slots), str(size), *item)

    # Both systems begin with a job that waits for this file.
    (folder / "go").touch()
    system: Slurm | Nomad
    if name == "slurm":
        system = Slurm("/usr/sbin/slurmctld", folder, "dispatch", options.slots)
        single = ["srun", "true"]
        # `sbatch --wait` would add the seconds between its polls.
        array = ["sh", "-ec", f"sbatch --output=/dev/null --array=0-{size - 1} --wrap {shlex.quote(line)}; while squeue -h | grep -q .; do sleep 0.2; done"]
    else:
        if options.memory:
            os.environ["MALLOC_CONF"] = EAGER_ALLOCATOR
        system = Nomad(options.program, folder, "dispatch", options.slots, select_runtime(name) if name in RUNTIMES else "")
        is_here = name == "here"
        mode = ["-here"] if is_here else ["-driver", "exec" if name in RUNTIMES else name, "-disk", "110", "-memory", str(SLOT_MB)]
        submit = [options.program, "job", "submit", "-address", ADDRESS, "-wait", *mode]
        single = [*submit, "true"]
        # Before that flag existed, memory alone limited the items.
        has_limit = not is_here and "-max-parallel" in subprocess.getoutput(shlex.join([options.program, "job", "submit", "-help"]))
        array = [*submit, *["-max-parallel", str(options.slots)] * has_limit, *["-upload", "."] * bool(options.upload), "-each", "*"]
        array += [*item, "{}"] if is_here else [line]
        if options.memory:
            return {"bytes_per_record": bytes_per_record(system, array, size)}
    timed(*single)
    system.server.rest()
    result = {"single_ms": round(1000 * statistics.median(timed(*single) for _ in range(options.rounds)), 1)}
    cpu, memory = system.server.cpu(), system.server.memory_kb()
    result |= array_cost(size, *array)
    result["server_cpu_ms_per_item"] = round(1000 * (system.server.cpu() - cpu) / size, 2)
    result["server_kb_per_item"] = round((system.server.memory_kb() - memory) / size, 1)
    return result


def print_medians(samples: list[Json]) -> None:
    series: dict[tuple[str, str, int], list[Json]] = {}
    for sample in samples:
        series.setdefault((sample["system"], sample["program"], sample["items"]), []).append(sample)
    for rows in series.values():
        medians = {key: value if isinstance(value, str) else round(statistics.median(row[key] for row in rows), 2) for key, value in rows[0].items()}
        print(json.dumps({"median_of": len(rows), **medians}))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("--systems", default=",".join(SYSTEMS))
    parser.add_argument("--sizes", default="100,10000")
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--samples", type=int, default=1, help="how often the systems take turns")
    parser.add_argument("--against", type=os.path.abspath, metavar="PROGRAM", help="another version of nomad-lite, which takes turns too")
    parser.add_argument("--busy", action="store_true", help="each item computes for 0.1 s")
    parser.add_argument("--environment", type=int, default=0, metavar="KB", help="add a variable of this size")
    parser.add_argument("--slots", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument("--upload", type=float, default=0, metavar="MB", help="upload the inputs, which are random and have this size together")
    parser.add_argument("--disk", action="store_true", help="use the temporary directory instead of tmpfs")
    parser.add_argument("--memory", action="store_true", help="measure only bytes_per_record, whose allocator setting costs time")
    parser.add_argument("--inside", nargs=4, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        folder, name, size, options.program = options.inside
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        if options.disk:
            folder = tempfile.mkdtemp(dir=folder)
        else:
            subprocess.run(["mount", "-t", "tmpfs", "bench", folder], check=True)
        result = measure(options, Path(folder), name, int(size))
        program = "" if name in PEERS else options.program
        print(json.dumps({"system": name, "program": program, "items": int(size), **result, "load": round(os.getloadavg()[0], 1)}), flush=True)
        # The node removes the cgroups of the last tasks.
        time.sleep(0.5)
        return 0
    systems = ["raw_exec"] if options.memory else options.systems.split(",")
    if unknown := set(systems) - set(SYSTEMS):
        parser.error(f"unknown systems: {', '.join(sorted(unknown))}")
    private = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", sys.executable, *sys.argv]
    turns = [(name, size, program) for name in systems for size in options.sizes.split(",")
             for program in (options.program, None if name in PEERS else options.against) if program]
    samples, code = [], 0
    with tempfile.TemporaryDirectory(prefix="submit-bench-") as folder:
        for turn in turns * options.samples:
            done = subprocess.run([*private, "--inside", folder, *turn], stdout=subprocess.PIPE, text=True, check=False)
            print(done.stdout, end="", flush=True)
            code = code or done.returncode
            samples += [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    if options.samples > 1:
        print_medians(samples)
    return code


if __name__ == "__main__":
    sys.exit(main())
