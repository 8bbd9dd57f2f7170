"""A batch task that was killed because its node lost contact has not done its work."""
import signal

from driver_support import NS, job, run, running
from harness import Cluster, processes_in, until

SLEEP = {"command": "/bin/sleep", "args": ["600"]}


def start(cluster, server_config=""):
    (server,), (node,) = cluster.start_servers(1, lambda _: server_config), cluster.start_clients(1)
    server.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
    return server, node


def test_the_replacement_of_a_lost_task_runs_on_after_the_node_has_returned():
    with Cluster() as cluster:
        server, node = start(cluster, 'min_heartbeat_ttl = "2s"\n  heartbeat_grace = "5s"')
        api = server.api()
        first = running(server, run(server, job("report", "raw_exec", SLEEP)))["ID"]
        node.popen.send_signal(signal.SIGSTOP)
        try:
            api.wait_allocs("report", lambda allocs: allocs[0]["ClientStatus"] == "lost")
        finally:
            node.popen.send_signal(signal.SIGCONT)
        api.wait(f"the end of {first}", f"/v1/allocation/{first}", lambda alloc: alloc["ClientStatus"] == "complete")
        evaluation = api.put("/v1/job/report/evaluate", {"JobID": "report"})["EvalID"]
        api.wait("the evaluation", f"/v1/evaluation/{evaluation}", lambda one: one["Status"] == "complete")
        api.wait_allocs("report", lambda allocs: [one for one in allocs if (one["DesiredStatus"], one["ClientStatus"]) == ("run", "running")], 20)


def test_a_task_that_its_lease_has_stopped_fails():
    with Cluster() as cluster:
        server, node = start(cluster)
        request = job("report", "raw_exec", SLEEP, group={"Disconnect": {"StopOnClientAfter": NS}})
        first = running(server, run(server, request))["ID"]
        server.kill()
        until("the stop", lambda: not processes_in(f"{node.data_dir}/alloc/{first}"))
        server.start()
        server.api().wait_leader()
        ended = server.api().wait_allocs("report", lambda allocs: allocs[0]["ClientStatus"] != "running" and allocs[0])
        assert ended["ClientStatus"] == "failed"
        assert "stop_on_client_after" in ended["ClientDescription"]
