"""Point-in-time recovery and restore tests of a real PostgreSQL that has no backup settings."""

import os
import re
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest
from backup_support import TIMEOUT, backup_agent, shell, static_volumes, wait_status
from harness import BINARY, Cluster, earlier_release, free_port, stop_leftovers, until
from installed import ON_LOOPBACK, Machine
from postgres_support import IS_USABLE, Database, data_directory, has_backups, started
from private_network import long_test
from s3_server import KEY, SECRET, S3Server

pytestmark = pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")

TIMELINE = "select substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)::int"


def store_file(s3):
    fields = {"endpoint": s3.address, "bucket": "tests", "region": "us-east-1", "access_key_id": KEY, "secret_access_key": SECRET}
    return "s3 {\n" + "".join(f'  {key} = "{value}"\n' for key, value in fields.items()) + "}\n"


def now():
    return datetime.now(UTC).isoformat()


def wait_restorable(status):
    """Waits until everything that has been confirmed so far is said to be in the store."""
    since = time.time_ns()
    until("the restorable point to advance", lambda: status()["RestorableTime"] > since, TIMEOUT)


def lose(database, machine, status):
    """Cuts the machine's power under load. Returns a check for the restored database."""
    with database.under_load():
        archived = database.transfers()
        wait_restorable(status)
        machine.kill()
        stop_leftovers(f"{machine.root}/")
        lost_at = time.time()

    def check():
        database.assert_intact()
        last = float(database.sql("select extract(epoch from max(mtime)::timestamptz) from pgbench_history"))
        print(f"the last {lost_at - last:.1f} s were lost with {machine.name}")
        assert database.transfers() >= archived and lost_at - last <= 60

    return check


def test_every_restore_path_loses_at_most_a_minute(tmp_path):
    with Cluster() as cluster, S3Server(cluster.folder) as s3:
        database = Database()
        ports = f'bind_addr = "127.0.0.1"\nports {{\n  http = {free_port()}\n  rpc = {free_port()}\n  serf = 0\n}}\nserver {{\n  min_heartbeat_ttl = "2s"\n}}\n'
        server = Machine(cluster, "server", ports).install()
        node = Machine(cluster, "node").install(*server.invite())
        until("the nodes", lambda: len(server.ready_nodes()) == 2)
        server.cli("node", "eligibility", "-disable", "-self")
        server.cli("job", "run", "-detach", "-", given=database.job)
        database.wait_ready()
        server.cli("node", "eligibility", "-enable", "-self")
        database.run("pgbench", "-iq")
        database.sql("create table orders as select 'first' as name")

        def status():
            return server.get(f"/v1/volume/backup/{database.volume}")

        # The store is all that the user sets up.
        (tmp_path / "s3.hcl").write_text(store_file(s3))
        with database.under_load():
            server.cli("operator", "store", "apply", str(tmp_path / "s3.hcl"))
            until("the first base backup", lambda: status()["LastBackupID"] or status()["Problem"], TIMEOUT)
            assert status()["Problem"] == "" and status()["Archives"]
            database.sql("insert into orders values ('second')")
            confirmed, before_drop = database.transfers(), now()
            database.sql("drop table orders")
        server.cli("job", "stop", "-detach", database.id)
        said = server.cli("volume", "restore", "-replace", "-time", before_drop, database.volume).stdout
        assert "and its WAL" in said and "Warning" not in said, said
        server.cli("job", "start", "-detach", database.id)
        database.assert_intact()
        assert database.sql("table orders", TIMELINE) == "first\nsecond\n2" and database.transfers() >= confirmed

        # Each loss follows a restore, with no base backup in between.
        check = lose(database, node, status)
        server.cli("node", "remove", "-yes", "-restore-to", "server", "node")
        check()
        assert database.sql("table orders", TIMELINE) == "first\nsecond\n3" and has_backups(status(), 1)

        (tmp_path / "key").write_text(server.cli("cluster", "backup", "-key").stdout)
        # The store has scheduled cluster backups, and a database does not wait for the night.
        # That backup counts 0 volumes, because it skips a volume that has its own schedule.
        until("a cluster backup", lambda: "volume" in server.get("/v1/cluster/backup")["Summary"], TIMEOUT)
        with database.under_load():
            server.cli("cluster", "backup")
        database.sql("insert into orders values ('third')")
        spare = Machine(cluster, "new", ports)
        restore = ("install", "-restore", str(tmp_path / "s3.hcl"), "-key", str(tmp_path / "key"))
        assert "the original cluster is still running" in spare.refused(*restore)
        check = lose(database, server, status)
        server = spare
        server.install(*restore).cli(*restore)
        check()
        assert database.sql("table orders", TIMELINE) == "first\nsecond\nthird\n4"
        assert "pg_amcheck found no damage" in server.cli("volume", "backup", "-test", database.volume).stdout
        shown = server.cli("volume", "status", "-type", "host", database.volume).stdout
        assert re.search(r"Restorable To += 20.* ago.*Last Tested += 20.* ago", shown, re.S) and "Problem" not in shown, shown


@long_test
def test_the_archive_continues_through_a_move(tmp_path):
    with Cluster() as cluster:
        database, store = Database(), f"client {{\n{static_volumes(shared=tmp_path / 'store')}}}\n"
        server = Machine(cluster, "server", ON_LOOPBACK + store).install()
        server.cli("operator", "store", "apply", "-", given='volume {\n  name = "shared"\n}\n')
        until("the node", server.ready_nodes)
        server.cli("job", "run", "-detach", "-", given=database.job)
        database.wait_ready()
        database.run("pgbench", "-iq")
        node = Machine(cluster, "node", ON_LOOPBACK + store).install(*server.invite())

        def status():
            return server.get(f"/v1/volume/backup/{database.volume}")

        until("the first base backup", lambda: status()["LastBackupID"] and len(server.ready_nodes()) == 2, TIMEOUT)
        with database.under_load():
            server.cli("volume", "move", database.volume, "node")
        database.wait_ready()
        check = lose(database, node, status)
        server.cli("node", "remove", "-yes", "-restore-to", "server", "node")
        check()
        assert has_backups(status(), 1)


@long_test
def test_copies_retention_and_damage(tmp_path):
    with Cluster() as cluster:
        database, copy = Database(), Database("copy")
        agent = started(cluster, tmp_path, database)
        name, too_early = database.volume, "2020-01-01T00:00:00Z"
        (data_directory(agent, name).parent / "notes").write_text("next to the data")
        database.sql("create table orders as select 'plain words' as name")
        shell(agent, f"nomad-lite volume backup {name}")
        database.sql("insert into orders values ('second')")
        before_drop = now()
        database.sql("drop table orders")
        wait_restorable(lambda: agent.api().get(f"/v1/volume/backup/{name}"))
        shell(agent, f"nomad-lite volume restore -create -from {name} -time {before_drop} {copy.volume}")
        agent.cli("job", "run", "-detach", "-", input=copy.job)
        copy.assert_intact()
        assert copy.sql("table orders") == "plain words\nsecond"
        assert (data_directory(agent, copy.volume).parent / "notes").read_text() == "next to the data"
        assert "nomad" not in (data_directory(agent, copy.volume) / "postgresql.auto.conf").read_text()
        agent.cli("job", "stop", "-detach", copy.id)
        assert "no backup is as old as" in shell(agent, f"nomad-lite volume restore -replace -from {name} -time {too_early} {copy.volume}", fails=True)
        assert "not in the future" in shell(agent, f"nomad-lite volume restore -replace -time 2200-01-01T00:00:00Z {copy.volume}", fails=True)
        assert "-time must have" in shell(agent, f"nomad-lite volume restore -replace -time yesterday {copy.volume}", fails=True)

        def segments():
            return sorted(tmp_path.glob(f"shared/_wal/default/host/{name}/*/*/0*"))

        old = segments()
        assert old and all(one.read_bytes().startswith(b"NLBACKUP1\n") for one in old)
        said = shell(agent, f"nomad-lite volume backup -keep 1 {name}; nomad-lite volume backup -list {name}")
        assert "Restorable From" in said and not any(one.exists() for one in old[:-1]), said

        # A time after the last transaction restores everything, although PostgreSQL never reaches it.
        database.sql("create table large as select generate_series(1, 100000)")
        shell(agent, f"nomad-lite job stop -detach {database.id}; nomad-lite volume restore -replace -time {now()} {name}; nomad-lite job start -detach {database.id}")
        database.assert_intact()
        assert database.sql("select count(*) from large") == "100000"

        # A scheduled test runs the user's check too.
        check = "psql -d app -c 'table absent'"
        shell(agent, f'nomad-lite volume backup -test -check "{check}" -schedule "*/5 * * * * * *" {name}')
        wait_status(agent, name, "a failed test", lambda status: '"absent" does not exist' in status["Problem"])
        database.sql("create table absent ()")
        wait_status(agent, name, "a passed test", lambda status: status["LastTestTime"] and not status["Problem"])
        shell(agent, f"nomad-lite volume backup -test -schedule off {name}")

        max((one for one in segments() if one.name.startswith("00000001")), key=lambda one: one.stat().st_size).unlink()
        assert "the archived WAL is missing the segment" in shell(agent, f"nomad-lite volume backup -test {name}", fails=True)
        backup, *_ = wait_status(agent, name, "a new base backup", lambda status: has_backups(status, 2) and not status["RunningJobID"])["Backups"]
        shell(agent, f"nomad-lite job stop -detach {database.id}; nomad-lite volume restore -replace -backup {backup['ID']} {name}")
        agent.cli("job", "start", "-detach", database.id)
        database.assert_intact()
        assert database.sql("select to_regclass('large')") == ""

        until("the slot", lambda: database.sql("select slot_name from pg_replication_slots"), TIMEOUT)
        shell(agent, f"nomad-lite volume backup -schedule off {name}")
        until("the slot to be dropped", lambda: not database.sql("select slot_name from pg_replication_slots"), TIMEOUT)
        shown = agent.cli("volume", "status", "-type", "host", name).stdout
        assert "to archive WAL, run `volume backup -schedule" in shown, shown


@long_test
def test_a_database_that_fills_most_of_its_disk_is_backed_up_under_writes(tmp_path):
    with Cluster() as cluster:
        database, store = Database(options="-c max_wal_size=4MB -c min_wal_size=2MB"), f"client {{\n{static_volumes(shared=tmp_path / 'store')}}}\n"
        server = Machine(cluster, "server", ON_LOOPBACK + store).install()
        node = Machine(cluster, "node", ON_LOOPBACK + store)
        disk = Path(node.root, "var/lib/nomad-lite")
        disk.mkdir(parents=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2g,mode=755", "none", disk], check=True)
        node.install(*server.invite())
        until("the nodes", lambda: len(server.ready_nodes()) == 2)
        server.cli("node", "eligibility", "-disable", "-self")
        server.cli("job", "run", "-detach", "-", given=database.job)
        database.wait_ready()
        server.cli("node", "eligibility", "-enable", "-self")
        database.run("pgbench", "-iq", "-s", "10")
        database.sql("checkpoint", "checkpoint")
        usage = os.statvfs(disk)
        subprocess.run(["mount", "-o", f"remount,size={(usage.f_blocks - usage.f_bfree) * usage.f_frsize * 10 // 7}", disk], check=True)

        def status():
            return server.get(f"/v1/volume/backup/{database.volume}")

        with database.under_load():
            server.cli("operator", "store", "apply", "-", given='volume {\n  name = "shared"\n}\n')
            until("the first base backup", lambda: status()["LastBackupID"] or status()["Problem"], TIMEOUT)
            assert status()["Problem"] == ""
        check = lose(database, node, status)
        server.cli("node", "remove", "-yes", "-detach", "-restore-to", "server", "node")
        until("the removal", lambda: server.get("/v1/operations")[-1]["Status"] == "complete", TIMEOUT)
        check()


@long_test
def test_an_unreachable_store_is_reported_and_does_not_fill_the_disk(tmp_path):
    hook = f'notify "ops" {{\n  type = "command"\n  command = ["/usr/bin/tee", "-a", "{tmp_path}/notified"]\n}}\n'
    with Cluster() as cluster, S3Server(cluster.folder) as s3:
        database = Database(options="-c max_wal_size=4MB -c min_wal_size=2MB")
        agent = backup_agent(cluster, hook)
        agent.cli("operator", "store", "apply", "-", input=store_file(s3))
        agent.cli("job", "run", "-detach", "-", input=database.job)
        database.wait_ready()
        database.run("pgbench", "-iq")
        wait_status(agent, database.volume, "the first base backup", lambda status: status["LastBackupID"])
        assert 64 <= int(database.sql("select setting from pg_settings where name = 'max_slot_wal_keep_size'")) <= 10240

        # A short outage loses nothing, and needs no new base backup.
        s3.stop()
        database.sql("create table early as select generate_series(1, 100000)", "checkpoint", "checkpoint")
        wait_status(agent, database.volume, "the problem", lambda status: "WAL archiving fails" in status["Problem"])
        assert "WAL archiving fails" in agent.cli("top", check=False).stdout
        s3.start()
        wait_restorable(lambda: agent.api().get(f"/v1/volume/backup/{database.volume}"))
        assert has_backups(wait_status(agent, database.volume, "recovery", lambda status: not status["Problem"]), 1)

        # The small limit stands for a small disk.
        s3.stop()
        database.sql("alter system set max_slot_wal_keep_size = 8", "select pg_reload_conf()")
        database.sql("create table late as select generate_series(1, 1000000)", "checkpoint", "checkpoint")
        assert int(database.sql("select sum(size) from pg_ls_waldir()")) < 24 << 20
        until("the notification", lambda: (tmp_path / "notified").exists() and "WAL archiving fails" in (tmp_path / "notified").read_text(), TIMEOUT)
        s3.start()
        wait_status(agent, database.volume, "a new base backup", lambda status: has_backups(status, 2) and not status["Problem"])

        # The archiver needs neither the agent nor the servers.
        objects = f"fs.du /buckets/tests/_wal/default/host/{database.volume}"
        agent.kill()
        before = int(re.findall(r"logical size: *(\d+)", s3.shell(objects))[-1])
        database.sql("create table unattended as select md5(generate_series(1, 20000)::text)")
        until("an upload", lambda: int(re.findall(r"logical size: *(\d+)", s3.shell(objects))[-1]) > before + 300_000, TIMEOUT)
        agent.start()
        agent.api().wait_leader()
        shell(agent, f"nomad-lite job stop -detach {database.id}; nomad-lite volume restore -replace {database.volume}; nomad-lite job start -detach {database.id}")
        database.assert_intact()
        assert database.sql("select count(*) from early", "select count(*) from late", "select count(*) from unattended") == "100000\n1000000\n20000"


@long_test
@pytest.mark.skipif(not earlier_release("c9a159a"), reason="NL_OLD_BINARY does not name c9a159a")
def test_a_database_of_an_earlier_release_is_restored_from_its_dump_and_then_archived(tmp_path):
    with Cluster(earlier_release("c9a159a")) as cluster:
        database = Database()
        agent = backup_agent(cluster, shared=tmp_path / "shared")
        agent.cli("job", "run", "-detach", "-", input=database.job)
        database.wait_ready()
        database.run("pgbench", "-iq")
        database.sql("create role reader login password 'secret'", "grant select on pgbench_history to reader")
        roles = database.sql("select rolname, rolpassword from pg_authid where rolcanlogin order by 1")
        name, dump = database.volume, "pg_dump -U app --clean --if-exists -f /var/lib/postgresql/data/dump.sql app"
        with database.under_load():
            shell(agent, f"nomad-lite volume backup {name}")
            confirmed = database.transfers()
            shell(agent, f"nomad-lite volume backup -schedule '0 3 1 1 *' -before '{dump}' {name}; nomad-lite volume backup {name}")
        without_dump, with_dump = (one["ID"] for one in agent.api().get(f"/v1/volume/backup/{name}")["Backups"])
        started_at = database.sql("select pg_postmaster_start_time()")

        agent.terminate()
        agent.arguments[0] = BINARY
        agent.start()
        agent.api().wait_leader()
        until("the new feature level", lambda: agent.cli("cluster", "upgrade", "-finalize", check=False).returncode == 0)
        status = wait_status(agent, name, "a base backup", lambda status: status["Backups"][-1]["Archive"])
        assert status["Schedule"] == "0 3 1 1 *" and database.sql("select pg_postmaster_start_time()") == started_at

        said = shell(agent, f"nomad-lite job stop -detach {database.id}; nomad-lite volume restore -replace -backup {without_dump} {name}", fails=True)
        assert "PostgreSQL will not start on these files" in said, said
        shell(agent, f"nomad-lite volume restore -replace -force -backup {without_dump} {name}")
        agent.cli("job", "start", "-detach", database.id)
        logs = ("alloc", "logs", "-stderr", "-job", database.id)
        until("PostgreSQL to refuse", lambda: "restored_from_an_inconsistent_backup" in agent.cli(*logs, check=False).stdout)
        agent.cli("job", "stop", "-detach", database.id)

        said = shell(agent, f"nomad-lite volume restore -replace -backup {with_dump} {name}; nomad-lite job start -detach {database.id}")
        assert "restored from its dump.sql" in said and "Warning" not in said, said
        database.assert_intact()
        assert database.transfers() >= confirmed and database.sql("select rolname, rolpassword from pg_authid where rolcanlogin order by 1") == roles
