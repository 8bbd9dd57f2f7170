"""The store's test, keys that may not delete, retries, the limit on verification, and restores of single files, on a real S3 server."""

import os
import re
import shutil
import sqlite3
import stat
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from bucket_support import APPEND_ONLY, open_site, tree
from harness import BINARY, DEADLINE, until
from manual_pages import blocks, page_path
from private_network import long_test
from s3_server import KEY, SECRET, S3Server
from volumes.test_usable_backups import changing

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("restic"), reason="needs root and restic")

APPLY = ("operator", "store", "apply")
MIB = 1 << 20


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with S3Server(str(tmp_path_factory.mktemp("store"))) as server:
        yield server


@pytest.fixture
def site(s3):
    with open_site(s3) as opened:
        (opened.files / "orders").write_text("monday")
        yield opened


def test_settings_are_tested_before_they_are_saved(site):
    machine, other = site.machine, site.settings(prefix="other")

    def prefix():
        return machine.get("/v1/operator/store")["Prefix"]

    for pattern, named in (("", "write an object"), ("^POST", "multipart upload"), ("^DELETE", "not even a lock")):
        with site.injecting("deny", pattern):
            assert named in machine.refused(*APPLY, "-", given=other) and prefix() == site.prefix
    with site.injecting("lack", "^POST"):
        assert "does not implement multipart" in machine.cli(*APPLY, "-", given=site.settings()).stdout
    assert 'no node with the host volume "shard"' in machine.refused(*APPLY, "-", given='volume { name = "shard" }')

    site.proxy.seconds_ahead = 1200
    with site.injecting("deny"):
        assert re.search(r"clock is (19|20)m\S* behind", machine.refused(*APPLY, "-", given=other))
        assert "does not work" in machine.cli(*APPLY, "-force", "-", given=other).stderr and prefix() == "other"
    assert "clock is" in machine.cli(*APPLY, "-", given=site.settings(prefix="/team//a/")).stderr and prefix() == "team/a"
    assert "store-clock" in machine.cli("doctor", check=False).stdout

    machine.cli(*APPLY, "-", given="nodes {}")
    with site.injecting("deny"):
        assert "does not work" in machine.refused(*APPLY, "-", given=other) and prefix() == "other"


def test_a_key_that_may_not_delete_works_and_another_one_expires_its_backups(site):
    with site.injecting(*APPEND_ONLY):
        assert "will not expire" in site.machine.cli(*APPLY, "-", given=site.settings()).stdout
        site.nomad("volume", "backup", "files")
        # Without room for a copy, the backup is labeled afterwards, which must not delete either.
        copies = site.machine.root / "var/lib/nomad-lite/client/backups/copies"
        subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", "size=4k", "none", copies], check=True)
        assert "do not expire" in site.nomad("volume", "backup", "-keep", "1", "files")
        site.nomad("cluster", "backup", "-schedule", "*/5 * * * * * *", "-keep", "1")
        until("a backup that should expire another", lambda: "do not expire" in site.machine.get("/v1/cluster/backup")["Summary"], 60)
        site.nomad("cluster", "backup", "-schedule", "off")
        site.nomad("cluster", "backup")
        site.nomad("cluster", "backup", "-status")
        assert not site.problems()

    (expire,) = [text for _, text in blocks(page_path("store.md").read_text()) if "restic forget" in text]
    variables = {"RESTIC_REPOSITORY": f"s3:{site.s3.address}/tests/{site.prefix}/_backups/default/host/files", "RESTIC_PASSWORD": site.password,
                 "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "RESTIC_CACHE_DIR": str(site.machine.root / "cache")}
    # All backups are from today, so only the second run removes any.
    for command in (expire, expire.replace("--keep-within 14d", "--keep-last 1")):
        subprocess.run(["sh", "-ec", command], env=os.environ | variables, check=True, capture_output=True)
    assert re.findall(r"only +(\w+)", site.nomad("volume", "backup", "-list", "files")) == ["consistent"]


@pytest.mark.parametrize("seconds", [0, pytest.param(60, marks=long_test)])
def test_a_backup_outlasts_an_outage_and_says_why_it_waits(site, seconds):
    for words in (("volume", "backup", "files"), ("volume", "restore", "-replace", "files")):
        with site.injecting("busy"):
            command = subprocess.Popen([BINARY, *words], env=site.machine.environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            assert re.match("Waiting for the store.*503", command.stderr.readline())
            assert "Error (store)" in site.machine.cli("doctor", check=False).stdout
            with pytest.raises(subprocess.TimeoutExpired):
                command.wait(seconds)
        assert "Waiting" not in command.communicate()[0] and command.returncode == 0
        if not seconds:
            break


@long_test
def test_a_backup_gives_up_when_it_says_that_it_will(site):
    """Only restic 0.17 and later would go on for 15 minutes."""
    site.nomad("volume", "backup", "files")
    with site.injecting("busy"):
        done = subprocess.run([BINARY, "volume", "backup", "files"], env=site.machine.environment, capture_output=True, text=True, timeout=420, check=False)
    assert done.returncode == 1 and "up to 3m" in done.stderr, done.stderr


def test_verification_keeps_to_its_limit_and_can_be_turned_off(site):
    for name in "abc":
        (site.files / name).write_bytes(os.urandom(MIB))
        site.nomad("volume", "backup", "files")

    def status():
        return site.machine.get("/v1/operator/store/verification")

    assert status()["BytesPerDay"] == 1 << 30 and not status()["Volumes"][0]["Pending"]
    site.nomad("operator", "store", "verify", "-now", "-limit", "500KB")
    assert until("the first turn", lambda: status()["BytesToday"]) < 1.5 * MIB and status()["Volumes"][0]["Pending"]
    site.nomad("operator", "store", "verify", "-limit", "1GiB")
    until("the round's end", lambda: status()["Volumes"][0]["LastVerifyTime"])
    assert 3 * MIB < status()["BytesToday"] < 3.5 * MIB
    assert "= off" in site.nomad("operator", "store", "verify", "-limit", "off")
    assert "turned off" in site.nomad("operator", "store", "verify", "-now", code=1)


def test_inconsistent_backups_can_be_accepted(site):
    def back_up(*command):
        """Returns the exit code of an inconsistent backup. One is consistent if a busy machine holds up the writer meanwhile."""
        def attempt():
            done = site.machine.cli(*command, check=False)
            return site.machine.get("/v1/volume/backup/files")["Warning"] and [done.returncode]

        with changing(site.files / "log"):
            return until("an inconsistent backup", attempt, 5 * DEADLINE)[0]

    assert back_up("volume", "backup", "files") == 1
    (problem,) = [one for one in site.problems() if one["Kind"] == "volume"]
    site.nomad("cluster", "backup", "-status", code=1)
    site.nomad(*problem["Verdict"]["Help"].split("nomad-lite ")[1].split())
    # The failed job counts until a later backup has succeeded.
    assert {one["Kind"] for one in site.problems()} <= {"job"} and back_up("volume", "backup", "files") == 0
    site.nomad("cluster", "backup", "-status")
    assert not site.problems() and "is inconsistent" in site.machine.cli("doctor", check=False).stdout
    site.nomad("volume", "backup", "-file-by-file=false", "files")
    assert site.problems()


def attributes(path):
    info = path.lstat()
    return info.st_uid, info.st_gid, stat.S_IMODE(info.st_mode), int(info.st_mtime)


@pytest.mark.parametrize("has_own_disk", [False, pytest.param(True, marks=long_test)])
def test_one_path_is_restored(site, tmp_path, has_own_disk):
    if has_own_disk:
        subprocess.run(["mount", "-t", "tmpfs", "none", site.files], check=True)
    photos, outside = site.files / "photos", tmp_path / "outside"
    cat, tool = photos / "2027/cat [1]*.jpg", photos / "tool"
    cat.parent.mkdir(parents=True)
    outside.mkdir()
    for path in (cat, tool, photos / "2027/cat 1.jpg"):
        path.write_text(path.name)
    (photos / "link").symlink_to(outside)
    for path, mode in ((cat, 0o640), (tool, 0o4755), (cat.parent, 0o550), (photos, 0o711)):
        os.chown(path, 1234, 5678)
        path.chmod(mode)
    before, files = {path: attributes(path) for path in (cat, tool, cat.parent, photos)}, tree(photos)
    site.nomad("volume", "backup", "files")

    def restore(path, *flags, code=0):
        return site.nomad("volume", "restore", "-path", path, *flags, "files", code=code)

    listing = site.nomad("volume", "backup", "-files", "-path", "photos/2027", "files")
    assert re.search(r"\n640 +1234:5678 +12 B .* photos/2027/cat \[1\]\*.jpg\n", listing) and "tool" not in listing, listing
    shutil.rmtree(photos)
    assert "Restored 1 file" in restore("photos/2027/cat [1]*.jpg") and list(tree(photos)) == ["2027/cat [1]*.jpg"]
    assert [attributes(path) == before[path] for path in (cat, cat.parent, photos)] == [True] * 3
    cat.write_text("edited")
    assert "-replace" in restore("/photos/", code=1) and cat.read_text() == "edited" and attributes(tool) == before[tool]
    restore("photos", "-replace")
    assert tree(photos) == files and (photos / "link").readlink() == outside
    assert "has no" in restore("photos/dog.jpg", code=1) and "no \"..\"" in restore("../photos", code=1)

    # A job has put a link in the place of a directory.
    shutil.rmtree(cat.parent)
    cat.parent.symlink_to(outside)
    assert "stayed unchanged" in restore("photos", "-replace", code=1) and not os.listdir(outside)

    local = tmp_path / "local"
    restore("photos", "-output", local)
    assert os.listdir(local) == ["photos"] and tree(local / "photos") == files
    assert attributes(local / "photos/tool") == (0, 0, 0o755, before[tool][3])
    (local / "tool").symlink_to(outside / "tool")
    restore("photos/tool", "-output", local, code=1)
    restore("photos/tool", "-output", local, "-replace")
    assert (local / "tool").read_text() == "tool" and not os.listdir(outside)
    until("the node's copies to go", lambda: not list(site.machine.root.glob("var/lib/nomad-lite/alloc/*/*/local/restored")))
    assert not site.problems()


def test_single_files_stay_out_of_databases(site, tmp_path):
    (site.files / "pg/base").mkdir(parents=True)
    for name in ("pg/PG_VERSION", "pg/base/1"):
        (site.files / name).write_text("17\n")
    with closing(sqlite3.connect(site.files / "app.db")) as database:
        database.execute("pragma journal_mode = wal")
        database.execute("create table t (a)")
        site.nomad("volume", "backup", "files")
        for name in ("pg/base/1", "orders"):
            (site.files / name).unlink()
        for path in ("pg/base/1", "app.db", "app.db-wal", "/"):
            assert "would corrupt" in site.nomad("volume", "restore", "-replace", "-path", path, "files", code=1)
    assert not (site.files / "pg/base/1").exists() and not (site.files / "orders").exists()
    site.nomad("volume", "restore", "-path", "pg", "-output", tmp_path, "files")
    assert (tmp_path / "pg/base/1").exists()


def test_a_restore_that_finds_no_backup_leaves_no_volume(site):
    site.nomad("volume", "backup", "files")
    for flags in (("-from", "flies"), ("-from", "files", "-time", "2020-01-01T00:00:00Z"), ("-from", "files", "-time", "2200-01-01T00:00:00Z")):
        assert "was deleted again" in site.nomad("volume", "restore", "-create", *flags, "copy", code=1)
    site.nomad("volume", "restore", "-create", "-detach", "-from", "flies", "copy")
    until("the deletion", lambda: [one["Name"] for one in site.machine.get("/v1/volumes?type=host")] == ["files"])


@pytest.mark.parametrize("megabytes", [40, pytest.param(2048, marks=long_test)])
def test_one_file_costs_little_traffic(site, tmp_path, megabytes):
    for number in range(megabytes):
        Path(site.files, f"{number}.jpg").write_bytes(os.urandom(MIB))
    site.nomad("volume", "backup", "files")
    (site.files / "orders").unlink()
    # Another node would have no cache.
    for cache in (site.machine.root / "var/lib/nomad-lite/client/backups/cache").iterdir():
        shutil.rmtree(cache) if cache.is_dir() else cache.unlink()
    site.proxy.traffic = 0
    site.nomad("volume", "restore", "-path", "orders", "files")
    print(f"{site.proxy.traffic} bytes for one file of {megabytes} MiB")
    assert (site.files / "orders").read_text() == "monday" and site.proxy.traffic < megabytes * MIB / 110
    site.nomad("volume", "restore", "-path", "0.jpg", "-output", tmp_path, "files")
    assert (tmp_path / "0.jpg").read_bytes() == (site.files / "0.jpg").read_bytes()
