"""A restart honors shutdown_delay, with a real agent."""
from harness import Cluster

S = 1_000_000_000


def test_a_restart_waits_for_the_shutdown_delay_unless_it_is_skipped():
    with Cluster() as cluster:
        agent = cluster.ready()
        api = agent.api()
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}, "ShutdownDelay": 600 * S}
        api.put("/v1/jobs", {"Job": {"ID": "slow", "TaskGroups": [{"Name": "g", "Update": {"MaxParallel": 0}, "Tasks": [task]}]}})

        def wait(wanted):
            api.wait_allocs("slow", lambda allocs: allocs and allocs[0]["TaskStates"] and wanted(allocs[0]["TaskStates"]["t"]))
        wait(lambda state: state["State"] == "running")
        agent.cli("job", "restart", "-no-shutdown-delay", "-yes", "slow")
        wait(lambda state: state["State"] == "running" and state["Restarts"] == 1)
        agent.cli("job", "restart", "-yes", "slow")
        wait(lambda state: state["Restarts"] == 1 and state["Events"][-1]["Type"] == "Waiting for shutdown delay")
