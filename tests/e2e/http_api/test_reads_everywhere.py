"""Every read in the OpenAPI description returns the same result through a follower and through a client agent as through the leader."""
import re

import pytest
from driver_support import job, run, running
from harness import RAW_EXEC, ApiError, Cluster, until

# These describe the agent that receives the request, by design.
OF_THE_AGENT = re.compile(r"/(ui|health|api/cluster|v1/agent|v1/metrics|v1/kept-logs)(/|$)|/$")
# These are not plain reads: they stream, open a session, or change state.
NO_READ = re.compile(r"/v1/event/stream|/v1/client/fs/stream/|/v1/operator/snapshot|.*/(exec|action|gc|snapshot)$|/v1/client/allocation/.*/restart")
# These measure something, so only their status and their fields can be compared.
MEASURED = re.compile(r".*/(stats|usage)$|/v1/usage/(tasks|job/|node/)|/v1/operator/autopilot/health|/v1/client/identity|/v1/overview")
NODE = "client {\n  enabled = true\n}\n" + RAW_EXEC


@pytest.fixture(scope="module")
def cluster():
    with Cluster() as cluster:
        # Each server is a node too, so that an agent could mistake its own node for a default.
        cluster.start_servers(3, agent=NODE)
        cluster.start_clients(1)
        cluster.leader().api().wait("four ready nodes", "/v1/nodes", lambda nodes: [n["Status"] for n in nodes] == ["ready"] * 4)
        yield cluster


def populate(leader):
    """Returns a value for each path parameter, by the start of the paths that it is for."""
    api = leader.api()
    [node] = [n["ID"] for n in api.get("/v1/nodes") if n["Name"] == leader.name]
    volume = until("a host volume", lambda: create_volume(api, node))
    api.wait("the volume", f"/v1/volume/host/{volume}", lambda v: v["State"] == "ready")
    api.put("/v1/var/config", {"Items": {"key": "value"}})
    alloc = running(leader, run(leader, job("web", "raw_exec", {"command": "/bin/sleep", "args": ["600"]}, kind="service", group={
        "Volumes": {"data": {"Name": "data", "Type": "host", "Source": "data", "Sticky": True, "AccessMode": "single-node-writer",
                             "AttachmentMode": "file-system"}},
        "Scaling": {"Min": 1, "Max": 2}, "Update": {"MinHealthyTime": 1}, "Services": [{"Name": "web", "Provider": "nomad"}]})))
    deployment = api.wait("the deployment", "/v1/job/web/deployment", lambda d: d["Status"] == "successful" and d["ID"])
    return node, {
        "/v1/job/": "web", "/v1/service/": "web", "/v1/allocation/": alloc["ID"], "/v1/client/": alloc["ID"], "/v1/deployment/": deployment,
        "/v1/evaluation/": alloc["EvalID"], "/v1/namespace/": "default", "/v1/node/pool/": "default", "/v1/node/": node, "/v1/var/": "config",
        "/v1/scaling/": api.get("/v1/scaling/policies")[0]["ID"], "/v1/volume/host/": volume, "/v1/volume/backup/": "data",
        "/v1/usage/job/": "web", "/v1/usage/node/": node}


def create_volume(api, node):
    try:
        return api.put("/v1/volume/host/create", {"Volume": {
            "Name": "data", "Namespace": "default", "PluginID": "mkdir", "NodeID": node,
            "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]}})["Volume"]["ID"]
    except ApiError:
        return None  # The node is ready, but not connected yet.


def reads(description, node, values):
    for pattern, operations in description["paths"].items():
        if "get" not in operations or OF_THE_AGENT.match(pattern) or NO_READ.match(pattern):
            continue
        value = next((value for start, value in values.items() if pattern.startswith(start)), "missing")
        path = re.sub(r"\{\w+\}", value, pattern)
        names = {parameter["name"] for parameter in operations["get"]["parameters"]}
        if "node_id" in names and pattern.startswith("/v1/client/"):
            yield f"{path}?node_id={node}"
        else:
            yield path
            if "type" in names:
                yield f"{path}?type=host"


def result(agent, path):
    try:
        body = agent.api().get(path)
    except ApiError as error:
        return error.status, error.text
    return 200, sorted(body) if MEASURED.match(path.split("?")[0]) and isinstance(body, dict) else len(body) if MEASURED.match(path) else body


def test_reads_return_the_same_through_every_agent(cluster):
    leader = cluster.leader()
    paths = list(reads(leader.api().get("/v1/openapi.json"), *populate(leader)))
    others = [agent for agent in cluster.servers + cluster.clients if agent is not leader]
    assert len(leader.api().get("/v1/volumes?type=host")) == 1
    assert sum(result(leader, path)[0] == 200 for path in paths) > 70
    different = {}

    def agree():
        """The state can change between two reads, so a difference counts only if it persists."""
        for path in list(different) or paths:
            expected = result(leader, path)
            different[path] = [(agent.name, found, expected) for agent in others if (found := result(agent, path)) != expected]
            if not different[path]:
                del different[path]
        return not different

    try:
        until("all agents to agree", agree, deadline=20)
    except AssertionError:
        pytest.fail("\n".join(f"{path}: {str(rows[0])[:600]}" for path, rows in different.items()))
