"""Changing single items of a variable, naming nodes, and listing servers without quorum."""
import json
from concurrent.futures import ThreadPoolExecutor

from harness import Cluster, until


def refusal(agent, *words):
    done = agent.cli(*words, check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stderr


def test_single_items_of_a_variable(tmp_path):
    with Cluster() as cluster:
        agent = cluster.ready()

        def items():
            return json.loads(agent.cli("var", "get", "app").stdout)["Items"]

        (tmp_path / "key").write_text("secret-file")
        done = agent.cli("var", "set", "app", "a=secret-word", f"b=@{tmp_path}/key", "c=-", input="secret-input")
        assert "secret" not in done.stdout + done.stderr
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda key: agent.cli("var", "set", "app", f"{key}=1"), "defg"))
        agent.cli("var", "unset", "app", "d", "e")
        assert items() == {"a": "secret-word", "b": "secret-file", "c": "secret-input", "f": "1", "g": "1"}
        assert "unchanged" in agent.cli("var", "set", "app", "f=1").stdout

        assert "is empty" in refusal(agent, "var", "set", "app", "a=")
        assert "secret" not in refusal(agent, "var", "set", "app", "a=1", "secret-word")
        assert "var purge" in refusal(agent, "var", "unset", "app", *"abcfg")
        assert "not found" in refusal(agent, "var", "unset", "other", "a")
        said = refusal(agent, "var", "put", "app", "a=2")
        assert "Your provided check-index (0) does not match" in said and "var set" in said

        said = agent.cli("var", "put", "-force", "app", "a=2", "f=1").stderr
        assert 'dropped these items: "b", "c", "g"' in said and "secret" not in said
        assert items() == {"a": "2", "f": "1"}


def test_nodes_by_name():
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1)
        cluster.start_clients(1)
        (node,) = until("the node", lambda: server.api().get("/v1/nodes"))
        assert node["ID"] in server.cli("node", "status", "-verbose", node["Name"]).stdout
        server.cli("node", "eligibility", "-disable", node["Name"])
        assert server.api().get(f"/v1/node/{node['ID']}")["SchedulingEligibility"] == "ineligible"
        assert "No node(s)" in refusal(server, "node", "status", node["Name"][:-1])


def test_members_without_quorum():
    with Cluster() as cluster:
        servers = cluster.start_servers(3)
        leader = cluster.leader()
        survivor, other = (server for server in servers if server is not leader)
        until("three live servers", lambda: survivor.cli("server", "members").stdout.count(" alive ") == 3)
        leader.kill()
        other.kill()
        until("two failed servers", lambda: survivor.cli("server", "members", check=False).stdout.count(" failed ") == 2)
