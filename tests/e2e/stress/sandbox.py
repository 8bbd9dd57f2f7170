"""Helpers for soak.py and random_user.py: private namespaces, agents and a small HTTP client."""

import contextlib
import http.client
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

ROOT_TOKEN = "2b778dd9-f5f1-6f29-b4b4-9a5fa948757a"
NO_CLOUD = '"fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"'
INSIDE = "NL_SANDBOX_FOLDER"
SLOWDOWN = float(os.environ.get("NL_SLOWDOWN", "1"))  # An instrumented program is slower by this factor.

# The log is compacted after 64 MiB, and a job's source may have 1 MB.
BALLAST_BYTES = 900_000
BALLAST_WRITES_MAX = 400


class Fault(Exception):
    """The cluster misbehaved."""


def isolate(work: Path, read_only: bool = False) -> None:
    """Continues in private network, mount and PID namespaces, with loopback only. Needs root.

    All child processes exit with the program. With `read_only`, only `work` is writable.
    """
    work.mkdir(parents=True, exist_ok=True)
    if INSIDE not in os.environ:
        os.environ[INSIDE] = str(work)
        unshare = ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc"]
        os.execvp("unshare", [*unshare, sys.executable, "-B", "-u", *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    if read_only:
        subprocess.run(["mount", "--bind", str(work), str(work)], check=True)
        subprocess.run(["mount", "-o", "remount,bind,ro", "/"], check=True)
        os.environ["TMPDIR"] = os.environ["HOME"] = str(work)
        # A sanitizer cannot write its report file here. It writes to the agent's log and stops the agent, which counts as a fault.
        for variable in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"):
            os.environ[variable] = os.environ.get(variable, "") + ":log_path=stderr:halt_on_error=1"
    os.chdir(work)
    child = os.fork()
    if child == 0:
        return
    while True:  # Process 1 collects orphans.
        pid, status = os.wait()
        if pid == child:
            os._exit(os.waitstatus_to_exitcode(status) & 0xFF)


@dataclass
class Answer:
    status: int  # 0: no connection, or it was cut; -1: timed out
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)

    @property
    def ok(self) -> bool:
        return 200 <= self.status < 300

    def json(self) -> Any:
        try:
            return json.loads(self.body) if self.ok else None
        except (ValueError, RecursionError):
            return None

    def text(self, most: int = 300) -> str:
        return self.body[:most].decode(errors="replace").replace("\n", " ")


def call(port: int, method: str, path: str, body: Any = None, timeout: float = 30,
         headers: dict[str, str] | None = None) -> Answer:
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    link = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout * SLOWDOWN)
    try:
        link.request(method, path, data, {"X-Nomad-Token": ROOT_TOKEN, **(headers or {})})
        answer = link.getresponse()
        return Answer(answer.status, answer.read(), {k.lower(): v for k, v in answer.getheaders()})
    except TimeoutError:
        return Answer(-1, b"timed out")
    except (OSError, http.client.HTTPException) as error:
        return Answer(0, repr(error).encode())
    finally:
        link.close()


def until(test: Callable[[], object], seconds: float) -> bool:
    end = time.monotonic() + seconds * SLOWDOWN
    while not test():
        if time.monotonic() > end:
            return False
        time.sleep(0.1)
    return True


class Agent:
    """Agent `number` has the ports 5N46 (HTTP), 5N47, 5N48, and 5N50 for Consul's API."""

    def __init__(self, command: list[str], work: Path, name: str, number: int, config: str) -> None:
        self.command, self.name = command, name
        self.http, self.consul = 5046 + 100 * number, 5050 + 100 * number
        self.data, self.log = work / name, work / f"{name}.log"
        self.file = work / f"{name}.hcl"
        self.process: subprocess.Popen[bytes] | None = None
        self.file.write_text(
            f'name = "{name}"\ndata_dir = "{self.data}"\nbind_addr = "127.0.0.1"\n'
            f"ports {{\n http = {self.http}\n rpc = {self.http + 1}\n serf = {self.http + 2}\n}}\n"
            f'consul_api {{\n http = "127.0.0.1:{self.consul}"\n dns = "127.0.0.1:{self.consul + 1}"\n}}\n'
            + config
        )

    def start(self) -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [*self.command, "agent", "-config", str(self.file)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            )

    @property
    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def stop(self, how: int = signal.SIGTERM, timeout: float = 60) -> int | None:
        """Returns the exit code, or None if the agent had to be killed."""
        assert self.process is not None
        if self.alive:
            self.process.send_signal(how)
        try:
            return self.process.wait(timeout * SLOWDOWN)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            return None

    def contained_failure(self) -> str:
        """Returns the first log line about a bug. Outside tests, the agent survives most of them."""
        return next((line for line in self.log.read_text(errors="replace").splitlines() if "assertion failed" in line or "internal error" in line), "")

    def gauge(self, name: str) -> float:
        metrics = call(self.http, "GET", "/v1/metrics").json() or {}
        return float(next((one["Value"] for one in metrics.get("Gauges", []) if one["Name"] == name), 0))

    def log_tail(self, lines: int = 4) -> str:
        with self.log.open("rb") as log:
            log.seek(max(0, self.log.stat().st_size - 4000))
            return " | ".join(log.read().decode(errors="replace").splitlines()[-lines:])


def compact_log(server: Agent) -> None:
    """Writes large entries until the server takes a snapshot and compacts its log."""
    before = server.gauge("nomad.raft.snapshot_index")
    job: dict[str, Any] = {"ID": "ballast", "Type": "batch", "NodePool": "default", "ParameterizedJob": {}, "TaskGroups": [
        {"Name": "g", "Tasks": [{"Name": "t", "Driver": "mock_driver"}]}]}
    for number in range(BALLAST_WRITES_MAX):
        answer = call(server.http, "PUT", "/v1/jobs", {"Job": job, "Submission": {"Source": "x" * BALLAST_BYTES, "Format": "hcl2"}})
        if number % 10 == 0 and server.gauge("nomad.raft.snapshot_index") > before:
            break
    if not until(lambda: server.gauge("nomad.raft.snapshot_index") > before, 60):
        raise Fault(f"{server.name} does not compact its log; the last write got {answer.status} {answer.text()}")
    call(server.http, "DELETE", "/v1/job/ballast?purge=true")


def restore(server: Agent, saved: Answer) -> None:
    key = saved.headers.get("x-nomad-lite-snapshot-key")
    answer = call(server.http, "PUT", "/v1/operator/snapshot", saved.body, 60, {"X-Nomad-Lite-Snapshot-Key": key} if key else {})
    if not answer.ok:
        raise Fault(f"a snapshot was not restored: {answer.status} {answer.text()}; {server.log_tail(2)}")


def remove_cgroups(parent: str) -> None:
    for top in [*Path("/sys/fs/cgroup").glob(f"*/{parent}"), Path("/sys/fs/cgroup") / parent]:
        for folder, _, _ in os.walk(top, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(folder)
