"""Other users of the store do not disturb backups, and a restore uses the store that it was given."""

import os
import shutil
import subprocess

import pytest
from backup_support import TIMEOUT, backup_agent, shell, static_volumes
from harness import Cluster, until
from installed import ON_LOOPBACK, Machine
from postgres_support import IS_USABLE, Database, started
from private_network import long_test

pytestmark = pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")

# A listing has read the store once `read` exists, and ends when the test opens the pipe `end`.
HELD_RESTIC = """#!/bin/sh
case $PWD in */list) ;; *) exec {restic} "$@" ;; esac
{restic} "$@" && touch {folder}/read && cat {folder}/end
"""


def test_a_rehearsal_on_a_copy_refuses_a_configuration_that_names_the_original(tmp_path):
    with Cluster() as cluster:
        settings = f"{ON_LOOPBACK}client {{\n{static_volumes(shared=tmp_path / 'store')}}}\n"
        old, new = Machine(cluster, "old", settings).install(), Machine(cluster, "new", settings)
        until("the node", old.ready_nodes)
        old.cli("operator", "store", "apply", "-", given='volume {\n  name = "shared"\n}\n')
        (tmp_path / "key").write_text(old.cli("cluster", "backup", "-key").stdout)
        old.cli("cluster", "backup")
        shutil.copytree(tmp_path / "store", tmp_path / "copy")
        restore = ("install", "-key", str(tmp_path / "key"), "-restore")
        assert "would use the store" in new.refused(*restore, str(tmp_path / "copy")) and not new.config.exists()
        new.install(*restore, f"{tmp_path}/store/")
        assert "would use the store" in new.refused(*restore, str(tmp_path / "copy"))


@long_test
def test_a_late_listing_does_not_hide_a_newer_backup(tmp_path, monkeypatch):
    os.mkfifo(tmp_path / "end")
    (tmp_path / "restic").write_text(HELD_RESTIC.format(restic=shutil.which("restic"), folder=tmp_path))
    (tmp_path / "restic").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared", db=tmp_path / "db")
        (tmp_path / "db/file").write_text("data")
        job = shell(agent, "nomad-lite volume backup db; nomad-lite volume backup -list -detach db").split()[-1]
        until("the listing", (tmp_path / "read").exists, TIMEOUT)
        shell(agent, "nomad-lite volume backup db")
        (tmp_path / "end").write_text("")
        agent.api().wait_allocs(job, lambda allocs: allocs[0]["ClientStatus"] == "complete")
        assert len(agent.api().get("/v1/volume/backup/db")["Backups"]) == 2


@long_test
def test_a_readers_lock_fails_no_backup(tmp_path):
    with Cluster() as cluster:
        database = Database()
        agent, name = started(cluster, tmp_path, database, fill=False), database.volume
        repository = tmp_path / "shared/_backups/default/host" / name
        (tmp_path / "key").write_text(agent.cli("operator", "store", "key").stdout)
        dump = ["restic", "--no-cache", "-r", repository, "-p", tmp_path / "key", "dump", "latest", "/volume.tar"]
        with subprocess.Popen(dump, stdout=subprocess.PIPE) as reader:
            assert reader.stdout.read(1) and os.listdir(repository / "locks")
            database.sql("create table orders as select 'while locked'")
            assert "a later backup removes" in shell(agent, f"nomad-lite volume backup -keep 1 {name}; nomad-lite volume backup -verify {name}")
            reader.stdout.read()
        backup = agent.api().get(f"/v1/volume/backup/{name}")["LastBackupID"]
        shell(agent, f"nomad-lite job stop -detach {database.id}; nomad-lite volume restore -replace -backup {backup} {name}; nomad-lite job start -detach {database.id}")
        database.wait_ready()
        assert database.sql("table orders") == "while locked"
        until("the slot", lambda: database.sql("select slot_name from pg_replication_slots"), TIMEOUT)
        shell(agent, f"nomad-lite volume backup -keep 1 {name}")
        assert len(os.listdir(repository / "snapshots")) == 1
