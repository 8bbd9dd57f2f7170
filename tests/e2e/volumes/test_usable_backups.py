"""What the status reports as a backup can be restored, and brings back the data that its user means."""

import os
import re
import shutil
import subprocess
import tempfile
import threading
import time
from contextlib import contextmanager
from pathlib import Path

import pytest
from backup_support import backup_agent, shell, static_volumes
from harness import BINARY, Cluster, until
from installed import ON_LOOPBACK, Machine
from postgres_support import IS_USABLE, PROGRAMS

pytestmark = pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")

STORE = 'volume {\n  name = "shared"\n}\n'
VOLUME = 'name = "files"\ntype = "host"\nplugin_id = "mkdir"\n'


def stored_backups(store):
    return sorted(one.parent.name for one in store.glob("_cluster/*/backups/*/manifest"))


def volume_path(machine):
    (volume,) = machine.get("/v1/volumes?type=host")
    return machine.get(f"/v1/volume/host/{volume['ID']}")["HostPath"]


def test_a_share_may_be_mounted_after_the_store_was_configured(tmp_path):
    store = tmp_path / "store"
    with Cluster() as cluster:
        machine = Machine(cluster, "only", f"{ON_LOOPBACK}client {{\n{static_volumes(shared=store)}}}\n").install()
        until("the node", machine.ready_nodes)
        machine.cli("operator", "store", "apply", "-", given=STORE)
        until("the backup of the state", lambda: machine.get("/v1/cluster/backup")["Backups"])
        store.rename(tmp_path / "mount point")
        store.mkdir()
        machine.cli("cluster", "backup")

        store.rename(tmp_path / "share")
        (tmp_path / "mount point").rename(store)
        assert "is not the store that this cluster has used" in machine.refused("cluster", "backup")


def test_a_new_cluster_writes_with_the_key_that_it_imports(tmp_path):
    """After a move, that key may be the only one that its owner has saved."""
    (tmp_path / "key").write_text(imported := "ab" * 32 + "\n")
    with Cluster() as cluster:
        machine = Machine(cluster, "second", f"{ON_LOOPBACK}client {{\n{static_volumes(shared=tmp_path / 'store')}}}\n").install()
        until("the node", machine.ready_nodes)
        machine.cli("operator", "store", "apply", "-", given=STORE)
        until("the backup of the state", lambda: machine.get("/v1/cluster/backup")["Backups"])
        machine.cli("operator", "store", "key", "-import", str(tmp_path / "key"))
        assert machine.cli("operator", "store", "key").stdout.startswith(imported)


def test_a_new_store_is_restored_with_the_recovery_key_alone(tmp_path):
    store = tmp_path / "store"
    with Cluster() as cluster:
        old = Machine(cluster, "old", f"{ON_LOOPBACK}client {{\n{static_volumes(shared=store)}}}\n").install()
        until("the node", old.ready_nodes)

        def replace_disk(name):
            store.rename(tmp_path / name)
            store.mkdir()
            return old.cli("operator", "store", "apply", "-", given=STORE).stdout

        def status():
            return old.get("/v1/cluster/backup")

        old.cli("operator", "store", "apply", "-", given=STORE)
        (tmp_path / "key").write_text(old.cli("cluster", "backup", "-key").stdout)
        assert until("the first backup", lambda: status()["Backups"]) == stored_backups(store)
        old.cli("cluster", "backup")
        # The same store needs no other backup.
        backups = status()["Backups"]
        old.cli("operator", "store", "apply", "-", given=STORE)
        assert until("the listing", lambda: status()["Backups"]) == backups == stored_backups(store)

        old.cli("cluster", "backup", "-schedule", "off")
        assert "the recovery key cannot restore" in replace_disk("first")
        assert "The store has no cluster backup" in old.cli("cluster", "backup", "-status").stdout
        assert not status()["Summary"] and not stored_backups(store)

        old.cli("cluster", "backup", "-schedule", "0 3 1 1 *")
        until("the second disk's backup", lambda: status()["Backups"])
        assert "within a minute" in replace_disk("second")
        first = until("the third disk's backup", lambda: status()["Backups"])
        assert first == stored_backups(store) and "only the state" in status()["Summary"]
        assert not old.get("/v1/jobs")

        old.cli("volume", "create", "-", given=VOLUME)
        Path(volume_path(old), "orders").write_text("monday")
        old.run(BINARY, "volume", "backup", "files")
        until("a backup that knows the volume", lambda: status()["Backups"] != first)
        old.kill()
        new, restore = Machine(cluster, "new"), ("install", "-restore", str(store), "-key", str(tmp_path / "key"))
        new.install(*restore).run(BINARY, *restore)
        assert Path(volume_path(new), "orders").read_text() == "monday"


def create_database(path):
    shutil.rmtree(path / "pg", ignore_errors=True)
    path.chmod(0o777)
    subprocess.run([f"{PROGRAMS}/initdb", "--no-sync", "--wal-segsize=1", "-D", path / "pg"], user="nobody", cwd="/", check=True, capture_output=True)
    return (path / "pg/global/pg_control").read_bytes()[:8]


def test_a_restore_asks_which_database_is_meant_after_the_volume_was_emptied():
    # initdb does not run as root, and cannot reach pytest's directories.
    with Cluster() as cluster, tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)
        agent = backup_agent(cluster, shared=folder / "store", db=folder / "db")
        identifiers = []
        for _ in range(2):
            identifiers.append(create_database(folder / "db"))
            shell(agent, "nomad-lite volume backup db")

        def identifier():
            return (folder / "db/pg/global/pg_control").read_bytes()[:8]

        said = shell(agent, "nomad-lite volume restore -replace db", fails=True)
        old, _ = re.findall(r"^ +(nomad-lite volume restore .*)$", said, re.M)
        assert "created anew" in said and identifier() == identifiers[1], said
        said = shell(agent, "nomad-lite volume restore -create -from db copy")
        assert "created anew" in said, said
        copy = next(one for one in agent.api().get("/v1/volumes?type=host") if one["Name"] == "copy")
        assert Path(agent.api().get(f"/v1/volume/host/{copy['ID']}")["HostPath"], "pg/global/pg_control").read_bytes()[:8] == identifiers[1]
        shell(agent, old)
        assert identifier() == identifiers[0]
        # The user has chosen now.
        shell(agent, "nomad-lite volume backup db; nomad-lite volume restore -replace db")


@contextmanager
def changing(path):
    """Keeps writing to a file from outside any allocation, which spoils every copy."""
    done = threading.Event()

    def write():
        # A copy is consistent if a busy machine holds up the writer meanwhile.
        os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), -20)
        # Truncating the file would wait for the disk, and on a busy one a whole copy fits into that wait.
        with open(path, "wb", buffering=0) as file:
            while not done.wait(0.001):
                os.pwrite(file.fileno(), str(time.time_ns()).encode(), 0)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        done.set()
        writer.join()


def test_failed_backups_expire_each_other_but_not_the_last_dump(tmp_path):
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "store", db=tmp_path / "db")
        (tmp_path / "db/pg/global").mkdir(parents=True)
        for name in ("pg/global/pg_control", "pg/postmaster.pid", "dump.sql"):
            (tmp_path / "db" / name).write_text("select 1;")
        for number in range(200):
            (tmp_path / f"db/pg/{number}").write_bytes(os.urandom(1 << 16))

        def back_up(fails):
            shell(agent, "nomad-lite volume backup -keep 1 db", fails=fails)
            return [one["ID"] for one in agent.api().get("/v1/volume/backup/db")["Backups"]]

        with changing(tmp_path / "db/pg/rows"):
            (dumped,) = back_up(fails=False)
            assert "inconsistent" not in agent.cli("doctor", check=False).stdout
            (tmp_path / "db/dump.sql").unlink()
            for _ in range(2):
                kept = back_up(fails=True)
                assert len(kept) == 2 and kept[0] == dumped
        assert f"-backup {dumped}" in shell(agent, "nomad-lite volume restore -replace db", fails=True)


def test_doctor_names_a_volume_whose_backup_is_inconsistent(tmp_path):
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "store", ledger=tmp_path / "ledger")
        for number in range(200):
            (tmp_path / f"ledger/{number}").write_bytes(os.urandom(1 << 16))

        def after_backup(fails=False):
            shell(agent, "nomad-lite volume backup ledger", fails=fails)
            return " ".join(agent.cli("doctor", check=False).stdout.split())

        assert "inconsistent" not in after_backup()
        with changing(tmp_path / "ledger/rows"):
            said = after_backup(fails=True)
        assert re.search(r'"ledger" is inconsistent and has no dump.*-before.*last consistent backup was made \S+ ago', said), said
        assert agent.api().get("/v1/overview")["Problems"]
        assert "inconsistent" not in after_backup()
