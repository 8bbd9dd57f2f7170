"""A restore ends with a database that the application can use, and the status says what can be restored."""

import re
from pathlib import Path

import pytest
from backup_support import TIMEOUT, backup_agent, shell, wait_status
from harness import Cluster, until
from postgres_support import IS_USABLE, Database, data_directory, has_backups, started
from private_network import long_test

pytestmark = pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")


def test_a_dropped_database_comes_back_with_its_password_and_a_hole_is_repaired(tmp_path):
    with Cluster() as cluster:
        database = Database(options="-c autovacuum=off")
        agent, name = started(cluster, tmp_path, database, fill=False), database.volume
        (job,) = agent.api().get(f"/v1/jobs?prefix=backup.host.{name}@backup")
        assert "own task" not in agent.cli("alloc", "logs", "-task", "backup", "-job", job["ID"]).stdout
        assert agent.api().get(f"/v1/volume/backup/{name}")["TestSchedule"] == "0 5 * * 0"
        # With the lowest weight, busy tasks would starve the archiver.
        (archiver,) = [one["ID"] for one in agent.api().get("/v1/allocations") if one["TaskGroup"] == "archive" and one["ClientStatus"] == "running"]
        (weight,) = [file for name in (f"cpu/nomad*/{archiver}*/cpu.shares", f"nomad*/**/{archiver}*/cpu.weight") for file in Path("/sys/fs/cgroup").glob(name)]
        assert int(weight.read_text()) > 2
        agent.cli("var", "put", f"nomad/jobs/{database.id}", "password=it's new")
        database.sql("create table orders as select 'first' as name")
        before_drop = database.sql("select now()")
        database.run("psql", "-d", "postgres", "-c", "drop database app with (force)")
        agent.cli("job", "stop", "-detach", database.id)

        kept = data_directory(agent, name) / "kept"
        kept.write_text("")
        said = shell(agent, f"nomad-lite volume restore -replace {name}", fails=True)
        assert 'database "app" does not exist' in said and "The volume is unchanged" in said and kept.exists(), said
        said = shell(agent, f"nomad-lite volume restore -replace -time '{before_drop}' {name}")
        assert "The application's user logged in" in said and not kept.exists(), said
        (data_directory(agent, name) / "pg_hba.conf").write_text("local all all trust\nlocal replication all trust\nhost all all all md5\n")
        database.environment["PGPASSWORD"] = "it's new"
        agent.cli("job", "start", "-detach", database.id)
        database.wait_ready()
        assert database.sql("table orders") == "first"

        lost = database.sql("create table later ()", "select pg_walfile_name(pg_switch_wal())")
        newest = database.sql("create table last ()", "select pg_walfile_name(pg_current_wal_lsn())")
        until("the upload", lambda: list(tmp_path.glob(f"shared/_wal/**/{newest}")), TIMEOUT)
        next(tmp_path.glob(f"shared/_wal/**/{lost}")).unlink()
        status = wait_status(agent, name, "the problem", lambda status: status["Problem"])
        assert re.search(f"cannot be restored .* missing the segment {lost}", status["Problem"]), status
        assert status["RestorableTime"] == status["Backups"][0]["Time"]
        wait_status(agent, name, "the repair", lambda status: has_backups(status, 2) and not status["Problem"])
        assert "without errors" in shell(agent, f"nomad-lite volume backup -verify {name}")

        # pg_basebackup skips symlinks.
        (data_directory(agent, name) / "link").symlink_to("PG_VERSION")
        shell(agent, f"nomad-lite volume backup {name}")
        agent.cli("job", "stop", "-detach", database.id)
        shell(agent, f"nomad-lite volume restore -replace {name}")
        assert (data_directory(agent, name) / "link").readlink() == Path("PG_VERSION")


@long_test
def test_the_check_gets_a_rendered_configuration_and_names_the_fault_of_a_backup(tmp_path):
    template = """template {
        destination = "local/shop.conf"
        data        = "{{ with nomadVar \\"nomad/jobs/shop-postgres\\" }}max_prepared_transactions = {{ .limit }}{{ end }}"
      }
      resources {"""
    with Cluster() as cluster:
        database = Database(options="-c config_file=/local/shop.conf")
        agent, name = backup_agent(cluster, shared=tmp_path / "shared"), database.volume
        agent.cli("var", "put", f"nomad/jobs/{database.id}", "limit=7")
        agent.cli("job", "run", "-detach", "-", input=database.job.replace("resources {", template))
        wait_status(agent, name, "the first base backup", lambda status: status["LastBackupID"])
        shell(agent, f"nomad-lite volume backup -test -check '! grep 7 /local/shop.conf' {name}")
        database.sql("begin", "prepare transaction 'open'")
        shell(agent, f"nomad-lite volume backup {name}; nomad-lite volume backup -test {name}")

        (data_directory(agent, name) / "PG_VERSION").write_text("damaged")
        agent.cli("job", "stop", "-detach", database.id)
        until("the database to stop", lambda: not (data_directory(agent, name) / "postmaster.pid").exists())
        backup = re.search(r" as (\w+):", shell(agent, f"nomad-lite volume backup {name}"))[1]
        said = shell(agent, f"nomad-lite volume restore -replace -backup {backup} {name}", fails=True)
        assert re.search("FATAL: .* is not a valid data directory. The volume is unchanged", said), said
