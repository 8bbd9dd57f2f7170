"""One writer, and data that is never silently replaced (docs/reference/guarantees.md), with real agents."""
import os
import signal
import subprocess

import pytest
from harness import BINARY, Cluster, earlier_releases, until

S = 1_000_000_000
STICKY = {"EphemeralDisk": {"Sticky": True, "SizeMB": 300}}
MIGRATING = {"EphemeralDisk": {"Sticky": True, "Migrate": True, "SizeMB": 300}}
# Finished allocations are collected at once.
FULL_DISK = '  gc_disk_usage_threshold = 1\n  gc_interval = "1s"\n  max_kill_timeout = "2m"\n'


class Service:
    """A job of one instance that records each start with the data it found, and each end.

    Version 0 ends only after `release()`.
    """

    def __init__(self, cluster, name, **group):
        self.server = cluster.servers[0]
        self.api = self.server.api()
        self.name = name
        self.group = group
        self.record = os.path.join(cluster.folder, name + ".record")
        self.gate = self.record + ".gate"

    def run(self, version, node=None, setup=""):
        script = (f"cd $NOMAD_ALLOC_DIR/data; trap 'until [ $V != 0 -o -e {self.gate} ]; do sleep 0.1; done; echo end$V >> {self.record}; exit' INT TERM\n"
                  f"found=$(cat f); echo $V > f; {setup}\necho start$V:$found >> {self.record}; while :; do sleep 0.1; done")
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]}, "Env": {"V": str(version)},
                "KillTimeout": 120 * S, "Resources": {"CPU": 20, "MemoryMB": 16}}
        group = {"Name": "g", "Tasks": [task], "Update": {"MaxParallel": 0}, **self.group}
        if node:
            group["Constraints"] = [{"LTarget": "${node.unique.name}", "Operand": "=", "RTarget": node}]
        self.api.put("/v1/jobs", {"Job": {"ID": self.name, "Type": "service", "Datacenters": ["*"], "TaskGroups": [group]}})

    def stop(self):
        self.api.delete(f"/v1/job/{self.name}")
        self.api.wait_allocs(self.name, lambda allocs: all(a["DesiredStatus"] == "stop" for a in allocs))

    def release(self):
        with open(self.gate, "w", encoding="utf-8"):
            pass

    def lines(self, count):
        def look():
            if not os.path.exists(self.record):
                return None
            with open(self.record, encoding="utf-8") as f:
                found = f.read().split()
            return found if len(found) >= count else None
        return until(f"{count} lines of {self.name}", look, 60)

    def alloc(self, status):
        return self.api.wait_allocs(self.name, lambda allocs: next((a for a in allocs if (a["DesiredStatus"], a["ClientStatus"]) == ("run", status)), None), 60)

    def verdict(self, cause):
        return self.api.wait(f"the cause {cause}", f"/v1/job/{self.name}/verdict", lambda v: v["Cause"] == cause and v, 60)


def start(cluster, clients, client="", server="", agent=""):
    cluster.start_servers(1, lambda number: server)
    cluster.start_clients(clients, agent, client)
    api = cluster.servers[0].api()
    api.wait("the nodes", "/v1/nodes", lambda nodes: len([n for n in nodes if n["Status"] == "ready"]) == clients)
    return {n["Name"]: n["ID"] for n in api.get("/v1/nodes")}


def create_volume(cluster, name, node_id):
    spec = f'type = "host"\nname = "{name}"\nplugin_id = "mkdir"\nnode_id = "{node_id}"\n'
    cluster.servers[0].cli("volume", "create", "-", input=spec)


def volume(name):
    return {"Volumes": {"d": {"Name": "d", "Type": "host", "Source": name}}}


@pytest.fixture(scope="module", name="cluster")
def cluster_of_two():
    with Cluster() as cluster:
        cluster.nodes = start(cluster, 2, FULL_DISK)
        yield cluster


def test_two_quick_updates_wait_for_the_first_instance_on_another_node(cluster):
    db = Service(cluster, "quick", **MIGRATING)
    db.run(0, "client1", setup="mkdir d; chmod 2750 d; chmod 700 .; ln f g")
    db.lines(1)
    db.run(1, "client2")
    db.verdict("task-waits")
    db.run(2, "client2", setup="found=$found,$(stat -c %a .),$(stat -c %a d),$(stat -c %h f)")
    db.api.wait_allocs("quick", lambda allocs: sorted(a["ClientStatus"] for a in allocs) == ["complete", "pending", "running"])
    assert 'on node "client1" to stop' in db.verdict("task-waits")["Reason"]
    db.api.put("/v1/system/gc")
    db.release()
    assert db.lines(3) == ["start0:", "end0", "start2:0,700,2750,2"]
    db.verdict("healthy")


def test_a_sticky_disk_survives_a_stop_and_garbage_collection(cluster):
    db = Service(cluster, "stopped", **STICKY)
    db.run(0)
    db.release()
    db.lines(1)
    first = db.alloc("running")
    db.stop()
    db.api.wait_allocs("stopped", lambda allocs: allocs[0]["ClientStatus"] == "complete")
    db.api.put("/v1/system/gc")
    db.api.get(f"/v1/client/gc?node_id={first['NodeID']}")
    db.api.put(f"/v1/node/{first['NodeID']}/eligibility", {"Eligibility": "ineligible"})
    try:
        db.run(1)
        assert f'its data is on node "{first["NodeName"]}"' in db.verdict("data-on-node")["Reason"]
    finally:
        db.api.put(f"/v1/node/{first['NodeID']}/eligibility", {"Eligibility": "eligible"})
    assert db.lines(3) == ["start0:", "end0", "start1:0"]

    def is_collected():
        db.api.put("/v1/system/gc")
        return len(db.api.get("/v1/job/stopped/allocations")) == 1
    until("the collection of the first allocation", is_collected)

    db.run(2, "client2" if first["NodeName"] == "client1" else "client1")
    assert db.lines(5)[-1] == "start2:"
    verdict = db.verdict("data-replaced")
    assert verdict["Word"] == "degraded" and "migrate is not set" in verdict["Reason"]
    assert "Data Replaced" in [e["Type"] for e in db.alloc("running")["TaskStates"]["t"]["Events"]]


def test_a_job_keeps_to_its_volume_until_the_claim_is_deleted(cluster):
    create_volume(cluster, "pgdata", cluster.nodes["client1"])
    db = Service(cluster, "claims", **volume("pgdata"))
    db.run(0)
    db.lines(1)
    create_volume(cluster, "pgdata", cluster.nodes["client2"])
    db.stop()
    db.run(1)
    assert "to stop using volume" in db.verdict("task-waits")["Reason"]
    db.release()
    assert db.lines(3) == ["start0:", "end0", "start1:"]
    db.verdict("healthy")
    db.run(2, "client2")
    assert 'volume "pgdata" is claimed on node "client1"' in db.verdict("volume-claimed")["Reason"]
    [claim] = db.api.get("/v1/volumes/claims")
    db.server.cli("volume", "claim", "delete", "-y", claim["ID"])
    db.server.cli("job", "eval", "-detach", "claims")
    assert db.lines(5)[-1] == "start2:"
    assert "is not the volume that the group used before" in db.verdict("data-replaced")["Reason"]


def test_a_drain_is_complete_only_when_the_disk_is_copied(cluster):
    db = Service(cluster, "drained", **MIGRATING)
    db.release()
    db.run(0, setup="[ -e big ] || head -c 50000000 /dev/zero > big")
    db.lines(1)
    node = db.alloc("running")["NodeID"]
    for other in db.api.get("/v1/jobs"):
        if other["ID"] != "drained":
            db.api.delete(f"/v1/job/{other['ID']}?purge=true")
    db.api.put(f"/v1/node/{node}/drain", {"DrainSpec": {"Deadline": 60 * S}})
    db.api.wait("the end of the drain", f"/v1/node/{node}", lambda n: not n["DrainStrategy"], 60)
    [successor] = [a for a in db.api.get("/v1/job/drained/allocations") if a["NodeID"] != node]
    assert "Disk" in [e["Type"] for e in successor["TaskStates"]["t"]["Events"]]
    db.api.put(f"/v1/node/{node}/eligibility", {"Eligibility": "eligible"})


def test_a_node_that_returns_ends_its_lost_allocation_before_the_replacement_starts():
    with Cluster() as cluster:
        nodes = start(cluster, 1, FULL_DISK, 'min_heartbeat_ttl = "2s"\n  heartbeat_grace = "2s"')
        create_volume(cluster, "data", nodes["client1"])
        db = Service(cluster, "db", **volume("data"), **STICKY)
        db.run(0)
        db.lines(1)
        db.alloc("running")
        agent = cluster.clients[0].popen
        agent.send_signal(signal.SIGSTOP)
        try:
            db.api.wait_allocs("db", lambda allocs: allocs[0]["ClientStatus"] == "lost", 60)
        finally:
            agent.send_signal(signal.SIGCONT)
        db.verdict("task-waits")
        db.release()
        assert db.lines(3) == ["start0:", "end0", "start0:0"]


def test_an_agent_that_drains_on_shutdown_stays_until_its_disk_is_copied():
    with Cluster() as cluster:
        start(cluster, 2, '  drain_on_shutdown {\n    deadline = "1m"\n  }\n', agent="leave_on_terminate = true\n")
        db = Service(cluster, "db", **MIGRATING)
        db.release()
        db.run(0, setup="[ -e big ] || head -c 50000000 /dev/zero > big")
        db.lines(1)
        leaving = next(c for c in cluster.clients if c.name == db.alloc("running")["NodeName"])
        leaving.popen.send_signal(signal.SIGTERM)
        assert db.lines(3) == ["start0:", "end0", "start0:0"]
        until("the agent to leave", lambda: not leaving.alive())
        db.stop()


def test_a_renamed_group_is_announced_and_reported_and_a_revert_gets_the_disk_back(cluster):
    db = Service(cluster, "renamed", **STICKY)
    db.release()
    db.run(0)
    db.lines(1)
    job = db.api.get("/v1/job/renamed")
    job["TaskGroups"][0]["Name"] = "other"
    job["TaskGroups"][0]["Tasks"][0]["Env"]["V"] = "1"
    for path in ("/v1/job/renamed/plan", "/v1/jobs"):
        assert 'Group "g" has a sticky disk' in db.api.put(path, {"Job": job})["Warnings"]
    assert 'without the data of group "g"' in db.verdict("data-replaced")["Reason"]
    db.lines(3)
    db.api.put("/v1/system/gc")
    db.run(2)
    assert "start2:0" in db.lines(5)


def test_a_second_agent_does_not_attach_to_the_tasks_of_a_node(cluster):
    second = subprocess.run([BINARY, "agent", "-config", cluster.clients[0].config_path], capture_output=True, text=True, timeout=60, check=False)
    assert second.returncode == 1 and "another agent is using" in second.stdout + second.stderr


@pytest.mark.parametrize("old", earlier_releases())
def test_the_sticky_disk_of_a_released_version_is_adopted(old):
    with Cluster(old) as cluster:
        start(cluster, 1)
        db = Service(cluster, "db", **STICKY)
        db.release()
        for version in (0, 1):
            db.run(version)
            db.lines(2 * version + 1)
        db.stop()
        db.api.wait_allocs("db", lambda allocs: all(a["ClientStatus"] == "complete" for a in allocs))
        for agent in cluster.servers + cluster.clients:
            agent.terminate()
            agent.arguments[0] = BINARY
            agent.start()
            db.api = cluster.servers[0].api()
            db.api.wait_leader()
            db.api.finalize_upgrade()
            db.api.put("/v1/system/gc")
        for version in (2, 3):
            db.run(version)
            assert db.lines(2 * version + 1)[-1] == f"start{version}:{version - 1}"
        db.stop()
