"""Only the last release shares a cluster with this one. Older machines are refused, and upgraded from a stop."""
import netns
import pytest
from harness import BINARY, Cluster, earlier_release, until
from installed import ManagedMachine
from private_network import Site
from releases import LAST_RELEASE, needs_last_release

OLDER = earlier_release("5a15e72")
FLOOR = 14
pytestmark = [needs_last_release, pytest.mark.skipif(not OLDER, reason="NL_OLD_BINARY does not name 5a15e72")]
needs_namespaces = pytest.mark.skipif(bool(netns.why_not()), reason=netns.why_not() or "")


def restart(agent, program):
    agent.terminate()
    agent.arguments[0] = program
    agent.start()


def level(agent):
    return agent.api().get("/v1/operator/upgrade")["FeatureLevel"]


def put(agent, name):
    return agent.cli("var", "put", "-force", name, "a=b", check=False)


def test_a_cluster_that_was_never_finalized_rises_to_the_floor_and_can_return():
    with Cluster(OLDER) as cluster:
        agent = cluster.ready()
        restart(agent, LAST_RELEASE)
        until("a write", lambda: put(agent, "before").returncode == 0)
        assert level(agent) == FLOOR - 1
        restart(agent, BINARY)
        agent.api().wait_leader()
        assert level(agent) == FLOOR
        until("a write", lambda: put(agent, "after").returncode == 0)
        restart(agent, LAST_RELEASE)
        agent.api().wait_leader()
        assert [one["Path"] for one in agent.api().get("/v1/vars")] == ["after", "before"]


@pytest.mark.parametrize("repair", ["upgrade", "removal"])
def test_an_older_server_blocks_writes_but_no_repair(repair):
    with Cluster(OLDER) as cluster:
        first, second, last = cluster.start_servers(3, agent="autopilot {\n  cleanup_dead_servers = false\n}\n")
        cluster.leader().api().wait("three voters", "/v1/operator/raft/configuration", lambda raft: sum(one["Voter"] for one in raft["Servers"]) == 3)
        until("a write", lambda: put(first, "before").returncode == 0)
        [last_id] = [one["ID"] for one in first.api().get("/v1/operator/raft/configuration")["Servers"] if one["Address"] == last.addresses()["rpc"]]
        for server in cluster.servers:
            server.terminate()
        for server in (first, second):
            restart(server, BINARY)
        leader = cluster.leader()
        assert "accepts no changes until all servers run nomad-lite 0.7.0" in put(leader, "refused").stderr
        assert leader.api().get("/v1/var/before")["Items"] == {"a": "b"} and level(leader) == FLOOR - 1

        if repair == "upgrade":
            restart(last, BINARY)
        else:
            leader.cli("operator", "raft", "remove-peer", f"-peer-id={last_id}")
        until("a write", lambda: put(leader, "after").returncode == 0)
        assert level(leader) == FLOOR and [one["Path"] for one in leader.api().get("/v1/vars")] == ["after", "before"]
        # The leader's services have started, so they block a job that no node can run.
        leader.api().put("/v1/jobs", {"Job": {"ID": "j", "TaskGroups": [{"Name": "g", "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "true"}}]}]}})
        leader.api().wait("the scheduler", "/v1/job/j/evaluations", lambda evals: any(one["Status"] == "blocked" for one in evals))


@needs_namespaces
def test_a_running_older_server_is_refused_and_a_stopped_one_is_upgraded():
    with Site(1) as site:
        a = ManagedMachine(site, "a", f"nl{site.tag}-1")
        a.run(OLDER, "install")
        until("the node", a.ready_nodes)
        a.run_sleeper("web")
        task = until("the task", lambda: a.run("pgrep", "-fx", "sleep 100000", code=None))
        for command in (["install"], ["cluster", "upgrade"]):
            said = a.run(BINARY, *command, code=1)
            assert "these servers are older: a.global (0.6.0)" in said and "stop the nomad-lite service" in said and a.runs(OLDER), said

        a.run("systemctl", "stop", "nomad-lite")
        a.run(BINARY, "install")
        until("the node", a.ready_nodes)
        assert a.runs(BINARY) and a.run("pgrep", "-fx", "sleep 100000") == task
        assert "older than 0.7.0" in a.installed_cli("install", "-rollback", code=1) and a.runs(BINARY)


@needs_namespaces
def test_an_older_node_keeps_its_tasks_and_cluster_upgrade_reaches_it():
    with Site(2) as site:
        a, b = (ManagedMachine(site, name, f"nl{site.tag}-{n}") for n, name in enumerate("ab", 1))
        a.run(OLDER, "install", "-no-node")
        b.run(OLDER, *a.invite())
        until("the node", a.ready_nodes)
        a.run_sleeper("web")
        task = until("the task", lambda: b.run("pgrep", "-fx", "sleep 100000", code=None))
        a.run(LAST_RELEASE, "install")
        until("the node", a.ready_nodes)
        assert "would reject the nodes that are older than nomad-lite 0.7.0: b" in a.run(BINARY, "install", code=1) and a.runs(LAST_RELEASE)

        a.run("systemctl", "stop", "nomad-lite")
        a.run(BINARY, "install")
        until("the event", lambda: "Rejected: the agent runs nomad-lite 0.6.0" in a.installed_cli("node", "status", a.get("/v1/nodes")[0]["ID"], code=None))
        until("the node to count as down", lambda: a.get("/v1/nodes")[0]["Status"] == "down", 120)
        assert b.run("pgrep", "-fx", "sleep 100000") == task

        # The machine has no sshd, so the command only tries it, and continues with the server.
        said = a.run(BINARY, "cluster", "upgrade", code=1)
        assert "[1/2] Upgrading b" in said and "[2/2] Upgrading a" in said, said
        b.run(BINARY, "install")
        until("the node", a.ready_nodes)
