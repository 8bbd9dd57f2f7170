"""The queue of waiting jobs, through a follower: gangs of real MPI processes, positions, and the commands for a parent's children."""
import json
import shutil
import sys
import urllib.parse

import pytest
from harness import ApiError, Cluster, until

SLOTS = 4
QUEUED_MAX = 150
# Adds up the ranks with MPICH's C library. The numbers are MPI_INT, MPI_SUM and MPI_COMM_WORLD.
ALLREDUCE = """
import ctypes, sys
mpi = ctypes.CDLL("libmpich.so.12", ctypes.RTLD_GLOBAL)
rank, total = ctypes.c_int(), ctypes.c_int()
mpi.MPI_Init(None, None)
mpi.MPI_Comm_rank(0x44000000, ctypes.byref(rank))
mpi.MPI_Allreduce(ctypes.byref(rank), ctypes.byref(total), 1, 0x4c000405, 0x58000003, 0x44000000)
with open(sys.argv[1], "a") as out:
    print(rank.value, total.value, file=out)
mpi.MPI_Finalize()
"""
# The first member runs the launcher on its port, and every member starts one process that reports to it.
MEMBER = """
first=$(echo $NOMAD_GANG_ADDRS_control | cut -d , -f 1)
if [ $NOMAD_GANG_RANK = 0 ]; then
  hosts=$(seq -s , -f 'member%g' $NOMAD_GANG_SIZE)
  MPIEXEC_PORT_RANGE=$NOMAD_PORT_control:$NOMAD_PORT_control mpiexec.hydra -launcher manual -hosts $hosts -n $NOMAD_GANG_SIZE PROGRAM < /dev/null &
fi
until hydra_pmi_proxy --control-port $first --rmk user --launcher manual --demux poll --pgid 0 --usize -2 --proxy-id $NOMAD_GANG_RANK; do
  [ $? = 5 ] || exit 1  # 5: the launcher does not listen yet.
  sleep 0.1
done
[ $NOMAD_GANG_RANK != 0 ] || wait $!
"""


@pytest.fixture(scope="module")
def shared():
    with Cluster() as cluster:
        cluster.start_servers(3, lambda _: f"job_max_queued = {QUEUED_MAX}")
        cluster.start_clients(2, client=f'memory_total_mb = {SLOTS * 100}\nnetwork_interface = "lo"\n')
        leader = cluster.leader()
        leader.api().wait("both nodes", "/v1/nodes", lambda nodes: sum(node["Status"] == "ready" for node in nodes) == 2)
        yield cluster, next(server for server in cluster.servers if server is not leader)


@pytest.fixture
def agent(shared):
    _, follower = shared
    yield follower
    api = follower.api()
    for job in api.get("/v1/jobs"):
        api.delete(f"{path(job['ID'])}?purge=true")
    api.wait("an idle cluster", "/v1/allocations", lambda allocs: all(a["ClientStatus"] not in ("pending", "running") for a in allocs))


def path(job):
    return "/v1/job/" + urllib.parse.quote(job, safe="")


def batch(name, script, slots=1, group=None, **more):
    task = {"Name": "t", "Driver": "raw_exec", "Resources": {"CPU": 10, "MemoryMB": 100 * slots}, "Config": {"command": "/bin/sh", "args": ["-c", script]}}
    once = {"RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0}}
    return {"Job": {"ID": name, "Type": "batch", "TaskGroups": [{"Name": "g", "Tasks": [task], **once, **(group or {})}], **more}}


def dispatch(api, parent, count):
    return [api.put(f"/v1/job/{parent}/dispatch", {"Meta": {"n": str(n)}})["DispatchedJobID"] for n in range(count)]


def lines(file):
    return file.read_text().splitlines() if file.exists() else []


def wait_for_children(api, parent, **wanted):
    api.wait(f"children {wanted}", f"/v1/job/{parent}/summary", lambda s: all(s["Children"][key] == n for key, n in wanted.items()))


def status_of_run(api, job):
    api.wait(f"{job} to end", path(job), lambda found: found["Status"] == "dead")
    return api.get(f"{path(job)}/runs")[0]["Status"]


def fill(api, gate):
    api.put("/v1/jobs", batch("plug", f"until [ -e {gate} ]; do sleep 0.1; done", SLOTS, {"Count": 2}))
    api.wait_allocs("plug", lambda allocs: len(allocs) == 2)


@pytest.mark.skipif(not shutil.which("hydra_pmi_proxy"), reason="Debian's mpich is not installed")
def test_two_mpi_jobs_that_each_need_three_quarters_of_the_cluster_both_finish(agent, tmp_path):
    api, size = agent.api(), 6
    (tmp_path / "allreduce.py").write_text(ALLREDUCE)
    fill(api, tmp_path / "go")
    for name in ("one", "two"):
        (tmp_path / f"{name}.sh").write_text(MEMBER.replace("PROGRAM", f"{sys.executable} -S {tmp_path}/allreduce.py {tmp_path}/{name}.out"))
        ports = {"Count": size, "Networks": [{"DynamicPorts": [{"Label": "control"}]}]}
        api.put("/v1/jobs", batch(name, f"exec sh {tmp_path}/{name}.sh", group=ports, Gang=True))
    until("both gangs to wait", lambda: [job["Allocations"] for job in api.get("/v1/queue/jobs")] == [size, size])
    (tmp_path / "go").touch()
    for name in ("one", "two"):
        assert status_of_run(api, name) == "complete"
        assert sorted(lines(tmp_path / f"{name}.out")) == [f"{rank} 15" for rank in range(size)]
        assert len({alloc["NodeID"] for alloc in api.get(f"/v1/job/{name}/allocations")}) == 2


def test_a_failed_member_restarts_the_gang(agent, tmp_path):
    script = (f"cd {tmp_path}; echo $NOMAD_GANG_RANK >> starts; until [ $(wc -l < starts) -ge 3 ]; do sleep 0.1; done; "
              "[ ! -e failed ] || exit 0; [ $NOMAD_GANG_RANK = 1 ] || exec sleep 1000; sleep 1; touch failed; exit 1")
    file = tmp_path / "train.nomad.hcl"
    file.write_text(f'job "train" {{\n type = "batch"\n gang = true\n group "g" {{\n count = 3\n task "t" {{\n driver = "raw_exec"\n'
                    f' resources {{\n memory = 100\n }}\n config {{\n command = "/bin/sh"\n args = ["-c", {json.dumps(script)}]\n }}\n }}\n }}\n}}\n')
    agent.cli("job", "run", "-detach", str(file))
    assert status_of_run(agent.api(), "train") == "complete"
    assert sorted(lines(tmp_path / "starts")) == list("001122")


@pytest.mark.parametrize("more, text", [({"Type": "service"}, "only in batch jobs"), ({"OnFailure": "stop"}, "workflow settings")])
def test_only_a_plain_batch_job_can_be_a_gang(agent, more, text):
    with pytest.raises(ApiError, match=text):
        agent.api().put("/v1/jobs", batch("bad", "true", Gang=True, **more))


def test_a_backlog_is_seen_bounded_and_stopped(agent, tmp_path):
    api = agent.api()
    fill(api, tmp_path / "go")
    api.put("/v1/jobs", batch("render", f"echo ran >> {tmp_path}/ran", ParameterizedJob={"MetaRequired": ["n"]}))
    children = dispatch(api, "render", QUEUED_MAX)
    with pytest.raises(ApiError, match=f"429 .*limit of {QUEUED_MAX} waiting batch jobs"):
        dispatch(api, "render", 1)
    assert "job_max_queued" in api.put("/v1/jobs/batch", {"Jobs": [batch("more", "true")]})["Results"][0]["Error"]
    api.put("/v1/jobs", batch("web", "true", group={"Count": 0, "ReschedulePolicy": None}, Type="service"))
    until("all to be listed", lambda: [job["JobID"] for job in api.get("/v1/queue/jobs?per_page=1000")] == children)

    status = agent.cli("job", "status", children[41]).stdout
    assert "Position    = 42\nWaiting For = memory" in status
    assert len(agent.cli("queue", "jobs").stdout.splitlines()) == 26
    assert agent.cli("queue", "tenants").stdout.splitlines()[1].split()[:5] == ["default", "150", "150", "2", "100%"]
    assert api.get("/v1/verdicts?kind=job&children=true&problems=true") == []
    for command in (("job", "status"), ("job", "status", "render"), ("job", "runs")):
        shown = agent.cli(*command)
        assert shown.stdout.count("render/dispatch") == 100 and "Only 100 of the 150 waiting jobs" in shown.stderr
    assert agent.cli("job", "status", "-verbose").stdout.count("render/dispatch") == QUEUED_MAX

    assert agent.cli("job", "stop", "-children", "render").stdout == 'Stopped 150 child jobs of "render"\n'
    (tmp_path / "go").touch()
    wait_for_children(api, "render", Dead=QUEUED_MAX)
    assert api.get("/v1/queue/jobs") == [] and lines(tmp_path / "ran") == []
    assert status_of_run(api, dispatch(api, "render", 1)[0]) == "complete"


@pytest.mark.parametrize("command", ["stop", "cancel"])
def test_the_children_of_a_stopped_parent_still_run_and_are_not_listed_one_by_one(agent, tmp_path, command):
    api = agent.api()
    fill(api, tmp_path / "go")
    api.put("/v1/jobs", batch("render", f"echo $NOMAD_META_n >> {tmp_path}/ran", ParameterizedJob={"MetaRequired": ["n"], "MaxParallel": 1}))
    dispatch(api, "render", 6)
    shown = agent.cli("job", command, "render")
    assert "Its 6 unfinished child jobs will still run" in shown.stderr and "render/dispatch" not in shown.stdout + shown.stderr
    (tmp_path / "go").touch()
    wait_for_children(api, "render", Dead=6)
    assert lines(tmp_path / "ran") == list("012345")


def test_metrics_count_waiting_children_under_their_parent(shared, agent, tmp_path):
    api = shared[0].leader().api()
    fill(api, tmp_path / "go")
    api.put("/v1/jobs", batch("render", "true", ParameterizedJob={"MetaRequired": ["n"]}))
    dispatch(api, "render", 20)

    def series():
        gauges = api.get("/v1/metrics")["Gauges"]
        return {(g["Name"], g["Labels"]["job"]): g["Value"] for g in gauges if g["Labels"].get("job", "").startswith("render")}
    until("the backlog's metrics", lambda: series()["nomad.nomad.blocked_evals.job.memory", "render"] == 2000)
    assert series()["nomad.nomad.job_summary.queued", "render"] == 20
    assert {job for _, job in series()} == {"render"}


@pytest.mark.parametrize("limit, workflow", [(0, False), (1, False), (1, True)])
def test_children_are_paused_and_failed_ones_retried_within_the_limit(agent, tmp_path, limit, workflow):
    api = agent.api()
    script = f"cd {tmp_path}; echo $NOMAD_META_n >> starts; [ $((NOMAD_META_n % 2)) = 0 ] || [ -e fixed ]"
    config = {"MetaRequired": ["n"], "MaxParallel": limit}
    api.put("/v1/jobs", batch("render", script, ParameterizedJob=config, **({"OnFailure": "finish"} if workflow else {})))
    agent.cli("job", "pause", "-children", "render")
    children = dispatch(api, "render", 4)
    until("all to wait", lambda: [job["WaitsFor"] for job in api.get("/v1/queue/jobs?job=render")] == ["its parent to be resumed"] * 4)
    assert "are paused" in agent.cli("job", "status", "render").stdout and lines(tmp_path / "starts") == []
    agent.cli("job", "pause", "-children", "-end", "render")
    assert [status_of_run(api, child) for child in children] == ["complete", "failed"] * 2

    (tmp_path / "fixed").touch()
    assert agent.cli("job", "again", "-children", "render").stdout == 'Retrying 2 failed child jobs of "render"\n'
    assert [status_of_run(api, child) for child in children] == ["complete"] * 4
    assert sorted(lines(tmp_path / "starts")) == list("011233")
    if limit:
        first, second = (max(api.get(f"{path(child)}/allocations"), key=lambda alloc: alloc["CreateIndex"]) for child in children[1::2])
        assert first["ModifyIndex"] < second["CreateIndex"]


def test_an_array_is_steered_and_retried_without_repeating_items(agent, tmp_path):
    api = agent.api()
    script = (f"cd {tmp_path}; i=$NOMAD_ALLOC_INDEX; echo $i >> starts; until [ $i -lt 4 ] || [ -e go ]; do sleep 0.1; done; "
              "[ $i != 9 ] || [ -e fixed ]")
    api.put("/v1/jobs", batch("array", script, 2, {"Count": 10}))
    api.wait("four items", "/v1/job/array/summary", lambda s: s["Summary"]["g"]["Complete"] == 4 and s["Summary"]["g"]["Running"] == 4)
    changed = batch("array", script, 2, {"Count": 10}, Priority=80)
    assert api.put("/v1/job/array/plan", changed)["Annotations"]["DesiredTGUpdates"]["g"]["Place"] == 2
    api.put("/v1/jobs", changed)
    agent.cli("job", "scale", "-detach", "array", "12")
    (tmp_path / "go").touch()
    assert status_of_run(api, "array") == "failed"
    (tmp_path / "fixed").touch()
    agent.cli("job", "again", "array")
    assert status_of_run(api, "array") == "complete"
    assert sorted(map(int, lines(tmp_path / "starts"))) == sorted([*range(12), 9])


def test_a_lower_count_keeps_the_version_only_if_it_drops_no_started_item(agent, tmp_path):
    api = agent.api()
    script = f"cd {tmp_path}; i=$NOMAD_ALLOC_INDEX; echo $i >> starts; until [ $i -lt 4 ] || [ -e go ]; do sleep 0.1; done"
    api.put("/v1/jobs", batch("array", script, 2, {"Count": 20}))
    api.wait("four items", "/v1/job/array/summary", lambda s: s["Summary"]["g"]["Complete"] == 4 and s["Summary"]["g"]["Running"] == 4)

    def planned(count):
        updates = api.put("/v1/job/array/plan", batch("array", script, 2, {"Count": count}))["Annotations"]["DesiredTGUpdates"]["g"]
        return updates["Place"], updates["InPlaceUpdate"]
    assert planned(9) == (1, 0)
    # Item 7 runs, so this would be a version that takes over the running items and repeats finished ones.
    assert planned(7) == (3, 4)
    agent.cli("job", "scale", "-detach", "array", "9")
    (tmp_path / "go").touch()
    assert status_of_run(api, "array") == "complete"
    assert sorted(lines(tmp_path / "starts")) == list("012345678")
    assert [(job["Version"], job["TaskGroups"][0]["Count"]) for job in api.get("/v1/job/array/versions")["Versions"]] == [(0, 9)]
    assert [event["Count"] for event in api.get("/v1/job/array/scale")["TaskGroups"]["g"]["Events"]] == [9]


def test_the_jobs_of_one_request_wait_in_their_order(agent, tmp_path):
    api = agent.api()
    fill(api, tmp_path / "go")
    names = [f"job{(7 * n) % 30}" for n in range(30)]
    api.put("/v1/jobs/batch", {"Jobs": [batch(name, "true") for name in names]})
    until("all to be listed", lambda: len(api.get("/v1/queue/jobs")) == len(names))
    assert [job["JobID"] for job in api.get("/v1/queue/jobs")] == names
