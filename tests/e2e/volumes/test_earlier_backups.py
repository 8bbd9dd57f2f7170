"""The backups and WAL archives that earlier releases wrote are restored."""

import pytest
from backup_support import backup_agent, shell
from harness import BINARY, Cluster, earlier_release, until
from postgres_support import IS_USABLE, Database, started

pytestmark = pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")


def upgrade(agent):
    agent.terminate()
    agent.arguments[0] = BINARY
    agent.start()
    until("the node", lambda: "driver.volume_backup.streams" in agent.api().get(f"/v1/node/{agent.api().get('/v1/nodes')[0]['ID']}")["Attributes"])
    until("the new feature level", lambda: agent.cli("cluster", "upgrade", "-finalize", check=False).returncode == 0)


def stop(agent, database):
    agent.cli("job", "stop", "-detach", database.id)
    until("the database to stop", lambda: database.run("pg_isready", check=False).returncode == 2)


def restore_after_upgrade(agent, database):
    stop(agent, database)
    upgrade(agent)
    return restore(agent, database)


def restore(agent, database):
    said = shell(agent, f"nomad-lite volume restore -replace {database.volume}; nomad-lite job start -detach {database.id}")
    assert "logged in to the restored database" in said, said
    database.wait_ready()
    return said


@pytest.mark.skipif(not earlier_release("6f2c3d3"), reason="NL_OLD_BINARY does not name 6f2c3d3")
def test_a_base_backup_and_its_archive(tmp_path):
    with Cluster(earlier_release("6f2c3d3")) as cluster:
        database = Database()
        agent = started(cluster, tmp_path, database, fill=False)
        segment = database.sql("create table orders as select 'after the base backup'", "select pg_walfile_name(pg_switch_wal())")
        until("the upload", lambda: list(tmp_path.glob(f"shared/_wal/**/{segment}")))
        assert "and its WAL" in restore_after_upgrade(agent, database)
        assert database.sql("table orders") == "after the base backup"


@pytest.mark.skipif(not earlier_release("6f2c3d3"), reason="NL_OLD_BINARY does not name 6f2c3d3")
def test_an_archiver_that_cannot_be_fenced_is_replaced_without_a_gap(tmp_path):
    with Cluster(earlier_release("6f2c3d3")) as cluster:
        database = Database()
        agent = started(cluster, tmp_path, database, fill=False)

        def archivers():
            return [one["ID"] for one in agent.api().get("/v1/allocations") if one["TaskGroup"] == "archive" and one["ClientStatus"] == "running"]

        (old,) = archivers()
        database.sql("create table orders as select 'before'")
        upgrade(agent)
        until("another archiver", lambda: archivers() not in ([], [old]))
        segment = database.sql("insert into orders values ('after')", "select pg_walfile_name(pg_switch_wal())")
        until("the upload", lambda: list(tmp_path.glob(f"shared/_wal/**/{segment}")))
        stop(agent, database)
        assert "gap" not in restore(agent, database)
        assert database.sql("select count(*) from orders") == "2"


@pytest.mark.skipif(not earlier_release("c9a159a"), reason="NL_OLD_BINARY does not name c9a159a")
def test_live_files_with_a_dump(tmp_path):
    with Cluster(earlier_release("c9a159a")) as cluster:
        database = Database()
        agent = backup_agent(cluster, shared=tmp_path / "shared")
        agent.cli("job", "run", "-detach", "-", input=database.job)
        database.wait_ready()
        database.sql("create table orders as select 'dumped'")
        shell(agent, f"nomad-lite volume backup -before 'pg_dump -U app -f /var/lib/postgresql/data/dump.sql app' {database.volume}")
        assert "restored from its dump.sql" in restore_after_upgrade(agent, database)
        assert database.sql("table orders") == "dumped"
