"""A restart is one sequence, and `job restart` takes turns, with a real agent."""
import concurrent.futures
from pathlib import Path

import pytest
from harness import Cluster, until

S = 1_000_000_000


@pytest.fixture(scope="module", name="agent")
def an_agent():
    with Cluster() as cluster:
        yield cluster.ready()


def start(agent, name, script, count=1, **task):
    """Runs a service job, and returns its allocations' IDs once they have printed something."""
    api = agent.api()
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}, "Resources": {"CPU": 20, "MemoryMB": 32}, **task}
    api.put("/v1/jobs", {"Job": {"ID": name, "TaskGroups": [{"Name": "g", "Count": count, "Update": {"MaxParallel": 0}, "Tasks": [task]}]}})
    api.wait_allocs(name, lambda allocs: [one["ClientStatus"] for one in allocs] == ["running"] * count)
    ids = [one["ID"] for one in api.get(f"/v1/job/{name}/allocations")]
    until("the tasks' output", lambda: all(api.logs(one, "t") for one in ids))
    return ids


def test_a_restart_waits_for_the_shutdown_delay_unless_it_is_skipped(agent):
    start(agent, "slow", "echo up; exec sleep 600", ShutdownDelay=600 * S)
    api = agent.api()

    def wait(wanted):
        api.wait_allocs("slow", lambda allocs: wanted(allocs[0]["TaskStates"]["t"]))
    agent.cli("job", "restart", "-no-shutdown-delay", "-yes", "slow")
    wait(lambda state: state["State"] == "running" and state["Restarts"] == 1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        restart = pool.submit(agent.cli, "job", "restart", "-yes", "slow", check=False)
        wait(lambda state: state["Restarts"] == 1 and state["Events"][-1]["Type"] == "Waiting for shutdown delay")
        assert not restart.done()
        api.delete("/v1/job/slow?no_shutdown_delay=true")
        assert restart.result().returncode == 1 and "The job was stopped" in restart.result().stderr


@pytest.mark.parametrize("size", [1, 2])
def test_batches_take_turns_and_stopping_tasks_take_requests(agent, tmp_path, size):
    name, api = f"turns{size}", agent.api()
    ids = start(agent, name, f"trap 'touch {tmp_path}/$NOMAD_ALLOC_ID' INT; echo up; while :; do sleep 0.05; done", count=2, KillTimeout=30 * S)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        restart = pool.submit(agent.cli, "job", "restart", "-yes", "-batch-size", str(size), name)
        for _ in range(len(ids) // size):
            until("a batch to be stopping", lambda: len(list(tmp_path.iterdir())) >= size)
            stopping = [path.name for path in tmp_path.iterdir()]
            for alloc in stopping:
                assert "alive" in agent.cli("alloc", "exec", "-i=false", "-t=false", alloc, "/bin/echo", "alive").stdout
                assert "up" in api.logs(alloc, "t")
            assert len(list(tmp_path.iterdir())) == size and not restart.done()
            for alloc in stopping:
                Path(tmp_path, alloc).unlink()
                agent.cli("alloc", "signal", "-s", "SIGKILL", alloc)
        restart.result()
    api.wait_allocs(name, lambda allocs: [one["TaskStates"]["t"]["Restarts"] for one in allocs] == [1, 1])

    until("the second instance's trap", lambda: api.logs(ids[0], "t").count("up") == 2)
    api.delete(f"/v1/job/{name}")
    until("the task to be stopping", Path(tmp_path, ids[0]).exists)
    assert "alive" in agent.cli("alloc", "exec", "-i=false", "-t=false", ids[0], "/bin/echo", "alive").stdout
    for alloc in ids:
        agent.cli("alloc", "signal", "-s", "SIGKILL", alloc, check=alloc == ids[0])
    api.wait("the end", f"/v1/allocation/{ids[0]}", lambda one: one["ClientStatus"] == "complete", deadline=15)


@pytest.mark.parametrize(("count", "flags"), [(3, []), (2, ["-batch-size=100%"])])
def test_an_instance_that_was_crashing_holds_up_no_others(agent, count, flags):
    name, api = f"crashing{count}", agent.api()
    again = {"Attempts": 1000, "Interval": 3600 * S, "Delay": S, "Mode": "delay"}
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", "[ $NOMAD_ALLOC_INDEX != 0 ] && exec sleep 600"]},
            "Resources": {"CPU": 20, "MemoryMB": 32}}
    api.put("/v1/jobs", {"Job": {"ID": name, "TaskGroups": [{"Name": "g", "Count": count, "Update": {"MaxParallel": 0}, "RestartPolicy": again, "Tasks": [task]}]}})

    def states(allocs):
        return [one["TaskStates"]["t"] for one in sorted(allocs, key=lambda one: one["Name"])]
    api.wait_allocs(name, lambda allocs: len(allocs) == count and states(allocs)[0]["Restarts"] > 0 and all(one["State"] == "running" for one in states(allocs)[1:]))
    agent.cli("job", "restart", "-yes", *flags, name, check=False)
    api.wait_allocs(name, lambda allocs: all(one["Restarts"] == 1 for one in states(allocs)[1:]))
    api.delete(f"/v1/job/{name}")


def test_a_restart_does_not_wait_for_checks_that_do_not_count(agent):
    health = "task_states"
    tasks = [{"Name": name, "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}, "Resources": {"CPU": 20, "MemoryMB": 32}}
             for name in ("main", "side")]
    service = {"Name": "deaf", "Provider": "nomad", "PortLabel": "http", "Checks": [{"Type": "tcp", "Interval": S, "Timeout": S}]}
    group = {"Name": "g", "Update": {"HealthCheck": health, "MinHealthyTime": 200 * S},
             "Networks": [{"DynamicPorts": [{"Label": "http"}]}], "Services": [service], "Tasks": tasks}
    agent.api().put("/v1/jobs", {"Job": {"ID": health, "TaskGroups": [group]}})
    agent.api().wait_allocs(health, lambda allocs: [task["State"] for task in allocs[0]["TaskStates"].values()] == ["running"] * 2)
    agent.api().put("/v1/deployment/fail/" + agent.api().get(f"/v1/job/{health}/deployment")["ID"])
    assert "restarted successfully" in agent.cli("job", "restart", "-no-min-healthy-time", "-task", "side", health).stdout


def test_a_system_job_can_be_updated_before_its_nodes_join(agent):
    for version in "122":
        job = f'job "early" {{\n type = "system"\n datacenters = ["empty"]\n task "t" {{\n run = "sleep {version}00"\n }}\n}}\n'
        assert agent.cli("job", "run", "-", input=job, check=False).returncode == 0


def test_a_system_job_that_has_left_its_nodes_can_be_edited(agent):
    def run(version, datacenter):
        job = f'job "moved" {{\n type = "system"\n datacenters = ["{datacenter}"]\n task "t" {{\n run = "sleep {version}00"\n driver = "raw_exec"\n }}\n}}\n'
        return agent.cli("job", "run", "-", input=job, check=False).returncode

    assert [run(1, "*"), run(2, "empty"), run(3, "empty")] == [0, 2, 0]


@pytest.mark.parametrize("is_scaled", [True, False])
def test_a_run_succeeds_if_only_scaling_overtakes_it(agent, is_scaled):
    name = f"overtaken-{is_scaled}"

    def run(version, *flags):
        job = (f'job "{name}" {{\n update {{\n min_healthy_time = "100ms"\n }}\n'
               f' task "t" {{\n run = "sleep {version}00"\n driver = "raw_exec"\n resources {{\n cpu = 20\n memory = 32\n }}\n }}\n}}\n')
        return agent.cli("job", "run", *flags, "-", input=job, check=False).returncode

    assert run(1) == 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        agent.cli("operator", "scheduler", "set-config", "-pause-eval-broker=true")
        try:
            overtaken = pool.submit(run, 2)
            agent.api().wait("the second version", f"/v1/job/{name}", lambda job: job["Version"] == 1)
            if is_scaled:
                agent.cli("job", "scale", "-detach", name, "2")
            else:
                run(3, "-detach")
        finally:
            agent.cli("operator", "scheduler", "set-config", "-pause-eval-broker=false")
        assert overtaken.result() == (0 if is_scaled else 1)
