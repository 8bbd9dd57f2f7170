"""A rolling upgrade: servers and nodes of the last release are replaced one by one while the cluster works."""
import threading

from harness import BINARY, ApiError, Cluster, until
from releases import LAST_RELEASE, needs_last_release

pytestmark = needs_last_release


def job(name, value):
    return {"Job": {"ID": name, "Name": name, "Type": "batch", "Datacenters": ["*"], "Meta": {"v": value}, "TaskGroups": [
        {"Name": "g", "Count": 1, "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}}]}]}}


def use(server, binary):
    """Restarts the agent on the same data with another binary."""
    server.terminate()
    server.arguments[0] = binary
    server.start()


def written(api, path, body):
    def look():
        try:
            api.put(path, body)
            return True
        except (ApiError, OSError):
            return False
    until(f"{path} to be written", look)


def test_servers_are_upgraded_and_rolled_back_one_by_one():
    with Cluster(LAST_RELEASE) as cluster:
        cluster.start_servers(3)
        cluster.leader()
        rounds = [(None, None), *[(server, binary) for binary in (BINARY, LAST_RELEASE) for server in cluster.servers]]
        for number, (server, binary) in enumerate(rounds):
            if server:
                use(server, binary)
                cluster.leader()
            for at, one in enumerate(cluster.servers):
                written(one.api(), "/v1/jobs", job(f"job{at}", f"{number}"))
                written(one.api(), f"/v1/var/v{at}", {"Path": f"v{at}", "Items": {"n": str(number)}})
                written(one.api(), f"/v1/job/job{at}/scale", {"Count": number + 2, "Target": {"Group": "g"}})

            def same(number=number):
                seen = []
                for one in cluster.servers:
                    jobs = one.api().get("/v1/jobs?stale&meta=true")
                    seen.append([(j["ID"], j["Meta"]["v"], j["ModifyIndex"]) for j in jobs])
                return all(jobs == seen[0] for jobs in seen) and {v for _, v, _ in seen[0]} == {str(number)}
            until("every server to have the same", same)
        for at, one in enumerate(cluster.servers):
            assert one.api().get(f"/v1/var/v{at}")["Items"] == {"n": "6"}


class Writer(threading.Thread):
    """Writes continuously to each server in turn, and records the acknowledged writes."""

    def __init__(self, servers):
        super().__init__()
        self.servers, self.acknowledged, self.failed, self.done = servers, {}, 0, threading.Event()
        self.restarting = None

    def run(self):
        number = 0
        while not self.done.is_set():
            number += 1
            # A write without a response may or may not have been applied.
            path, server = f"load/{number}", self.servers[number % 3]
            try:
                server.api().call("PUT", f"/v1/var/{path}", {"Path": path, "Items": {"n": str(number)}}, timeout=5)
                server.api().call("PUT", "/v1/jobs", job(f"load{number % 20}", str(number)), timeout=5)
                self.acknowledged[path] = str(number)
            except (ApiError, OSError, AssertionError):
                # How many writes a stopped server rejects depends only on the speed of the machine.
                self.failed += server is not self.restarting


def test_a_cluster_is_upgraded_under_load():
    with Cluster(LAST_RELEASE) as cluster:
        cluster.start_servers(3)
        cluster.start_clients(2)
        api = cluster.leader().api()
        api.wait("both nodes", "/v1/nodes", lambda n: sum(x["Status"] == "ready" for x in n) == 2)
        written(api, "/v1/jobs", {"Job": {"ID": "web", "Name": "web", "Type": "service", "Datacenters": ["*"], "TaskGroups": [
            {"Name": "g", "Count": 6, "Tasks": [{"Name": "t", "Driver": "raw_exec", "Resources": {"CPU": 20, "MemoryMB": 16},
                                                 "Config": {"command": "/bin/sh", "args": ["-c", "echo started; exec sleep 100000"]}}]}]}})

        def running(allocs):
            live = [a for a in allocs if a["ClientStatus"] == "running"]
            return len(live) == 6 and {a["ID"]: a["TaskStates"]["t"]["StartedAt"] for a in live}
        before = api.wait_allocs("web", running)
        writer = Writer(cluster.servers)
        writer.start()
        try:
            for server in cluster.servers:
                seen = len(writer.acknowledged)
                writer.restarting = server
                use(server, BINARY)
                cluster.leader()
                writer.restarting = None
                until("writes to go on", lambda seen=seen: len(writer.acknowledged) > seen + 20)
            for node in cluster.clients:
                use(node, BINARY)
            cluster.leader().api().finalize_upgrade()
            seen = len(writer.acknowledged)
            until("writes to go on", lambda: len(writer.acknowledged) > seen + 20)
        finally:
            writer.done.set()
            writer.join()
        api = cluster.leader().api()
        assert api.wait("both nodes with today's program", "/v1/nodes", lambda n: sum(x["Status"] == "ready" for x in n) == 2)
        # No task was restarted.
        assert api.wait_allocs("web", running) == before
        allocs = api.get("/v1/job/web/allocations")
        assert len(allocs) == 6 and all(a["TaskStates"]["t"]["Restarts"] == 0 for a in allocs)
        assert all(cluster.clients[0].cli("alloc", "logs", a["ID"]).stdout == "started\n" for a in allocs)
        for path, number in writer.acknowledged.items():
            assert api.get(f"/v1/var/{path}")["Items"] == {"n": number}
        assert len(writer.acknowledged) >= 80 > writer.failed
