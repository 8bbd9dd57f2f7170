#!/usr/bin/env python3
"""Times everyday commands, API lists and the web interface's requests at a usual size and at ten times that size.

usage: wide_bench.py PROGRAM [SECTION...]    (as root)

Each section installs a new machine in its own network, mount and PID namespaces. A row has the CPU seconds of the
command plus those of everything else on that machine, unless it says "wall". A growth above 10 is worse than linear.
The last columns are for the larger size: the peak memory of the command and of the agent, and the ratio to a peer.
The section `million` takes up to half an hour, so it runs only if you name it.

These rows cost more than three times their peers:
- `submit -collect` stores each file separately, and `cp` syncs each file, which rsync does not.
- `deploy` of a changed site hashes and compresses it into an image, which the servers store.
- `volume backup` first makes a consistent copy, and encrypts it in a job of its own.
- `logs -raw` reads each item's record over TLS, to check that its output is whole.

It needs runc, and uses rsync, restic, sshd, dockerd and busybox where they are installed. NL_NOMAD and NL_COMPOSE may
name Nomad and Compose, and NL_DOCKER a directory with another Docker.
"""

import argparse
import contextlib
import http.client
import json
import os
import random
import shlex
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, TypedDict, Unpack

MB = 1 << 20
TICK = 1 / os.sysconf("SC_CLK_TCK")
DIR = Path(os.environ.get("WIDE_DIR", "/nonexistent"))
NL = str(DIR / "bin/nomad-lite")
MEMBER = ["setpriv", "--reuid", "4711", "--regid", "4711", "--init-groups", "env", f"HOME={DIR}/one", "USER=one"]


class Cost(NamedTuple):
    """The CPU seconds of the command and of all else on the machine, the wall seconds, and the peaks in MiB."""

    cpu: float
    wall: float
    rss: float
    agent_rss: float
    code: int = 0
    said: str = ""


class Options(TypedDict, total=False):
    cwd: Path
    member: bool
    limit: float
    stdin: Path


type Command = str | Sequence[str | Path]
type Json = dict[str, Any]
# A peer's name and its cost, which is None if the peer is not installed.
type Peer = tuple[str, Cost | None]


def cpu_of_others() -> float:
    """The CPU time of every process in this PID namespace but this script, with the children that they reaped."""
    total = 0.0
    for name in os.listdir("/proc"):
        if name.isdigit() and int(name) != os.getpid():
            with contextlib.suppress(OSError):
                fields = Path(f"/proc/{name}/stat").read_text().rpartition(")")[2].split()
                total += (int(fields[13]) + int(fields[14])) * TICK + time.clock_gettime((~int(name) << 3) | 2)
    return total


def peak_memory(pid: int) -> float:
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("VmHWM"):
                return int(line.split()[1]) / 1024
    return 0.0


def reset_peak(pid: int | str) -> None:
    with contextlib.suppress(OSError):
        Path(f"/proc/{pid}/clear_refs").write_text("5")


def measure(command: Command, *, cwd: Path | None = None, member: bool = False, limit: float = 120, stdin: Path | None = None) -> Cost:
    """Runs a list of words, or a line of shell. `nl` is the product. Standard output goes to the file `out`."""
    if isinstance(command, str):
        command = ["bash", "-o", "pipefail", "-c", command] if any(c in command for c in "|<>;&$") else shlex.split(command)
    words = (MEMBER if member else []) + [str(word) for word in command]
    agent = machine.pid
    reset_peak(agent)
    reset_peak("self")
    before, start = cpu_of_others(), time.monotonic()
    with open(DIR / "out", "wb") as out, open(DIR / "err", "wb") as err, open(stdin or os.devnull, "rb") as source:
        child = subprocess.Popen(words, cwd=cwd, stdin=source, stdout=out, stderr=err, start_new_session=True)
    timer = threading.Timer(limit, os.killpg, (child.pid, signal.SIGKILL))
    timer.start()
    _, status, usage = os.wait4(child.pid, 0)
    timer.cancel()
    child.returncode = os.waitstatus_to_exitcode(status)
    wall = time.monotonic() - start
    with open(DIR / "err", errors="replace") as err:
        said = err.read(4000).strip()
    cpu = usage.ru_utime + usage.ru_stime + max(cpu_of_others() - before, 0)
    return Cost(cpu, wall, usage.ru_maxrss / 1024, peak_memory(agent), child.returncode, said)


def must(command: Command, codes: Sequence[int] = (0,), **options: Unpack[Options]) -> Cost:
    cost = measure(command, **options)
    if cost.code not in codes:
        raise RuntimeError(f"{command} exited with {cost.code}: {cost.said[-400:]} {output()[-300:]}")
    return cost


def best(command: Command, rounds: int = 3, **options: Unpack[Options]) -> Cost:
    """The cheapest of a few runs, for commands that change nothing."""
    costs = [must(command, **options)]
    while len(costs) < rounds and costs[0].cpu < 1:
        costs.append(must(command, **options))
    return min(costs, key=lambda cost: cost.cpu)


def output() -> str:
    with open(DIR / "out", errors="replace") as file:
        return file.read(MB).strip()


def until(test: Callable[[], object], seconds: float = 90, pause: float = 0.25) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(OSError, RuntimeError, LookupError, http.client.HTTPException):
            if test():
                return
        time.sleep(pause)
    raise RuntimeError(f"a condition did not hold within {seconds} s")


def sh(line: str) -> None:
    subprocess.run(["bash", "-ec", line], check=True, stdin=subprocess.DEVNULL)


def put(name: str | Path, text: str) -> Path:
    path = DIR / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def tree(path: str, count: int, size: int = 2000, suffix: str = ".html") -> Path:
    """Makes a directory with `count` small text files, 100 in each subdirectory."""
    dice = random.Random(count)
    words = ["".join(dice.choices("etaoinshrdlu", k=dice.randint(2, 9))) for _ in range(2000)]
    for number in range(count):
        put(f"{path}/d{number // 100}/f{number}{suffix}", " ".join(dice.choices(words, k=size // 6 + 1)))
    return DIR / path


class Machine:
    """One installed machine, with TLS, access control, and a team whose member is `one`."""

    agent: subprocess.Popen[bytes] | None = None
    connection: http.client.HTTPSConnection | None = None

    @property
    def pid(self) -> int:
        return self.agent.pid if self.agent else 0

    def prepare(self) -> None:
        for name in [name for name in os.environ if name.upper().startswith(("NOMAD_", "SUDO_", "DOCKER_", "COMPOSE_", "XDG_")) or name.lower().endswith("_proxy")]:
            del os.environ[name]
        os.environ.update(NOMAD_LITE_ROOT=f"{DIR}/m", HOME=f"{DIR}/root", TMPDIR=f"{DIR}/tmp", SHELL="/bin/bash")
        os.environ.update(PATH=f"{DIR}/bin:/usr/bin:/bin:/usr/sbin:/sbin", NOMAD_CLI_SHOW_HINTS="false")
        os.chdir(DIR)
        sh(f"""
            chmod 755 . && mkdir -p bin root one store m/etc/nomad.d && mkdir -m 1777 tmp && chown 4711:4711 one
            install -m 755 {shlex.quote(sys.argv[1])} bin/nomad-lite && ln -s nomad-lite bin/nl
            {{ cat /etc/passwd; echo one:x:4711:4711::{DIR}/one:/bin/bash; }} > passwd
            {{ cat /etc/group; echo one:x:4711:; echo lab:x:4700:one; }} > group
            echo nameserver 192.0.2.10 > resolv.conf
            for file in passwd group resolv.conf; do mount --bind $file /etc/$file; done
            mount -t tmpfs -o mode=755 run /run
            ip link set lo up && ip link add own0 up type bridge
            ip address add 192.0.2.10/24 dev own0 && ip route add default dev own0
        """)

    def install(self) -> None:
        put("m/etc/nomad.d/wide.hcl", f"""
            client {{
              options           = {{ "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }}
              cgroup_parent     = "{DIR.name}.slice"
              cpu_total_compute = 100000
              host_volume "shared" {{ path = "{DIR}/store" }}
            }}
            plugin "raw_exec" {{
              config {{ enabled = true }}
            }}
        """)
        must("nl install -users lab -advertise 192.0.2.10")

    def start(self) -> None:
        unit = (DIR / "m/etc/systemd/system/nomad-lite.service").read_text()
        command = next(line[10:] for line in unit.splitlines() if line.startswith("ExecStart="))
        with open(DIR / "agent.log", "ab") as log:
            self.agent = subprocess.Popen(shlex.split(command), cwd="/", stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        until(lambda: (node := api("nodes")[0])["Status"] == "ready" and node["Drivers"]["raw_exec"]["Healthy"], pause=0.1)

    def stop(self) -> None:
        assert self.agent
        self.agent.terminate()
        self.agent.wait(60)
        self.connection = None

    def request(self, method: str, path: str, body: str | None = None) -> tuple[int, bytes]:
        """Returns the status and the body."""
        cluster = DIR / "m/var/lib/nomad-lite/cluster"
        if not self.connection:
            context = ssl.create_default_context(cafile=cluster / "ca.pem")
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT
            self.connection = http.client.HTTPSConnection("127.0.0.1", 4646, context=context, timeout=60)
        try:
            self.connection.request(method, "/v1/" + path, body, {"X-Nomad-Token": (cluster / "admin.token").read_text().strip()})
            response = self.connection.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException):
            self.connection = None
            raise


machine = Machine()


def api(path: str, body: Json | None = None) -> Any:  # noqa: ANN401
    arguments = ("GET" if body is None else "PUT", path, None if body is None else json.dumps(body))
    try:
        status, text = machine.request(*arguments)
    except (OSError, http.client.HTTPException):  # The agent closes idle connections.
        status, text = machine.request(*arguments)
    if status != 200:
        raise RuntimeError(f"{path}: {status} {text[:300]!r}")
    return json.loads(text or "null")


def job(name: str, command: str = "exec sleep 9999", kind: str = "service", task: Json | None = None, disk_mb: int = 10) -> Json:
    task = {
        "Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", command]},
        "Resources": {"CPU": 10, "MemoryMB": 10},
    } | (task or {})
    task.setdefault("LogConfig", {"MaxFiles": 1, "MaxFileSizeMB": 1})
    group: Json = {"Name": "g", "Count": 1, "Tasks": [task], "EphemeralDisk": {"SizeMB": disk_mb}}
    if kind == "service":
        group.setdefault("Update", {"MinHealthyTime": 10**9})
    return {"ID": name, "Name": name, "Type": kind, "TaskGroups": [group]}


def register(jobs: list[Json]) -> None:
    for result in api("jobs/batch", {"Jobs": [{"Job": one} for one in jobs]})["Results"]:
        if result.get("Error"):
            raise RuntimeError(result["Error"])


def allocations(status: str, prefix: str = "") -> list[Json]:
    return [one for one in api("allocations?namespace=*&task_states=false") if one["ClientStatus"] == status and one["JobID"].startswith(prefix)]


ROW = "{:<44} {:>16} {:>7} {:>7} {:>7} {:>10}  {}"
SECTIONS: dict[str, Callable[[], None]] = {}


def section(function: Callable[[], None]) -> Callable[[], None]:
    SECTIONS[function.__name__] = function
    return function


class Table:
    """Collects costs by name and size, and prints a row once it has both sizes."""

    def __init__(self) -> None:
        self.small: dict[str, tuple[int, Cost]] = {}

    def add(self, name: str, size: int, cost: Cost, peer: Peer | None = None, clock: str = "cpu") -> None:
        """`peer` is a name and its cost."""
        if name not in self.small:
            self.small[name] = size, cost
            return
        first_size, first = self.small.pop(name)
        before, after = getattr(first, clock), getattr(cost, clock)
        self.show(name, f"{first_size}/{size}", f"{before:.2f}", f"{after / max(before, 1e-3):.1f}", cost, peer, clock)

    def show(self, name: str, sizes: str, before: str, growth: str, cost: Cost, peer: Peer | None = None, clock: str = "cpu") -> None:
        ratio = ""
        if peer and peer[1]:
            ratio = f"{getattr(cost, clock) / getattr(peer[1], clock):.3g} x {peer[0]}"
        name += " (wall)" if clock == "wall" else ""
        peaks = f"{cost.rss:.0f}/{cost.agent_rss:.0f}"
        print(ROW.format(name, sizes, before, f"{getattr(cost, clock):.2f}", growth, peaks, ratio), flush=True)


table = Table()


def of_peer(command: str, **options: Unpack[Options]) -> Cost | None:
    """Returns None if the peer is not installed."""
    return must(command, **options) if shutil.which(command.split()[0]) else None


def as_member(command: str, how: Callable[..., Cost] = must, limit: float = 120) -> Cost:
    return how(command, member=True, cwd=DIR / "one", limit=limit)


def in_background(action: Callable[[], object]) -> Cost:
    """What the machine spends while this script does something."""
    reset_peak(machine.pid)
    before, start = cpu_of_others(), time.monotonic()
    action()
    return Cost(cpu_of_others() - before, time.monotonic() - start, 0, peak_memory(machine.pid))


def read_routes(label: str, size: int, *routes: str) -> None:
    """Times the API's lists, which are also what the web interface's pages load."""
    for route in routes:
        read = partial(machine.request, "GET", route)
        machine.connection = None
        if read()[0] != 200:
            raise RuntimeError(f"{route} cannot be read")
        name = "/".join(part for part in route.split("?")[0].split("/") if not any(c.isdigit() for c in part))
        table.add(f"GET {name}, {label}", size, min((in_background(read) for _ in range(3)), key=lambda cost: cost.cpu))


def boot() -> None:
    machine.install()
    machine.start()
    time.sleep(2)  # The first root key is still being generated.


@section
def array() -> None:
    boot()
    for count in (3000, 30000):
        put(f"one/list{count}", "".join(f"data/cohort-a/sample_{i:05}_R1.fastq.gz\n" for i in range(count)))
        name = f"run{count}"
        submit = f"nl submit -here -wait -name {name} -each-line list{count} -- echo {{}}"
        xargs = must(f"xargs -n 1 -P {os.cpu_count()} /bin/echo", stdin=DIR / f"one/list{count}")
        table.add("submit -here -wait", count, as_member(submit, limit=200), ("xargs", xargs))
        for command in ("doctor", "node status -self", "top -once"):
            table.add(f"{command}, after that array", count, best(f"nl {command}"))
        cat = must(["cat", *tree(f"outputs{count}", count, 40).glob("*/*")])
        table.add("logs -raw ARRAY", count, as_member(f"nl logs -raw {name}"), ("cat", cat))
        for command in ("logs", "logs -failed", "job status", "job items", "ps", "submit -dry-run -resume"):
            table.add(f"{command} ARRAY", count, as_member(f"nl {command} {name}"))
        array = api(f"jobs?namespace=user.one&prefix={name}-")[0]["ID"]
        read_routes("items", count, *(f"job/{array}/{part}namespace=user.one" for part in ("items?sample=true&", "allocations?", "run?")))


@section
def million() -> None:
    """Prints the rate of a huge array and the slowest answers while it runs, and then reads its results."""
    boot()
    for count in (10_000, 1_000_000):
        put("one/list", "".join(f"data/cohort-a/sample_{i:07}_R1.fastq.gz\n" for i in range(count)))
        reset_peak(machine.pid)
        start, cpu = time.monotonic(), cpu_of_others()
        table.show("submit -here", str(count), "", "", as_member("nl submit -here -each-line list -- /bin/echo {}"), clock="wall")
        route = f"job/{output()}/{{}}namespace=user.one"
        slowest: dict[str, float] = {}
        peak = 0.0
        with subprocess.Popen([*MEMBER, NL, "job", "wait", "last"], stderr=subprocess.DEVNULL) as waiting:
            while waiting.poll() is None:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    waiting.wait(60)
                seconds, spent, peak = time.monotonic() - start, cpu_of_others() - cpu, max(peak, peak_memory(machine.pid))
                costs = {command: measure(f"nl {command}") for command in ("top -once", "doctor", "slurm squeue")}
                costs["the array's page"] = in_background(partial(read_page, route))
                slowest = {name: max(round(cost.wall, 2), slowest.get(name, 0)) for name, cost in costs.items()}
                peak = max(peak, *(cost.agent_rss for cost in costs.values()))
                done = api(route.format("items?summary=true&"))["Succeeded"]
                print(f"{done} items, {done / seconds:.0f} per second, {1000 * spent / done:.2f} ms of CPU each, agent {peak:.0f} MiB, slowest {slowest}", flush=True)
        for command in ("logs -raw last", "logs last", "job items last", "submit -dry-run -resume last", "slurm sacct"):
            cost = as_member(f"nl {command}", measure, 300)
            table.add(command, count, cost)
            if cost.code != 0:
                print(f"{command} exited with {cost.code}: {cost.said[:400]}", flush=True)


def read_page(route: str) -> None:
    for part in ("?", "items?sample=true&", "allocations?", "run?"):
        api(route.format(part).replace("/?", "?"))


@section
def collect() -> None:
    boot()
    for count in (50, 500):
        put(f"p{count}/make.sh", f"mkdir out; for i in $(seq {count}); do echo $i > out/$i.txt; done")
        cost = must("nl submit -wait -upload . -collect out/* sh make.sh", cwd=DIR / f"p{count}")
        table.add("submit -collect, result files", count, cost, ("rsync", of_peer(f"rsync -a p{count}/out copy{count}")))
    for count in (1000, 10000):
        source = tree(f"source{count}", count, 500, ".py")
        cost = must("nl submit -wait -upload . true", cwd=source)
        table.add("submit -upload, files", count, cost, ("rsync", of_peer(f"rsync -a {source} copy{count}")))


@section
def site() -> None:
    boot()
    sites = [("8 kB pages", count, tree(f"pages{count}", count, 8000)) for count in (500, 5000)]
    for size in (10, 100):
        sh(f"mkdir film{size}; head -c {size}M /dev/urandom > film{size}/film.mp4")
        sites.append(("MiB of video", size, DIR / f"film{size}"))
    for kind, size, path in sites:
        put(path / "index.html", "Hello")
        first = must("nl deploy", cwd=path)
        table.add(f"deploy, {kind}", size, first, ("rsync", of_peer(f"rsync -a {path} copy")))
        again = must("nl deploy", cwd=path)
        table.add(f"deploy unchanged, {kind}", size, again, ("rsync -c", of_peer(f"rsync -ac {path} copy")))


@section
def waits() -> None:
    boot()
    path = put("tiny/index.html", "one").parent
    for command in ("deploy", "deploy", "rollback -yes", "restart", "restart -rolling", "down"):
        put("tiny/index.html", str(time.time()))
        table.show(f"{command}, a site of one page", "", "", "", must(f"nl {command}", cwd=path), clock="wall")
    for command in ("submit -here -wait true", "slurm srun true"):
        table.show(command, "", "", "", as_member(f"nl {command}", best), clock="wall")
    table.show("version", "", "", "", best("nl version"), ("Nomad", of_peer(f"{os.environ.get('NL_NOMAD', 'none')} version")))


def has_allocations(running: int, complete: int) -> bool:
    return len(allocations("running")) == running and len(allocations("complete")) == complete


@section
def jobs() -> None:
    boot()
    for done, count in ((0, 100), (100, 1000)):
        services, runs = count * 3 // 10, count * 7 // 10
        register([job(f"s{i}") for i in range(done * 3 // 10, services)])
        register([job(f"b{i}", "echo hi", "batch") for i in range(done * 7 // 10, runs)])
        for i in range(done * 3, count * 3):
            api(f"var/app/v{i}", {"Items": {"key": "v" * 30}})
        until(partial(has_allocations, services, runs), pause=2)
        time.sleep(2)
        table.add("10 idle seconds, jobs", count, in_background(lambda: time.sleep(10)))
        for command in ("top -once", "job status", "ps s1", "job usage", "doctor", "node status -self"):
            table.add(f"{command}, jobs", count, best(f"nl {command}"))
        node = api("nodes")[0]["ID"]
        read_routes("jobs", count, "jobs", "jobs/statuses", "jobs/runs", "allocations", "evaluations", "deployments", "vars", f"node/{node}/allocations")
        table.add("var list, variables", count * 3, best("nl var list"))
        table.add("snapshot save, jobs", count, must(f"nl operator snapshot save {count}.snap"))
        table.add("snapshot restore, jobs", count, must(f"nl operator snapshot restore {count}.snap"))
        machine.stop()
        machine.start()
        used = time.clock_gettime((~machine.pid << 3) | 2)
        table.add("the agent's start, jobs", count, Cost(used, 0, 0, peak_memory(machine.pid)))


@section
def queue() -> None:
    boot()
    put("one/wait.sh", "#!/bin/sh\nsleep 9999\n")
    as_member(f"nl slurm sbatch -c {os.cpu_count()} wait.sh")
    for arrays, items in ((1, 10000), (9, 100000)):
        for _ in range(arrays):
            as_member("nl slurm sbatch --array=1-10000 wait.sh")
        for command in ("slurm squeue", "queue jobs"):
            table.add(f"{command}, waiting items", items, as_member(f"nl {command}", best))
        as_member("nl slurm scancel -t PENDING -u one")
        table.add("slurm sacct, cancelled items", items, as_member("nl slurm sacct"))
    for count in (1000, 10000):
        put("one/rows.csv", "name,size\n" + "".join(f"s{i},1\n" for i in range(count)))
        submit = f"nl submit -here -name rows{count} -each-row rows.csv -stdout out/{{name}} -- echo {{size}}"
        table.add("submit -each-row -stdout, rows", count, as_member(submit))
        put("one/rows.csv", "name,size\n" + "".join(f"s{i},{i % 2}\n" for i in range(count)))
        table.add("submit -resume -reread, rows", count, as_member(f"nl submit -resume rows{count} -reread"))


def start_sshd() -> str:
    """Returns the client's command, or a missing program."""
    if not (sshd := shutil.which("sshd")):
        return "none"
    sh("ssh-keygen -q -t ed25519 -N '' -f host; ssh-keygen -q -t ed25519 -N '' -f key; mkdir -p /run/sshd")
    keys = f"HostKey {DIR}/host\nAuthorizedKeysFile {DIR}/key.pub\n"
    settings = put("sshd.conf", keys + "ListenAddress 127.0.0.1:2222\nStrictModes no\nPidFile none\n")
    subprocess.Popen([sshd, "-D", "-f", settings])
    ssh = "ssh -F none -p 2222 -i key -o UserKnownHostsFile=known -o StrictHostKeyChecking=accept-new 127.0.0.1"
    until(lambda: must(f"{ssh} true"), 10)
    return ssh


@section
def streams() -> None:
    boot()
    ssh = start_sshd()
    line = '10.0.0.5 - - [02/Jan/2027 02:27:30] "GET /shop/items/12345?page=2 HTTP/1.1" 200 5123 "-" "Mozilla/5.0"\n'
    for size in (9, 90):
        name, file = f"log{size}", DIR / f"text{size}"
        with open(file, "w") as out:
            out.writelines(line for _ in range(size * MB // len(line)))
        task = {"LogConfig": {"MaxFiles": 10, "MaxFileSizeMB": 10}, "Resources": {"CPU": 10, "MemoryMB": 300}}
        script = f"cat {file}; touch {file}.done; exec sleep 9999"
        register([job(name, script, task=task, disk_mb=300)])
        until(Path(f"{file}.done").exists)
        until(partial(allocations, "running", name))
        remote = ("ssh cat", of_peer(f"{ssh} cat {file}"))
        for command in ("logs", "logs -since 1h", "alloc logs -job"):
            table.add(f"{command}, MiB", size, must(f"nl {command} {name}"), remote)
        table.add("logs -n 100, MiB", size, best(f"nl logs -n 100 {name}"))
        table.add("exec cat, MiB", size, must(f"nl exec -T {name} cat {file}"), remote)
        upload = must(f"nl cp {file} {name}:{file}.copy")
        table.add("cp into a task, MiB", size, upload, ("ssh", of_peer(f"{ssh} dd of={file}.ssh bs=64k", stdin=file)))
    for count in (500, 5000):
        files = tree(f"files{count}", count)
        cost = must(f"nl cp {name}:{files} ours{count}")
        table.add("cp out of a task, files", count, cost, ("rsync", of_peer(f"rsync -a {files} theirs{count}")))


@section
def job_files() -> None:
    boot()
    nomad = os.environ.get("NL_NOMAD", "none")
    task = 'task "t" {{\ndriver = "raw_exec"\nconfig {{ command = "/bin/true" }}\n{}}}\n'

    def spec(kind: str, count: int, value: int) -> None:
        template = 'template {{\ndata = "{}"\ndestination = "local/{}"\n}}\n'
        parts = {
            "groups": [f'env {{ V = "{value}" }}\n'] * count,
            "templates": ["".join(template.format(value, i) for i in range(count))],
            "variables": ["env {\n" + "".join(f'K{i} = "{value}"\n' for i in range(count)) + "}\n"],
        }[kind]
        groups = "".join(f'group "g{i}" {{\ncount = 0\n{task.format(part)}}}\n' for i, part in enumerate(parts))
        put("job.hcl", f'job "{kind}{count}" {{\n{groups}}}\n')

    for kind, usual in (("groups", 100), ("templates", 200), ("variables", 1000)):
        for count in (usual, usual * 10):
            spec(kind, count, 1)
            peer = ("Nomad", of_peer(f"{nomad} job run -output job.hcl"))
            table.add(f"job run -output, {kind}", count, best("nl job run -output job.hcl"), peer)
            must("nl job run -detach job.hcl")
            spec(kind, count, 2)
            table.add(f"job plan, {kind}", count, best("nl job plan job.hcl"))

    def change(prefix: str, keys: int, value: str, pause: float = 0.0) -> None:
        for i in range(keys):
            api(f"var/consul/kv/{prefix}/k{i}", {"Items": {"value": value}})
            time.sleep(pause)

    for count in (100, 1000):
        change(f"w{count}", count, "old")
        text = "".join(f'{{{{ key "w{count}/k{i}" }}}}\n' for i in range(count))
        register([job(f"w{count}", task={"Templates": [{"EmbeddedTmpl": text, "DestPath": "local/x", "ChangeMode": "noop"}]})])
        until(partial(allocations, "running", f"w{count}"))
        table.add("10 changes, keys that a template watches", count, in_background(partial(change, f"w{count}", 10, "new", 0.2)))


@section
def backup() -> None:
    if not shutil.which("restic"):
        raise RuntimeError("restic is missing")
    boot()
    os.environ.update(RESTIC_PASSWORD="wide", RESTIC_REPOSITORY=f"{DIR}/repository")
    must(f"nl operator store apply {put('store.hcl', 'volume { name = ' + json.dumps('shared') + ' }')}")
    must("restic init")
    for count in (1000, 10000):
        name = f"files{count}"
        specification = put("volume.hcl", f'type = "host"\nname = "{name}"\nplugin_id = "mkdir"\n')
        must(f"nl volume create {specification}")
        volume = next(one["ID"] for one in api("volumes?type=host") if one["Name"] == name)
        path = tree(api(f"volume/host/{volume}")["HostPath"], count, 500)
        for label in ("volume backup", "volume backup unchanged"):
            table.add(f"{label}, files", count, must(f"nl volume backup {name}"), ("restic", must(f"restic backup {path}")))
        table.add("volume backup -files, files", count, must(f"nl volume backup -files {name}"), ("restic", must("restic ls -l latest")))
        peer = must(f"restic restore latest --target {name}")
        table.add("volume restore, files", count, must(f"nl volume restore -replace {name}"), ("restic", peer))


@section
def compose() -> None:
    if docker := os.environ.get("NL_DOCKER"):
        os.environ["PATH"] = f"{docker}:{os.environ['PATH']}"
    if not shutil.which("dockerd") or not shutil.which("busybox"):
        raise RuntimeError("dockerd or busybox is missing")
    flags: list[str | Path] = ["--config-file", put("daemon.json", "{}"), "--data-root", DIR / "docker", "--cgroup-parent", f"/{DIR.name}"]
    subprocess.Popen(["dockerd", *flags], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    until(lambda: must("docker version --format {{.Server.Version}}"), pause=1)
    engine, image = f"Docker {output()[:5]}", "127.0.0.1:5000/box:1"  # No other registry is ever asked.
    put("box/bin/serve", "#!/bin/sh\ntrap exit TERM; sleep 9999 & wait\n").chmod(0o755)
    sh(f"""
        cp $(command -v busybox) box/bin/ && chroot box /bin/busybox --install -s /bin
        tar -C box -c . | docker import -c 'ENV PATH=/bin' -c 'CMD ["serve"]' - {image} > /dev/null
        docker image inspect {image} > /dev/null
    """)
    machine.install()
    sh("sed -i 's/private_network = false/private_network = true/' m/etc/nomad.d/nomad.hcl")  # as on a real machine
    machine.start()
    until(lambda: api("nodes")[0]["Drivers"]["docker"]["Healthy"] and api("network")["Ready"])
    peer = os.environ.get("NL_COMPOSE", "none")
    for count in (1, 10):
        services = "".join(f"  s{i}: {{image: '{image}', restart: always, mem_limit: 32m}}\n" for i in range(count))
        path = put(f"project{count}/compose.yaml", "services:\n" + services).parent
        up = restart = None
        if count == 10:
            up = of_peer(f"{peer} -p theirs up -d --wait --pull never", cwd=path)
            restart = of_peer(f"{peer} -p theirs restart", cwd=path)
            of_peer(f"{peer} -p theirs down", cwd=path)
        table.add("deploy, services", count, must("nl deploy", cwd=path), ("Compose", up))
        table.add("deploy unchanged, services", count, must("nl deploy", cwd=path))
        stats = ("docker stats", must("docker stats --no-stream"))
        for command in ("top -once", "node status -self"):
            table.add(f"{command}, {engine}", count, must(f"nl {command}"), stats, "wall")
        table.add("restart, services", count, must("nl restart", cwd=path), ("Compose", restart), "wall")
        must("nl down", cwd=path)


@section
def refusals() -> None:
    """Input past a limit, which should cost about the same at both sizes."""
    boot()

    def refused(command: str, **options: Unpack[Options]) -> Cost:
        return must(f"prlimit --as={4 << 30} nl {command}", (1,), **options)

    def post(path: str, body: str) -> Cost:
        def action() -> None:
            machine.connection = None
            if machine.request("PUT", path, body)[0] == 200:
                raise RuntimeError(f"{path} has accepted the input")

        return in_background(action)

    for count in (1_200_000, 12_000_000):
        put("one/rows.csv", "a,b\n" + "1,x\n" * count)
        table.add("refusing a table, rows", count, as_member("submit -here -each-row rows.csv echo", refused))
    for count in (100_000, 1_000_000):
        put("deep.hcl", "a {\n" * count + "}\n" * count)
        table.add("refusing a job file, levels", count, refused("job validate deep.hcl"))
    for count in (600_000, 6_000_000):
        table.add("refusing a JSON list, items", count, post("jobs", '{"Job":{"Datacenters":[' + '"",' * count + '""]}}'))
    for levels in (6, 60):
        aliases = "".join(f"x-{i + 1}: &a{i + 1} [{', '.join([f'*a{i}'] * 10)}]\n" for i in range(levels))
        path = put("aliases/compose.yaml", "services: {}\nx-0: &a0 [1]\n" + aliases).parent
        table.add("refusing YAML aliases, levels", levels, refused("deploy -output", cwd=path))


def run_section(program: str, name: str) -> int:
    directory = tempfile.mkdtemp(prefix="nl-wide-")
    seconds = "3600" if name == "million" else "240"
    namespaces = ["timeout", "-s", "KILL", seconds, "unshare", "--net", "--mount", "--pid", "--uts", "--fork", "--kill-child", "--mount-proc"]
    # The shell is the first process, and reaps the orphans.
    command = [*namespaces, "bash", "-c", '"$@"; exit', "-", sys.executable, os.path.abspath(__file__), program, name]
    try:
        return subprocess.run(command, env=os.environ | {"WIDE_DIR": directory}, stdin=subprocess.DEVNULL, check=False).returncode
    finally:
        time.sleep(0.5)
        groups = ["find", "/sys/fs/cgroup", "-depth", "-type", "d", "-path", f"*/{os.path.basename(directory)}*"]
        subprocess.run([*groups, "-exec", "rmdir", "{}", "+"], stderr=subprocess.DEVNULL)
        subprocess.run(["rm", "-rf", "--one-file-system", directory])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("sections", nargs="*", choices=SECTIONS)
    options = parser.parse_args()
    if "WIDE_DIR" in os.environ:
        machine.prepare()
        try:
            SECTIONS[options.sections[0]]()
        except RuntimeError as error:
            sys.exit(f"{options.sections[0]} has ended early: {error}")
        return 0
    start = time.monotonic()
    print(ROW.format("Measurement", "Sizes", "Usual", "Large", "Growth", "Peak MiB", "Peer"), flush=True)
    codes = [run_section(options.program, name) for name in options.sections or [name for name in SECTIONS if name != "million"]]
    print(f"{time.monotonic() - start:.0f} s, with a load of {os.getloadavg()[1]:.1f} on {os.cpu_count()} cores")
    return 2 if any(codes) else 0


if __name__ == "__main__":
    sys.exit(main())
