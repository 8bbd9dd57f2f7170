"""examples/cluster as its README line says: it starts, its leader and then everything is killed, and nothing acknowledged is lost.

The example uses Nomad's ports, so this test moves into a network namespace of its own first."""
import ctypes
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time

import pytest
from harness import BINARY, DEADLINE, ROOT, Api, ApiError, slowdown, stop_leftovers, until

START = os.path.join(ROOT, "examples", "cluster", "start")
HTTP = (4646, 4656, 4666)
CLONE_NEWNET = 0x40000000


@pytest.fixture(scope="module", autouse=True)
def own_network():
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        pytest.skip("no right to make a network namespace, and the example's ports may be taken")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


class Example:
    def __init__(self, folder):
        self.folder = folder
        self.log_path = os.path.join(folder, "start.log")
        with open(self.log_path, "wb") as log:
            self.popen = subprocess.Popen([START, folder], stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                          env=dict(os.environ, NOMAD_LITE=BINARY))

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def ready(self):
        def look():
            if self.popen.poll() is not None:
                raise AssertionError(f"start ended with {self.popen.returncode}:\n{self.log()}")
            return "The cluster runs" in self.log()
        until("the example to say that it runs", look, 60)
        self.pids = {name: int(pid) for name, pid in re.findall(r"^(\w+): process (\d+),", self.log(), re.M)}
        assert set(self.pids) == {"server1", "server2", "server3", "client1", "client2"}

    def kill_all(self):
        for pid in self.pids.values():
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        self.popen.wait(timeout=DEADLINE)


def running_allocs(job, count):
    return lambda allocs: len([a for a in allocs if a["ClientStatus"] == "running"]) == count and allocs


def first_accepted(apis, job):
    """Seconds until one of the servers accepts the job."""
    begin = time.monotonic()

    def look():
        for api in apis:
            try:
                api.call("PUT", "/v1/jobs", {"Job": job}, timeout=1)
                return True
            except (ApiError, OSError):
                continue
        return False
    until("a server to accept a job", look)
    return time.monotonic() - begin


def test_the_example_survives_its_leader_and_then_everybody():
    folder = tempfile.mkdtemp(prefix="nomad-lite-example-")
    example = None
    try:
        example = Example(folder)
        example.ready()
        api = Api(f"127.0.0.1:{HTTP[0]}")
        web = api.wait_allocs("web", running_allocs("web", 3))
        jobs = {j["ID"] for j in api.get("/v1/jobs")}
        assert jobs >= {"web", "count"}
        leader = api.get("/v1/status/leader")
        number = {f"127.0.0.1:{4647 + 10 * i}": i for i in range(3)}[leader]
        os.kill(example.pids[f"server{number + 1}"], signal.SIGKILL)
        others = [Api(f"127.0.0.1:{port}") for i, port in enumerate(HTTP) if i != number]
        new = {"ID": "after", "Name": "after", "Type": "batch", "Datacenters": ["*"], "TaskGroups": [{"Name": "g", "Tasks": [{
            "Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}, "Resources": {"CPU": 20, "MemoryMB": 16}}]}]}
        took = first_accepted(others, new)
        print(f"accepted {took * 1000:.0f} ms after the leader's death")
        # An idle machine takes some 300 ms.
        assert took < 3.0 * slowdown()
        now = others[0].wait_allocs("web", running_allocs("web", 3))
        assert {a["ID"] for a in now} >= {a["ID"] for a in web}
        others[0].wait_allocs("after", lambda allocs: [a for a in allocs if a["ClientStatus"] == "complete"])

        example.kill_all()
        example = Example(folder)
        example.ready()
        assert {j["ID"] for j in api.get("/v1/jobs")} >= jobs | {"after"}
        example.popen.send_signal(signal.SIGINT)
        assert example.popen.wait(timeout=DEADLINE) == 130
        example = None
    finally:
        if example is not None:
            print(example.log())
            example.popen.kill()
        stop_leftovers(folder)
        shutil.rmtree(folder, ignore_errors=True)
