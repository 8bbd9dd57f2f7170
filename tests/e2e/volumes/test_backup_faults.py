"""Mixes backups with faults of a real S3 store and of the disk.

After each step, either a restore returns the data of the last backup that succeeded, or a condition says why not. Once the fault is gone,
the condition ends. NL_BACKUP_SEEDS selects the seeds, as in "7 8 9", and NL_BACKUP_FAULTS the faults to choose from.
"""

import contextlib
import json
import os
import random
import shutil
import subprocess
from datetime import UTC, datetime

import pytest
from bucket_support import APPEND_ONLY, open_site, tree
from harness import BINARY, DEADLINE, until
from restic_repository import seal
from s3_server import S3Server
from volumes.test_usable_backups import changing

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("restic"), reason="needs root and restic")

FIRST_LONG_SEED = 20 * int(os.environ.get("NL_SEED", "1"))
SEEDS = os.environ.get("NL_BACKUP_SEEDS", "").split() or (range(FIRST_LONG_SEED, FIRST_LONG_SEED + 20) if "NL_LONG" in os.environ else [1])
STEPS = 3


class Trial:
    """Each of the methods in FAULTS injects a fault, yields while it lasts, and then removes it."""

    def __init__(self, site, seed):
        self.site, self.random, self.promised, self.copies = site, random.Random(seed), None, 0
        (site.files / "old").write_bytes(self.random.randbytes(50_000))
        assert self.back_up()

    def back_up(self, *flags):
        """Changes the volume, backs it up as its schedule would, and returns whether that succeeded."""
        (self.site.files / "new").write_bytes(self.random.randbytes(200_000))
        done = subprocess.run([BINARY, "volume", "backup", *flags, "files"], env=self.site.machine.environment, capture_output=True, text=True,
                              timeout=10 * DEADLINE, check=False)
        print(done.stdout, done.stderr)
        # restic does not prune while it keeps a backup that has lost data.
        is_stored = done.returncode == 0 or "the backup succeeded, but older backups could not be removed" in done.stderr
        self.promised = tree(self.site.files) if is_stored else self.promised
        return is_stored

    def newest_file(self, directory):
        """Makes a backup, and returns the largest file that it has added there."""
        before = self.site.listed(directory)
        assert self.back_up()
        added = {name: size for name, size in self.site.listed(directory).items() if name not in before}
        return max(added, key=added.get)

    def conditions(self):
        return self.site.problems("backup", "volume")

    def let_time_pass(self):
        """Brings forward the verification and the listing of the store, which would otherwise take up to a week."""
        self.site.nomad("operator", "store", "verify", "-now", code=None)

    def check(self, is_broken):
        """Waiting for a condition only if the fault is known to deserve one keeps the other steps fast."""
        self.let_time_pass()
        if is_broken:
            with contextlib.suppress(AssertionError):
                until("a condition", self.conditions)
        else:
            until("the verification", lambda: not any(one["Pending"] for one in self.verification()) or self.conditions())
        if conditions := self.conditions():
            assert is_broken and all(one["Verdict"]["Reason"] and one["Verdict"]["Help"] for one in conditions), conditions
            self.site.nomad("cluster", "backup", "-status", code=1)
            return
        assert self.promised is not None, "the backups are inconsistent, and no condition says so"
        self.copies += 1
        self.site.nomad("volume", "restore", "-create", "-from", "files", f"copy{self.copies}")
        assert tree(self.site.path_of(f"copy{self.copies}")) == self.promised
        self.site.nomad("cluster", "backup", "-status")

    def verification(self):
        return (self.site.machine.get("/v1/operator/store/verification") or {"Volumes": []})["Volumes"]

    def step(self, fault):
        print(f"--- {fault.__name__}")
        with contextlib.contextmanager(fault)(self) as is_broken:
            self.check(is_broken)
        # Without this, the end of a condition takes up to 15 seconds, or five minutes for a backup that has returned.
        if fault is Trial.lost_snapshot or self.random.random() < 0.8:
            self.let_time_pass()
        until("the conditions to end", lambda: not self.site.problems(), 2 * DEADLINE)
        if is_broken:
            self.check(False)

    def errors(self):
        with self.site.injecting("busy", self.random.choice(["", "^PUT", "^GET", "^HEAD"]), self.random.randint(1, 4)):
            assert self.back_up()
        yield False

    def lost_response(self):
        with self.site.injecting("lose", self.random.choice(["^PUT .*/data/", "^PUT .*/index/", "^PUT .*/snapshots/", "^PUT .*/locks/", "^DELETE"]), 1):
            assert self.back_up()
        yield False

    def revoked_key(self):
        with self.site.injecting("deny"):
            yield True

    def read_only_key(self):
        with self.site.injecting("deny", "^(PUT|POST|DELETE)"):
            assert not self.back_up()
            yield False
        assert self.back_up()

    def write_only_key(self):
        with self.site.injecting("deny", "^GET .*/data/"):
            yield True

    def append_only_key(self):
        with self.site.injecting(*APPEND_ONLY):
            assert self.back_up("-keep", "1")
            yield False

    def lose(self, name):
        content = self.site.stored("GET", name)
        self.site.stored("DELETE", name)
        yield True
        if self.random.random() < 0.5:
            self.site.stored("PUT", name, content)
        else:
            assert self.back_up()

    def lost_pack(self):
        yield from self.lose(self.newest_file("data"))

    def lost_index(self):
        yield from self.lose(self.newest_file("index"))

    def lost_snapshot(self):
        yield from self.lose(self.newest_file("snapshots"))

    def failed_repair(self):
        """A reader's lock keeps the next backup from repairing the index."""
        self.site.stored("DELETE", self.newest_file("data"))
        reader = {"time": datetime.now(UTC).isoformat(), "exclusive": False, "hostname": "laptop", "pid": 1}
        lock = self.site.add("locks", seal(self.site.master_key, json.dumps(reader).encode()))
        assert not self.back_up()
        yield True
        self.site.stored("DELETE", lock)
        assert self.back_up()

    def damaged_pack(self):
        name = self.newest_file("data")
        content = self.site.stored("GET", name)
        self.site.stored("PUT", name, content[:1000] + bytes([content[1000] ^ 1]) + content[1001:])
        yield True
        assert name in json.dumps(self.conditions())
        if self.random.random() < 0.5:
            self.site.stored("PUT", name, content)
        else:
            assert not self.back_up()
            self.site.stored("DELETE", name)
            assert self.back_up()

    def full_disk(self):
        """A volume that is being written has no room for a consistent copy."""
        copies = self.site.machine.root / "var/lib/nomad-lite/client/backups/copies"
        subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", "size=64k", "none", copies], check=True)
        with changing(self.site.files / "log"):
            # A backup is consistent if a busy machine holds up the writer meanwhile.
            until("a failed backup", lambda: not self.back_up("-keep", "2"), 5 * DEADLINE)
        self.promised = None
        yield True
        subprocess.run(["umount", copies], check=True)
        assert self.back_up()


FAULTS = ["errors", "lost_response", "revoked_key", "read_only_key", "write_only_key", "append_only_key", "lost_pack", "lost_index", "lost_snapshot",
          "failed_repair", "damaged_pack", "full_disk"]


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with S3Server(str(tmp_path_factory.mktemp("store"))) as server:
        yield server


@pytest.mark.parametrize("seed", [int(seed) for seed in SEEDS])
def test_a_backup_is_restored_or_a_condition_says_why_not(s3, seed):
    names = os.environ.get("NL_BACKUP_FAULTS", "").split() or FAULTS
    with open_site(s3) as site:
        trial = Trial(site, seed)
        # Consecutive seeds begin with each fault in turn.
        for name in [names[seed % len(names)], *trial.random.choices(names, k=STEPS - 1)]:
            trial.step(getattr(Trial, name))
