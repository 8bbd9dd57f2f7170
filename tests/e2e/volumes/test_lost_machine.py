"""After a machine is lost, everything that a status called restorable comes back from the store, or is named with the command that restores it."""

import itertools
import json
import os
import random
import re
import shutil
import time
from pathlib import Path

import pytest
from backup_support import TIMEOUT, static_volumes
from deploy_support import write
from harness import BINARY, Cluster, stop_leftovers, until
from installed import ON_LOOPBACK, Machine
from postgres_support import IS_USABLE, Database
from private_network import long_test

pytestmark = pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")

STORE = 'volume {\n  name = "shared"\n}\n'
SETTINGS = ON_LOOPBACK + "client {\n  cpu_total_compute = 8000\n%s}\n"
# Only the tests make complete backups.
RARELY = "0 3 1 1 *"


class Installation:
    """One machine with its store, and what its volumes hold. Each public method is a step of its history."""

    def __init__(self, cluster, folder, rng):
        self.cluster, self.folder, self.rng, self.store = cluster, folder, rng, folder / "store"
        self.numbers, self.files, self.databases, self.sites = itertools.count(1), {}, {}, []
        self.machine = self._install("old")
        (folder / "key").write_text(self.machine.cli("cluster", "backup", "-key").stdout)
        self.machine.cli("cluster", "backup", "-schedule", RARELY, "-keep", "1")
        self._wait_for_a_cluster_backup()

    def _install(self, name):
        machine = Machine(self.cluster, name, SETTINGS % static_volumes(shared=self.store)).install()
        until("the node", machine.ready_nodes)
        machine.cli("operator", "store", "apply", "-", given=STORE)
        return machine

    def _wait_for_a_cluster_backup(self):
        until("a cluster backup", lambda: self.machine.get("/v1/cluster/backup")["Backups"] and list(self.store.glob("_cluster/*/backups/*/manifest")))

    def _path(self, name):
        found = [one for one in self.machine.get("/v1/volumes?type=host") if one["Name"] == name and one["State"] == "ready"]
        return found and Path(self.machine.get(f"/v1/volume/host/{found[0]['ID']}")["HostPath"])

    def _status(self, name):
        return self.machine.get(f"/v1/volume/backup/{name}")

    def _is_called_restorable(self, name):
        status = self._status(name)
        return status["RestorableTime"] > 0 and not status["Problem"]

    def _repository(self, name):
        return self.store / "_backups/default/host" / name

    def _start(self, machine, database):
        """The job is not one of `deploy`, which would cause a complete backup."""
        machine.cli("job", "run", "-detach", "-", given=database.job.replace("database_of", "owner"))
        database.wait_ready()
        machine.cli("volume", "backup", "-schedule", RARELY, "-database", "postgres", database.volume)

    def _wait_until_archived(self, name):
        since = time.time_ns()
        until(f"the WAL of {name}", lambda: (status := self._status(name))["RestorableTime"] > since and not status["RunningJobID"], TIMEOUT)

    def _write_and_back_up(self, name):
        self.files[name][f"file{next(self.numbers)}"] = self.rng.randbytes(200_000)
        for file, data in self.files[name].items():
            if not (path := self._path(name) / file).exists():
                path.write_bytes(data)
        return self.machine.run(BINARY, "volume", "backup", name)

    def add_volume(self):
        name = f"files{next(self.numbers)}"
        self.machine.cli("volume", "create", "-", given=f'name = "{name}"\ntype = "host"\nplugin_id = "mkdir"\n')
        self.files[name] = {}
        self._write_and_back_up(name)
        return name

    def add_database(self):
        database = Database(f"app{next(self.numbers)}")
        self._start(self.machine, database)
        self.databases[database.volume] = database
        database.sql("create table orders as select generate_series(1, 100)")
        self._wait_until_archived(database.volume)
        return database

    def add_site(self):
        name = f"site{next(self.numbers)}"
        self.machine.run("sh", "-c", f"cd {write(self.folder / name, {'index.html': name})} && {BINARY} deploy -detach")
        self.sites.append(name)

    def back_up_cluster(self):
        self.machine.run(BINARY, "cluster", "backup")

    def change_store(self):
        """The new disk is applied while it is empty. The old one's backups are perhaps copied afterwards, without its live images."""
        old = self.store.rename(self.folder / f"disk{next(self.numbers)}")
        self.store.mkdir()
        self.machine.cli("operator", "store", "apply", "-", given=STORE)
        self._wait_for_a_cluster_backup()
        for name in self.databases:
            until("a base backup in the new store", lambda name=name: list(self._repository(name).glob("snapshots/*")), TIMEOUT)
        if self.rng.random() < 0.5:
            self.copy_cluster_backups(old)
        return old

    def copy_cluster_backups(self, disk):
        shutil.copytree(disk / "_cluster", self.store / "_cluster", dirs_exist_ok=True)

    def lose_a_file(self):
        """A backup that succeeds after the loss must not depend on that file."""
        name = self.rng.choice([one for one in self.files if self._repository(one).exists()] or [None]) or self.add_volume()
        packs = sorted(self._repository(name).glob("data/*/*"), key=lambda pack: pack.stat().st_size)
        self.rng.choice([packs[-1], packs[-1], self.rng.choice(packs)]).unlink()
        return self._write_and_back_up(name)

    def let_another_cluster_write(self):
        """It has another key, and a database with the same name."""
        own = self.rng.choice(list(self.databases.values()) or [None]) or self.add_database()
        archives = self.store / "_wal/default/host" / own.volume / "archives"
        before = set(os.listdir(archives))
        other = self._install(f"staging{next(self.numbers)}")
        self._start(other, Database(own.id.removesuffix("-postgres")))
        (foreign,) = until("the other cluster's archive", lambda: {one for one in os.listdir(archives) if one.isalnum()} - before, TIMEOUT)
        other.kill()
        stop_leftovers(str(other.root))
        return foreign

    def lose_the_machine(self):
        """Restores a new machine, checks it against the old one's statuses, and returns the output of the restore."""
        for name in self.databases:
            self._wait_until_archived(name)
        for name in self.files:
            until(f"the status of {name} to agree with the store", lambda name=name: self._repository(name).exists() or not self._is_called_restorable(name))
        restorable = [name for name in [*self.files, *self.databases] if self._is_called_restorable(name)]
        self.machine.kill()
        stop_leftovers(str(self.machine.root))

        restore = ("install", "-restore", str(self.store), "-key", str(self.folder / "key"))
        self.machine = Machine(self.cluster, "new", SETTINGS % "")
        # The restore fails for a volume whose backups are in an earlier store, unless the saved state knows that.
        is_whole = all(self._repository(name).exists() for name in self.files)
        said = self.machine.install(*restore).run(BINARY, *restore, code=0 if is_whole else None)
        for name in restorable:
            if not self._path(name):
                command = re.search(rf"^ +{name}: run `nomad-lite (.*)`$", said, re.M)
                assert command, f"{name} was neither restored nor named:\n{said}"
                self.machine.run("sh", "-c", f"{BINARY} {command[1]}")
            if database := self.databases.get(name):
                if not self.machine.get(f"/v1/job/{database.id}"):
                    self._start(self.machine, database)
                database.wait_ready()
                assert database.sql("select count(*) from orders") == "100"
            else:
                assert {one.name: one.read_bytes() for one in self._path(name).iterdir()} == self.files[name]
        self._check_images(said)
        return said

    def _layers(self, digest):
        manifest = json.loads(self.machine.get(f"/v1/image/manifest/{digest}")["Manifest"])
        if "manifests" in manifest:
            return [layer for one in manifest["manifests"] for layer in self._layers(one["digest"])]
        return [one["digest"] for one in [manifest["config"], *manifest["layers"]]]

    def _check_images(self, said):
        for image in (one for one in self.machine.get("/v1/images") if one["InUse"]):
            digests = self._layers(image["Digest"])
            is_back = all(self.machine.get(f"/v1/image/layer/{one}") for one in digests)
            is_in_store = all(list(self.store.glob(f"_cluster/*/layers/default/{one}")) for one in digests)
            is_named = any(name in said for name in [image["Digest"], *image["Tags"]])
            assert is_back or (is_named and not is_in_store), f"{image} was not restored:\n{said}"


@pytest.fixture
def installation(tmp_path):
    with Cluster() as cluster:
        yield Installation(cluster, tmp_path, random.Random(1))


@long_test
@pytest.mark.parametrize("seed", os.environ.get("NL_SEED", str(random.randrange(1 << 32))).split())
def test_any_history(seed, tmp_path):
    """NL_SEED repeats runs."""
    with Cluster() as cluster:
        it = Installation(cluster, tmp_path, rng := random.Random(int(seed)))
        steps = [it.add_volume, it.add_database, it.add_site, it.back_up_cluster, it.change_store, it.lose_a_file, it.let_another_cluster_write]
        for step in rng.choices(steps, [2, 1, 3, 3, 2, 2, 1], k=5):
            print(step.__name__)
            step()
        it.lose_the_machine()


def test_a_new_store_gets_the_old_images_and_loses_a_file(installation):
    it = installation
    it.add_site()
    left_behind = it.add_volume()
    it.back_up_cluster()
    it.add_site()
    it.copy_cluster_backups(it.change_store())
    until("the status", lambda: "the current store lacks the last backup" in it.machine.cli("volume", "status", left_behind).stdout)

    backups = it.machine.get("/v1/cluster/backup")["Backups"]
    it.add_volume()
    assert "the store has lost data" in it.lose_a_file()
    until("a backup that knows the volume", lambda: it.machine.get("/v1/cluster/backup")["Backups"][-1] > backups[-1])
    it.machine.cli("cluster", "backup", "-schedule", "off")
    unknown = it.add_volume()

    said = it.lose_the_machine()
    assert f"{unknown}: run `nomad-lite volume restore -create" in said, said
    assert [f"The image {site}" in said for site in it.sites] == [False, True], said


def test_a_file_that_returns_to_the_store_is_used_again(installation):
    it = installation
    name = it.add_volume()
    first, files = it._status(name)["LastBackupID"], dict(it.files[name])
    pack = max(it._repository(name).glob("data/*/*"), key=lambda pack: pack.stat().st_size)
    absent = pack.rename(it.folder / "pack")
    for file in files:
        it.files[name].pop(file)
        (it._path(name) / file).unlink()
    assert "the store has lost data" in it._write_and_back_up(name)
    absent.rename(pack)
    it.machine.cli("volume", "restore", "-create", "-from", name, "-backup", first, "copy")
    assert {file: (it._path("copy") / file).read_bytes() for file in files} == files


def test_a_status_offers_nothing_while_the_store_is_absent(installation):
    it = installation
    backups = it.machine.get("/v1/cluster/backup")["Backups"]
    name = it.add_volume()
    # Unlike a mount, a directory can be taken away while the cluster's backup writes to it.
    until("a backup that knows the volume", lambda: it.machine.get("/v1/cluster/backup")["Backups"][-1] > backups[-1])
    disk = it.store.rename(it.folder / "disk")
    it.store.mkdir()
    for words in (("volume", "status", name), ("cluster", "backup", "-status")):
        said = until("the status", lambda words=words: "the store is absent" in (text := it.machine.cli(*words, check=False).stdout) and text)
        assert "Backup ID" not in said and not re.search(r"\dT\d{6}Z", said), said
    assert "Mount the store" in it.machine.refused("cluster", "backup", "-status")

    it.store.rmdir()
    disk.rename(it.store)
    until("the backups", lambda: it.machine.get(f"/v1/volume/backup/{name}")["RestorableTime"] and it.machine.get("/v1/cluster/backup")["Backups"])
    # Applying the same store again hides nothing.
    it.machine.cli("operator", "store", "apply", "-", given=STORE)
    assert "Backup ID" in it.machine.cli("volume", "status", name).stdout


def test_another_clusters_archive_is_skipped_but_a_damaged_one_is_not(installation):
    it = installation
    database = it.add_database()
    wal = it.store / "_wal/default/host" / database.volume
    (own,) = (wal / "archives").iterdir()
    foreign = it.let_another_cluster_write()
    it.machine.cli("job", "stop", "-detach", database.id)
    until("the tasks to end", lambda: all(one["ClientStatus"] != "running" for one in it.machine.get("/v1/allocations")), TIMEOUT)

    def restore_a_copy(code):
        return it.machine.run(BINARY, "volume", "restore", "-create", "-from", database.volume, f"copy{next(it.numbers)}", code=code)

    for damaged, error in ((own, "cannot read the WAL archives"), (max(wal.glob(f"{own.name}/*/*")), "is damaged")):
        intact = damaged.read_bytes()
        damaged.write_bytes(intact[:-1])
        assert error in restore_a_copy(code=1)
        damaged.write_bytes(intact)
    last = it.machine.run(BINARY, "volume", "restore", "-replace", database.volume).splitlines()[-1]
    assert foreign in last and "operator store key -import" in last and re.search(r"It has reached 20\d\d-", last), last
    it.machine.cli("job", "start", "-detach", database.id)
    database.wait_ready()
    assert database.sql("select count(*) from orders") == "100"
