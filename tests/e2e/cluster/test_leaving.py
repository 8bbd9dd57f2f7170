"""Agents that leave (leave_on_terminate): a client empties itself first, a server gives up its place in the cluster."""
import os
import signal
import subprocess

import pytest
from harness import Cluster, until

LEAVES = "leave_on_terminate = true\n"
# Says which process it is, and takes a moment to end, as real work does.
TASK = "trap 'sleep 0.3; echo ended; exit 0' TERM; echo pid $$; while :; do sleep 0.05; done"

MIGRATE = {"MaxParallel": 1, "HealthCheck": "task_states", "MinHealthyTime": 10_000_000, "HealthyDeadline": 300_000_000_000}


def job(name, kind="service"):
    return {"Job": {"ID": name, "Name": name, "Type": kind, "Datacenters": ["*"], "TaskGroups": [{
        "Name": "grp", "Count": 1, "Migrate": MIGRATE if kind == "service" else None,
        "Tasks": [{"Name": "main", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", TASK]},
                   "Resources": {"CPU": 20, "MemoryMB": 16}}]}]}}


def running(api, name, node=None):
    """The allocation of the job that runs (on that node)."""
    return api.wait_allocs(name, lambda allocs: next(
        (a for a in allocs if a["ClientStatus"] == "running" and a["DesiredStatus"] == "run" and node in (None, a["NodeID"])), None))


def pid_of(api, alloc):
    return int(until("the task to say its process", lambda: api.logs(alloc["ID"], "main")).split()[1])


@pytest.mark.parametrize("ignore_system_jobs", [False, True])
def test_a_client_that_leaves_empties_itself_first(ignore_system_jobs):
    with Cluster() as cluster:
        cluster.start_servers(1)
        drain = "  drain_on_shutdown {\n    deadline = \"1m\"\n    ignore_system_jobs = %s\n  }\n" % str(ignore_system_jobs).lower()
        clients = cluster.start_clients(2, more=LEAVES, client=drain)
        api = cluster.servers[0].api()
        nodes = api.wait("two nodes", "/v1/nodes", lambda seen: seen if len(seen) == 2 else None)
        api.put("/v1/jobs", job("web"))
        api.put("/v1/jobs", job("everywhere", "system"))
        first = running(api, "web")
        system = running(api, "everywhere", first["NodeID"])
        pids = {alloc["JobID"]: pid_of(api, alloc) for alloc in (first, system)}
        name = next(node["Name"] for node in nodes if node["ID"] == first["NodeID"])
        leaver = next(client for client in clients if client.name == name)

        assert leaver.terminate() == 0, leaver.log()

        second = running(api, "web")
        assert second["NodeID"] != first["NodeID"]
        assert api.get(f"/v1/allocation/{first['ID']}")["ClientStatus"] == "complete"
        assert not os.path.exists(f"/proc/{pids['web']}")
        assert os.path.exists(f"/proc/{pids['everywhere']}") == ignore_system_jobs
        node = api.get(f"/v1/node/{first['NodeID']}")
        assert node["DrainStrategy"] is None and node["SchedulingEligibility"] == "ineligible"
        assert node["LastDrain"]["Status"] == "complete" and node["LastDrain"]["Meta"] == {"message": "shutting down"}

        # It comes back as it left: known, and given no work until somebody says so.
        leaver.start()
        api.wait("the node to be back", f"/v1/node/{first['NodeID']}", lambda seen: seen["Status"] == "ready")
        assert api.get(f"/v1/node/{first['NodeID']}")["SchedulingEligibility"] == "ineligible"
        for client in clients:
            client.kill()  # asked to leave, the last one would wait for a node to take its work


def test_whoever_asks_twice_does_not_wait_for_the_drain():
    with Cluster() as cluster:
        cluster.start_servers(1)
        client = cluster.start_clients(1, more=LEAVES, client="  drain_on_shutdown {}\n")[0]
        api = cluster.servers[0].api()
        api.put("/v1/jobs", job("web"))
        alloc = running(api, "web")
        pid = pid_of(api, alloc)
        client.popen.send_signal(signal.SIGTERM)
        # There is no other node: the drain would take its whole hour.
        api.wait("the drain to begin", f"/v1/node/{alloc['NodeID']}", lambda seen: seen["DrainStrategy"])
        assert client.alive()
        assert client.terminate() == 0
        assert os.path.exists(f"/proc/{pid}"), "what was not drained runs on"


def test_whoever_asks_twice_does_not_wait_for_servers_that_are_gone():
    with Cluster() as cluster:
        server = cluster.start_servers(1)[0]
        client = cluster.start_clients(1, more=LEAVES, client="  drain_on_shutdown {}\n")[0]
        api = server.api()
        api.put("/v1/jobs", job("web"))
        alloc = running(api, "web")
        client.popen.send_signal(signal.SIGTERM)
        api.wait("the drain to begin", f"/v1/node/{alloc['NodeID']}", lambda seen: seen["DrainStrategy"])
        server.kill()
        assert client.alive()
        assert client.terminate() == 0


def test_a_server_that_leaves_is_no_member_and_is_let_in_again():
    with Cluster() as cluster:
        cluster.start_servers(3, agent=LEAVES)
        api = cluster.servers[0].api()

        def voters(count):
            return lambda seen: sorted(s["Address"] for s in seen["Servers"] if s["Voter"]) if sum(s["Voter"] for s in seen["Servers"]) == count else None

        def wait_voters(server, count):
            return until(f"{count} voters", lambda: voters(count)(server.api().get("/v1/operator/raft/configuration")))

        api.wait_leader()
        wait_voters(cluster.servers[0], 3)
        leader = cluster.leader()
        others = [server for server in cluster.servers if server is not leader]
        gone = leader.addresses()["rpc"]
        assert leader.terminate() == 0, leader.log()
        assert gone not in wait_voters(others[0], 2)
        assert others[0].api().put("/v1/jobs", job("after"))["EvalID"]
        # A follower as well: one server alone still leads.
        follower = next(server for server in others if server is not cluster.leader(others))
        assert follower.terminate() == 0, follower.log()
        last = next(server for server in others if server is not follower)
        wait_voters(last, 1)
        last.api().put("/v1/jobs", job("alone"))
        for server in (leader, follower):
            server.start()
        wait_voters(last, 3)


def helpers_of(agent):
    """The processes that keep the node's tasks."""
    found = subprocess.run(["pgrep", "-f", f"^nomad-lite-guardian {agent.data_dir}/"], capture_output=True, text=True, check=False)
    return found.stdout.split()


def test_a_node_without_tasks_leaves_no_process_behind():
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        for round_number in range(8):
            api.wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
            # A batch job that has ended is nothing to keep, and the next agent runs another at once.
            name = f"b{round_number}"
            work = job(name, "batch")
            work["Job"]["TaskGroups"][0]["Tasks"][0]["Config"]["args"] = ["-c", "echo done"]
            api.put("/v1/jobs", work)
            api.wait_allocs(name, lambda allocs: [a for a in allocs if a["ClientStatus"] == "complete"])
            assert helpers_of(agent)
            assert agent.terminate() == 0
            until("the helpers to end", lambda: not helpers_of(agent))
            agent.start()
            api = agent.api()
        api.put("/v1/jobs", job("web"))
        alloc = running(api, "web")
        pid = pid_of(api, alloc)
        assert agent.terminate() == 0
        assert helpers_of(agent) and os.path.exists(f"/proc/{pid}")


def test_what_was_stopped_ends_though_the_agent_ends_at_once():
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        work = job("web")
        # Nobody tells the task to end before this is over.
        work["Job"]["TaskGroups"][0]["Tasks"][0]["ShutdownDelay"] = 2_000_000_000
        api.put("/v1/jobs", work)
        pid = pid_of(api, running(api, "web"))
        api.delete("/v1/job/web?purge=true")
        assert agent.terminate() == 0
        assert not os.path.exists(f"/proc/{pid}")
        until("the helpers to end", lambda: not helpers_of(agent))
