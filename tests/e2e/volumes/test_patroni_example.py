"""The example and the guide for Patroni. It runs on request, in about ten minutes; consul/test_patroni.py describes NL_PATRONI."""

import os
import time

import pytest
from backup_support import TIMEOUT
from drill.machines import Room
from harness import until
from patroni_support import ReplicatedDatabase

pytestmark = pytest.mark.skipif("NL_PATRONI" not in os.environ, reason="runs on request: set NL_PATRONI")


def volume_on(database, machine):
    (node,) = [one["ID"] for one in database.terminal.get("/v1/nodes") if one["Name"] == machine.name]
    return next(one for one in database.terminal.get("/v1/volumes?type=host") if one["NodeID"] == node)


def wait_archived(database):
    """Waits until the primary's present state can be restored, and returns its time."""
    node, since = volume_on(database, database.primary())["NodeID"], time.time_ns()
    until("the archive", lambda: (status := database.terminal.get(f"/v1/volume/backup/pg-data?node_id={node}"))["RestorableTime"] > since
          and not status["RunningJobID"], TIMEOUT)


def assert_healthy(database):
    until("a healthy job", lambda: database.terminal.get("/v1/job/pg/verdict")["Word"] == "healthy", TIMEOUT)


def survive_faults_and_restore(database):
    database.terminal.cli("operator", "store", "apply", "-", given='volume {\n  name = "shared"\n}\n')
    database.follow_guide("for node in db1 db2; do nomad-lite")
    assert_healthy(database)
    for fault in (database.power_cut, database.partition, database.update):
        wait_archived(database)
        print(f"{fault.__name__}: no write for {database.longest_pause(fault):.1f} s; {len(database.confirmed())} rows so far")
        assert database.lost_rows() == set()
    assert_healthy(database)
    wait_archived(database)
    (standby,) = [one for one in database.members if one is not database.primary()]
    until("the standby to drop the archiver's slot", lambda: "nomad" not in database.sql("select slot_name from pg_replication_slots", standby), TIMEOUT)

    # The restore goes to the standby's volume, whose own archive ended at a failover.
    database.shell("nomad-lite job stop shop")
    rows, before_drop = database.sql("select count(*) from orders"), database.sql("select now()")
    database.sql("drop table orders")
    wait_archived(database)
    primary = database.primary()
    database.members = [standby, primary]
    said = database.follow_guide("nomad-lite job stop", {"2027-01-31T14:05:00Z": f"'{before_drop}'", "ID_OF_THE_VOLUME_ON_DB2": volume_on(database, primary)["ID"]})
    assert "logged in to the restored database" in said, said
    database.settle()
    assert database.sql("select count(*) from orders") == rows and database.lost_rows() == set()
    wait_archived(database)


def test_no_confirmed_row_is_lost_and_the_backups_follow_the_primary():
    with Room() as room:
        database = ReplicatedDatabase(room)
        try:
            survive_faults_and_restore(database)
        finally:
            print(database.logs())
