"""The archiver's check of the store runs next to backups, and the status stays true."""

import os
import shutil

import pytest
from backup_support import TIMEOUT, shell
from harness import Cluster, until
from postgres_support import IS_USABLE, Database, has_backups, started
from private_network import long_test

pytestmark = pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")

# The archiver's Nth run of restic has read the store once `read-N` exists, and ends when the test opens the pipe `end-N`.
HELD_RESTIC = """#!/bin/sh
case $PWD in */archive) ;; *) exec {restic} "$@" ;; esac
{restic} "$@" || exit
number=1
[ ! -e {folder}/read-1 ] || number=2
touch {folder}/read-$number
cat {folder}/end-$number
"""


@long_test
def test_a_problem_that_a_backup_repairs_during_the_check_is_not_reported(tmp_path, monkeypatch):
    for number in (1, 2):
        os.mkfifo(tmp_path / f"end-{number}")
    (tmp_path / "restic").write_text(HELD_RESTIC.format(restic=shutil.which("restic"), folder=tmp_path))
    (tmp_path / "restic").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with Cluster() as cluster:
        database = Database(options="-c autovacuum=off")
        agent, name = started(cluster, tmp_path, database, fill=False), database.volume
        until("the first check", (tmp_path / "read-1").exists, TIMEOUT)

        lost = database.sql("create table later ()", "select pg_walfile_name(pg_switch_wal())")
        newest = database.sql("create table last ()", "select pg_walfile_name(pg_current_wal_lsn())")
        until("the upload", lambda: list(tmp_path.glob(f"shared/_wal/**/{newest}")), TIMEOUT)
        next(tmp_path.glob(f"shared/_wal/**/{lost}")).unlink()
        shell(agent, f"nomad-lite volume backup {name}")
        (tmp_path / "end-1").write_text("")

        until("the next check", (tmp_path / "read-2").exists, TIMEOUT)
        status = agent.api().get(f"/v1/volume/backup/{name}")
        (tmp_path / "end-2").write_text("")
        # A recorded problem would also have started a third backup, which clears it.
        assert (status["Problem"], status["RunningJobID"]) == ("", "") and has_backups(status, 2), status
