"""`fileset` finds the files that Nomad's function finds. With NL_NOMAD, Nomad itself confirms the expected results."""
import json
import os
import subprocess

import pytest
from harness import BINARY

FILES = ["1.csv", "4.csv", "7.csv", "a.txt", "b.txt", "é.txt", ".hidden", "x[1].log", "d/5.csv", "d/e/6.csv", "d/e/c.txt", "other/o.txt"]
EXPECTED = {
    (".", "[4-7].csv"): "4.csv 7.csv",
    (".", "[^4-7].csv"): "1.csv",
    (".", "[!4].csv"): "4.csv",
    (".", "{a,b}.txt"): "a.txt b.txt",
    (".", "{[14].csv,d/{5.csv,e/*.txt}}"): "1.csv 4.csv d/5.csv d/e/c.txt",
    (".", "?.txt"): "a.txt b.txt é.txt",
    (".", "[à-ü].txt"): "é.txt",
    (".", "*n"): ".hidden",
    (".", r"x\[1\].log"): "x[1].log",
    (".", "**.csv"): "1.csv 4.csv 7.csv",
    (".", "**/*.csv"): "1.csv 4.csv 7.csv d/5.csv d/e/6.csv",
    (".", "*/*/*.csv"): "d/e/6.csv",
    (".", "./d//5.csv"): "d/5.csv",
    (".", "d"): "",
    ("d", "**"): "5.csv e/6.csv e/c.txt link/o.txt",
    ("d/", "/e/*"): "e/6.csv e/c.txt",
    ("d", "../a.txt"): "../a.txt",
    ("d/e", "**/c.txt"): "c.txt",
    ("missing", "*"): "",
}


@pytest.fixture
def directory(tmp_path):
    for name in FILES:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "d" / "link").symlink_to("../other")
    return tmp_path


def evaluate(program, directory, calls):
    """Returns the program's run on a job whose metadata has the result of each call."""
    meta = "".join(f'k{i} = join(" ", sort(fileset({json.dumps(path)}, {json.dumps(pattern)})))\n' for i, (path, pattern) in enumerate(calls))
    (directory / "job.hcl").write_text(f'job "j" {{\nmeta {{\n{meta}}}\ngroup "g" {{\ntask "t" {{\ndriver = "exec"\n}}\n}}\n}}\n')
    return subprocess.run([program, "job", "run", "-output", "job.hcl"], cwd=directory, capture_output=True, text=True, timeout=60, check=False)


def results(program, directory, calls):
    done = evaluate(program, directory, calls)
    assert done.returncode == 0, done.stderr
    meta = json.loads(done.stdout)["Job"]["Meta"]
    return {call: meta[f"k{i}"] for i, call in enumerate(calls)}


@pytest.mark.parametrize("program", [path for path in (BINARY, os.environ.get("NL_NOMAD")) if path], ids=os.path.basename)
def test_patterns(program, directory):
    assert results(program, directory, EXPECTED) == EXPECTED
    for pattern in ("[4", "{a,b", "[]", "[4-]"):
        done = evaluate(program, directory, [(".", pattern)])
        assert done.returncode == 1 and "failed to glob pattern" in " ".join(done.stderr.split()), pattern


def test_a_symlink_loop_and_a_directory_named_like_a_pattern(tmp_path):
    (tmp_path / "[id]").mkdir()
    (tmp_path / "[id]" / "page").touch()
    (tmp_path / "[id]" / "loop").symlink_to(".")
    assert results(BINARY, tmp_path, [("[id]", "**")]) == {("[id]", "**"): "page"}
