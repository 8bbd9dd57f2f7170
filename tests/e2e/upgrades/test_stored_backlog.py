"""A backlog that the last release without the job queue stored drains after an upgrade, and each job runs once."""
import pytest
from harness import BINARY, Cluster, earlier_release, until

OLD = earlier_release("c9a159a")
EACH = 12
pytestmark = pytest.mark.skipif(not OLD, reason="NL_OLD_BINARY names no older program")


def batch(name, script, count=1, **more):
    task = {"Name": "t", "Driver": "raw_exec", "Resources": {"CPU": 10, "MemoryMB": 100}, "Config": {"command": "/bin/sh", "args": ["-c", script]}}
    return {"Job": {"ID": name, "Type": "batch", "TaskGroups": [{"Name": "g", "Count": count, "Tasks": [task]}], **more}}


def test_a_stored_backlog_drains_once(tmp_path):
    marks = tmp_path / "marks"
    marks.touch()
    with Cluster(OLD) as cluster:
        servers = cluster.start_servers(3)
        [node] = cluster.start_clients(1, client="memory_total_mb = 300\n")
        api = cluster.leader().api()
        api.wait("the node", "/v1/nodes", lambda nodes: nodes[0]["Status"] == "ready")
        api.put("/v1/jobs", batch("plug", f"until [ -e {tmp_path}/go ]; do sleep 0.1; done", 3))
        api.wait_allocs("plug", lambda allocs: len(allocs) == 3)
        for parent, limit in (("open", 0), ("limited", 2)):
            config = {"MetaRequired": ["n"], "MaxParallel": limit}
            api.put("/v1/jobs", batch(parent, f"echo {parent}-$NOMAD_META_n >> {marks}", ParameterizedJob=config))
            for n in range(EACH):
                api.put(f"/v1/job/{parent}/dispatch", {"Meta": {"n": str(n)}})
        api.put("/v1/jobs", batch("array", f"echo array-$NOMAD_ALLOC_INDEX >> {marks}", EACH))
        api.put("/v1/jobs", batch("steps", f"echo steps-$NOMAD_ALLOC_INDEX >> {marks}", EACH, OnFailure="finish"))
        api.wait("the backlog", "/v1/evaluations?status=blocked", lambda evals: len(evals) == EACH + 4)

        for agent in (*servers, node):
            agent.terminate()
            agent.arguments[0] = BINARY
        for agent in (*servers, node):
            agent.start()
        api = cluster.leader().api()
        api.finalize_upgrade()
        until("the new leader's queue", lambda: len(api.get("/v1/queue/jobs")) == 2 * EACH + 2)
        (tmp_path / "go").touch()
        until("some jobs to run", lambda: len(marks.read_text().split()) >= EACH)
        api.wait("the backlog to drain", "/v1/jobs", lambda jobs: all(job["Status"] == "dead" or job["ParameterizedJob"] for job in jobs))
        api.put("/v1/jobs", batch("last", f"echo last >> {marks}"))
        api.wait("a new job", "/v1/job/last", lambda job: job["Status"] == "dead")
        expected = [f"{name}-{n}" for name in ("open", "limited", "array", "steps") for n in range(EACH)]
        assert sorted(marks.read_text().split()) == sorted([*expected, "last"])
        assert api.get("/v1/evaluations?status=failed") == [] and api.get("/v1/queue/jobs") == []
