"""What operators do to servers: membership, leadership, snapshots, recovery from a lost quorum."""
import http.client
import json
import os
import select
import shutil
import subprocess
import tarfile
import time

import pytest

from harness import BINARY, DEADLINE, ApiError, Cluster, until


def names(api):
    return {n["Name"] for n in api.get("/v1/namespaces")}


def put_namespace(api, name):
    api.put("/v1/namespace", {"Name": name})


def index_of(api):
    return api.call("GET", "/v1/namespaces")[1]


def test_a_saved_state_comes_back():
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        api.wait_leader()
        put_namespace(api, "kept")
        file = os.path.join(cluster.folder, "a.snap")
        assert f"State file written to {file}" in agent.cli("operator", "snapshot", "save", file).stdout
        with tarfile.open(file, "r:gz") as archive:
            assert sorted(archive.getnames()) == ["SHA256SUMS", "meta.json", "state.bin"]
        shown = agent.cli("operator", "snapshot", "inspect", file).stdout
        assert "Index" in shown and "namespaces" in shown
        state = json.loads(agent.cli("operator", "snapshot", "state", file).stdout)
        assert {n["Name"] for n in state["Namespaces"]} == {"default", "kept"}
        assert [n["Name"] for n in state["Nodes"]] == ["node1"] and state["SnapshotMeta"][0]["Index"] > 0
        some = json.loads(agent.cli("operator", "snapshot", "state", "-filter", 'Name == "kept"', file).stdout)
        assert [n["Name"] for n in some["Namespaces"]] == ["kept"] and some["Nodes"] == []
        assert agent.cli("operator", "snapshot", "state", "-filter", "Name ==", file, check=False).returncode == 1
        put_namespace(api, "later")
        before = index_of(api)
        assert "Snapshot Restored" in agent.cli("operator", "snapshot", "restore", file).stdout
        assert names(api) == {"default", "kept"}
        # It works on with indexes that nobody has seen yet, and it is what a restart finds.
        put_namespace(api, "after")
        assert index_of(api) > before
        agent.kill()
        agent.start()
        api = agent.api()
        api.wait_leader()
        assert names(api) == {"default", "kept", "after"}


def test_snapshots_on_a_schedule_keep_the_newest():
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        api.wait_leader()
        folder = os.path.join(cluster.folder, "backups")
        os.mkdir(folder)
        other = os.path.join(folder, "nomad-mine.snap")
        with open(other, "w", encoding="utf-8") as f:
            f.write("not one of the schedule")
        config = os.path.join(cluster.folder, "schedule.hcl")
        with open(config, "w", encoding="utf-8") as f:
            f.write('snapshot {\n  interval = "0s"\n  retain   = 2\n}\nlocal_storage {\n  path = "%s"\n}\n' % folder)

        def saved():
            return sorted(n for n in os.listdir(folder) if n.endswith(".snap") and n != "nomad-mine.snap")
        seen = []
        for number in range(3):
            put_namespace(api, f"ns{number}")
            agent.cli("operator", "snapshot", "agent", config)
            seen.append(saved()[-1])
        assert saved() == seen[1:] and os.path.exists(other)
        assert {n for n in os.listdir(folder) if n.endswith(".key")} == {n + ".key" for n in seen[1:]}
        agent.cli("operator", "snapshot", "restore", os.path.join(folder, seen[1]))
        assert names(api) == {"default", "ns0", "ns1"}
        # As a service: one after another, until it is stopped.
        service = subprocess.Popen([BINARY, "operator", "snapshot", "agent", "-address=http://" + agent.addresses()["http"], "-interval=10ms",
                                    "-retain=1", "-local-path=" + folder], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            until("newer snapshots", lambda: len(saved()) == 1 and saved()[0] > seen[-1])
        finally:
            service.kill()
            service.wait()
        refused = agent.cli("operator", "snapshot", "agent", "-interval=10ms", "-max-failures=2", "-local-path=/nowhere", check=False)
        assert refused.returncode == 1 and "2 consecutive snapshot failures" in refused.stderr


def test_the_log_tells_what_the_cluster_did():
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        api.wait_leader()

        def job(count, more=None):
            return {"Job": {"ID": "web", "Name": "web", "Type": "batch", "Datacenters": ["*"], **(more or {}), "TaskGroups": [
                {"Name": "g", "Count": count, "Tasks": [{"Name": "t", "Driver": "raw_exec", "Env": {"SECRET": "swordfish"},
                                                         "Config": {"command": "/bin/sleep", "args": ["30"]}}]}]}}
        api.wait("the node", "/v1/nodes", lambda nodes: nodes and nodes[0]["Status"] == "ready")
        api.put("/v1/jobs", job(3))
        api.wait_allocs("web", lambda allocs: len(allocs) == 3)
        api.put("/v1/job/web/scale", {"Count": 4, "Target": {"Group": "g"}})
        # Scaling an array in progress amends its version.
        until("the log to tell of the scaling", lambda: 'job "web" scaled, version 0' in agent.log())
        api.delete("/v1/job/web")
        api.put("/v1/jobs", job(1, {"Constraints": [{"LTarget": "${attr.kernel.name}", "RTarget": "plan9", "Operand": "="}]}))
        node = api.get("/v1/nodes")[0]["ID"]
        api.put(f"/v1/node/{node}/drain", {"DrainSpec": {"Deadline": 1000000000}})
        wanted = ["is a member", "is the leader in term", "(node1) registered and is ready", 'job "web" registered, version 0', "3 placed, 0 stopped",
                  'job "web" scaled, version 0', 'job "web" stopped', 'filtered by "${attr.kernel.name} = plan9"', "(node1) is draining"]
        until("the log to tell all", lambda: not [line for line in wanted if line not in agent.log()])
        assert "swordfish" not in agent.log()


def test_a_server_without_its_disk_joins_again():
    with Cluster() as cluster:
        cluster.start_servers(3)
        leader = cluster.leader()
        put_namespace(leader.api(), "before")
        victim = next(s for s in cluster.servers if s is not leader)
        place = victim.addresses()["rpc"]

        def members():
            try:
                return {m["Address"]: m for m in leader.api().get("/v1/operator/raft/configuration")["Servers"]}
            except (ApiError, OSError):
                return {}
        old = members()[place]["ID"]
        victim.kill()
        shutil.rmtree(victim.data_dir)
        victim.start()

        def has_its_vote():
            now = members()
            return len(now) == 3 and place in now and now[place]["ID"] != old and now[place]["Voter"]
        until("the server to have a vote under a new id", has_its_vote, 60)
        assert "before" in until("the state on it", lambda: names_stale(victim.api()))


def names_stale(api):
    try:
        return {n["Name"] for n in api.get("/v1/namespaces?stale")}
    except (ApiError, OSError):
        return set()


def test_who_waits_for_a_change_hears_of_a_restore():
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        api.wait_leader()
        put_namespace(api, "one")
        file = os.path.join(cluster.folder, "a.snap")
        agent.cli("operator", "snapshot", "save", file)
        for i in range(5):
            put_namespace(api, f"more{i}")
        api.put("/v1/namespace", {"Name": "one", "Description": "later"})
        # A table that was never written has index 0, which waits for nothing.
        seen = {path: max(1, api.call("GET", path)[1]) for path in ("/v1/namespaces", "/v1/namespace/one", "/v1/jobs")}
        waiting = {}
        for path, index in seen.items():
            waiting[path] = http.client.HTTPConnection(agent.addresses()["http"], timeout=DEADLINE)
            waiting[path].request("GET", f"{path}?index={index}&wait=50s")
        # None of them is answered while nothing changes.
        api.get("/v1/nodes")
        assert not select.select([connection.sock for connection in waiting.values()], [], [], 0)[0]
        begin = time.monotonic()
        agent.cli("operator", "snapshot", "restore", file)
        answers = {}
        for path, connection in waiting.items():
            answer = connection.getresponse()
            answers[path] = json.loads(answer.read())
            assert int(answer.headers["X-Nomad-Index"]) > seen[path], path
        assert time.monotonic() - begin < 40
        assert {n["Name"] for n in answers["/v1/namespaces"]} == {"default", "one"}
        assert answers["/v1/namespace/one"]["Description"] == ""
        # Nor does one hang that asks only now, with what it saw before.
        begin = time.monotonic()
        for path, index in seen.items():
            assert api.call("GET", f"{path}?index={index}&wait=50s")[1] > index
        assert time.monotonic() - begin < 40


def test_a_fresh_cluster_takes_the_state_of_another():
    with Cluster() as old, Cluster() as new:
        agent = old.single()
        api = agent.api()
        api.wait_leader()
        for i in range(40):
            put_namespace(api, f"n{i}")
        file = os.path.join(old.folder, "a.snap")
        secret = {"Path": "secret", "Items": {"word": "swordfish"}}
        until("the keyring", lambda: written(api, "/v1/var/secret", secret))
        agent.cli("operator", "snapshot", "save", file)
        with open(file, "rb") as f:
            assert b"swordfish" not in f.read()
        assert os.stat(file).st_mode & 0o077 == 0 and os.stat(file + ".key").st_mode & 0o077 == 0
        index = index_of(api)
        new.start_servers(3)
        leader = new.leader()
        # Without the key nobody there could read the variable: nothing is changed.
        os.rename(file + ".key", file + ".apart")
        refused = leader.cli("operator", "snapshot", "restore", file, check=False)
        assert refused.returncode == 1 and "nothing was restored: 1 variables" in refused.stderr
        assert names(leader.api()) == {"default"}
        os.rename(file + ".apart", file + ".key")
        leader.cli("operator", "snapshot", "restore", file)
        assert leader.api().get("/v1/var/secret")["Items"] == secret["Items"]
        fresh = leader.api()
        assert len(names(fresh)) == 41
        put_namespace(fresh, "more")
        assert index_of(fresh) > index
        # The others took it too, and go on from it when the leader is gone.
        leader.kill()
        others = [s for s in new.servers if s is not leader]
        api = new.leader(others).api()
        assert "more" in until("the state on the new leader", lambda: names(api))


def written(api, path, body):
    try:
        api.put(path, body)
        return True
    except ApiError:
        return False


def test_a_state_without_its_keys_gets_a_new_one():
    with Cluster() as old, Cluster() as new:
        agent = old.single()
        agent.api().wait_leader()
        until("the keyring", lambda: written(agent.api(), "/v1/var/lost", {"Path": "lost", "Items": {"a": "b"}}))
        file = os.path.join(old.folder, "a.snap")
        agent.cli("operator", "snapshot", "save", "-redact", file)
        other = new.single()
        other.api().wait_leader()
        assert other.cli("operator", "snapshot", "restore", file, check=False).returncode == 1
        other.cli("operator", "snapshot", "restore", "-force", file)
        until("new variables", lambda: written(other.api(), "/v1/var/new", {"Path": "new", "Items": {"c": "d"}}))
        assert other.api().get("/v1/var/new")["Items"] == {"c": "d"}


def test_what_is_no_snapshot_is_refused():
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        api.wait_leader()
        with pytest.raises(ApiError) as refused:
            api.call("PUT", "/v1/operator/snapshot", b"nonsense")
        assert refused.value.status == 400
        file = os.path.join(cluster.folder, "bad.snap")
        agent.cli("operator", "snapshot", "save", file)
        with open(file, "r+b") as f:
            f.seek(200)
            byte = f.read(1)
            f.seek(200)
            f.write(bytes([byte[0] ^ 0x41]))
        assert agent.cli("operator", "snapshot", "inspect", file, check=False).returncode != 0
        assert agent.cli("operator", "snapshot", "restore", file, check=False).returncode != 0


def test_leadership_is_handed_over_and_a_peer_removed():
    with Cluster() as cluster:
        cluster.start_servers(3)
        leader = cluster.leader()
        api = leader.api()
        peers = until("three peers", lambda: (lambda p: p if len(p) == 3 else None)(api.get("/v1/operator/raft/configuration")["Servers"]))
        other = next(p for p in peers if not p["Leader"])
        assert "Transferred leadership" in leader.cli("operator", "raft", "transfer-leadership", f"-peer-id={other['ID']}").stdout
        until("the other to lead", lambda: cluster.leader().addresses()["rpc"] == other["Address"])
        assert leader.cli("operator", "raft", "list-peers").stdout.count("follower") == 2
        heir = cluster.leader()
        gone = next(p for p in peers if p["ID"] != other["ID"])
        victim = next(s for s in cluster.servers if s.addresses()["rpc"] == gone["Address"])
        victim.kill()
        assert "Removed peer" in heir.cli("operator", "raft", "remove-peer", f"-peer-id={gone['ID']}").stdout
        until("two peers", lambda: len(heir.api().get("/v1/operator/raft/configuration")["Servers"]) == 2)
        put_namespace(heir.api(), "two")
        # A server that was removed while it was away asks to be let in again when it is back.
        victim.start()
        until("three voters again", lambda: [p["Voter"] for p in heir.api().get("/v1/operator/raft/configuration")["Servers"]] == [True] * 3, 60)


def test_a_killed_server_is_failed_whoever_is_asked():
    with Cluster() as cluster:
        cluster.start_servers(3)
        leader = cluster.leader()
        leader.cli("operator", "autopilot", "set-config", "-cleanup-dead-servers=false")
        victim, follower = (s for s in cluster.servers if s is not leader)
        victim.kill()
        for asked in (leader, follower):
            until("one failed server", lambda a=asked: a.cli("server", "members").stdout.count(" failed ") == 1)


def test_a_lost_quorum_is_recovered_by_peers_json():
    with Cluster() as cluster:
        cluster.start_servers(3)
        leader = cluster.leader()
        api = leader.api()
        put_namespace(api, "precious")
        peers = api.get("/v1/operator/raft/configuration")["Servers"]
        mine = next(p for p in peers if p["Address"] == leader.addresses()["rpc"])
        for server in cluster.servers:
            server.kill()
        folder = os.path.join(leader.data_dir, "server", "raft")
        with open(os.path.join(folder, "peers.json"), "w", encoding="utf-8") as f:
            json.dump([{"id": mine["ID"], "address": mine["Address"], "non_voter": False}], f)
        leader.start()
        api = leader.api()
        api.wait_leader()
        assert "precious" in names(api)
        put_namespace(api, "alone")
        assert len(api.get("/v1/operator/raft/configuration")["Servers"]) == 1
        until("the file to be taken", lambda: os.path.exists(os.path.join(folder, "peers.info")))
        leader.kill()
        leader.start()
        api = leader.api()
        api.wait_leader()
        assert {"precious", "alone"} <= names(api)


def test_autopilot_is_shown_and_changed():
    with Cluster() as cluster:
        cluster.start_servers(3)
        leader = cluster.leader()
        assert "CleanupDeadServers = true" in leader.cli("operator", "autopilot", "get-config").stdout
        assert "Configuration updated!" in leader.cli("operator", "autopilot", "set-config", "-cleanup-dead-servers=false",
                                                      "-server-stabilization-time=3s").stdout
        shown = leader.cli("operator", "autopilot", "get-config").stdout
        assert "CleanupDeadServers = false" in shown and "ServerStabilizationTime = 3s" in shown
        until("a healthy cluster", lambda: "Healthy" in leader.cli("operator", "autopilot", "health", check=False).stdout)
        # Each has been well since some time of this year, not since the calendar began.
        year = time.strftime("%Y", time.gmtime())
        until("all to be known as stable", lambda: all(
            (s["StableSince"] or "").startswith(year) for s in leader.api().get("/v1/operator/autopilot/health")["Servers"]))


def test_a_server_that_is_told_to_leave_stays_away_until_it_is_asked_back():
    with Cluster() as cluster:
        cluster.start_servers(3)
        leader = cluster.leader()
        other = next(s for s in cluster.servers if s is not leader)

        def is_member():
            return any(m["Name"].startswith(other.name + ".") for m in leader.api().get("/v1/agent/members")["Members"])
        until("all servers to be members", is_member)
        leader.cli("server", "force-leave", other.name)
        until("the server to be gone", lambda: not is_member())
        # It still runs, hears of no leader and asks to be let in.
        until("the server to be without a leader", lambda: "the cluster has no leader" in other.log())
        # It asks once a second; three seconds are the thing that is tested here.
        end = time.monotonic() + 3
        while time.monotonic() < end:
            assert not is_member()
        leader.cli("server", "join", other.addresses()["rpc"])
        until("the server to be back", is_member)


def test_an_event_stream_ends_with_its_server():
    with Cluster() as cluster:
        agent = cluster.single()
        agent.api().wait_leader()
        stream = http.client.HTTPConnection(agent.addresses()["http"], timeout=20)
        stream.request("GET", "/v1/event/stream")
        answer = stream.getresponse()
        assert answer.readline() == b"{}\n"
        agent.terminate()
        # A cut stream would raise IncompleteRead.
        answer.read()


def test_the_first_readable_settings_are_those_of_the_configuration():
    """`set-config` writes back what it has read."""
    with Cluster() as cluster:
        servers = cluster.start_servers(3, lambda _: 'default_scheduler_config {\n scheduler_algorithm = "spread"\n }',
                                        "autopilot {\n cleanup_dead_servers = false\n}\n")
        api = servers[0].api()

        def read():
            try:
                return api.get("/v1/operator/scheduler/configuration")
            except ApiError:
                return None
        first = until("a leader's answer", read)
        assert first["SchedulerConfig"]["SchedulerAlgorithm"] == "spread"
        assert not api.get("/v1/operator/autopilot/configuration")["CleanupDeadServers"]
