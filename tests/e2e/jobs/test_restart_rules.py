"""`job restart` never makes a service worse, with a real agent. The simulator and the unit tests of `server` try every combination."""
import json
import os
import pty
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from commands.test_import import manager
from harness import BINARY, Cluster, until
from private_network import long_test
from releases import LAST_RELEASE, needs_last_release

S = 1_000_000_000


@pytest.fixture(scope="module", name="agent")
def an_agent():
    with Cluster() as cluster:
        yield cluster.ready()


class Service:
    """Each instance serves while its file exists. It reads the file `config` at its start: "bad" crashes it, and "deaf" keeps it from serving."""

    def __init__(self, agent, folder, name, count, **group):
        self.agent, self.api, self.folder, self.name = agent, agent.api(), folder, name
        self.configure("good")
        up = f"{folder}/up.$NOMAD_ALLOC_INDEX"
        # The trace comes first, because the next instance may stop as soon as the file exists.
        script = (f"trap 'rm -f {up}; echo down >> {folder}/trace; exit 0' INT TERM; case $(cat {folder}/config) in bad) exit 7;; "
                  f"good) sleep 1 & wait; echo up >> {folder}/trace; touch {up};; esac; sleep 600 & wait")
        check = {"Type": "script", "TaskName": "t", "Command": "/bin/sh", "Args": ["-c", f"test -e {up} || exit 2"], "Interval": S, "Timeout": 20 * S}
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}, "Resources": {"CPU": 20, "MemoryMB": 32}}
        self.job = {"ID": name, "TaskGroups": [{
            "Name": "g", "Count": count, "Tasks": [task], "Services": [{"Name": name, "Provider": "nomad", "Checks": [check]}],
            "Update": {"MinHealthyTime": S // 10}, "Migrate": {"MinHealthyTime": S // 10},
            "RestartPolicy": {"Attempts": 100, "Interval": 7200 * S, "Delay": 60 * S, "Mode": "delay"}, **group}]}
        self.api.put("/v1/jobs", {"Job": self.job})
        self.api.wait("the deployment", f"/v1/job/{name}/deployment", lambda found: found and found["Status"] == "successful")

    def configure(self, word):
        (self.folder / "config").write_text(word)

    def serving(self):
        return len(list(self.folder.glob("up.*")))

    def restart(self, *flags):
        return self.agent.cli("job", "restart", *flags, self.name, check=False)


@pytest.mark.parametrize("flags", [[], ["-reschedule"]])
def test_retries_break_no_further_instance_and_a_repair_restarts_all(agent, tmp_path, flags):
    service = Service(agent, tmp_path, f"retried{len(flags)}", 3)
    service.configure("bad")
    for _ in range(2):
        done = service.restart(*flags)
        assert (done.returncode, service.serving()) == (1, 2), done.stderr
    assert "did until a restart" in done.stderr and "alloc restart" in done.stderr
    service.configure("good")
    done = service.restart(*flags)
    assert done.returncode == 0, done.stderr
    assert (service.serving(), (tmp_path / "trace").read_text().count("up")) == (3, 6)


def test_a_restart_in_place_after_a_failed_rolling_one_breaks_no_further_instance(agent, tmp_path):
    limits = {"MinHealthyTime": S // 10, "HealthyDeadline": 5 * S}
    service = Service(agent, tmp_path, "both", 3, Update=limits, Migrate=limits)
    service.configure("bad")
    for flags in (["-rolling"], []):
        assert (service.restart(*flags).returncode, service.serving()) == (1, 2)


def test_a_rolling_restart_ends_beside_a_canary_and_a_second_command_waits_for_it(agent, tmp_path):
    service = Service(agent, tmp_path, "canary", 1)
    service.job["TaskGroups"][0]["Update"]["Canary"] = 1
    service.job["TaskGroups"][0]["Tasks"][0]["Env"] = {"VERSION": "1"}
    service.api.put("/v1/jobs", {"Job": service.job})
    service.api.wait("the canary", "/v1/job/canary/deployment", lambda found: found["JobVersion"] == 1 and found["TaskGroups"]["g"]["HealthyAllocs"] == 1)
    assert "job promote canary" in service.restart().stderr
    service.api.put("/v1/job/canary/restart")
    done = service.restart("-rolling")
    assert done.returncode == 0 and "already running" in done.stderr, done.stderr


def test_a_second_rolling_restart_replaces_what_the_first_has_replaced(agent, tmp_path):
    service = Service(agent, tmp_path, "twice", 2)
    service.api.put("/v1/job/twice/restart")
    earlier = service.api.wait_allocs("twice", lambda allocs: len(allocs) > 2 and {one["ID"] for one in allocs})
    done = service.restart("-rolling")
    assert done.returncode == 0, done.stderr
    assert not earlier & {one["ID"] for one in service.api.get("/v1/job/twice/allocations") if one["DesiredStatus"] == "run"}


def test_a_restart_that_breaks_one_group_spares_the_others_even_with_yes(agent, tmp_path):
    service = Service(agent, tmp_path, "groups", 1)
    second = json.loads(json.dumps(service.job["TaskGroups"][0]).replace("/up.", "/up.other"))
    service.job["TaskGroups"].append({**second, "Name": "other"})
    service.api.put("/v1/jobs", {"Job": service.job})
    service.api.wait("the deployment", "/v1/job/groups/deployment", lambda found: (found["JobVersion"], found["Status"]) == (1, "successful"))
    service.configure("bad")
    done = service.restart("-yes")
    assert (done.returncode, service.serving()) == (1, 1), done.stdout + done.stderr
    done = service.restart("-yes")
    assert (done.returncode, service.serving()) == (1, 1) and "job restart -group other groups" in done.stderr, done.stdout + done.stderr
    service.restart("-group", "other")
    assert service.serving() == 0


@pytest.mark.parametrize(("flags", "batches"), [([], [["a", "b"], ["c"]]), (["-rolling"], [["a", "b"], ["c"]]), (["-batch-size=1"], [["a"], ["b"], ["c"]])])
def test_independent_services_of_a_compose_project_restart_together(agent, flags, batches):
    name = f"project{len(batches)}{len(flags)}"
    groups = "".join(f' group "{group}" {{\n after = {after}\n update {{\n min_healthy_time = "100ms"\n }}\n task "t" {{\n driver = "raw_exec"\n run = "sleep 600"\n'
                     " resources {\n cpu = 20\n memory = 32\n }\n }\n }\n" for group, after in (("a", "[]"), ("b", "[]"), ("c", '["a", "b"]')))
    agent.cli("job", "run", "-", input=f'# Written by `nomad-lite deploy`.\n# Generated from compose.yaml.\njob "{name}" {{\n{groups}}}\n')
    agent.api().wait("the deployment", f"/v1/job/{name}/deployment", lambda found: found["Status"] == "successful")
    agent.cli("job", "restart", *flags, name)
    steps = agent.api().get(f"/v1/job/{name}/restart")["Record"]["Steps"]
    assert [[step["Group"] for step in steps if step["Batch"] == number + 1] for number in range(len(batches))] == batches


def start_restart(agent, *arguments, **streams):
    return subprocess.Popen([BINARY, "job", "restart", *arguments], env=os.environ | {"NOMAD_ADDR": "http://" + agent.addresses()["http"]},
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **streams)


def test_a_question_pauses_the_restart_and_ctrl_c_cancels_it(agent, tmp_path):
    service = Service(agent, tmp_path, "asked", 3)
    keyboard, terminal = pty.openpty()
    # A test runner in the background ignores the signal, and its children would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)

    def pause_after(batches):
        service.api.wait("the pause", "/v1/job/asked/restart", lambda found: found["Record"]["Paused"] and len(found["Record"]["Steps"]) == batches)

    with open(keyboard, "w", buffering=1) as keys, open(terminal) as stdin, start_restart(agent, "-batch-wait=ask", "asked", stdin=stdin) as command:
        service.api.wait("the restart", "/v1/job/asked/evaluations", lambda found: any(one["TriggeredBy"] == "job-restart" for one in found))
        pause_after(1)
        keys.write("y\n")
        pause_after(2)
        command.send_signal(signal.SIGINT)
        output = command.communicate()[0]
    assert command.returncode == -signal.SIGINT and "Proceed with the next batch?" in output, output
    assert service.api.get("/v1/job/asked/restart")["Status"] == "canceled"
    assert (tmp_path / "trace").read_text().split()[3:] == ["down", "up"] * 2


def test_a_restart_survives_a_change_of_leader(tmp_path):
    with Cluster() as cluster:
        servers = cluster.start_servers(3)
        (node,) = cluster.start_clients(1)
        node.api().wait_leader()
        service = Service(node, tmp_path, "failover", 3)
        with start_restart(node, "failover", stdin=subprocess.DEVNULL) as command:
            until("the second instance's stop", lambda: (tmp_path / "trace").read_text().count("down") == 2)
            leader = service.api.get("/v1/status/leader")
            next(one for one in servers if one.addresses()["rpc"] == leader).kill()
            output = command.communicate()[0]
        assert command.returncode == 0, output
        assert (tmp_path / "trace").read_text().split()[3:] == ["down", "up"] * 3


@needs_last_release
def test_every_form_works_before_an_upgrade_is_final(tmp_path):
    with Cluster(binary=LAST_RELEASE) as cluster:
        servers = cluster.start_servers(3)
        (node,) = cluster.start_clients(1)
        node.api().wait_leader()
        service = Service(node, tmp_path, "upgraded", 2)
        refused = service.restart()
        assert refused.returncode == 1 and "upgrade it first" in refused.stderr, refused.stderr
        assert "down" not in (tmp_path / "trace").read_text()
        for server in servers:
            server.terminate()
            server.arguments[0] = BINARY
            server.start()
        follower = until("a follower", lambda: (leader := servers[0].api().get("/v1/status/leader")) and next(one for one in servers if one.addresses()["rpc"] != leader))
        for flags in ([], ["-reschedule"], ["-rolling"]):
            (tmp_path / "trace").write_text("")
            done = follower.cli("job", "restart", *flags, "upgraded")
            assert (tmp_path / "trace").read_text().split() == ["down", "up"] * 2, done.stdout + done.stderr
        assert follower.api().get("/v1/operator/upgrade")["FeatureLevel"] == 14
        # The last release knows only the evaluation of a rolling restart.
        assert [one["TriggeredBy"] for one in follower.api().get("/v1/job/upgraded/evaluations")].count("job-restart") == 1


def test_a_system_restart_ends_at_the_deadline_of_a_replacement_that_hangs(agent, tmp_path):
    up = f"{tmp_path}/$NOMAD_ALLOC_ID"
    task = {"Name": "t", "Driver": "raw_exec", "KillTimeout": S, "Config": {"command": "/bin/sh", "args": ["-c", f"mkdir {tmp_path}/once && touch {up}; exec sleep 600"]}}
    check = {"Type": "script", "TaskName": "t", "Command": "/bin/sh", "Args": ["-c", f"test -e {up} || exit 2"], "Interval": S, "Timeout": 20 * S}
    group = {"Name": "g", "Update": {"MaxParallel": 0, "MinHealthyTime": S, "HealthyDeadline": 3 * S}, "Tasks": [task],
             "Services": [{"Name": "daemon", "Provider": "nomad", "Checks": [check]}]}
    agent.api().put("/v1/jobs", {"Job": {"ID": "daemon", "Type": "system", "TaskGroups": [group]}})
    until("the check", lambda: agent.api().get("/v1/service/daemon?healthy=true"))
    assert agent.cli("job", "restart", "-rolling", "daemon", check=False).returncode == 1


def test_a_flag_skips_the_wait_after_each_batch(agent, tmp_path):
    service = Service(agent, tmp_path, "hurried", 2)
    # The command would outlast the harness's timeout if it waited this long.
    service.job["TaskGroups"][0].update(Update={"MaxParallel": 0, "MinHealthyTime": 280 * S}, Migrate={"MinHealthyTime": 280 * S})
    service.api.put("/v1/jobs", {"Job": service.job})
    done = service.restart("-no-min-healthy-time")
    assert done.returncode == 0 and (tmp_path / "trace").read_text().split()[2:] == ["down", "up", "down", "up"], done.stdout + done.stderr


def test_the_failure_of_a_worker_that_exits_with_0_names_the_flag(agent, tmp_path):
    service = Service(agent, tmp_path, "worker", 1)
    service.job["TaskGroups"][0].update(Update={"MaxParallel": 0, "MinHealthyTime": 280 * S}, Migrate={"MinHealthyTime": 280 * S})
    service.api.put("/v1/jobs", {"Job": service.job})
    with ThreadPoolExecutor() as pool:
        restart = pool.submit(service.restart)
        service.api.wait("the second start", "/v1/job/worker/restart", lambda found: '"started"' in json.dumps(found))
        (alloc,) = service.api.get("/v1/job/worker/allocations")
        agent.cli("alloc", "signal", "-s", "TERM", alloc["ID"])
    done = restart.result()
    assert done.returncode == 1 and "pass -no-min-healthy-time" in " ".join((done.stdout + done.stderr).split())


def test_a_failing_poststart_task_only_warns(agent):
    main = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}}
    smoke = {"Name": "smoke", "Driver": "raw_exec", "Lifecycle": {"Hook": "poststart"}, "Config": {"command": "/bin/false"}}
    job = {"ID": "smoke", "TaskGroups": [{"Name": "g", "Update": {"MinHealthyTime": 2 * S}, "Tasks": [main, smoke]}]}
    assert "poststart task smoke of group g has failed" in agent.cli("job", "run", "-json", "-", input=json.dumps({"Job": job})).stderr


def test_a_batch_task_that_an_ended_drain_stopped_is_replaced_only_after_its_exit(tmp_path):
    with Cluster() as cluster:
        agent = cluster.ready()
        api = agent.api()
        script = f"trap 'until [ -e {tmp_path}/go ]; do sleep 0.1; done; echo end >> {tmp_path}/trace; exit 1' INT; echo start >> {tmp_path}/trace; sleep 600 & wait"
        task = {"Name": "t", "Driver": "raw_exec", "KillTimeout": 30 * S, "Config": {"command": "/bin/sh", "args": ["-c", script]}}
        api.put("/v1/jobs", {"Job": {"ID": "work", "Type": "batch", "TaskGroups": [{"Name": "g", "Tasks": [task]}]}})
        until("the start", (tmp_path / "trace").exists)
        agent.cli("node", "drain", "-enable", "-force", "-detach", "-yes", "-self")
        (old,) = api.wait_allocs("work", lambda allocs: allocs[0]["DesiredStatus"] == "stop" and allocs)
        agent.cli("node", "drain", "-disable", "-yes", "-self")
        new = api.wait_allocs("work", lambda allocs: next((one for one in allocs if one["ID"] != old["ID"]), None))
        assert api.get(f"/v1/allocation/{new['ID']}")["PreviousAllocation"] == old["ID"]
        (tmp_path / "go").touch()
        until("the second start", lambda: (tmp_path / "trace").read_text().split() == ["start", "end", "start"])


@pytest.mark.parametrize("flags", [[], ["-rolling"]])
def test_the_last_serving_instance_waits_for_a_hung_one(agent, tmp_path, flags):
    service = Service(agent, tmp_path, f"hung{len(flags)}", 2)
    (tmp_path / "up.1").unlink()
    until("the failing check", lambda: len(agent.api().get(f"/v1/service/{service.name}?healthy=true")) == 1)
    (tmp_path / "trace").write_text("")
    done = service.restart(*flags)
    assert done.returncode == 0 and "Waiting" in done.stderr, done.stderr
    assert (tmp_path / "trace").read_text().split() == ["down", "up", "down", "up"]


def test_a_rolling_restart_ends_beside_a_dead_instance(agent, tmp_path):
    service = Service(agent, tmp_path, "dead", 2, RestartPolicy={"Attempts": 0, "Mode": "fail"}, ReschedulePolicy={"Attempts": 0, "Unlimited": False})
    agent.cli("alloc", "signal", "-s", "SIGKILL", service.api.get("/v1/job/dead/allocations")[0]["ID"])
    service.api.wait_allocs("dead", lambda allocs: any(one["ClientStatus"] == "failed" for one in allocs))
    done = service.restart("-rolling")
    assert done.returncode == 1 and "nothing is about to replace them" in done.stderr and "job eval -force-reschedule dead" in done.stderr
    assert len(service.api.get("/v1/job/dead/allocations")) == 2


def test_the_last_line_names_both_versions_and_its_advice_works(agent, tmp_path):
    def downgrade(flag):
        (folder := tmp_path / flag).mkdir()
        service = Service(agent, folder, f"versions{flag}", 1)
        service.configure("deaf")
        service.job["TaskGroups"][0]["Tasks"][0]["Env"] = {"VERSION": "1"}
        service.api.put("/v1/jobs", {"Job": service.job})
        service.api.wait_allocs(service.name, lambda allocs: any(one["JobVersion"] == 1 and one["ClientStatus"] == "running" for one in allocs))
        service.api.put("/v1/deployment/fail/" + service.api.get(f"/v1/job/{service.name}/deployment")["ID"])
        service.configure("good")
        done = service.restart(flag)
        last = done.stdout.splitlines()[-1]
        assert done.returncode == 0 and "run version 0, and not version 1" in last, done.stdout + done.stderr
        for command in last.split(": ")[-1].split(" && "):
            agent.cli(*command.split()[1:])
        (alloc,) = [one for one in service.api.get(f"/v1/job/{service.name}/allocations") if one["DesiredStatus"] == "run"]
        assert service.api.get(f"/v1/allocation/{alloc['ID']}")["Job"]["TaskGroups"][0]["Tasks"][0]["Env"] == {"VERSION": "1"}

    with ThreadPoolExecutor() as pool:
        list(pool.map(downgrade, ["-reschedule", "-rolling"]))


def test_an_unreachable_instance_goes_last():
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, lambda _: 'heartbeat_grace = "10m"')
        nodes = cluster.start_clients(3)
        api = server.api()
        api.wait_leader()
        api.wait("the nodes", "/v1/nodes", lambda found: [one["Status"] for one in found] == ["ready"] * 3)
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}, "Resources": {"CPU": 20, "MemoryMB": 32}}
        api.put("/v1/jobs", {"Job": {"ID": "agent", "Type": "system", "TaskGroups": [{"Name": "g", "Update": {"MaxParallel": 0}, "Tasks": [task]}]}})
        first = api.wait_allocs("agent", lambda allocs: [one["ClientStatus"] for one in allocs] == ["running"] * 3 and allocs[0])
        next(node for node in nodes if node.name == first["NodeName"]).kill()
        done = server.cli("job", "restart", "agent", check=False)
        assert done.returncode == 1 and "is not connected" in done.stderr
        api.wait_allocs("agent", lambda allocs: sorted(one["TaskStates"]["t"]["Restarts"] for one in allocs) == [0, 1, 1])


def test_a_system_instance_that_hung_before_holds_up_no_other_node(tmp_path):
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1)
        names = [node.name for node in cluster.start_clients(3)]
        api = server.api()
        api.wait_leader()
        api.wait("the nodes", "/v1/nodes", lambda found: [one["Status"] for one in found] == ["ready"] * 3)
        for name in names:
            (tmp_path / name / "up").mkdir(parents=True)
        arguments = ["-m", "http.server", "-b", "${NOMAD_IP_p}", "-d", f"{tmp_path}/${{node.unique.name}}", "${NOMAD_PORT_p}"]
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": sys.executable, "args": arguments}}
        service = {"Name": "agent", "Provider": "nomad", "PortLabel": "p", "Checks": [{"Type": "http", "Path": "/up/", "Interval": S, "Timeout": 20 * S}]}
        group = {"Name": "g", "Update": {"MaxParallel": 0}, "Networks": [{"DynamicPorts": [{"Label": "p"}]}], "Tasks": [task], "Services": [service]}
        api.put("/v1/jobs", {"Job": {"ID": "agent", "Type": "system", "TaskGroups": [group]}})
        until("the checks", lambda: len(api.get("/v1/service/agent?healthy=true")) == 3)
        (tmp_path / names[0] / "up").rmdir()
        until("the failing check", lambda: len(api.get("/v1/service/agent?healthy=true")) == 2 and "degraded" in server.cli("top", check=False).stdout)
        done = server.cli("job", "restart", "-rolling", "agent", check=False)
        assert done.returncode == 1 and f"on node {names[0]} fails its checks as it did before" in done.stderr, done.stderr
        assert sorted(one["NodeName"] for one in api.get("/v1/job/agent/allocations")) == sorted(names * 2)


def test_a_token_that_cannot_list_jobs_can_reschedule():
    with Cluster() as cluster:
        agent = cluster.single("acl {\n enabled = true\n}\n")
        api = manager(agent)
        api.put("/v1/acl/policy/restarts", {"Name": "restarts", "Rules": 'namespace "default" {\n capabilities = ["read-job", "alloc-lifecycle"]\n}'})
        token = api.put("/v1/acl/token", {"Type": "client", "Policies": ["restarts"]})["SecretID"]
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}}
        api.put("/v1/jobs", {"Job": {"ID": "web", "TaskGroups": [{"Name": "g", "Update": {"MaxParallel": 0}, "Tasks": [task]}]}})
        api.wait_allocs("web", lambda allocs: allocs[0]["ClientStatus"] == "running")
        assert "restarted successfully" in agent.cli("job", "restart", "-reschedule", "web", token=token).stdout


@pytest.mark.parametrize("flag", [pytest.param("-all-tasks", marks=long_test), "-reschedule"])
def test_an_instance_whose_prestart_task_hangs_does_not_serve(agent, tmp_path, flag):
    name = f"prestart{flag}"
    first = {"Name": "wait", "Driver": "raw_exec", "Lifecycle": {"Hook": "prestart"},
             "Config": {"command": "/bin/sh", "args": ["-c", f"test ! -e {tmp_path}/hang || exec sleep 600"]}}
    main = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}}
    limits = {"MinHealthyTime": S // 10, "HealthyDeadline": 5 * S}
    agent.api().put("/v1/jobs", {"Job": {"ID": name, "TaskGroups": [{"Name": "g", "Count": 2, "Update": limits, "Tasks": [first, main]}]}})
    agent.api().wait("the deployment", f"/v1/job/{name}/deployment", lambda found: found["Status"] == "successful")
    (tmp_path / "hang").touch()
    done = agent.cli("job", "restart", "-yes", flag, name, check=False)
    states = [one["TaskStates"]["t"]["State"] for one in agent.api().get(f"/v1/job/{name}/allocations")]
    assert (done.returncode, states.count("running")) == (1, 1), done.stdout + done.stderr
