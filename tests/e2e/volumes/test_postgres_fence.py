"""A database whose node is cut off from the servers is not restored next to itself unnoticed."""

import re
import threading

import pytest
from backup_support import TIMEOUT, static_volumes
from harness import Cluster, until
from installed import ON_LOOPBACK, Machine
from postgres_support import IS_USABLE, Database
from private_network import long_test

pytestmark = pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")


def cut_off(cluster, tmp_path, database):
    """Returns the server, after the agent of the database's node has died. Its database and its archiver keep running."""
    store = f"client {{\n{static_volumes(shared=tmp_path / 'store')}}}\n"
    quick = 'server {\n  min_heartbeat_ttl = "2s"\n  heartbeat_grace = "2s"\n}\n'
    server = Machine(cluster, "server", ON_LOOPBACK + store + quick).install()
    node = Machine(cluster, "node", ON_LOOPBACK + store).install(*server.invite())
    until("the nodes", lambda: len(server.ready_nodes()) == 2)
    server.cli("operator", "store", "apply", "-", given='volume {\n  name = "shared"\n}\n')
    server.cli("node", "eligibility", "-disable", "-self")
    server.cli("job", "run", "-detach", "-", given=database.job)
    database.wait_ready()
    database.sql("create table orders (id serial)")
    server.cli("node", "eligibility", "-enable", "-self")
    until("the first base backup", lambda: (status := status_of(server, database))["LastBackupID"] and not status["RunningJobID"], TIMEOUT)
    node.kill()
    until("the node to be down", lambda: server.ready_nodes() == ["server"])
    return server


def status_of(server, database):
    return server.get(f"/v1/volume/backup/{database.volume}")


def finished(server, *words):
    """Starts an operation, and returns its record when it has ended."""
    server.cli(*words[:2], "-detach", *words[2:])
    return until("the operation", lambda: (last := server.get("/v1/operations")[-1])["Status"] != "running" and last, TIMEOUT)


def test_a_restore_refuses_while_the_old_database_writes_and_stops_it_when_forced(tmp_path):
    with Cluster() as cluster:
        database = Database()
        server, confirmed, done = cut_off(cluster, tmp_path, database), [], threading.Event()

        def write():
            while not done.wait(0.5) and (row := database.run("psql", "-XqAtc", "insert into orders default values returning id", check=False)).stdout:
                confirmed.append(int(row.stdout))

        writer = threading.Thread(target=write)
        writer.start()
        try:
            removal = finished(server, "node", "remove", "-yes", "-restore-to", "server", "node")
            assert removal["Status"] == "failed" and '"node" was not removed' in removal["Error"], removal
            job = next(message["JobID"] for message in removal["Messages"] if message["JobID"])
            assert "the old database is still running" in server.cli("alloc", "logs", "-stderr", "-task", "restore", "-job", job).stdout
            assert writer.is_alive() and len(server.get("/v1/nodes")) == 2
            assert finished(server, "volume", "restore", "-to", "server", "-force", database.volume)["Status"] == "complete"
            assert not writer.is_alive()
        finally:
            done.set()
            writer.join()
        database.wait_ready()
        assert int(database.sql("select max(id) from orders")) >= confirmed[-1]


@long_test
def test_commits_after_the_fork_are_reported_and_restored_into_a_copy(tmp_path):
    with Cluster() as cluster:
        database, copy = Database(options="-c autovacuum=off"), Database("copy")
        server = cut_off(cluster, tmp_path, database)
        # The old database keeps its port, and its archiver is too slow to see the fence.
        archiver = database.pause_archiver(cluster.folder + "/node")
        server.cli("job", "stop", "-detach", database.id)
        assert finished(server, "volume", "restore", "-to", "server", database.volume)["Status"] == "complete"
        database.sql("insert into orders default values", "insert into orders default values")
        archiver()
        until("the old database to stop", lambda: database.run("pg_isready", check=False).returncode == 2, TIMEOUT)
        server.cli("job", "start", "-detach", database.id)
        database.wait_ready()
        problem = until("the report", lambda: status_of(server, database)["Problem"], TIMEOUT)
        assert "committed 2 transactions" in problem and database.sql("select count(*) from orders") == "0", problem
        server.cli(*re.search(r"nomad-lite (.*) \S+-fork", problem)[1].split(), copy.volume)
        server.cli("job", "run", "-detach", "-", given=copy.job)
        copy.wait_ready()
        assert copy.sql("select count(*) from orders") == "2" and status_of(server, database)["Problem"] == ""
