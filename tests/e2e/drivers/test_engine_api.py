"""Tests the docker driver against a fake engine that simulates rare conditions. Needs neither root nor Docker."""
import base64
import json
import tempfile

import pytest
from driver_support import events, finished, job, purge, run, running, start_agent, wait_driver
from fake_engine import FakeEngine, socket_in
from harness import Cluster, until

QUIET = '  options = {\n    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"\n  }\n'


@pytest.fixture
def place():
    """start(plugin options, **engine) -> (engine, agent)"""
    with tempfile.TemporaryDirectory(prefix="nomad-lite-fake-") as folder, Cluster() as cluster:
        engines = []

        def start(options="", **how):
            engines.append(FakeEngine(socket_in(folder), **how))
            agent = start_agent(cluster, f'plugin "docker" {{\n  config {{\n    endpoint = "unix://{socket_in(folder)}"\n{options}  }}\n}}\n', client=QUIET)
            wait_driver(agent, "docker")
            return engines[0], agent
        yield start
        for engine in engines:
            engine.close()


def test_a_newer_engine_is_asked_in_a_version_that_both_speak(place):
    engine, agent = place()
    name = run(agent, job("mac", "docker", {"image": "app:1", "mac_address": "02:42:ac:11:00:02"}, kind="service"))
    running(agent, name)
    asked = next(iter(engine.containers.values()))["asked"]
    assert asked["NetworkingConfig"]["EndpointsConfig"]["bridge"]["MacAddress"] == "02:42:ac:11:00:02" and "MacAddress" not in asked
    paths = [path for _, path in engine.requests if path != "/version"]
    assert paths and all(path.startswith("/v1.47/") for path in paths), paths


def test_each_pull_that_fails_is_a_start_that_the_restart_policy_counts(place):
    engine, agent = place(pull_error="pull access denied for team/app, repository does not exist")
    request = job("missing", "docker", {"image": "team/app:2"})
    request["Job"]["TaskGroups"][0]["RestartPolicy"].update(Attempts=2, Delay=1_000_000)
    alloc, state = finished(agent, run(agent, request))
    assert len(engine.pulls) == 3 and state["Restarts"] == 2, (engine.pulls, state)
    failures = [text for kind, text in events(agent, alloc["ID"]) if kind == "Driver Failure"]
    assert len(failures) == 3 and "Failed to pull `team/app:2`: pull access denied" in failures[0] and "auth block" in failures[0], failures


def test_a_container_that_is_restarted_waits_for_its_name(place):
    engine, agent = place()
    engine.removal_seconds = 1
    name = run(agent, job("again", "docker", {"image": "app:1"}, kind="service"))
    alloc = running(agent, name)["ID"]
    first = next(iter(engine.containers))
    agent.cli("alloc", "restart", alloc)
    until("another container", lambda: engine.made >= 2 and first not in engine.containers and [c for c in engine.containers.values() if c["running"]])
    assert running(agent, name)["ID"] == alloc
    assert len([1 for method, path in engine.requests if method == "DELETE" and f"/{first}?" in path]) == 1
    assert "already in progress" not in agent.log()


def test_image_pull_timeout_ends_a_pull_that_reports_no_progress(place):
    engine, agent = place()
    engine.slow = {"/images/create": 60}
    alloc, _ = finished(agent, run(agent, job("silent", "docker", {"image": "app:2", "image_pull_timeout": "1s"})), 30)
    assert "timed out after 1s (image_pull_timeout)" in str(events(agent, alloc["ID"]))


def test_a_task_starts_after_a_restart_of_the_agent_though_the_engine_is_slow(place):
    engine, agent = place()
    engine.slow = {"/images/create": 60}
    name = run(agent, job("late", "docker", {"image": "app:2"}, kind="service"))
    until("the pull", lambda: any("/images/create" in path for _, path in engine.requests))
    agent.kill()
    engine.slow = {"/version": 1}
    agent.start()
    running(agent, name)


@pytest.mark.parametrize("told_by", ["state", "event", None])
def test_an_end_for_lack_of_memory_is_told(place, told_by):
    engine, agent = place()
    name = run(agent, job("oom", "docker", {"image": "app:1"}))
    running(agent, name)
    container = next(iter(engine.containers))
    engine.events += [{"Action": "die", "Actor": {"ID": container}}, {"Action": "oom", "Actor": {"ID": container if told_by == "event" else "other"}}]
    engine.end(container, 137, oom=told_by == "state")
    alloc, _ = finished(agent, name)
    end = next(text for kind, text in events(agent, alloc["ID"]) if kind == "Terminated")
    assert "Exit Code: 137" in end and ("OOM Killed" in end) == (told_by is not None), end


def test_logins_of_the_nodes_own_file(place):
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        json.dump({"auths": {"reg.test:5000": {"auth": base64.b64encode(b"ann:secret").decode()}}}, file)
        file.flush()
        engine, agent = place(f'    auth {{\n      config = "{file.name}"\n    }}\n')
        running(agent, run(agent, job("private", "docker", {"image": "reg.test:5000/team/app:1"}, kind="service")))
        query, header = engine.pulls[0]
        assert query == {"fromImage": "reg.test:5000/team/app", "tag": "1"}
        assert json.loads(base64.urlsafe_b64decode(header)) == {"username": "ann", "password": "secret", "serveraddress": "reg.test:5000"}


def test_containers_that_nobody_wants_are_removed_once(place):
    engine, agent = place('    gc {\n      dangling_containers {\n        period = "1s"\n        creation_grace = "1s"\n      }\n    }\n')
    name = run(agent, job("kept", "docker", {"image": "app:1"}, kind="service"))
    running(agent, name)
    kept = next(iter(engine.containers.values()))
    labels = kept["asked"]["Labels"]
    with engine.changed:
        # A container from a node that lost its data, and therefore its ID.
        lost = dict(labels, **{"nomad-lite.node_id": "another", "nomad-lite.instance": labels["nomad-lite.instance"].replace("/1", "/9")})
        for key, found in (("lost", lost), ("foreign", {"team": "blue"})):
            engine.containers[key] = {"Id": key, "name": key, "asked": {"Labels": found}, "running": True, "code": 0, "oom": False, "removing": False}
    engine.removal_seconds = 2
    until("the lost one to go", lambda: "lost" not in engine.containers)
    assert kept["Id"] in engine.containers and "foreign" in engine.containers
    assert len([1 for method, path in engine.requests if method == "DELETE" and "/lost?" in path]) == 1
    purge(agent, name)


def test_a_container_that_is_slow_to_start_is_not_an_orphan(place):
    engine, agent = place('    gc {\n      dangling_containers {\n        period = "100ms"\n        creation_grace = "100ms"\n      }\n    }\n')

    def sweeps():
        return sum(path.endswith("nomad-lite.node_id%22%5D%7D") for _, path in engine.requests)
    engine.may_start.clear()
    name = run(agent, job("slow", "docker", {"image": "app:1"}, kind="service"))
    until("the container", lambda: engine.made)
    before = sweeps()
    until("three sweeps", lambda: sweeps() >= before + 3)
    engine.may_start.set()
    assert list(engine.containers) == ["c1"]
    running(agent, name)
    assert engine.made == 1 and "orphaned" not in agent.log()
    purge(agent, name)


def test_docker_from_a_snap_is_unhealthy():
    with Cluster() as cluster:
        engine = FakeEngine(socket_in(cluster.folder), root="/var/snap/docker/common/var-lib-docker")
        agent = start_agent(cluster, f'plugin "docker" {{\n  config {{\n    endpoint = "unix://{engine.path}"\n  }}\n}}\n')
        agent.api().wait("the driver's status", "/v1/nodes", lambda nodes: "snap" in nodes[0]["Drivers"]["docker"]["HealthDescription"])
        assert not agent.api().get("/v1/nodes")[0]["Drivers"]["docker"]["Healthy"]
        engine.close()


@pytest.mark.parametrize("plugin", ["podman", "nomad-driver-podman"])
def test_every_socket_block_of_podman_counts(plugin):
    with Cluster() as cluster:
        engines = {name: FakeEngine(f"{cluster.folder}/{name}.sock") for name in ("default", "other")}
        sockets = "".join(f'socket {{\n name = "{name}"\n socket_path = "unix://{engine.path}"\n}}\n' for name, engine in engines.items())
        agent = start_agent(cluster, f'plugin "{plugin}" {{\n config {{\n{sockets}}}\n}}\n')
        wait_driver(agent, "podman")
        for name, engine in engines.items():
            running(agent, run(agent, job(name, "podman", {"image": "app:1", "socket": name}, kind="service")))
            assert len(engine.containers) == 1
        for engine in engines.values():
            engine.close()


def test_an_update_fetches_its_image_before_it_stops_the_old_instance(place):
    engine, agent = place(pull_error="manifest unknown")
    api = agent.api()

    def deploy(image, version):
        run(agent, job("shop", "docker", {"image": image}, kind="service", group={"Update": {"MinHealthyTime": 10**8, "HealthyDeadline": 30 * 10**9}}))
        return api.wait("the deployment's end", "/v1/job/shop/deployment",
                        lambda found: found and found["JobVersion"] == version and found["Status"] in ("successful", "failed") and found)

    assert deploy("app:1", 0)["Status"] == "successful"
    mistyped = deploy("app:typo", 1)
    assert [(one["DesiredStatus"], one["ClientStatus"]) for one in api.get("/v1/job/shop/allocations")] == [("run", "running")]
    assert mistyped["Status"] == "failed" and "manifest unknown" in mistyped["StatusDescription"]
    engine.pull_error, known = "", len(engine.requests)
    assert deploy("app:2", 2)["Status"] == "successful"
    calls = [path for method, path in engine.requests[known:] if method == "POST"]
    assert "/images/create" in calls[0] and sum("/images/create" in path for path in calls) == 1, calls
