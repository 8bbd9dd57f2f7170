"""Dynamic host volumes on two nodes: jobs that create them, moves and their interruptions, backup schedules, and deletion."""

import json
import os
import random
import re
import stat
import subprocess
from pathlib import Path

import pytest
from backup_support import TIMEOUT, shell, static_volumes
from harness import BINARY, ApiError, Cluster, until
from marks import needs_exec
from private_network import long_test

NOBODY = 65534
# Prints a number once it is in both volumes.
JOB = """job "db" {
  update {
    min_healthy_time = "10ms"
  }
  group "db" {
    volume "data" {
      type   = "host"
      source = "data"
      create = true
      sticky = true
    }
    volume "wal" {
      type   = "host"
      source = "wal"
      create = true
      sticky = true
    }
    task "t" {
      run          = "n=$(cat /data/log | wc -l); while n=$((n+1)); do echo $n | tee -a /wal/log >> /data/log; echo $n; sleep 0.05; done"
      kill_timeout = "100ms"
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
      volume_mount {
        volume      = "wal"
        destination = "/wal"
      }
    }
  }
}
"""


@pytest.fixture
def cluster(tmp_path):
    with Cluster() as made:
        made.start_servers(1)
        made.start_clients(2, client=static_volumes(shared=tmp_path / "shared"))
        made.servers[0].api().wait("two nodes", "/v1/nodes", lambda nodes: sum(n["Status"] == "ready" for n in nodes) == 2)
        yield made


def node_id(server, name):
    return next(node["ID"] for node in server.api().get("/v1/nodes") if node["Name"] == name)


def volume(server, name):
    (stub,) = [one for one in server.api().get("/v1/volumes?type=host") if one["Name"] == name]
    return server.api().get(f"/v1/volume/host/{stub['ID']}")


def create(server, name, node="", more=""):
    node = f'node_id = "{node_id(server, node)}"' if node else ""
    return server.cli("volume", "create", "-", input=f'type = "host"\nname = "{name}"\nplugin_id = "mkdir"\n{node}\n{more}').stdout


def running_on(server, node=None):
    def look(allocs):
        return next((a for a in allocs if a["ClientStatus"] == "running" and a["DesiredStatus"] == "run" and node in (None, a["NodeName"])), None)

    return server.api().wait_allocs("db", look)


def confirmed(server, alloc):
    return until("a confirmed write", lambda: max(map(int, server.api().logs(alloc["ID"], "t").split()), default=0))


def start_job(cluster):
    """Returns the server, the job's node and the other one."""
    server = cluster.servers[0]
    server.cli("job", "run", "-detach", "-", input=JOB)
    alloc = running_on(server)
    confirmed(server, alloc)
    return server, *sorted(cluster.clients, key=lambda client: client.name != alloc["NodeName"])


def assert_no_write_is_lost(server, node):
    """The job runs on the node and has continued its count without a gap or a repetition."""
    alloc = running_on(server, node.name)
    last = confirmed(server, alloc)
    lines = Path(volume(server, "data")["HostPath"], "log").read_text().split()
    assert lines == [str(n + 1) for n in range(len(lines))] and len(lines) >= last
    first = int(server.api().logs(alloc["ID"], "t").split()[0])
    for earlier in server.api().get("/v1/job/db/allocations"):
        if earlier["ID"] != alloc["ID"] and earlier["TaskStates"]:
            assert earlier["ClientStatus"] == "complete" and confirmed(server, earlier) < first


def advance(server, name, target, goal):
    path = f"/v1/volume/host/{volume(server, name)['ID']}/move"
    until(f"{name} to be {goal}", lambda: server.api().put(path, {"NodeID": node_id(server, target.name), "Until": goal})["Done"])


def restart(agent):
    agent.kill()
    agent.start()
    agent.addresses()


@needs_exec
def test_a_move_takes_a_groups_volumes_their_files_and_their_schedule(cluster):
    server, source, target = start_job(cluster)
    old = Path(volume(server, "data")["HostPath"])
    (old / "large").write_bytes(content := random.Random(1).randbytes(20 << 20))
    os.chown(old / "large", 999, 998)
    (old / "large").chmod(0o2640)
    os.link(old / "large", old / "second-name")
    server.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})
    until("a schedule", lambda: server.cli("volume", "backup", "-schedule", "0 3 * * *", "data", check=False).returncode == 0)

    server.cli("node", "eligibility", "-disable", node_id(server, target.name))
    rejected = server.cli("volume", "move", "data", target.name, check=False)
    assert f'job "db" cannot run on node "{target.name}"' in rejected.stderr and "MoveNodeID" not in volume(server, "data")
    server.cli("node", "eligibility", "-enable", node_id(server, target.name))

    drain = server.cli("node", "drain", "-enable", "-yes", "-detach", node_id(server, source.name))
    assert "volume move data NODE" in drain.stderr and "volume move wal NODE" in drain.stderr
    # Through an agent without a server, which forwards each step.
    said = source.cli("volume", "move", "data", target.name).stdout
    assert f'Moved "data", "wal" to node "{target.name}"' in said, said
    assert_no_write_is_lost(server, target)
    new = Path(volume(server, "data")["HostPath"])
    info = (new / "large").stat()
    assert (info.st_uid, info.st_gid, stat.S_IMODE(info.st_mode), info.st_nlink, new.stat().st_uid) == (999, 998, 0o2640, 2, NOBODY)
    assert (new / "second-name").samefile(new / "large") and (new / "large").read_bytes() == content
    assert os.listdir(old.parent) == []
    schedules = [job["ID"] for job in server.api().get("/v1/jobs?prefix=backup.")]
    assert schedules == ["backup.host.data@" + node_id(server, target.name)[:8]]
    assert f'is on node "{target.name}"' in server.cli("volume", "move", "data", target.name).stdout


@needs_exec
def test_an_interrupted_move_continues_or_is_cancelled(cluster):
    server, source, target = start_job(cluster)
    advance(server, "data", target, "copied")
    assert "is being moved" in server.cli("volume", "delete", "-type", "host", volume(server, "data")["ID"], check=False).stderr
    advance(server, "data", target, "verified")
    assert volume(server, "data")["State"] == "moving"
    assert not [a for a in server.api().get("/v1/job/db/allocations") if a["ClientStatus"] in ("pending", "running")]
    server.cli("volume", "move", "-cancel", "data")
    assert_no_write_is_lost(server, source)
    assert os.listdir(Path(target.data_dir, "host_volumes")) == []

    for name in ("data", "wal"):
        advance(server, name, target, "copied")
    restart(target)
    for name in ("data", "wal"):
        advance(server, name, target, "verified")
    # The old copies are still there when every agent dies.
    advance(server, "data", target, "switched")
    for agent in (source, target, server):
        restart(agent)
    server.api().wait_leader()
    server.cli("volume", "move", "data", target.name)
    assert_no_write_is_lost(server, target)
    assert os.listdir(Path(source.data_dir, "host_volumes")) == []


def operations(server):
    return server.api().get("/v1/operations")


@needs_exec
def test_a_move_outlives_its_command_and_its_leader(cluster):
    server, source, target = start_job(cluster)
    identity = volume(server, "data")["ID"]
    # The move starts, but cannot finish while the target's agent is away.
    target.kill()
    environment = dict(os.environ, NOMAD_ADDR="http://" + server.addresses()["http"])
    with subprocess.Popen([BINARY, "volume", "move", "data", target.name], env=environment, stdout=subprocess.DEVNULL) as command:
        until("the move", lambda: operations(server))
        command.kill()
    assert "is in progress" in server.cli("volume", "move", "data", source.name, check=False).stderr
    restart(server)
    target.start()
    until("the end of the move", lambda: [one["Status"] for one in operations(server)] == ["complete"])
    assert_no_write_is_lost(server, target)
    assert volume(server, "data")["ID"] == identity and os.listdir(Path(source.data_dir, "host_volumes")) == []


@long_test
@needs_exec
def test_a_move_whose_job_does_not_stop_is_shown_and_rolled_back(cluster):
    server = cluster.servers[0]
    hanging = 'task "after" {\nrun = "sleep 9999"\nkill_timeout = "1s"\nlifecycle {\nhook = "poststop"\n}\n}\ntask "t" {'
    server.cli("job", "run", "-detach", "-", input=JOB.replace('task "t" {', hanging))
    source = running_on(server)["NodeName"]
    server.cli("volume", "move", "-detach", "data", next(one.name for one in cluster.clients if one.name != source))
    until("the stall", lambda: 'waiting for the tasks of job "db" to end' in server.cli("top", "-once").stdout, 60)
    until("the rollback", lambda: server.api().get("/v1/operations")[-1]["Status"] == "failed", 180)
    assert volume(server, "data")["NodeID"] == node_id(server, source) and volume(server, "data")["State"] == "ready"


@long_test
@needs_exec
def test_a_stalled_move_is_shown_until_it_is_cancelled(cluster):
    server, source, target = start_job(cluster)
    target.kill()
    server.cli("volume", "move", "-detach", "data", target.name)
    shown = until("the stall", lambda: [one for one in server.api().get("/v1/overview")["Problems"] if one["Kind"] == "operation"], 60)
    assert 'the move of "data", "wal"' in server.cli("top", "-once").stdout
    server.cli(*shown[0]["Verdict"]["Help"].split("nomad-lite ")[-1].split())
    assert not [one for one in server.api().get("/v1/overview")["Problems"] if one["Kind"] == "operation"]
    assert_no_write_is_lost(server, source)


@needs_exec
def test_a_lost_volume_is_restored_under_its_id_and_its_old_copy_is_kept(tmp_path):
    with Cluster() as cluster:
        cluster.start_servers(1, lambda _: 'min_heartbeat_ttl = "2s"\nheartbeat_grace = "2s"')
        cluster.start_clients(2, client=static_volumes(shared=tmp_path / "shared"))
        server, (lost, target) = cluster.servers[0], cluster.clients
        server.api().wait("two nodes", "/v1/nodes", lambda nodes: sum(n["Status"] == "ready" for n in nodes) == 2)
        server.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})
        create(server, "data", lost.name)
        before = volume(server, "data")
        (rows := Path(before["HostPath"], "rows")).write_text("saved")
        until("a schedule", lambda: server.cli("volume", "backup", "-schedule", "0 3 1 1 *", "data", check=False).returncode == 0)
        shell(server, "nomad-lite volume backup data")
        rows.write_text("never saved")
        assert "use `volume move`" in shell(server, f"nomad-lite volume restore -to {target.name} data", fails=True)
        lost.kill()
        server.api().wait("the node to be down", f"/v1/node/{before['NodeID']}", lambda node: node["Status"] == "down")

        failed = shell(server, f"nomad-lite volume restore -to {target.name} -backup 00000000 data", fails=True)
        assert "no backups match" in failed and f"volume restore -to {target.name} data" in failed and "volume delete" not in failed, failed
        assert volume(server, "data")["NodeID"] == before["NodeID"] and os.listdir(Path(target.data_dir, "host_volumes")) == []
        assert "Restored backup" in shell(server, f"nomad-lite volume restore -to {target.name} data")
        lost.start()
        server.api().wait("the node's return", f"/v1/node/{before['NodeID']}", lambda node: node["Status"] == "ready")
        after = volume(server, "data")
        assert (after["ID"], after["State"], after["NodeID"]) == (before["ID"], "ready", node_id(server, target.name))
        assert Path(after["HostPath"], "rows").read_text() == "saved" and rows.read_text() == "never saved"
        status = server.api().get("/v1/volume/backup/data")
        assert status["Schedule"] == "0 3 1 1 *" and status["LastBackupID"]
        # The old copy is in the way of a move back, and survives it.
        assert "already exists" in server.cli("volume", "move", "data", lost.name, check=False).stderr
        assert rows.read_text() == "never saved" and volume(server, "data")["NodeID"] == after["NodeID"]


@needs_exec
@long_test
def test_a_restored_volume_replaces_a_deleted_one_with_its_schedule(cluster, tmp_path):
    server, source, target = start_job(cluster)
    server.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})
    until("a schedule", lambda: server.cli("volume", "backup", "-schedule", "0 3 * * *", "data", check=False).returncode == 0)
    shell(server, "nomad-lite volume backup data; nomad-lite job stop db")
    server.cli("volume", "delete", "-type", "host", "-force", volume(server, "data")["ID"])
    assert not [job for job in server.api().get("/v1/jobs?prefix=backup.") if job["Periodic"]]

    assert "was deleted again" in shell(server, f"nomad-lite volume restore -create -backup 00000000 -node {source.name} data", fails=True)
    packs = tmp_path / "shared/_backups/default/host/data/data"
    hidden = packs.rename(tmp_path / "hidden")
    failed = shell(server, f"nomad-lite volume restore -create -node {source.name} data", fails=True)
    hidden.rename(packs)
    assert "No job uses the new volume" in failed and volume(server, "data")["State"] == "restoring"
    server.cli("job", "run", "-detach", "-", input=JOB)
    server.api().wait("the job to wait", "/v1/job/db/evaluations", lambda evals: any(one["Status"] == "blocked" for one in evals), TIMEOUT)
    said = shell(server, "nomad-lite volume restore data")
    assert re.search(r'Restored backup \w+ of 20.* Data written after that time is not included.\n"data" is backed up on the schedule "0 3', said), said
    alloc = running_on(server, source.name)
    confirmed(server, alloc)
    assert int(server.api().logs(alloc["ID"], "t").split()[0]) > 1
    assert f'node "{source.name}" has a volume "data" too' in create(server, "data", target.name)


@needs_exec
def test_a_volume_that_was_deleted_while_its_node_was_away_does_not_block_its_name(cluster):
    server, node = cluster.servers[0], cluster.clients[0]
    create(server, "data", node.name)
    old = volume(server, "data")
    Path(old["HostPath"], "file").write_text("kept")
    node.terminate()
    server.cli("volume", "delete", "-type", "host", "-force", old["ID"])
    node.start()
    until("the node's session", lambda: server.api().get(f"/v1/client/stats?node_id={old['NodeID']}"))
    assert "has an unregistered volume" in server.cli("job", "run", "-", input=JOB, check=False).stderr
    assert f"Its files remain in {old['HostPath']}" in create(server, "data", node.name)
    assert os.listdir(volume(server, "data")["HostPath"]) == [] and Path(old["HostPath"], "file").read_text() == "kept"


@needs_exec
def test_creation_avoids_a_drained_node_and_deletion_by_name_asks_first(cluster):
    server = cluster.servers[0]
    create(server, "first", "client2")
    server.cli("node", "drain", "-enable", "-yes", node_id(server, "client1"))
    nowhere = server.cli("job", "run", "-detach", "-", input=JOB.replace("update {", 'datacenters = ["nowhere"]\nupdate {'))
    assert 'Volume "data" was not created, because no node can run group "db"' in nowhere.stdout + nowhere.stderr
    prefix = volume(server, "first")["ID"][:4]
    create(server, prefix)
    assert volume(server, prefix)["NodeID"] == node_id(server, "client2")
    asked = server.cli("volume", "delete", "-type", "host", prefix, check=False, input="n\n")
    assert asked.returncode == 1 and volume(server, prefix)["ID"] in asked.stdout
    assert server.cli("volume", "delete", "-type", "host", prefix[:2], check=False).returncode == 1
    assert len(server.api().get("/v1/volumes?type=host")) == 2


@needs_exec
def test_a_job_is_placed_when_its_claim_is_deleted(cluster):
    server, source, target = start_job(cluster)
    for name in ("data", "wal"):
        create(server, name, target.name)
    server.cli("node", "drain", "-enable", "-yes", "-force", node_id(server, source.name))
    server.api().wait("the job to wait", "/v1/job/db/evaluations", lambda evals: any(one["Status"] == "blocked" for one in evals))
    for claim in server.api().get("/v1/volumes/claims"):
        server.cli("volume", "claim", "delete", "-y", claim["ID"])
    running_on(server, target.name)


@needs_exec
def test_submit_job_suffices_only_for_volumes_that_jobs_create():
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n")
        agent.api().wait_leader()
        root = agent.api().put("/v1/acl/bootstrap")["SecretID"]
        agent.cli("acl", "policy", "apply", "ci", "-", token=root, input='namespace "default" {\n capabilities = ["submit-job", "read-job"]\n}\n')
        ci = json.loads(agent.cli("acl", "token", "create", "-json", "-policy", "ci", token=root).stdout)["SecretID"]
        specification = 'type = "host"\nname = "private"\nplugin_id = "mkdir"\n'
        until("a volume", lambda: agent.cli("volume", "create", "-", token=root, input=specification, check=False).returncode == 0)

        def run(job):
            return agent.cli("job", "run", "-detach", "-", token=ci, input=job, check=False)

        assert 'host_volume "private"' in run(JOB.replace('source = "wal"', 'source = "private"')).stderr
        assert "source may have at most 200 letters" in run(JOB.replace('source = "wal"', 'source = "$${NOMAD_META_x}"')).stderr
        assert "All tasks successfully allocated" in agent.cli("job", "plan", "-", token=ci, input=JOB, check=False).stdout
        assert run(JOB).returncode == 0
        assert "Permission denied" in agent.cli("operator", "api", "-X", "PUT", "/v1/volume/host/x/move", token=ci, input="{}", check=False).stdout
        with pytest.raises(ApiError, match="403"):
            agent.api().delete("/v1/volume/host/x/move")
