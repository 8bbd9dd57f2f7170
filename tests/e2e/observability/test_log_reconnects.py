"""`job logs -f` across the restart of a server's or a node's agent."""
import subprocess

import pytest
from harness import BINARY, Cluster, free_port, until


@pytest.mark.parametrize("flags", [[], ["-n", "2"]])
def test_following_loses_and_repeats_no_line(tmp_path, flags):
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, agent=f"ports {{\n  http = {free_port()}\n}}\n")
        (node,) = cluster.start_clients(1)
        api = server.api()
        api.wait_leader()
        script = "n=0; while :; do n=$((n + 1)); echo $n; sleep 0.05; done"
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}}
        api.put("/v1/jobs", {"Job": {"ID": "count", "TaskGroups": [{"Name": "g", "Tasks": [task]}]}})
        api.wait_allocs("count", lambda allocs: allocs and allocs[0]["ClientStatus"] == "running")
        out = tmp_path / "out"
        command = [BINARY, "job", "logs", "-address", "http://" + server.addresses()["http"], "-f", *flags, "count"]

        def numbers():
            return [int(line.split()[-1]) for line in out.read_text().split("\n")[:-1]]

        with out.open("w") as file, subprocess.Popen(command, stdout=file) as follower:
            try:
                for agent in (node, server, None):
                    alloc = api.get("/v1/job/count/allocations")[0]["ID"]
                    written = until("the log", lambda alloc=alloc: len(api.logs(alloc, "t").split()))
                    until("a newer line", lambda written=written: numbers() and numbers()[-1] > written + 5)
                    if agent:
                        agent.terminate()
                        agent.start()
                        until("the node to answer", lambda alloc=alloc: server.cli("alloc", "fs", alloc, check=False).returncode == 0)
            finally:
                follower.kill()
        assert numbers() == list(range(numbers()[0], numbers()[-1] + 1))
