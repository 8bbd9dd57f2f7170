"""Limits, pauses and logs of submitted arrays, on two nodes."""
import os
import re
from collections import Counter

import pytest
from batch_queue.test_job_submit import advised, allocs, submit, write
from harness import Cluster, until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver needs root")


@pytest.fixture(scope="module")
def server():
    with Cluster() as cluster:
        (first,) = cluster.start_servers(1)
        cluster.start_clients(2)
        first.api().wait_leader()
        first.api().wait("two nodes", "/v1/nodes", lambda nodes: [node["Drivers"]["exec"]["Healthy"] for node in nodes] == [True, True])
        yield first


def start_array(server, directory, count, *flags):
    """Its items wait for the file `go`, or for one with the ID of their allocation."""
    write(directory, {f"{number}.in": "" for number in range(count)})
    wait = f"until test -e {directory}/go -o -e {directory}/$NOMAD_ALLOC_ID; do sleep 0.1; done; true"
    return submit(server, "-driver", "raw_exec", "-memory", "16M", *flags, "-each", "*.in", wait, cwd=directory).stdout.strip()


def running(server, job):
    return Counter(one["NodeID"] for one in allocs(server, job) if one["ClientStatus"] in ("pending", "running"))


def test_the_default_limit_follows_the_eligible_nodes(server, tmp_path):
    nodes = server.api().get("/v1/nodes?resources=true")
    a, b = (node["ID"] for node in nodes)
    cores = nodes[0]["NodeResources"]["Cpu"]["TotalCpuCores"]
    server.cli("node", "eligibility", "-disable", b)
    explicit, resumed, default = (start_array(server, tmp_path, cores * 5, *flags) for flags in (("-max-parallel", str(cores)), (), ()))
    until("one busy node", lambda: all(running(server, job) == {a: cores} for job in (explicit, resumed, default)))
    assert submit(server, "-max-parallel", str(cores), "-resume", resumed).returncode == 0
    server.cli("node", "eligibility", "-enable", b)
    until("two busy nodes", lambda: running(server, default) == {a: cores, b: cores})
    server.cli("node", "eligibility", "-disable", b)
    for node, total in ((a, cores * 3), (b, cores * 3)):
        write(tmp_path, {one["ID"]: "" for one in allocs(server, default) if one["NodeID"] == node})
        wanted = {a: cores, b: cores} if node == a else {a: cores}
        until("one item for each core", lambda total=total, wanted=wanted: (len(allocs(server, default)), running(server, default)) == (total, wanted))
    assert len(allocs(server, explicit)) == len(allocs(server, resumed)) == cores
    server.cli("node", "eligibility", "-enable", b)
    write(tmp_path, {"go": ""})
    assert [submit(server, "-attach", job).returncode for job in (explicit, resumed, default)] == [0, 0, 0]


@pytest.mark.parametrize("paused_by", ["command", "route"])
def test_a_pause_holds_the_waiting_items(server, tmp_path, paused_by):
    job = start_array(server, tmp_path, 3, "-max-parallel", "1")
    until("the first item", lambda: running(server, job))
    if paused_by == "command":
        assert "holds nothing" not in server.cli("job", "pause", job).stderr
    else:
        server.api().put(f"/v1/job/{job}/run/pause", {})
    write(tmp_path, {"go": ""})
    server.api().wait("a held item", f"/v1/job/{job}/evaluations", lambda evals: any(one["Status"] == "blocked" for one in evals))
    assert [one["ClientStatus"] for one in allocs(server, job)] == ["complete"]
    # Each way ends the other's pause.
    if paused_by == "command":
        server.api().put(f"/v1/job/{job}/run/pause", {"End": True})
    else:
        server.cli("job", "pause", "-end", job)
    assert submit(server, "-attach", job).returncode == 0
    assert "holds nothing" in server.cli("job", "pause", job).stderr


def test_logs_have_the_last_attempts_in_input_order(server, tmp_path):
    names = [f"{number:02}.in" for number in range(12)]
    write(tmp_path, dict.fromkeys(names, ""))
    done = submit(server, "-wait", "-driver", "raw_exec", "-each", "*.in", f"echo {{}}; test {{}} != 03.in -o -e {tmp_path}/fixed", cwd=tmp_path)
    write(tmp_path, {"fixed": ""})
    again = advised(done.stderr, "-resume")
    assert submit(server, *again).returncode == 0
    logs = server.cli("job", "logs", again[-1])
    assert logs.stdout == "".join(f"run[{number}]  {name}\n" for number, name in enumerate(names))
    omitted = re.search(r"Omitted 1 attempt .* alloc logs (\w+)", logs.stderr)[1]
    assert server.cli("alloc", "logs", omitted).stdout == "03.in\n"
    assert server.cli("job", "logs", "-n", "1", again[-1]).stdout == "run[3]  03.in\n"
    assert server.cli("job", "logs", "-f", again[-1]).stdout.count("03.in") == 2


def test_what_has_no_effect_is_named(server, tmp_path):
    write(tmp_path, {"a.in": ""})
    done = submit(server, "-wait", "-driver", "raw_exec", "-memory", "16M", "-each", "*.in", "dd if=/dev/zero of=/dev/null bs=64M count=1 # {} {#}", cwd=tmp_path)
    assert done.returncode == 0 and "reserved but not enforced" in done.stderr and "gets {#} as it is" in done.stderr
    done = submit(server, "-wait", "-memory", "200M", "head -c 100M /dev/zero > /dev/shm/{.}")
    assert (done.returncode, done.stderr) == (0, "")


def test_a_job_file_survives_the_memory_kill_of_a_child(server):
    text = submit(server, "-print", "-memory", "32M", "dd if=/dev/zero of=/dev/null bs=64M count=1 || sleep 2").stdout
    server.cli("job", "run", "-detach", "-", input=text.replace("nomad_lite_submit", "origin"))
    assert submit(server, "-attach", re.search(r'job "(.*)"', text)[1]).returncode == 0
