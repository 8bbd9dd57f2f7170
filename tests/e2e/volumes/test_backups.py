"""Backups of host volumes with the real restic, in a folder and in a real S3 store, by the commands of docs/guides/backups.md."""
import contextlib
import json
import os
import random
import re
import shutil
import sqlite3
import stat
import subprocess
import time
from pathlib import Path

import harness
import pytest
from backup_support import TIMEOUT, backup_agent, bytes_below, shell, static_volumes, wait_status
from driver_support import wait_driver
from harness import ApiError, Cluster, until
from manual_pages import page_path, steps
from marks import needs_exec
from s3_server import KEY, SECRET, S3Server

PAGE = [step for name in ("backups.md", "restore.md", "backup-rules.md", "restore-rules.md") for step in steps(page_path(name).read_text(encoding="utf-8"))]
NOBODY = 65534
MIB = 1 << 20

# Every transaction adds two rows that cancel each other out, and its number is printed once it is committed.
DATABASE = """job "db" {
  group "db" {
    volume "data" {
      type   = "host"
      source = "db"
    }
    task "sqlite" {
      driver       = "exec"
      kill_timeout = "1s"
      config {
        command = "/bin/sh"
        args    = ["/local/run"]
      }
      template {
        destination = "local/run"
        data        = <<EOF
{ echo "PRAGMA journal_mode=WAL; CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, amount, filler);"
  while sleep 0.03; do
    echo "BEGIN; INSERT INTO t VALUES (NULL, 5, randomblob(900)); INSERT INTO t VALUES (NULL, -5, randomblob(900)); COMMIT; SELECT max(id) FROM t;"
  done; } | sh -c 'echo $$ > /tmp/pid; exec stdbuf -oL sqlite3 /data/app.db'
EOF
      }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
    update {
      min_healthy_time = "10ms"
    }
  }
}
"""


def of_the_page(words):
    """Returns the only block of the pages about backups that contains this text."""
    (text,) = [text for _, text in PAGE if words in text]
    return text


def committed(agent):
    """The last row that the running database has acknowledged."""
    for alloc in agent.api().get("/v1/job/db/allocations"):
        if alloc["ClientStatus"] == "running":
            return max(map(int, re.findall(r"^(\d+)\n", agent.api().logs(alloc["ID"], "sqlite"), re.M)), default=0)
    return 0


def sound_rows(folder):
    """Checks the integrity of an idle database, and returns its rows."""
    with contextlib.closing(sqlite3.connect(os.path.join(folder, "app.db"))) as database:
        assert database.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        count, last, balance = database.execute("SELECT count(*), max(id), sum(amount) FROM t").fetchone()
    assert (count, balance) == (last, 0)
    return count


def path_of(agent, name):
    (volume,) = [one for one in agent.api().get("/v1/volumes?type=host") if one["Name"] == name]
    return agent.api().get(f"/v1/volume/host/{volume['ID']}")["HostPath"]


def run_database_with_backups(agent, folder):
    """Rows that were acknowledged before the last scheduled backup began."""
    specification = re.sub(r"before .*", 'before = "kill -STOP $(cat /tmp/pid)"\n  after = "kill -CONT $(cat /tmp/pid)"', of_the_page("plugin_id"))
    # Run the nightly schedule every three seconds.
    specification = specification.replace("0 3 * * *", "*/3 * * * * * *").replace("parameters {", 'parameters {\n  mode = "0750"')
    (folder / "db.volume.hcl").write_text(specification, encoding="utf-8")
    (folder / "db.nomad.hcl").write_text(DATABASE, encoding="utf-8")
    shell(agent, of_the_page("store key > backup.key"), folder)
    assert "Scheduled backups" in shell(agent, of_the_page("volume create") + "nomad-lite job run db.nomad.hcl", folder)
    rows = until("load on the database", lambda: (now := committed(agent)) > 20 and now, TIMEOUT)
    since = time.time_ns()
    wait_status(agent, "db", "a scheduled backup", lambda status: any(one["Time"] > since for one in status["Backups"] or []))
    shell(agent, "nomad-lite volume backup -schedule off db")
    status = wait_status(agent, "db", "the last of them", lambda status: not status["RunningJobID"])
    assert (status["Problem"], status["Schedule"], status["KeySaved"]) == ("", "", True)
    thawed = committed(agent)
    until("the database to go on", lambda: committed(agent) > thawed)
    return rows


def assert_no_secret_is_shown(agent, secrets):
    shown = agent.log()
    for job in agent.api().get("/v1/jobs?prefix=backup."):
        shown += json.dumps([agent.api().get(f"/v1/job/{job['ID']}"), agent.api().get(f"/v1/job/{job['ID']}/allocations")])
    shown += "".join(path.read_text(encoding="utf-8") for path in Path(agent.data_dir).glob("alloc/*/alloc/logs/*.std*") if path.is_file())
    assert "Backed up" in shown
    assert [secret for secret in secrets if secret in shown] == []


@needs_exec
@pytest.mark.usefixtures("plain_restic")
def test_a_database_under_load_comes_back_from_a_folder(tmp_path):
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared")
        rows = run_database_with_backups(agent, tmp_path)
        volume = Path(path_of(agent, "db"))
        assert 'in use by job "db": stop the job first' in shell(agent, "nomad-lite volume restore -replace db", fails=True)

        (volume / "app.db").write_bytes(b"lost")
        (volume / "app.db-wal").write_bytes(b"lost")
        (volume / "stray").write_text("not in the backup")
        os.chown(volume, 0, 0)
        assert "Waiting for job" not in shell(agent, of_the_page("job stop db")).split("Restored backup")[1]
        assert not (volume / "stray").exists()
        assert (volume.stat().st_uid, stat.S_IMODE(volume.stat().st_mode), (volume / "app.db").stat().st_uid) == (NOBODY, 0o750, NOBODY)
        assert until("the database to write again", lambda: committed(agent)) > rows

        shell(agent, of_the_page("-from db db-copy"))
        restored = sound_rows(path_of(agent, "db-copy"))
        assert restored >= rows
        shell(agent, of_the_page("RESTIC_PASSWORD_FILE").replace("/srv/shared", str(tmp_path / "shared")), tmp_path)
        assert sound_rows(tmp_path / "files") == restored
        assert not any(b"CREATE TABLE" in file.read_bytes() for file in (tmp_path / "shared").rglob("*") if file.is_file())


@needs_exec
@pytest.mark.usefixtures("plain_restic")
def test_a_database_comes_back_from_s3_in_another_cluster(tmp_path):
    with S3Server(str(tmp_path)) as s3:
        store = {"Kind": "s3", "Endpoint": s3.address, "Bucket": "tests", "Region": "us-east-1", "Prefix": "one", "AccessKeyID": KEY, "SecretAccessKey": SECRET}
        with Cluster() as cluster:
            agent = backup_agent(cluster)
            agent.api().put("/v1/operator/store", store)
            rows = run_database_with_backups(agent, tmp_path)
            assert_no_secret_is_shown(agent, [SECRET, (tmp_path / "backup.key").read_text().strip()])
            assert s3.read("one/_backups/default/host/db/config")
        with Cluster() as cluster:
            agent = backup_agent(cluster)
            agent.api().put("/v1/operator/store", store)
            assert "has no backup key: import" in shell(agent, "nomad-lite volume backup -list db", fails=True)
            own = shell(agent, "nomad-lite operator store key")
            assert "are encrypted with a different key" in shell(agent, "nomad-lite volume backup -list db", fails=True)
            assert "64 hexadecimal digits" in shell(agent, "nomad-lite operator store key -import db.volume.hcl", tmp_path, fails=True)
            shell(agent, of_the_page("-import backup.key"), tmp_path)
            assert sound_rows(path_of(agent, "db")) >= rows
            assert shell(agent, "nomad-lite operator store key") == own + (tmp_path / "backup.key").read_text()


def test_only_changes_are_sent_old_backups_go_and_damage_is_found(tmp_path, monkeypatch):
    data, store, calls = tmp_path / "db", tmp_path / "shared", tmp_path / "calls"
    # restic may exit before the test sees its process, so each call records its priority and its arguments.
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/restic").write_text(f'#!/bin/sh\necho "$({shutil.which("nice")}) $*" >> {calls}\nexec {shutil.which("restic")} "$@"\n')
    (tmp_path / "bin/restic").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=store, db=data)
        assert "there is nothing to back up" in shell(agent, "nomad-lite volume backup db")
        assert agent.api().get("/v1/volume/backup/db")["Problem"] == ""
        chance = random.Random(1)
        for number in range(100):
            (data / f"file{number}").write_bytes(chance.randbytes(MIB // 4))
        said = shell(agent, of_the_page("volume backup -verify"))
        assert re.search(r"^Last Backup += 20.*\nLast Verified += 20", said, re.M) and "operator store key > backup.key" in said, said
        first = agent.api().get("/v1/volume/backup/db")
        before = bytes_below(store)
        assert first["SizeBytes"] == 25 * MIB < before

        (data / "file7").write_bytes(chance.randbytes(MIB // 4))
        shell(agent, "nomad-lite volume backup -detach db")
        second = wait_status(agent, "db", "the second backup", lambda status: len(status["Backups"]) == 2)
        backups = [call for call in calls.read_text().splitlines() if " backup " in call]
        assert [call.split()[0] for call in backups] == ["19", "19"], backups
        assert not re.search("[0-9a-f]{64}", backups[1]), "the key is in the command line"
        assert 0.01 < (bytes_below(store) - before) / first["SizeBytes"] < 0.012
        assert 0.01 < second["AddedBytes"] / first["SizeBytes"] < 0.015

        assert "is not empty; use -replace" in shell(agent, "nomad-lite volume restore db", fails=True)
        assert f"Removed older backups: {first['LastBackupID']}\n" in shell(agent, "nomad-lite volume backup -keep 2 db")

        pack = max((store / "_backups/default/host/db/data").rglob("*"), key=lambda file: file.stat().st_size)
        pack.chmod(0o600)
        with open(pack, "r+b") as f:
            f.seek(pack.stat().st_size // 2)
            f.write(bytes(MIB))
        assert "restic check failed" in shell(agent, "nomad-lite volume backup -verify db", fails=True)
        status = agent.api().get("/v1/volume/backup/db")
        assert status["Problem"].startswith("the last verification failed") and status["LastVerifyTime"] == first["LastVerifyTime"]
        (data / "newer").write_text("stays")
        assert "restic restore failed" in shell(agent, "nomad-lite volume restore -replace db", fails=True)
        assert len(os.listdir(data)) == 101


@needs_exec
def test_a_scheduled_backup_that_fails_or_cannot_start_is_told(tmp_path):
    told = tmp_path / "told"
    notify = f'notify "ops" {{\n  type = "command"\n  jobs = ["backup.*"]\n  repeat = "1s"\n  command = ["/bin/sh", "-c", "echo \\"$NOTIFY_TEXT\\" >> {told}"]\n}}\n'
    with Cluster() as cluster:
        agent = backup_agent(cluster, notify, shared=tmp_path / "shared", db=tmp_path / "db")
        (tmp_path / "db").chmod(0o777)
        (tmp_path / "db.nomad.hcl").write_text(DATABASE, encoding="utf-8")
        shell(agent, """nomad-lite job run db.nomad.hcl
            nomad-lite volume backup -schedule "0 3 * * *" -before "echo no room >&2; exit 4" -after "touch /data/thawed" db""", tmp_path)
        schedule = agent.api().get("/v1/volume/backup/db")["JobID"]
        agent.api().put(f"/v1/job/{schedule}/periodic/force")
        why = 'the command `before` in task "sqlite" failed: exit code 4: no room'
        until("the notification", lambda: told.exists() and why in told.read_text(), TIMEOUT)
        assert (tmp_path / "db" / "thawed").exists()
        assert re.search(rf"Last Backup += never\n.*Problem += the last backup failed: {why}", shell(agent, "nomad-lite volume status db"), re.S)
        assert "timed out after 1s" in shell(agent, "nomad-lite volume backup -before 'sleep 600' -timeout 1s db", fails=True)

        # While the node is ineligible for several launches, only one backup is queued.
        shell(agent, "nomad-lite volume backup -schedule '*/2 * * * * * *' db; nomad-lite node eligibility -disable -self")
        assert "is ineligible, so it cannot run backup jobs" in shell(agent, "nomad-lite volume backup db", fails=True)
        until("the notification", lambda: "cannot start" in told.read_text(), TIMEOUT)
        jobs = agent.api().wait("three nights", f"/v1/jobs?prefix={schedule}/", lambda jobs: sum(job["Stop"] for job in jobs) >= 2 and jobs, TIMEOUT)
        assert sum(job["Status"] == "pending" and not job["Stop"] for job in jobs) <= 1
        wait_status(agent, "db", "the status to tell", lambda status: "cannot start" in status["Problem"])


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a volume to another user")
def test_what_is_missing_or_wrong_is_named(tmp_path):
    with Cluster() as cluster:
        agent = backup_agent(cluster, db=tmp_path / "db")
        assert "has no backup store" in shell(agent, "nomad-lite volume backup db", fails=True)
        agent.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})
        assert 'does not have the host volume "shared"' in shell(agent, "nomad-lite volume backup db", fails=True)
        assert 'volume "bd" not found' in shell(agent, "nomad-lite volume backup bd", fails=True)
        assert "invalid schedule" in shell(agent, "nomad-lite volume backup -schedule nightly db", fails=True)
        agent.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "db"})
        assert "must not be inside the volume" in shell(agent, "nomad-lite volume backup db", fails=True)
        (tmp_path / "v.hcl").write_text(of_the_page("plugin_id").replace("keep ", "kepe "), encoding="utf-8")
        assert 'unknown key "kepe"' in shell(agent, "nomad-lite volume create v.hcl", tmp_path, fails=True)
        assert agent.api().get("/v1/volumes?type=host") == []

        # Deleting a volume deletes its schedule.
        (tmp_path / "v.hcl").write_text(of_the_page("plugin_id").replace('"db"', '"short"').replace("0 3 * * *", "*/2 * * * * * *"), encoding="utf-8")
        made = re.search(r"with ID (\S+)", shell(agent, "nomad-lite volume create v.hcl", tmp_path))[1]
        shell(agent, f"nomad-lite volume delete -type host {made}")
        agent.api().wait("the schedule to end", "/v1/jobs?prefix=backup.host.short", lambda jobs: not any(job["Periodic"] for job in jobs))

        # Only jobs that the servers created may read the keys.
        (job,) = agent.api().get("/v1/jobs?prefix=backup.host.db")
        with pytest.raises(ApiError, match="is reserved for jobs created by `volume backup`"):
            agent.api().put("/v1/jobs", {"Job": agent.api().get(f"/v1/job/{job['ID']}")})
        with pytest.raises(ApiError, match="403"):
            agent.api().get("/v1/volume/backup-task/permit")


@pytest.mark.skipif(os.geteuid() != 0, reason="a mount namespace requires root")
@pytest.mark.usefixtures("plain_restic")
def test_a_node_without_restic_says_so(tmp_path, monkeypatch):
    # For this agent only, restic is replaced by a file that is not executable.
    hiding = tmp_path / "nomad-lite"
    hiding.write_text(f"""#!/bin/sh\nexec unshare --mount sh -c 'mount --bind /dev/null "$(command -v restic)" && exec "$@"' - {harness.BINARY} "$@"\n""")
    hiding.chmod(0o755)
    with Cluster() as cluster:
        monkeypatch.setattr(harness, "BINARY", str(hiding))
        agent = cluster.ready(client=static_volumes(shared=tmp_path / "shared", db=tmp_path / "db"))
        monkeypatch.undo()
        agent.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})
        until("the message", lambda: "restic is not installed; on Debian, run" in shell(agent, "nomad-lite volume backup db", fails=True))


@pytest.mark.skipif(os.geteuid() != 0, reason="mounts require root")
def test_a_node_with_a_full_disk_makes_backups(tmp_path):
    with Cluster() as cluster:
        disk = Path(cluster.folder, "client1")
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=20g,mode=711", "none", disk], check=True)
        (server,) = cluster.start_servers(1)
        cluster.start_clients(1, client=static_volumes(shared=tmp_path / "shared", db=disk / "db"))
        wait_driver(server, "volume_backup")
        server.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})
        (disk / "db/file").write_bytes(random.randbytes(8 * MIB))
        subprocess.run(["mount", "-o", f"remount,size={shutil.disk_usage(disk).used + MIB}", disk], check=True)
        assert "8.0 MiB" in shell(server, "nomad-lite volume backup db")


def test_with_acls_on_nodes_without_a_server(tmp_path):
    acl = "acl {\n  enabled = true\n}\n"
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, agent=acl)
        for name in ("one", "two"):
            cluster.start_clients(1, acl, static_volumes(shared=tmp_path / "shared", db=tmp_path / name))
            (tmp_path / name / "file").write_text(name)
        server.api().wait_leader()
        root = server.api().put("/v1/acl/bootstrap")["SecretID"]

        def token(name, capabilities, mount):
            rules = f'namespace "default" {{\n capabilities = {json.dumps(capabilities)}\n}}\nhost_volume "db" {{\n policy = "{mount}"\n}}\n'
            server.cli("acl", "policy", "apply", name, "-", token=root, input=rules)
            return json.loads(server.cli("acl", "token", "create", "-json", "-policy", name, token=root).stdout)["SecretID"]

        def ready():
            nodes = json.loads(server.cli("operator", "api", "/v1/nodes", token=root).stdout)
            return sum(node["Status"] == "ready" and node["Drivers"].get("volume_backup", {}).get("Healthy", False) for node in nodes) == 2
        until("both nodes", ready)
        server.cli("operator", "store", "apply", "-", token=root, input='volume {\n name = "shared"\n}\n')
        jobs = ["submit-job", "read-job", "read-logs"]
        reader, stranger = token("reader", jobs, "read"), token("stranger", jobs, "deny")

        assert '2 volumes are named "db": choose one with -node' in shell(server, "nomad-lite volume backup db", token=reader, fails=True)
        assert 'host_volume "db" { policy = "read" }' in shell(server, "nomad-lite volume backup -node client1 db", token=stranger, fails=True)
        assert "alloc-exec" in shell(server, "nomad-lite volume backup -node client1 -before true db", token=reader, fails=True)
        assert 'host_volume "db" { policy = "write" }' in shell(server, "nomad-lite volume restore -node client1 db", token=reader, fails=True)
        for command in ("backup -files", "restore -path file", f"restore -path file -output {tmp_path}"):
            assert 'host_volume "db" { policy = "write" }' in shell(server, f"nomad-lite volume {command} -node client1 db", token=reader, fails=True)
        assert "Permission denied" in shell(server, "nomad-lite operator store key", token=reader, fails=True)

        # Both begin before there is a repository, and each gets its own files back.
        said = shell(server, "nomad-lite volume backup -node client1 db & nomad-lite volume backup -node client2 db; wait $!", token=reader)
        assert said.count("Backed up") == 2
        (tmp_path / "one" / "file").unlink()
        shell(server, "nomad-lite volume restore -node client1 db", token=root)
        assert (tmp_path / "one" / "file").read_text() == "one"
        shell(server, f"nomad-lite volume restore -node client2 -path file -output {tmp_path} db", token=token("writer", jobs, "write"))
        assert (tmp_path / "file").read_text() == "two"
