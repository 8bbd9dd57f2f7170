"""A restore says when transactions are missing, keeps their only copy, and never goes far back unasked."""

import json
import os
import re
import shutil
import subprocess
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from backup_support import TIMEOUT
from compose_database import LAYOUTS, ROLES, SETTINGS, VOLUME, DatabaseMachine, Shop
from harness import BINARY, until
from postgres_support import IS_USABLE, PROGRAMS
from private_network import long_test

pytestmark = pytest.mark.skipif(not (IS_USABLE and shutil.which("dockerd")), reason="needs root, restic, Docker and PostgreSQL")

PROJECT = (LAYOUTS["root"], ROLES["literal"], SETTINGS["arguments"])
ORDER, COUNT = "insert into orders default values", "select count(*) from orders"


def stopped_files(machine):
    machine.nomad("job", "stop", "-detach", "shop")
    machine.wait_stopped()
    (version,) = machine.disk.glob("*/host_volumes/*/PG_VERSION")
    return version.parent


def test_a_damaged_database_is_restored_with_the_wal_that_a_full_store_refuses():
    with Shop(*PROJECT) as shop:
        machine = DatabaseMachine(shop).install_server().deploy().archive()
        with shop.full_store():
            moment = machine.sql(ORDER, "select pg_switch_wal()", ORDER, "select now()").splitlines()[-1]
            machine.sql("drop table orders")
            files = stopped_files(machine)
            (files / "global/pg_control").unlink()
            said = machine.restore_in_place("-time", moment)
            assert machine.sql(COUNT) == "2" and "The restore uses that WAL" in said, said
            # The store has never seen this timeline.
            moment = machine.sql(ORDER, "select now()")
            machine.sql(ORDER)
            machine.restore_in_place("-time", moment)
            assert machine.sql(COUNT) == "3"
            assert "of WAL that the store lacks" in machine.nomad("doctor", code=None)
        until("the upload", lambda: not (files / "pgsql_tmp.before-restore").exists(), TIMEOUT)
        machine.nomad("volume", "backup", "-verify", VOLUME)


@long_test
def test_a_database_that_lost_its_wal_after_a_clean_stop_is_restored_to_a_later_time():
    with Shop(*PROJECT) as shop:
        machine = DatabaseMachine(shop).install_server().deploy().archive()
        machine.sql(ORDER)
        shutil.rmtree(stopped_files(machine) / "pg_wal")
        said = machine.restore_in_place("-time", datetime.now().astimezone().isoformat())
        assert machine.sql(COUNT) == "1" and "missing" not in said, said


@long_test
def test_a_database_is_restored_after_pg_resetwal():
    with Shop(*PROJECT) as shop:
        machine = DatabaseMachine(shop).install_server().deploy().archive()
        machine.sql(ORDER)
        files = stopped_files(machine)
        # This is the same directory, by a path that its owner can reach.
        directory = os.open(files, os.O_RDONLY)
        subprocess.run([Path(PROGRAMS, "pg_resetwal"), "-f", f"/proc/self/fd/{directory}"], user=files.stat().st_uid, pass_fds=[directory], check=True)
        os.close(directory)
        machine.restore_in_place()
        assert machine.sql(COUNT) == "1"


@long_test
def test_a_time_that_the_archive_may_lack_is_refused_but_a_damaged_or_lost_database_comes_back():
    with Shop(*PROJECT) as shop:
        machine = DatabaseMachine(shop).install_server().deploy()
        machine.sql(ORDER)
        machine.archive().wait_archived()
        with shop.full_store():
            moment = machine.sql(ORDER, "select now()")
            assert "may be missing" in machine.nomad("volume", "restore", "-create", "-from", VOLUME, "-time", moment, "copy", code=1)
            files = stopped_files(machine)
            shutil.rmtree(files / "pg_wal")
            assert "may be missing" in machine.nomad("volume", "restore", "-replace", "-time", moment, VOLUME, code=1)
            said = machine.restore_in_place()
            assert machine.sql(COUNT) == "1" and "may be missing" in said and "are kept" in said, said
            machine.run("find", stopped_files(machine), "-mindepth", "1", "-delete")
            machine.restore_in_place()
            assert machine.sql(COUNT) == "1"


@long_test
def test_the_command_for_a_new_database_warns_of_missing_transactions_too():
    with Shop(*PROJECT) as shop:
        machine = DatabaseMachine(shop).install_server().deploy().archive()
        first = machine.status()["LastBackupID"]
        machine.run("find", stopped_files(machine), "-mindepth", "1", "-delete")
        machine.nomad("job", "start", "-detach", "shop")
        machine.wait_database()
        until("a backup of the new database", lambda: (now := machine.status())["LastBackupID"] != first and not now["RunningJobID"], TIMEOUT)
        machine.sql("create table orders (id serial)")
        machine.wait_archived()
        with shop.full_store():
            machine.sql(ORDER)
            shutil.rmtree(stopped_files(machine) / "pg_wal")
            said = machine.nomad("volume", "restore", "-replace", VOLUME, code=1)
            _, new = re.findall(r"^ +nomad-lite (volume restore .*)$", said, re.M)
            assert "may be missing" in machine.run("sh", "-c", f"{BINARY} {new}")


@long_test
def test_transactions_after_a_gap_are_given_up_only_with_force_and_their_files_stay():
    with Shop(*PROJECT) as shop:
        machine = DatabaseMachine(shop).install_server().deploy().archive()
        with shop.full_store():
            machine.sql("alter system set max_slot_wal_keep_size = 0", "select pg_reload_conf()", *[ORDER, "select pg_switch_wal()", "checkpoint"] * 4)
            said = machine.restore_in_place(code=1)
            assert "later ones are missing" in said and machine.sql(COUNT) == "4", said
            kept = re.search(r"rm -r '(.*)'", machine.restore_in_place("-force"))[1]
            assert Path(kept, "pg_wal").exists() and machine.sql(COUNT) == "0"


@long_test
def test_a_database_that_a_migration_in_its_group_waits_for_is_checked():
    with Shop(*PROJECT) as shop:
        compose = json.loads((shop.project / "compose.yaml").read_text())
        compose["services"]["migrate"] = {"image": "postgres:17", "command": "true", "depends_on": ["db"]}
        compose["services"]["web"] = {"image": "postgres:17", "command": "sleep 100000", "stop_signal": "SIGKILL",
                                      "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
        (shop.project / "compose.yaml").write_text(json.dumps(compose))
        machine = DatabaseMachine(shop).install_server().deploy().archive()
        assert any(task["Name"] == "db" and task["Lifecycle"]["Sidecar"] for task in machine.get("/v1/job/shop")["TaskGroups"][0]["Tasks"])
        assert "logged in to the restored database" in machine.restore_in_place()


@long_test
@pytest.mark.parametrize(("hours", "choice"), [(47, None), (49, 0), (1, 1)], ids=["skipped", "too old", "named"])
def test_install_restore_skips_a_failed_backup_or_offers_both(hours, choice, tmp_path):
    with Shop(*PROJECT) as shop:
        old = DatabaseMachine(shop).install_server().deploy()
        (shop.project / "key").write_text(old.cli("cluster", "backup", "-key").stdout)
        old.sql(ORDER)
        old.nomad("cluster", "backup")
        (tmp_path / "key").write_text(old.cli("operator", "store", "key").stdout)

        def restic(*words):
            repository = shop.store / "_backups/default/host" / VOLUME
            return subprocess.check_output(["restic", "--no-cache", "-p", tmp_path / "key", "-r", repository, *words])

        restic("tag", f"--add=end-time={int((datetime.now() - timedelta(hours=hours)).timestamp())}000000000")
        with old.spoiled_copies():
            old.nomad("cluster", "backup", code=1)
        # Earlier releases did not record what a backup holds.
        restic("tag", "--remove=live-postgres" if choice is None else "--remove=absent")
        named = ["-backup", old.get("/v1/cluster/backup")["Backups"][-1]] if choice == 1 else []
        old.halt()
        words = ("install", "-restore", str(shop.store), "-key", "key", *named)
        new = DatabaseMachine(shop).install(*words)
        said = new.nomad(*words, code=int(choice is not None))
        assert ("which was reported as failed" in said) == (choice is None), said
        if choice is not None:
            commands = re.findall(r"^ +nomad-lite (volume restore .*)$", said, re.M)
            assert len(set(commands)) == 2 and not new.container(), said
            new.run("sh", "-c", f"{BINARY} {commands[choice]}")
            assert "The cluster is restored" in new.nomad(*words)
        new.wait_database()
        assert (new.sql(COUNT) == "1") == (choice != 1)
