"""CSI volumes that follow their job from node to node: when a node dies, is cut off, is purged or drained."""
import contextlib
import os
import signal
import socket
import sqlite3
import threading

import pytest
from csi_support import NS, Storage, create, needs_root, user, volume_path, wait_free, wait_plugin, wait_problem, wait_status, wait_unmounted
from harness import DEADLINE, Cluster, free_port, stop_leftovers, until

pytestmark = needs_root
SOON_DOWN = 'min_heartbeat_ttl = "2s"\n  heartbeat_grace = "5s"\n  failover_heartbeat_ttl = "15s"'

# Acknowledges each number after committing it.
DATABASE = """
import socket, sqlite3
db = sqlite3.connect("/vol/db", isolation_level=None)
db.execute("pragma journal_mode = wal")
db.execute("pragma synchronous = full")
db.execute("create table if not exists numbers (n integer primary key)")
server = socket.create_server(("127.0.0.1", %d))
while True:
    client = server.accept()[0]
    for line in client.makefile():
        db.execute("insert into numbers values (?)", (int(line),))
        client.sendall(line.encode())
"""


class Site:
    def __init__(self, cluster, servers):
        self.cluster = cluster
        cluster.start_servers(servers, lambda _: SOON_DOWN)
        self.nodes = {client.name: client for client in cluster.start_clients(2)}
        self.storage = Storage(cluster)
        self.api = cluster.leader().api()
        self.api.wait("two nodes", "/v1/nodes", lambda nodes: [node["Status"] for node in nodes] == ["ready"] * 2)

    def other(self, name):
        return (set(self.nodes) - {name}).pop()

    def switch_off(self, name):
        """Simulates a power loss by removing the node's processes and mounts."""
        self.nodes[name].kill()
        stop_leftovers(self.nodes[name].data_dir)

    def runs_on(self, job, node):
        return self.api.wait_allocs(job, lambda allocs: [a for a in allocs if a["NodeName"] == node and a["ClientStatus"] == "running"])[0]


@contextlib.contextmanager
def started(servers=1):
    with Cluster() as cluster:
        yield Site(cluster, servers)


def write_numbers(port, acknowledged, done):
    number = 0
    while not done.wait(0.05):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), timeout=DEADLINE) as connection:
            answers = connection.makefile()
            while not done.is_set():
                number += 1
                connection.sendall(b"%d\n" % number)
                if answers.readline() != f"{number}\n":
                    break
                acknowledged.append(number)


def test_a_database_under_load_outlives_its_node():
    with started() as site:
        api, storage = site.api, site.storage
        api.put("/v1/jobs", storage.plugin_job())
        wait_plugin(api, nodes=2, controllers=2)
        create(api, "db")
        port, acknowledged, done = free_port(), [], threading.Event()
        api.put("/v1/jobs", user("db", "db", f"exec /usr/bin/python3 -c '{DATABASE % port}'"))
        old = wait_status(api, "db", "running")[0]
        load = threading.Thread(target=write_numbers, args=(port, acknowledged, done))
        load.start()
        try:
            until("load", lambda: len(acknowledged) > 200)
            site.switch_off(old["NodeName"])
            before = len(acknowledged)
            new = site.runs_on("db", site.other(old["NodeName"]))
            until("load elsewhere", lambda: len(acknowledged) > before + 200)
        finally:
            done.set()
            load.join()
        assert storage.attached("db") == [new["NodeName"]]

        # The old node comes back, cleans up after itself, and leaves the new one alone.
        site.nodes[old["NodeName"]].start()
        until("the old node's unstage", lambda: [c for c in storage.calls("db") if c["method"] == "NodeUnstageVolume" and c["node"] == old["NodeName"]])
        assert [claim["AllocID"] for claim in api.get(volume_path("db"))["Claims"]] == [new["ID"]]
        assert storage.attached("db") == [new["NodeName"]]

        api.delete("/v1/job/db")
        wait_free(api, "db")
        with contextlib.closing(sqlite3.connect(storage.file("db", "db"))) as db:
            assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
            assert set(acknowledged) <= {number for (number,) in db.execute("select n from numbers")}
        print(f"{before} acknowledged before the node died, {len(acknowledged)} in all")


def test_a_claim_outlives_its_node_its_controller_and_its_leader():
    with started(servers=3) as site:
        api, storage = site.api, site.storage

        def on(node):
            return {"Constraints": [{"LTarget": "${node.unique.name}", "RTarget": node, "Operand": "="}]}

        api.put("/v1/jobs", storage.plugin_job(role="node"))
        api.put("/v1/jobs", storage.plugin_job(role="controller", **on("client1")))
        wait_plugin(api, nodes=2)
        create(api, "data")
        api.put("/v1/jobs", user("app", "data", **on("client1")))
        node = site.runs_on("app", "client1")["NodeID"]
        site.switch_off("client1")
        assert wait_problem(api, "data", "no healthy controllers for CSI plugin: disks")["State"] == "detaching"
        api.put(f"/v1/node/{node}/purge")
        api.put("/v1/jobs", user("app", "data"))

        site.cluster.leader().kill()
        site.api = api = site.cluster.leader().api()
        api.put("/v1/jobs", storage.plugin_job(role="controller"))
        site.runs_on("app", "client2")
        assert storage.attached("data") == ["client2"]


@pytest.mark.parametrize("flags", [[], ["--no-attach"]], ids=["disk", "file-server"])
def test_a_node_that_was_cut_off_lets_go(flags):
    with started() as site:
        api, storage = site.api, site.storage
        api.put("/v1/jobs", storage.plugin_job(flags=flags))
        wait_plugin(api, nodes=2, controllers=2)
        create(api, "data")
        api.put("/v1/jobs", user("app", "data", **({"Disconnect": {"StopOnClientAfter": 3600 * NS}} if flags else {})))
        old = wait_status(api, "app", "running")[0]
        agent = site.nodes[old["NodeName"]]
        os.kill(agent.popen.pid, signal.SIGSTOP)
        try:
            if flags:
                # The node cannot be fenced, so the job waits until an operator intervenes.
                claim = api.wait("the wait", volume_path("data"), lambda volume: [c for c in volume["Claims"] if c["State"] == "lost"])[0]
                assert "volume detach data" in claim["Advice"]
                api.delete("/v1/job/app")
                api.wait_allocs("app", lambda allocs: allocs[0]["DesiredStatus"] == "stop")
                assert api.get(volume_path("data"))["Claims"][0]["State"] == "lost"
                api.delete(f"{volume_path('data')}/detach?node={old['NodeID']}")
                api.put("/v1/jobs", user("app", "data"))
            new = site.runs_on("app", site.other(agent.name))
        finally:
            os.kill(agent.popen.pid, signal.SIGCONT)
        wait_unmounted(agent, "data")
        assert [claim["AllocID"] for claim in api.get(volume_path("data"))["Claims"]] == [new["ID"]]
        assert storage.attached("data") == ([] if flags else [new["NodeName"]])


def test_a_drain_keeps_the_plugin_until_the_volumes_have_left():
    with started() as site:
        api, storage = site.api, site.storage
        api.put("/v1/jobs", storage.plugin_job())
        wait_plugin(api, nodes=2, controllers=2)
        create(api, "data")
        api.put("/v1/jobs", user("app", "data"))
        old = wait_status(api, "app", "running")[0]
        storage.faults(NodeUnstageVolume={"code": "INTERNAL"})
        api.put(f"/v1/node/{old['NodeID']}/drain", {"DrainSpec": {"Deadline": -1}})
        until("several tries", lambda: len(storage.calls("data", "INTERNAL")) >= 3)
        assert api.get("/v1/plugin/csi/disks")["NodesHealthy"] == 2
        storage.faults()
        site.runs_on("app", site.other(old["NodeName"]))
        api.wait("the drain's end", f"/v1/node/{old['NodeID']}", lambda node: not node["Drain"])
        assert storage.methods("data")[3:7] == ["NodeUnpublishVolume", "NodeUnstageVolume", "ControllerUnpublishVolume", "ControllerPublishVolume"]
