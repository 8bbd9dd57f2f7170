"""A failed version is approved once it works, with a real agent."""
from harness import Cluster

S = 1_000_000_000


def test_a_crash_ends_a_recent_approval_but_a_restart_does_not(tmp_path):
    script = f"test -e {tmp_path}/repaired || exit 1; while test -e {tmp_path}/repaired; do sleep 0.1; done; exit 1"
    group = {"Name": "g", "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}}],
             "Update": {"MinHealthyTime": 2 * S, "HealthCheck": "task_states"},
             "RestartPolicy": {"Attempts": 1000, "Interval": 3600 * S, "Delay": S // 5, "Mode": "delay"}}
    with Cluster() as cluster:
        agent = cluster.ready()
        api = agent.api()
        api.put("/v1/jobs", {"Job": {"ID": "web", "TaskGroups": [group]}})
        api.wait_allocs("web", lambda allocs: allocs[0]["TaskStates"]["t"]["Restarts"] > 0)
        api.put("/v1/deployment/fail/" + api.get("/v1/job/web/deployment")["ID"], {"MayRecover": True})
        (tmp_path / "repaired").touch()
        api.wait("the approval", "/v1/job/web", lambda job: job["Stable"])

        # The second command outlasts the leader's pause after the first.
        for _ in range(2):
            agent.cli("job", "restart", "-yes", "web")
        assert api.get("/v1/job/web")["Stable"]

        (tmp_path / "repaired").unlink()
        api.wait("the end of the approval", "/v1/job/web", lambda job: not job["Stable"])


def test_a_check_that_updates_ignore_does_not_keep_a_version_from_recovering(tmp_path):
    def service(name, **more):
        check = {"Type": "script", "TaskName": "t", "Command": "/bin/sh", "Args": ["-c", f"test -e {tmp_path}/{name} || exit 2"], "Interval": S, "Timeout": 20 * S}
        return {"Name": name, "Provider": "nomad", "Checks": [check | more]}

    group = {"Name": "g", "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}}],
             "Update": {"MinHealthyTime": S}, "Services": [service("repaired"), service("primary", OnUpdate="ignore")]}
    with Cluster() as cluster:
        api = cluster.ready().api()
        api.put("/v1/jobs", {"Job": {"ID": "web", "TaskGroups": [group]}})
        api.wait_allocs("web", lambda allocs: allocs and allocs[0]["ClientStatus"] == "running")
        api.put("/v1/deployment/fail/" + api.get("/v1/job/web/deployment")["ID"], {"MayRecover": True})
        (tmp_path / "repaired").touch()
        api.wait("the approval", "/v1/job/web", lambda job: job["Stable"])
