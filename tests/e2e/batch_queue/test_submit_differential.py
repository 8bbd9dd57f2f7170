"""Runs pipelines over files through `job submit` and through GNU parallel. The results are equal byte for byte, or `job submit` fails.

The command always ends, and every file that the user had is still somewhere in the directory.
"""

import os
import random
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from batch_queue.test_job_submit import submit, write
from harness import Cluster, until

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("parallel"), reason="needs root and GNU parallel")

SEEDS = os.environ.get("NL_DIFFERENTIAL_SEEDS", "1").split()
FILTERS = ["sort", "sort -rn", "uniq -c", "tac", "cut -c2-", "awk 'NR % 3'", "grep -v 77", "rev", "gzip -n | gunzip"]
# Each uses the uploaded files in another way, and must not see what other items do to them.
SOURCES = ['cat "$1"', 'sed -i 1d "$1" && cat "$1"', 'cat "$1" >> notes && cat notes', 'mv data old && cat old/"${1#data/}"', 'gzip "$1" && zcat "$1.gz"']
DIRECTORIES = ["data", "data/a b", "data/x/y"]
MEGABYTE = 1 << 20
# A pool waits forever for a worker that was killed.
POOL = """import multiprocessing, sys
def work(megabytes): return len(b"x" * (megabytes << 20))
print(multiprocessing.Pool(2).map(work, [int(sys.argv[1]), 0]))
"""


class Project:
    def __init__(self, seed, directory):
        self.random, self.directory = random.Random(seed), directory
        self.inputs = [f"{DIRECTORIES[number % 3]}/{number}.csv" for number in range(self.random.randint(3, 6))]
        for name in self.inputs:
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).write_text("".join(f"{self.random.randrange(10**9)}\n" for _ in range(self.random.choice((10, 3000, 30000)))))
        (directory / "notes").write_text("1\n")
        (directory / "model").write_bytes(self.random.randbytes(self.random.choice((10, MEGABYTE // 2, 6 * MEGABYTE))))
        self.stages = [f"({self.random.choice(SOURCES)})", *self.random.sample(FILTERS, 2)]
        self.memory_user = "head -c ${memory:-0}M /dev/zero | tail | wc -c"

    def add_files_that_results_replace(self):
        names = ["out/" + name.removeprefix("data/") for name in self.random.sample(self.inputs, self.random.randint(1, 3))]
        write(self.directory, {name: f"the user's {name}\n" for name in names})

    def use_a_process_pool(self):
        write(self.directory, {"pool.py": POOL})
        self.memory_user = "/usr/bin/python3 pool.py ${memory:-0}"

    def use_make(self):
        """Some targets are older than their prerequisites, and the others must stay as they are."""
        write(self.directory, {"Makefile": "%.target: %.source\n\tcp $< $@\n"})
        for number in range(8):
            for name in (f"{number}.source", f"{number}.target"):
                write(self.directory, {name: name + "\n"})
                os.utime(self.directory / name, ns=(0, 10**18 + self.random.randrange(2 * 10**9)))
        self.stages[0] = f"make -s *.target && cat *.target && {self.stages[0]}"

    def contents(self):
        return {path.read_bytes(): path for path in self.directory.rglob("*") if path.is_file()}

    def write_script(self, version, buffered_mb=0, scratch_mb=0):
        """Each version gives other results of the same size. The first input also needs that much memory and disk."""
        (self.directory / "step").write_text(f"""export LC_ALL=C
# A stage that cannot write to a full disk must fail the item.
set -o pipefail
[ "$1" = {self.inputs[0]} ] && memory={buffered_mb} disk={scratch_mb}
mkdir -p "$(dirname "out/${{1#data/}}")"
head -c ${{disk:-0}}M /dev/zero > scratch && rm scratch || exit
{{ {self.memory_user}; cksum model; echo {version}; {" | ".join(self.stages)}; }} | cat > "out/${{1#data/}}"
""")

    def expected(self):
        line = 'cp -a . ../copy{#} && cd ../copy{#} && rm -rf out && bash step {} && cp -r out ../expected/ && rm -r "$PWD"'
        (self.directory.parent / "expected").mkdir(exist_ok=True)
        subprocess.run(["parallel", "--will-cite", "--jobs", "1", line, ":::", *self.inputs], cwd=self.directory, check=True)
        return results_in(self.directory.parent / "expected")


def results_in(directory):
    return {str(one.relative_to(directory)): one.read_bytes() for one in directory.glob("out/**/*") if one.is_file()}


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        disk = Path(cluster.folder, "disk")
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4g", "none", disk], check=True)
        started = cluster.ready(client=f'alloc_dir = "{disk}/alloc"\n')
        started.disk = disk
        yield started


@pytest.mark.parametrize("condition", ["plain", "rerun", "memory", "disk", "existing", "pool", "make"])
@pytest.mark.parametrize("seed", SEEDS)
def test_the_results_equal_those_of_gnu_parallel(agent, tmp_path, seed, condition):
    project = Project(f"{seed}/{condition}", tmp_path / "work")
    collected = "out/**/*.csv" if condition == "plain" else "out"
    array = ("-upload", ".", "-each", "data/**/*.csv", "-collect", collected, "-memory", "48M", "--", "bash", "step")

    for name, add in (("existing", project.add_files_that_results_replace), ("pool", project.use_a_process_pool), ("make", project.use_make)):
        if condition == name or project.random.random() < 0.25:
            add()
    had = project.contents()
    lacks_memory = condition in ("memory", "pool")

    def run(*arguments, may_fail=False):
        done = submit(agent, "-wait", *arguments, cwd=project.directory)
        assert done.returncode == 0 or may_fail, done.stderr
        assert not [had[content] for content in had.keys() - project.contents().keys()], done.stderr
        if done.returncode == 0:
            ours, theirs = results_in(project.directory), project.expected()
            assert not [name for name in ours | theirs if ours.get(name) != theirs.get(name)], done.stderr
        return re.search(r"Waiting for (\S+)\.", done.stderr)[1]

    def resize_disk(size):
        subprocess.run(["mount", "-o", f"remount,size={size}", agent.disk], check=True)

    size = project.random.randint(50, 70)
    project.write_script(1, buffered_mb=size * lacks_memory, scratch_mb=size * (condition == "disk"))
    if condition == "disk":
        resize_disk(shutil.disk_usage(agent.disk).used + project.random.randint(1, 40) * MEGABYTE)
        job = submit(agent, *array, cwd=project.directory).stdout.strip()
        # A node gets no further items once it has noticed its full disk.
        until("a failure", lambda: agent.api().get(f"/v1/job/{job}/items")["Failed"] or "nearly full" in agent.cli("top", "-once").stdout)
        resize_disk("4g")
        run("-attach", job, may_fail=True)
    else:
        job = run(*array, may_fail=lacks_memory)
    if condition == "rerun":
        project.write_script(2)
        job = submit(agent, *array, cwd=project.directory).stdout.strip()
        agent.api().wait("the second job's end", f"/v1/job/{job}", lambda found: found["Status"] == "dead")
    run("-memory", "128M", "-resume", job)
