"""What commands print and return when no node has room for a successor. server/updates/full_cluster_test.cc covers the rules themselves."""
import json
import subprocess

import pytest
from harness import BINARY, Cluster, until

S = 1_000_000_000
FAILS_ON_BAD_WORD = '[ "$WORD" != bad ] && exec sleep 600'


def service(name, memory=600, task=None, **group):
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", FAILS_ON_BAD_WORD]},
            "Resources": {"CPU": 20, "MemoryMB": memory}, **(task or {})}
    return {"ID": name, "TaskGroups": [{
        "Name": "g", "Tasks": [task], "RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "Migrate": {"MinHealthyTime": S},
        "Update": {"MinHealthyTime": S, "Canary": 1, "AutoPromote": True}, **group}]}


def word_from(path):
    return {"EmbeddedTmpl": f'WORD={{{{ with nomadVar "{path}" }}}}{{{{ .WORD }}}}{{{{ end }}}}', "DestPath": "secrets/env",
            "Envvars": True, "ChangeMode": "rollout"}


def running(allocs):
    return [a for a in allocs if (a["DesiredStatus"], a["ClientStatus"]) == ("run", "running")]


def deploy(api, job):
    api.put("/v1/jobs", {"Job": job})
    api.wait("the deployment", f"/v1/job/{job['ID']}/deployment", lambda d: d and d["Status"] == "successful")
    return running(api.get(f"/v1/job/{job['ID']}/allocations"))[0]


@pytest.fixture
def two_nodes():
    with Cluster() as cluster:
        server = cluster.start_servers(1)[0]
        cluster.start_clients(2, client="memory_total_mb = 1000\n")
        server.api().wait_leader()
        server.api().wait("two nodes", "/v1/nodes", lambda nodes: [n["Status"] for n in nodes] == ["ready"] * 2)
        yield server


def test_a_bad_secret_and_a_restart_end_with_the_way_back():
    with Cluster() as cluster:
        agent = cluster.ready(client="memory_total_mb = 1000\n")
        agent.cli("var", "put", "nomad/jobs/web", "WORD=good")
        deploy(agent.api(), service("web", task={"Templates": [word_from("nomad/jobs/web")]}))
        assert "stops first" in agent.cli("job", "restart", "-rolling", "web").stderr
        refused = agent.cli("var", "set", "nomad/jobs/web", "WORD=bad", check=False)
        assert refused.returncode == 1
        assert "had to stop first" in refused.stderr and "job eval -force-reschedule web" in refused.stderr
        down = agent.cli("var", "set", "nomad/jobs/web", "WORD=bad", check=False)
        assert down.returncode == 1 and "The variable is stored" in down.stderr and "job eval -force-reschedule web" in down.stderr
        assert "is healthy with the new value" in agent.cli("var", "set", "nomad/jobs/web", "WORD=good").stderr
        agent.api().wait_allocs("web", running)
        agent.cli("var", "set", "nomad/jobs/web", "WORD=good")
        assert "Not waiting" in agent.cli("var", "set", "nomad/jobs/absent", "WORD=bad").stderr


def test_a_secret_only_warns_while_another_is_missing():
    with Cluster() as cluster:
        agent = cluster.ready()
        templates = [word_from("nomad/jobs/web"), {**word_from("nomad/jobs/web/g"), "DestPath": "secrets/more"}]
        agent.api().put("/v1/jobs", {"Job": service("web", 32, {"Templates": templates})})
        agent.api().wait_allocs("web", lambda allocs: allocs[0]["TaskStates"]["t"]["Events"][-1]["Type"] == "Template")
        assert "does not run yet" in agent.cli("var", "set", "nomad/jobs/web", "WORD=good").stderr
        agent.cli("var", "set", "nomad/jobs/web/g", "WORD=good")
        assert running(agent.api().get("/v1/job/web/allocations"))


def test_a_restart_skips_the_canary_of_a_failed_version():
    with Cluster() as cluster:
        agent = cluster.ready()
        never = {"ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}
        deploy(agent.api(), service("web", 32, **never))
        agent.api().put("/v1/jobs", {"Job": service("web", 32, {"Env": {"WORD": "bad"}}, **never)})
        agent.api().wait_allocs("web", lambda allocs: any(a["ClientStatus"] == "failed" for a in allocs))
        agent.cli("deployment", "fail", "-detach", agent.api().get("/v1/job/web/deployment")["ID"], check=False)
        assert agent.cli("job", "restart", "web").stdout.count("Restarting running tasks") == 1


def test_a_system_job_that_a_node_cannot_update_exits_with_2(two_nodes):
    def run(name, memory):
        job = {**service(name, memory, Migrate=None, Update={"MinHealthyTime": S}), "Type": "system"}
        return two_nodes.cli("job", "run", "-json", "-", input=json.dumps({"Job": job}), check=False)

    assert run("agent", 100).returncode == 0
    full = deploy(two_nodes.api(), service("filler", 850))["NodeName"]
    partly = run("agent", 200)
    assert partly.returncode == 2 and f"an older one: {full}" in partly.stderr
    nowhere = run("agent", 2000)
    assert nowhere.returncode == 2 and "completed successfully" not in nowhere.stdout
    assert sorted(a["JobVersion"] for a in running(two_nodes.api().get("/v1/job/agent/allocations"))) == [0, 1]
    assert run("other", 200).returncode == 0, "a node that never ran the job does not count"
    assert run("huge", 2000).returncode == 2


def test_a_system_update_names_the_nodes_in_maintenance(two_nodes):
    def run(memory):
        job = {**service("agent", memory, Migrate=None, Update={"MinHealthyTime": S}), "Type": "system"}
        return two_nodes.cli("job", "run", "-json", "-", input=json.dumps({"Job": job}), check=False)

    assert run(100).returncode == 0
    for node, code in zip(two_nodes.api().get("/v1/nodes"), (0, 2), strict=True):
        two_nodes.cli("node", "eligibility", "-disable", node["ID"])
        done = run(101 + code)
        assert done.returncode == code and node["Name"] in done.stderr and "no room" not in done.stderr
    assert "completed successfully" not in done.stdout


def test_a_system_update_does_not_blame_room_for_an_agent_that_is_down():
    with Cluster() as cluster:
        server = cluster.start_servers(1)[0]
        node = cluster.start_clients(1)[0]
        server.api().wait_leader()
        # A system job gets no deployment while there is no node.
        server.api().wait("the node", "/v1/nodes", lambda nodes: [one["Status"] for one in nodes] == ["ready"])
        jobs = [{**service("agent", memory, Migrate=None, Update={"MinHealthyTime": S}), "Type": "system"} for memory in (32, 33)]
        deploy(server.api(), jobs[0])
        node.kill()
        done = server.cli("job", "run", "-json", "-", input=json.dumps({"Job": jobs[1]}), check=False)
        assert done.returncode == 2 and "no room" not in done.stderr


def test_a_command_succeeds_with_its_output_closed():
    with Cluster() as cluster:
        address = "http://" + cluster.ready().addresses()["http"]
        assert subprocess.run(["sh", "-c", '"$0" node status -address "$1" >&-', BINARY, address], check=False).returncode == 0


def test_a_cancelled_removal_leaves_the_node_as_it_was(two_nodes):
    deploy(two_nodes.api(), service("other"))
    node = deploy(two_nodes.api(), service("web"))
    for flag, eligibility in ("-enable", "eligible"), ("-disable", "ineligible"):
        two_nodes.cli("node", "eligibility", flag, node["NodeID"])
        two_nodes.cli("node", "remove", "-yes", "-detach", node["NodeName"])
        two_nodes.api().wait("the drain", f"/v1/node/{node['NodeID']}", lambda found: found["DrainStrategy"])
        two_nodes.cli("node", "remove", "-cancel", node["NodeName"])
        assert two_nodes.api().get(f"/v1/node/{node['NodeID']}")["SchedulingEligibility"] == eligibility


def test_a_corrected_secret_does_not_wait_for_an_instance_that_stays_down():
    with Cluster() as cluster:
        agent = cluster.ready()
        agent.cli("var", "put", "nomad/jobs/web", "WORD=good")
        template = {**word_from("nomad/jobs/web"), "Wait": {"Min": 6 * S, "Max": 12 * S}}
        never = {"Attempts": 0, "Unlimited": False}
        deploy(agent.api(), service("web", 32, {"Templates": [template]}, Count=2, Update={"MinHealthyTime": S}, ReschedulePolicy=never))
        assert agent.cli("var", "set", "nomad/jobs/web", "WORD=bad", check=False).returncode == 1, "it outlasts the template's wait"
        held = agent.cli("var", "set", "nomad/jobs/web", "WORD=better", check=False)
        assert held.returncode == 1 and "while an instance is down" in held.stderr
        agent.cli("job", "eval", "-detach", "-force-reschedule", "web")
        agent.api().wait_allocs("web", lambda allocs: len(running(allocs)) == 2)


def test_a_shared_variable_is_followed_through_every_job_that_reads_it():
    with Cluster() as cluster:
        agent = cluster.ready()
        agent.cli("var", "put", "nomad/jobs", "WORD=good")
        for name in "api", "web":
            deploy(agent.api(), service(name, 32, {"Templates": [word_from("nomad/jobs")]}))
        said = agent.cli("var", "set", "nomad/jobs", "WORD=better").stderr
        assert '"api" is healthy with the new value' in said and '"web" is healthy with the new value' in said
        assert agent.cli("var", "set", "nomad/jobs", "WORD=bad", check=False).returncode == 1


def test_a_changed_secret_waits_for_an_agent_that_is_down():
    with Cluster() as cluster:
        server = cluster.start_servers(1)[0]
        node = cluster.start_clients(1)[0]
        server.api().wait_leader()
        server.cli("var", "put", "nomad/jobs/web", "WORD=good")
        deploy(server.api(), service("web", 32, {"Templates": [word_from("nomad/jobs/web")]}))
        node.kill()
        command = [BINARY, "var", "set", "-address", "http://" + server.addresses()["http"], "nomad/jobs/web", "WORD=better"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as change:
            assert "does not answer" in change.stderr.readline()
            node.start()
            assert "is healthy with the new value" in change.stderr.read()
        assert change.returncode == 0


def test_a_restart_ends_at_the_first_instance_that_crashes(tmp_path):
    with Cluster() as cluster:
        agent = cluster.ready()
        crashes = {"Config": {"command": "/bin/sh", "args": ["-c", f"[ -e {tmp_path}/broken ] && sleep 0.5 && exit 7; exec sleep 600"]}}
        deploy(agent.api(), service("web", 32, crashes, Count=2))
        (tmp_path / "broken").touch()
        done = agent.cli("job", "restart", "web", check=False)
        assert done.returncode == 1 and "exit code 7" in done.stderr
        assert done.stdout.count("Restarting running tasks") == 1


def test_a_static_port_moves_to_a_group_that_its_holder_waits_for():
    def shop(holder):
        groups = [service("shop", 32, Name=name, Update={"MinHealthyTime": S}, After=after)["TaskGroups"][0]
                  for name, after in (("app", None), ("proxy", [{"Name": "app"}]))]
        groups[holder]["Networks"] = [{"ReservedPorts": [{"Label": "http", "Value": 7001}]}]
        return {"Job": {"ID": "shop", "TaskGroups": groups}}

    with Cluster() as cluster:
        api = cluster.ready().api()
        for version, holder in enumerate((1, 0)):
            api.put("/v1/jobs", shop(holder))
            api.wait("the deployment", "/v1/job/shop/deployment", lambda d, v=version: d and (d["JobVersion"], d["Status"]) == (v, "successful"))
        assert [a["JobVersion"] for a in running(api.get("/v1/job/shop/allocations"))] == [1, 1]


def test_a_task_that_has_succeeded_does_not_run_again_while_its_next_version_waits(tmp_path):
    def shop(release):
        app = service("shop", 32, {"Env": {"RELEASE": release}}, Name="app", Update={"MinHealthyTime": 3 * S})
        seed = service("shop", 32, {"Config": {"command": "/bin/sh", "args": ["-c", f"echo {release} >> {tmp_path}/runs"]}}, Name="seed",
                       Update={"MinHealthyTime": S}, After=[{"Name": "app"}], RestartPolicy={"Mode": "until_success"})
        return {"Job": {"ID": "shop", "TaskGroups": app["TaskGroups"] + seed["TaskGroups"]}}

    with Cluster() as cluster:
        api = cluster.ready().api()
        for version, release in enumerate(("old", "new")):
            api.put("/v1/jobs", shop(release))
            api.wait("the deployment", "/v1/job/shop/deployment", lambda d, v=version: d and (d["JobVersion"], d["Status"]) == (v, "successful"))
        assert (tmp_path / "runs").read_text().split() == ["old", "new"]


def test_a_gang_fails_when_a_group_exceeds_its_time_limit():
    with Cluster() as cluster:
        agent = cluster.ready()
        groups = [service("train", 32, Name=name, Migrate=None, Update=None, ReschedulePolicy={"Attempts": 0, "Unlimited": False})["TaskGroups"][0]
                  for name in ("server", "worker")]
        groups[1]["MaxRunDuration"] = 2 * S
        agent.api().put("/v1/jobs", {"Job": {"ID": "train", "Type": "batch", "Gang": True, "TaskGroups": groups}})
        agent.api().wait("the gang to end", "/v1/job/train", lambda job: job["Status"] == "dead")
        assert "max_run_duration of 2s exceeded" in agent.cli("job", "status", "-verdict", "train", check=False).stdout


def test_work_that_a_drain_kills_fails_and_can_run_again(two_nodes):
    job = service("once", 32, Migrate=None, Update=None, ReschedulePolicy={"Attempts": 0, "Unlimited": False})
    api = two_nodes.api()
    api.put("/v1/jobs", {"Job": {**job, "Type": "batch"}})
    killed = running(api.wait_allocs("once", running))[0]
    two_nodes.cli("node", "drain", "-enable", "-yes", "-force", killed["NodeID"])
    api.wait("the failed run", "/v1/job/once/runs", lambda runs: runs[0]["Status"] == "failed")
    two_nodes.cli("job", "again", "once")
    api.wait_allocs("once", lambda allocs: [one for one in running(allocs) if one["ID"] != killed["ID"]])


def test_work_that_has_finished_is_not_failed_by_a_drain_during_its_cleanup(two_nodes, tmp_path):
    job = service("once", 32, {"Config": {"command": "/bin/true"}}, Migrate=None, Update=None, ReschedulePolicy={"Attempts": 0, "Unlimited": False})
    tasks = job["TaskGroups"][0]["Tasks"]
    tasks.append({**tasks[0], "Name": "cleanup", "Lifecycle": {"Hook": "poststop"},
                  "Config": {"command": "/bin/sh", "args": ["-c", f"until [ -e {tmp_path}/go ]; do sleep 0.1; done"]}})
    api = two_nodes.api()
    api.put("/v1/jobs", {"Job": {**job, "Type": "batch"}})
    alloc, = api.wait_allocs("once", lambda allocs: [a for a in allocs if (a["TaskStates"] or {}).get("cleanup", {}).get("State") == "running"])
    two_nodes.cli("node", "drain", "-enable", "-yes", "-force", "-detach", alloc["NodeID"])
    api.wait("the drain", f"/v1/node/{alloc['NodeID']}", lambda node: node["DrainStrategy"])
    (tmp_path / "go").touch()
    api.wait("the successful run", "/v1/job/once/runs", lambda runs: runs[0]["Status"] == "complete")
    assert len(api.get("/v1/job/once/allocations")) == 1


def test_a_job_that_timed_out_releases_no_dependent_after_its_allocations_are_collected():
    with Cluster() as cluster:
        agent = cluster.ready()
        api = agent.api()
        for name, more in ("slow", {"MaxRunDuration": S}), ("next", {"After": [{"Name": "job.slow"}]}):
            api.put("/v1/jobs", {"Job": {**service(name, 32, Migrate=None, Update=None, **more), "Type": "batch"}})
        api.wait("the timeout", "/v1/job/slow", lambda job: job["Status"] == "dead")
        until("the collection", lambda: agent.cli("system", "gc") and not api.get("/v1/jobs?prefix=slow"))
        agent.cli("job", "eval", "next", check=False)
        assert not api.get("/v1/job/next/allocations")


def test_a_drain_names_what_it_waits_for(two_nodes):
    deploy(two_nodes.api(), service("other"))
    alloc = deploy(two_nodes.api(), service("web"))
    said = two_nodes.cli("node", "drain", "-enable", "-yes", "-deadline", "8s", alloc["NodeID"]).stderr
    assert "waits until its deadline for room for web.g" in said and "node drain -enable -force" in said


def test_the_status_names_the_command_that_gives_up_a_sticky_disk(two_nodes):
    api = two_nodes.api()
    alloc = deploy(api, service("db", EphemeralDisk={"Sticky": True}, Update={"MinHealthyTime": S}))
    two_nodes.cli("node", "eligibility", "-disable", alloc["NodeID"])
    two_nodes.cli("alloc", "stop", "-detach", alloc["ID"])
    api.wait("the advice", "/v1/job/db/verdict", lambda verdict: f"alloc stop -abandon-disk {alloc['ID']}" in verdict["Help"])
    two_nodes.cli("alloc", "stop", "-detach", "-abandon-disk", alloc["ID"])
    api.wait_allocs("db", lambda allocs: [a for a in running(allocs) if a["NodeID"] != alloc["NodeID"]])


def test_scaling_takes_back_a_waiting_count_but_leaves_canaries_alone():
    with Cluster() as cluster:
        agent = cluster.ready(client="memory_total_mb = 1000\n")
        api, manual = agent.api(), {"MinHealthyTime": S, "Canary": 1}
        deploy(api, service("web", 350, Update=manual))
        agent.cli("job", "scale", "-detach", "web", "4")
        api.wait("the wait for room", "/v1/job/web/evaluations", lambda evals: any(one["Status"] == "blocked" for one in evals))
        assert "active deployment" in agent.cli("job", "scale", "web", "5", check=False).stderr
        agent.cli("job", "scale", "web", "1")

        api.put("/v1/jobs", {"Job": service("web", 350, {"Env": {"RELEASE": "2"}}, Update=manual)})
        waiting = api.wait("the canary", "/v1/job/web/deployment", lambda d: d["TaskGroups"]["g"]["PlacedCanaries"] and d)
        assert "active deployment" in agent.cli("job", "scale", "web", "0", check=False).stderr
        now = api.get("/v1/job/web/deployment")
        assert (now["ID"], now["Status"], now["TaskGroups"]["g"]["Promoted"]) == (waiting["ID"], "running", False)


def test_a_changed_value_starts_only_the_waiting_instances_that_read_it():
    with Cluster() as cluster:
        agent = cluster.ready()
        agent.cli("var", "put", "nomad/jobs/web", "WORD=bad")
        delayed = {"Update": {"MaxParallel": 0}, "ReschedulePolicy": {"Delay": 600 * S, "Unlimited": True}}
        job = service("web", 32, {"Templates": [word_from("nomad/jobs/web") | {"ChangeMode": "restart"}]}, **delayed)
        job["TaskGroups"].append(service("web", 32, {"Env": {"WORD": "bad"}}, Name="other", **delayed)["TaskGroups"][0])
        agent.api().put("/v1/jobs", {"Job": job})
        agent.api().wait_allocs("web", lambda allocs: [bool(one["FollowupEvalID"]) for one in allocs] == [True, True])
        for item in "WORD=bad", "UNUSED=1":
            assert "Replacing" not in agent.cli("var", "set", "nomad/jobs/web", item).stderr
        agent.cli("var", "set", "-detach", "nomad/jobs/web", "WORD=good")
        allocs = agent.api().wait_allocs("web", lambda allocs: running(allocs) and allocs)
        assert sorted(one["TaskGroup"] for one in allocs) == ["g", "g", "other"]


def test_a_version_that_passes_its_check_after_the_deadline_is_approved(tmp_path):
    with Cluster() as cluster:
        agent = cluster.ready()
        check = {"Type": "script", "TaskName": "t", "Command": "/bin/test", "Args": ["-e", str(tmp_path / "ready")], "Interval": S, "Timeout": S}
        update = {"MinHealthyTime": S, "HealthyDeadline": 2 * S, "ProgressDeadline": 3 * S}
        agent.api().put("/v1/jobs", {"Job": service("web", 32, {"KillTimeout": S}, Services=[{"Name": "web", "Provider": "nomad", "Checks": [check]}], Update=update)})
        agent.api().wait("the failure", "/v1/job/web/deployment", lambda d: d and d["Status"] == "failed")
        (tmp_path / "ready").touch()
        agent.api().wait("the approval", "/v1/job/web/deployment", lambda d: d["Status"] == "successful")
        # The node's reports still have its result from the deadline.
        agent.cli("job", "restart", "web")
        assert [one["DeploymentStatus"]["Healthy"] for one in running(agent.api().get("/v1/job/web/allocations"))] == [True]
