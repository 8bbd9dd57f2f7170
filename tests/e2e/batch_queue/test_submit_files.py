"""What `job submit` does to the user's files, and to the disks of the nodes."""
import base64
import hashlib
import os
import re
import subprocess
import time
from pathlib import Path

import pytest
from batch_queue.test_job_submit import allocs, submit, write
from harness import Cluster, earlier_release, until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver needs root")

KEY = "-----BEGIN PRIVATE KEY-----\nnot a real one\n"


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        root = Path(cluster.folder, "alloc")
        started = cluster.ready(client=f'alloc_dir = "{root}"\n')
        started.alloc_root = root
        yield started


@pytest.fixture(autouse=True)
def cache(tmp_path_factory, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.mktemp("cache")))


def run(agent, directory, *arguments, code=0):
    done = submit(agent, "-wait", "-upload", ".", *arguments, cwd=directory)
    assert done.returncode == code, done.stderr
    return done


def saved(directory):
    return sorted(path.read_text() for path in directory.glob("**/.edited-results/*"))


def newest_task_directory(agent):
    job = max(agent.api().get("/v1/jobs"), key=lambda one: one["CreateIndex"])
    return agent.alloc_root / allocs(agent, job["ID"])[0]["ID"] / "run"


def test_only_files_that_no_download_wrote_are_saved(agent, tmp_path):
    long_name = "n" * 255
    write(tmp_path, {"out/a/x": "mine", "out/b/x": "also mine", f"out/{long_name}": "long", "out/same": "0"})
    for number in range(10):
        done = run(agent, tmp_path, "-collect", "out", f"printf {number} | tee out/a/x out/b/x out/same out/{long_name}")
        assert (tmp_path / "out/a/x").read_text() == str(number)
        named = sorted((tmp_path / path).read_text() for path in re.findall(r"Your version is now (\S+)\.$", done.stderr, re.M))
        assert named == {0: ["also mine", "long", "mine"], 1: ["0"], 6: ["edited"]}.get(number, [])
        if number == 5:
            write(tmp_path, {"out/a/x": "edited"})
    assert saved(tmp_path) == ["0", "also mine", "edited", "long", "mine"]
    assert "4 of 4 items" in run(agent, tmp_path, "-each", "**", "test ! -e .edited-results && cat").stderr


@pytest.mark.parametrize("mine", ["mine", "a"], ids=["different", "equal"])
def test_a_file_stays_in_place_if_the_results_get_other_names(agent, tmp_path, mine):
    write(tmp_path, {"a.in": "a", "b.in": "b", "runs.csv": mine, "runs.0-a.csv": "also mine"})
    run(agent, tmp_path, "-each", "*.in", "-collect", "runs.csv", "cp {} runs.csv")
    assert {path.name: path.read_text() for path in tmp_path.glob("*.csv")} == {"runs.csv": mine, "runs.0-a.csv": "a", "runs.1-b.csv": "b"}
    assert saved(tmp_path) == ["also mine"]


def test_a_file_that_cannot_be_saved_is_not_replaced(agent, tmp_path):
    write(tmp_path, {"x": "mine", ".edited-results": ""})
    assert "cannot save your ./x" in run(agent, tmp_path, "-collect", "x", "echo > x", code=1).stderr
    assert sorted(os.listdir(tmp_path)) == [".edited-results", "x"] and (tmp_path / "x").read_text() == "mine"


@pytest.mark.skipif(not earlier_release("16e6ff0"), reason="NL_OLD_BINARY does not name 16e6ff0")
def test_the_results_of_the_last_release_are_replaced_without_saving(agent, tmp_path):
    address = "-address=http://" + agent.addresses()["http"]
    subprocess.run([earlier_release("16e6ff0"), "job", "submit", address, "-wait", "-collect", "x", "printf 1 > x"], cwd=tmp_path, check=True)
    run(agent, tmp_path, "-collect", "x", "printf 2 > x")
    assert os.listdir(tmp_path) == ["x"] and (tmp_path / "x").read_text() == "2"


def test_results_do_not_pile_up_without_the_cache(agent, tmp_path, tmp_path_factory, monkeypatch):
    for number in range(10):
        monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.mktemp("cache")))
        run(agent, tmp_path, "-collect", "out", f"echo {number} > out")
    assert saved(tmp_path) == []


def test_a_late_download_is_not_older_than_what_was_built_from_the_last_result(agent, tmp_path):
    run(agent, tmp_path, "-collect", "out", "echo 1 > out")
    job = submit(agent, "-collect", "out", "echo 2 > out").stdout.strip()
    agent.api().wait("the job's end", f"/v1/job/{job}", lambda found: found["Status"] == "dead")
    (tmp_path / "report").touch()
    assert submit(agent, "-attach", job, cwd=tmp_path).returncode == 0
    assert (tmp_path / "out").stat().st_mtime_ns >= (tmp_path / "report").stat().st_mtime_ns


def test_a_changed_result_is_not_older_than_what_was_built_from_the_last_one(agent, tmp_path):
    for year in (2020, 2021):
        (tmp_path / "report").touch()
        run(agent, tmp_path, "-collect", "out", f"echo {year} > out; touch -d {year}-06-01 out")
    assert (tmp_path / "out").stat().st_mtime_ns >= (tmp_path / "report").stat().st_mtime_ns


def test_a_file_from_1970_can_be_put_into_a_zip_file(agent, tmp_path):
    write(tmp_path, {"old": "text"})
    os.utime(tmp_path / "old", (1, 1))
    done = run(agent, tmp_path, "-upload", ".", "-collect", "new", "touch -d @1 new; stat -c %Y old")
    assert [time.localtime(int(seconds)).tm_year for seconds in (done.stdout, (tmp_path / "new").stat().st_mtime)] == [1980, 1980]


def test_times_and_the_executable_bit_survive_both_ways(agent, tmp_path):
    write(tmp_path, {"in/a b%.sh": "true"})
    (tmp_path / "in/a b%.sh").chmod(0o755)
    (tmp_path / "in/large").write_bytes(os.urandom(2 << 20))
    for number, each in enumerate([(), ("-each", "in/large")]):
        for path in (tmp_path / "in").iterdir():
            os.utime(path, ns=(0, 1234567890123456789 + number))
        done = run(agent, tmp_path, *each, "-collect", "out", "mkdir -p out; cp -p in/* out; true")
        found = {path.name: (path.stat().st_mtime_ns, bool(path.stat().st_mode & 0o100)) for path in (tmp_path / "out").iterdir()}
        assert found == {"a b%.sh": (1234567890123456789 + number, True), "large": (1234567890123456789 + number, False)}
    assert re.search(r"sent [\d.]+ (B|KiB)\.", done.stderr), "touching the files sends none of them again"


@pytest.mark.parametrize("each", [(), ("-each", "read")], ids=["single", "overlay"])
def test_a_success_keeps_only_what_it_wrote_in_its_directory(agent, tmp_path, each):
    write(tmp_path, dict.fromkeys(("read", "opened", "backdated"), "x" * (1 << 20)))
    script = ": >> opened; touch -r backdated /tmp/time; printf y 1<> backdated; touch -r /tmp/time backdated; touch new; ln -s ../local /tmp/link; "
    run(agent, tmp_path, *each, script + "false", code=1)
    failed = newest_task_directory(agent)
    run(agent, tmp_path, *each, script + "true")
    task = newest_task_directory(agent)
    until("an empty /tmp", lambda: not os.listdir(task / "tmp"))
    assert sorted(os.listdir(task / "local")) == ["backdated", "new"]
    assert (failed / "tmp/time").exists()


def test_only_the_key_of_an_installed_package_is_uploaded(agent, tmp_path):
    digest = base64.urlsafe_b64encode(hashlib.sha256(KEY.encode()).digest()).decode().rstrip("=")
    package = {"deps/web/test/test.key": KEY, "deps/web-1.dist-info/RECORD": f"web/test/test.key,sha256={digest},{len(KEY)}\r\n"}
    write(tmp_path / "plain", package)
    assert run(agent, tmp_path / "plain", "cat deps/web/test/test.key").stdout == KEY
    own = {"deps/web/my.key": KEY, "deps/web/test/test.key": KEY + "mine", "deps/web-1.dist-info/direct_url.json": '{"dir_info": {}}'}
    for number, (name, content) in enumerate(own.items()):
        write(tmp_path / str(number), {**package, name: content})
        assert "is a private key" in run(agent, tmp_path / str(number), "true", code=1).stderr
