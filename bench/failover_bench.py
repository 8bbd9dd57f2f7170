#!/usr/bin/env python3
"""Measures what a visitor on another machine notices when a machine of three dies. Needs root.

usage: failover_bench.py PROGRAM [--cases follower,leader,pair,shutdown] [--rounds 3] [--seconds 600]

PROGRAM is the path of nomad-lite or of Nomad. Each machine is a network namespace with a server and a node, at their default settings. The
link is cut before the processes are killed, because a machine without power closes no connections. One JSON line is printed for each sample.

  follower, leader   The only instance runs on that machine. With nomad-lite, its group sets `disconnect.spare`, and the visitor calls the load
                     balancer of a surviving machine. Nomad has no load balancer, so its visitor calls the instance's port on both survivors.
  pair               One of two instances dies (nomad-lite only).
  shutdown           As follower, but in the order of a shutdown: the agent stops, then the tasks, and last the network. Another task
                     needs 25 seconds to stop. A substitute for systemctl tells the agent that the machine is stopping.
  overload           Nothing dies. For --seconds, every core has four busy loops, and packets take 100 ms each way and 1% are lost
                     (nomad-lite only). The result is the number of spare instances.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import os
import queue
import random
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests" / "e2e"))
from harness import NO_CLOUD, RAW_EXEC, Process, until  # type: ignore[import-not-found]
from netns import NetCluster, entered, run  # type: ignore[import-not-found]

MACHINES = (1, 2, 3)
VISITOR = 4
SITE_PORT = 8080
VISIT_INTERVAL, VISIT_TIMEOUT = 0.1, 20
OUTAGE_MAX = 420
# The visits go on for this long after the site has answered again.
AFTERMATH = 5
SLOW_STOP = 25
LINK_DELAY, LINK_LOSS = 0.1, 0.01
BUSY_LOOPS_PER_CORE = 4
SOL_PACKET, PACKET_VNET_HDR, ETH_P_ALL = 263, 15, 3


class Machines:
    def __init__(self, cluster: NetCluster, program: str) -> None:
        self.cluster, self.program = cluster, program
        self.is_nomad = "nomad-lite" not in subprocess.run([program, "version"], capture_output=True, text=True, check=True).stdout
        self.hub = f"nl{cluster.tag}-hub"
        cluster.make_namespaces(VISITOR)
        Path(cluster.folder, "index.html").write_text("hello")
        systemctl = Path(cluster.folder, "systemctl")
        systemctl.write_text(f"#!/bin/sh\ntest -e {cluster.folder}/stopping && echo stopping\n")
        systemctl.chmod(0o755)
        self.power_timer: threading.Timer | None = None
        for number in MACHINES:
            cluster.clients.append(self.start(number))
        until("three nodes", lambda: [node["Status"] for node in self.api("nodes") or []] == ["ready"] * len(MACHINES))

    def namespace(self, number: int) -> str:
        return f"nl{self.cluster.tag}-{number}"

    def address(self, number: int) -> str:
        return f"{self.cluster.subnet}.{number}"

    def start(self, number: int) -> Process:
        folder, name = self.cluster.folder, f"m{number}"
        peers = json.dumps([self.address(other) for other in MACHINES])
        publish = "" if self.is_nomad else 'publish {\n http = "0.0.0.0:80"\n}'
        config = Path(folder, f"{name}.hcl")
        config.write_text(f'name = "{name}"\ndata_dir = "{folder}/{name}"\nbind_addr = "{self.address(number)}"\ndisable_update_check = true\n'
                          'acl {\n enabled = false\n}\n'
                          f"server {{\n enabled = true\n bootstrap_expect = 3\n server_join {{\n retry_join = {peers}\n retry_interval = \"1s\"\n}}\n}}\n"
                          f'client {{\n enabled = true\n network_interface = "eth0"\n cgroup_parent = "nl{self.cluster.tag}-{number}.slice"\n {publish}\n}}\n')
        common = Path(folder, f"{name}-client.hcl")
        common.write_text(NO_CLOUD + RAW_EXEC)
        agent = Process([f"--net=/run/netns/{self.namespace(number)}", "env", f"PATH={folder}:{os.environ['PATH']}", self.program, "agent",
                         f"-config={config}", f"-config={common}"], folder, name, "nsenter")
        agent.name = name
        return agent

    def request(self, number: int, port: int, path: str, timeout: float, body: object = None) -> bytes | None:
        """Returns the body of a successful response to the visitor."""
        link = http.client.HTTPConnection(self.address(number), port, timeout=timeout)
        with entered(self.namespace(VISITOR)), contextlib.closing(link), contextlib.suppress(OSError, http.client.HTTPException):
            link.request("PUT" if body else "GET", path, json.dumps(body) if body else None, {"Host": "site.test"} if port == 80 else {})
            response = link.getresponse()
            return response.read() if response.status == 200 else None
        return None

    def api(self, path: str, body: object = None) -> Any:  # noqa: ANN401
        return json.loads(self.request(MACHINES[0], 4646, f"/v1/{path}", VISIT_TIMEOUT, body) or "null")

    def leader(self) -> int:
        return int(until("a leader", lambda: self.api("status/leader")).split(":")[0].split(".")[-1])

    def deploy(self, numbers: list[int]) -> None:
        """Runs one instance on each of these machines. Afterwards, all machines are eligible."""
        others = [node["ID"] for node in self.api("nodes") if int(node["Name"][1:]) not in numbers]
        for node in others:
            self.api(f"node/{node}/eligibility", {"Eligibility": "ineligible"})
        ours = 'disconnect {\n spare = true\n}\nservice {\n port = "http"\n publish {\n hosts = ["site.test"]\n}\n}'
        text = f"""job "site" {{
          group "g" {{
            count = {len(numbers)}
            update {{ min_healthy_time = "1s" }}
            network {{\n port "http" {{ static = {SITE_PORT} }}\n}}
            {"" if self.is_nomad else ours}
            task "t" {{
              driver = "raw_exec"
              config {{\n command = "busybox"\n args = ["httpd", "-f", "-p", "{SITE_PORT}", "-h", "{self.cluster.folder}"]\n}}
            }}
          }}
        }}"""
        until("the job's registration", lambda: self.api("jobs", {"Job": self.api("jobs/parse", {"JobHCL": text, "Canonicalize": True})}))
        until("the deployment", lambda: (self.api("job/site/deployment") or {}).get("Status") == "successful")
        for node in others:
            self.api(f"node/{node}/eligibility", {"Eligibility": "eligible"})

    def visit(self, survivors: list[int]) -> tuple[bool, float, float]:
        """Returns whether the site answered, and when the request began and ended."""
        began = time.monotonic()
        targets = [(number, SITE_PORT) for number in survivors] if self.is_nomad else [(survivors[0], 80)]
        return any(self.request(number, port, "/", VISIT_TIMEOUT) for number, port in targets), began, time.monotonic()

    def power_off(self, number: int) -> None:
        run("ip", "-n", self.hub, "link", "set", f"v{number}", "nomaster")
        self.send_signal(number, signal.SIGKILL)

    def send_signal(self, number: int, which: signal.Signals) -> None:
        for pid in subprocess.check_output(["ip", "netns", "pids", self.namespace(number)]).split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), which)

    def shut_down(self, number: int) -> None:
        Path(self.cluster.folder, "stopping").touch()
        self.cluster.clients[number - 1].terminate()
        self.send_signal(number, signal.SIGTERM)
        self.power_timer = threading.Timer(SLOW_STOP + 1, self.power_off, [number])
        self.power_timer.start()

    def start_slow_task(self, number: int) -> None:
        script = f"trap 'sleep {SLOW_STOP}; exit' TERM; sleep 1000 & wait"
        task = {"Name": "t", "Driver": "raw_exec", "KillTimeout": (SLOW_STOP + 5) * 10**9, "Config": {"command": "sh", "args": ["-c", script]}}
        constraint = {"LTarget": "${node.unique.name}", "Operand": "=", "RTarget": f"m{number}"}
        self.api("jobs", {"Job": {"ID": "slow", "Constraints": [constraint], "TaskGroups": [{"Name": "g", "Tasks": [task]}]}})
        until("the slow task", lambda: self.api("job/slow/allocations")[0]["ClientStatus"] == "running")

    def degrade_link(self, number: int) -> None:
        """Sends the machine's packets through a delay line, since not every kernel has netem."""
        for change in (f"set v{number} nomaster", f"add d{number} up type veth peer name b{number}", f"set b{number} master br0 up"):
            run("ip", "-n", self.hub, "link", *change.split())
        ends = []
        for device in (f"v{number}", f"d{number}"):
            with entered(self.hub):
                ends.append(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
            # This header carries the checksums that the sender has left to its device.
            ends[-1].setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
            ends[-1].bind((device, ETH_P_ALL))
        for source, target in (ends, ends[::-1]):
            line: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
            threading.Thread(target=receive_packets, args=(source, line), daemon=True).start()
            threading.Thread(target=send_packets, args=(line, target), daemon=True).start()


def receive_packets(source: socket.socket, line: queue.SimpleQueue[tuple[float, bytes]]) -> None:
    """A packet crosses the links of two machines, and each adds half of the delay and the loss."""
    with contextlib.suppress(OSError):
        while True:
            packet, sender = source.recvfrom(1 << 17)
            if sender[2] != socket.PACKET_OUTGOING and random.random() >= LINK_LOSS / 2:
                line.put((time.monotonic() + LINK_DELAY / 2, packet))


def send_packets(line: queue.SimpleQueue[tuple[float, bytes]], target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while True:
            due, packet = line.get()
            time.sleep(max(0.0, due - time.monotonic()))
            target.send(packet)


@contextlib.contextmanager
def machines_of(program: str) -> Iterator[Machines]:
    with NetCluster() as cluster:
        machines = Machines(cluster, program)
        try:
            yield machines
        finally:
            if machines.power_timer:
                machines.power_timer.cancel()
            for number in MACHINES:
                machines.power_off(number)


def death(machines: Machines, case: str) -> dict[str, float]:
    leader = machines.leader()
    followers = [number for number in MACHINES if number != leader]
    victim = leader if case == "leader" else followers[0]
    survivors = [number for number in MACHINES if number != victim]
    machines.deploy([victim, survivors[1]] if case == "pair" else [victim])
    until("the site", lambda: machines.visit(list(MACHINES) if machines.is_nomad else survivors)[0])
    if case == "shutdown":
        machines.start_slow_task(victim)
    # Nodes die at any point between two heartbeats.
    time.sleep(random.uniform(2, 7))
    (machines.shut_down if case == "shutdown" else machines.power_off)(victim)
    cut = time.monotonic()
    end = cut + OUTAGE_MAX
    with ThreadPoolExecutor(int(VISIT_TIMEOUT / VISIT_INTERVAL)) as pool:
        pending = []
        while time.monotonic() < end:
            pending.append(pool.submit(machines.visit, survivors))
            time.sleep(VISIT_INTERVAL)
            if any(one.done() and one.result()[0] for one in pending[-10:]):
                end = min(end, time.monotonic() + AFTERMATH)
    visits = [one.result() for one in pending]
    answers = sorted([cut, end, *(ended for is_answered, _, ended in visits if is_answered and ended < end)])
    return {"seconds_without_answer": round(max(b - a for a, b in itertools.pairwise(answers)), 2), "requests": len(visits),
            "failed": sum(not is_answered for is_answered, _, _ in visits), "slowest_seconds": round(max(b - a for _, a, b in visits), 2)}


def overload(machines: Machines, seconds: int) -> dict[str, float]:
    machines.deploy(list(MACHINES[:2]))
    for number in MACHINES:
        machines.degrade_link(number)
    loops = [subprocess.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(BUSY_LOOPS_PER_CORE * (os.cpu_count() or 1))]
    try:
        time.sleep(seconds)
    finally:
        for loop in loops:
            loop.kill()
            loop.wait()
    return {"seconds": seconds, "spares": len(until("the allocations", lambda: machines.api("job/site/allocations"))) - 2}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("--cases", default="follower,leader,pair,shutdown")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=600, help="the length of the overload")
    options = parser.parse_args()
    if unknown := set(options.cases.split(",")) - {"follower", "leader", "pair", "shutdown", "overload"}:
        parser.error(f"unknown case {', '.join(sorted(unknown))}")
    for case in options.cases.split(","):
        for _ in range(1 if case == "overload" else options.rounds):
            with machines_of(options.program) as machines:
                result = overload(machines, options.seconds) if case == "overload" else death(machines, case)
            print(json.dumps({"case": case, **result}), flush=True)


if __name__ == "__main__":
    main()
