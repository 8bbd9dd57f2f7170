"""A planned drain keeps long batch work away from its node, and then becomes an ordinary drain."""
from harness import Cluster, until
from observability.test_notifications import job

SECOND = 10**9


def test_only_work_that_ends_in_time_starts_before_maintenance():
    with Cluster() as cluster:
        agent = cluster.ready()
        api = agent.api()
        (node,) = [one["ID"] for one in api.get("/v1/nodes")]
        assert "in the future" in agent.cli("node", "drain", "-self", "-enable", "-at", "2020-01-01", check=False).stderr
        until("the plan", lambda: agent.cli("node", "drain", "-self", "-enable", "-at", "1h", check=False).returncode == 0)
        assert "planned for" in agent.cli("node", "status", "-self").stdout
        for name, limit in (("long", 7200 * SECOND), ("endless", None), ("short", 60 * SECOND)):
            api.put("/v1/jobs", job(name, "true", MaxRunDuration=limit))
        agent.cli("job", "wait", "short")
        until("the reasons", lambda: {one["JobID"] for one in api.get("/v1/queue/jobs") if "maintenance" in one["WaitsFor"]} == {"long", "endless"})

        agent.cli("node", "drain", "-self", "-disable")
        for name in ("long", "endless"):
            agent.cli("job", "wait", name)

        agent.cli("node", "drain", "-self", "-enable", "-at", "3s")
        drained = api.wait("the drain", f"/v1/node/{node}", lambda one: (one["LastDrain"] or {}).get("Status") == "complete" and one)
        assert drained["SchedulingEligibility"] == "ineligible" and "PlannedDrain" not in drained
