"""Applies every pair of the things that a user does to a running array, and checks the processes that really run.

No core idles while an item could run, the count of successes never falls, no item runs twice at once, and what is reported as cancelled ends.
It uses only commands of release 0.5.0, so NOMAD_LITE may name that. NL_DIFFERENTIAL_SEEDS selects the seeds.
"""
import itertools
import os
import random
from dataclasses import dataclass
from pathlib import Path

import pytest
from batch_queue.test_job_submit import submit, write
from batch_queue.test_submit_differential import SEEDS
from harness import Cluster, until
from team import own_cgroups

CORES = sorted(os.sched_getaffinity(0))[:2]
pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
ACTIONS = ["submit", "resume", "cancel", "pause", "after", "output", "restart"]
# An item ends when the test lets it. With a file "bad", it fails once.
ITEM = """exec 9> "$1.lock"; flock -n 9 || echo "$1" >> twice
echo $$ > "$1.new"; mv "$1.new" "$1.pid"
until test -e "$1.go" -o -e go; do sleep 0.05; done
rm "$1.bad" 2> /dev/null && exit 1
echo "$1" | tee -a done
"""


@dataclass
class Array:
    id: str
    inputs: list
    is_paused: bool = False
    waits_for_first: bool = False
    has_files: bool = False
    succeeded: int = 0


class History:
    def __init__(self, agent, directory, draw):
        self.agent, self.directory, self.draw = agent, directory, draw
        self.arrays, self.problems, self.memory_mb = [], [], 30
        write(directory, {"item": ITEM})

    def counts(self, array):
        return self.agent.api().wait("the counts", f"/v1/job/{array.id}/items?summary=true", lambda items: items)

    def running(self, array):
        files = {name: self.directory / f"{name}.pid" for name in array.inputs}
        return [name for name, file in files.items() if file.exists() and Path("/proc", file.read_text().strip()).exists()]

    def expect(self, what, condition):
        try:
            until(what, condition, 15)
        except AssertionError:
            self.problems.append(what)

    def has_no_idle_core(self):
        could_run = sum(self.counts(one)["Waiting"] for one in self.arrays if not one.is_paused and not one.waits_for_first)
        return could_run == 0 or sum(len(self.running(one)) for one in self.arrays) == len(CORES)

    def check(self, after):
        self.expect(f"no core idles after {after}", self.has_no_idle_core)
        for array in self.arrays:
            succeeded = self.counts(array)["Succeeded"]
            if succeeded < array.succeeded:
                self.problems.append(f"the successes do not fall after {after}")
            array.succeeded = succeeded
            assert not (array.waits_for_first and self.running(array))

    def submit(self, *flags, size=2, **properties):
        inputs = [f"{len(self.arrays)}-{number}" for number in range(size)]
        done = submit(self.agent, "-here", "-memory", "30M", "-each-line", "-", *flags, "--", "sh", "item", input="\n".join(inputs), cwd=self.directory)
        assert done.returncode == 0, done.stderr
        self.arrays.append(Array(done.stdout.strip(), inputs, **properties))

    def after(self):
        self.submit("-after-any", self.arrays[0].id, waits_for_first=True)

    def output(self):
        self.submit("-stdout", "out/{}", "-stderr", "errors/{}", has_files=True)

    def resume(self):
        self.memory_mb += 1
        self.agent.cli("job", "submit", "-memory", f"{self.memory_mb}M", "-resume", self.arrays[0].id)
        self.arrays[0].is_paused = False

    def cancel(self):
        first = self.arrays[0]
        name = self.draw.choice([one for one in self.running(first) if not (self.directory / f"{one}.go").exists()] or first.inputs[-1:])
        if "Cancelled" in self.agent.cli("job", "stop", "-item", name, first.id).stdout:
            self.expect("a cancelled item ends", lambda: name not in self.running(first))

    def pause(self):
        first = self.arrays[0]
        self.agent.cli("job", "pause", *["-end"] * first.is_paused, first.id)
        first.is_paused = not first.is_paused

    def restart(self):
        self.agent.kill()
        self.agent.start()
        self.agent.api().wait_leader()

    def end_an_item(self, fails):
        for name in self.running(self.arrays[0])[-1:]:
            write(self.directory, dict.fromkeys([f"{name}.bad"] * fails + [f"{name}.go"], ""))
            until("the end of an item", lambda name=name: name not in self.running(self.arrays[0]))

    def finish(self):
        """Afterwards, every item has succeeded exactly once."""
        first = self.arrays[0]
        if first.is_paused:
            self.pause()
        write(self.directory, {"go": ""})
        if submit(self.agent, "-attach", first.id).returncode != 0:
            self.agent.cli("job", "submit", "-wait", "-resume", first.id)
        for array in self.arrays[1:]:
            self.agent.cli("job", "submit", "-attach", array.id)
            assert not array.has_files or [(self.directory / "out" / name).read_text().strip() for name in array.inputs] == array.inputs
        assert sorted((self.directory / "done").read_text().split()) == sorted(name for array in self.arrays for name in array.inputs)
        assert not (self.directory / "twice").exists()

    def run(self, pair):
        first, second = self.draw.sample(pair, 2)
        try:
            self.submit(size=10)
            self.check("the start")
            self.end_an_item(fails=False)
            self.agent.api().wait("a success", f"/v1/job/{self.arrays[0].id}/items?summary=true", lambda items: items["Succeeded"])
            self.check("the first success")
            # Each of the two follows the other once.
            for action in (first, second, first):
                getattr(self, action)()
                self.check(action)
                self.end_an_item(fails=self.draw.random() < 0.5)
                self.check(f"{action} and the end of an item")
            assert not self.problems, "; ".join(self.problems)
            self.finish()
        finally:
            write(self.directory, {"go": ""})
            for array in reversed(self.arrays):
                self.agent.cli("job", "stop", "-detach", array.id, check=False)


@pytest.fixture(scope="module")
def agent():
    with own_cgroups() as name, Cluster() as cluster:
        yield cluster.ready(client=f'cgroup_parent = "{name}.slice"\nreservable_cores = "{",".join(map(str, CORES))}"\n')


@pytest.mark.parametrize("pair", list(itertools.combinations(ACTIONS, 2)), ids="-".join)
@pytest.mark.parametrize("seed", SEEDS)
def test_two_things_happen_to_a_running_array(agent, tmp_path, seed, pair):
    History(agent, tmp_path, random.Random(f"{seed}/{pair}")).run(pair)
