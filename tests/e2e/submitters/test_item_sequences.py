"""Short items share allocations, and large arrays store their inputs beside the job. Each item must still look as if it had run alone."""
import collections
import json
import os
import random
import uuid

import pytest
from harness import DEADLINE, until
from team import needs_machines, team_machines

pytestmark = needs_machines
SEEDS = range(1, 21) if "NL_LONG" in os.environ else [1]
# A long array needs this time on a busy machine.
ARRAY_TIMEOUT = 8 * DEADLINE


@pytest.fixture(scope="module")
def machine():
    with team_machines() as (first,):
        yield first


@pytest.fixture
def lab(machine):
    machine.sh("one", "find . -mindepth 1 -delete")
    machine.home = machine.homes / "one"
    return machine


def job(lab, words, code=0):
    return lab.sh("one", f"nomad-lite job {words}", code=code, deadline=ARRAY_TIMEOUT)


def submit(lab, count, script, flags=""):
    (lab.home / "item").write_text(script)
    return lab.detach("one", f"{flags} -each-line list -- sh item", before=f"seq 0 {count - 1} > list;")


def items(lab, name, query=""):
    return until("the items", lambda: lab.get(f"/v1/job/{name}/items?namespace=user.one&{query}"))


def counts(lab, name):
    return items(lab, name, "summary=true")


def lines(lab, name):
    path = lab.home / name
    return path.read_text().splitlines() if path.exists() else []


def test_each_item_has_its_own_output_variables_and_record(lab):
    script = """echo "out $1"; echo "err $1" > /dev/stderr; echo "$1 $NOMAD_EACH $NOMAD_ALLOC_INDEX $NOMAD_ALLOC_ID" >> seen
        case $1 in 300) exit 3 ;; 400) sleep 1.5 ;; 500) head -c 3000000 /dev/zero ;; 600) sleep 0.2 && echo late & ;; esac"""
    name = submit(lab, 1000, script)
    assert "exit code 3: err 300" in job(lab, f"wait {name}", code=1).stderr
    allocations = {one["ID"] for one in lab.allocations("one", name)}
    assert len(allocations) < 300
    seen = [line.split() for line in lines(lab, "seen")]
    assert sorted(int(words[0]) for words in seen) == list(range(1000)) and all(len(set(words[:3])) == 1 for words in seen)
    assert len({words[3][:8] for words in seen}) == 1000

    extra = {500: "\0" * 3000000, 600: "late\n"}
    assert job(lab, f"logs -raw {name}", code=1).stdout == "".join(f"out {i}\n{extra.get(i, '')}" for i in range(1000))
    assert job(lab, f"logs -stderr {name}").stdout.splitlines() == [f"run[{i}]  err {i}" for i in range(1000)]
    assert sorted(job(lab, f"logs -failed {name}").stdout.splitlines()) == ["run[300]  err 300", "run[300]  out 300"]
    listed = items(lab, name)["Items"]
    assert [one["Index"] for one in listed if one["Outcome"] != "succeeded"] == [300]
    assert all(one["Attempts"] == 1 and one["PeakMemoryBytes"] > 0 and one["NodeName"] and 0 < one["StartTime"] <= one["EndTime"] for one in listed)
    assert listed[400]["EndTime"] - listed[400]["StartTime"] >= 1.4e9 and all(one["CPUTime"] < 1e8 for one in listed)
    assert lab.get(f"/v1/job/{name}/summary?namespace=user.one")["Summary"]["run"]["Complete"] == 999

    assert job(lab, f"logs -raw -stderr {name}").stdout == "".join(f"err {i}\n" for i in range(1000))
    slow = next(words[3] for words in seen if words[0] == "400")
    assert lab.sh("one", f"nomad-lite alloc logs -stdout {slow}").stdout == "out 400\n"

    passed = next(one for one in listed if one["AllocID"] not in allocations)
    own = job(lab, f"logs {name} {passed['Input']}")
    assert (own.stdout, own.stderr) == (f"out {passed['Index']}\n", f"err {passed['Index']}\n")
    assert lab.sh("one", f"nomad-lite alloc logs -stdout {passed['AllocID']}").stdout == own.stdout
    log = f"/v1/client/fs/logs/{passed['AllocID']}?task=run&type=stdout&plain=true"
    assert lab.call("two", "GET", log)[0] in (403, 404)

    # The node retains the output, and the servers the records.
    job(lab, f"stop -purge -yes {name}")
    until("the allocations to go", lambda: lab.cli("system", "gc") and lab.call("one", "GET", f"/v1/allocation/{min(allocations)}")[0] == 404, ARRAY_TIMEOUT)
    until("the retained log", lambda: lab.call("one", "GET", log) == (200, own.stdout))
    assert [one["Input"] for one in items(lab, name)["Items"]] == [str(i) for i in range(1000)]


def test_limits_apply_to_each_item(lab):
    script = """case $1 in 200) exec sleep 600 ;; 300) tail /dev/zero ;; esac
        head -c 300000 /dev/zero > /dev/shm/$NOMAD_JOB_ID.$1"""
    name = submit(lab, 500, script, "-time 5s -memory 64M")
    try:
        job(lab, f"wait {name}", code=1)
    finally:
        lab.sh("one", f"rm -f /dev/shm/{name}.*")
    failed = items(lab, name, "failed=true")["Items"]
    assert [(one["Index"], one["Outcome"]) for one in failed] == [(200, "timed out"), (300, "out of memory")]
    assert failed[0]["EndTime"] - failed[0]["StartTime"] >= 4.9e9


def test_the_failure_limit_and_a_pause_end_sequences(lab):
    name = submit(lab, 9000, 'echo $1 >> ran; test $1 != 700', "-max-failures 1")
    job(lab, f"wait {name}", code=1)
    assert len(lines(lab, "ran")) == counts(lab, name)["Succeeded"] + 1 < 4000

    (lab.home / "item").write_text("echo $1 >> ran")
    job(lab, f"submit -resume {name}")
    until("further items", lambda: len(lines(lab, "ran")) > counts(lab, name)["Reused"] + 300 > 300)
    job(lab, f"pause {name}")
    paused = until("the pause", lambda: (now := counts(lab, name))["Running"] == 0 and now)
    assert len(lines(lab, "ran")) == paused["Succeeded"] + 1
    job(lab, f"stop -yes {name}")


def test_a_large_array_is_read_in_pages_and_resumed(lab):
    name = submit(lab, 10_500, 'echo $1 >> ran; echo $1; test $1 != 10400 -o -e repaired')
    assert "10499 of 10500 items succeeded" in job(lab, f"wait {name}", code=1).stderr
    assert len(json.dumps(lab.get(f"/v1/job/{name}?namespace=user.one"))) < 10_000
    page = items(lab, name, "from=10000&per_page=400")
    assert [one["Input"] for one in page["Items"]] == [str(i) for i in range(10_000, 10_400)] and page["Next"] == 10_400
    assert collections.Counter(one["Outcome"] for one in items(lab, name, "sample=true")["Items"]) == {"succeeded": 1000, "failed": 1}

    lab.cli("operator", "snapshot", "save", lab.root / "state.snap")
    lab.cli("operator", "snapshot", "restore", lab.root / "state.snap")
    lab.wait_for_team()
    lab.sh("one", "touch repaired; sed -i /^5$/d list; echo new >> list; echo newer >> list; rm ran")
    job(lab, f"submit -wait -reread -resume {name}")
    assert sorted(lines(lab, "ran")) == ["10400", "new", "newer"]
    assert sorted(job(lab, f"logs -raw {name}").stdout.split()) == sorted(lines(lab, "list"))
    assert job(lab, f"logs -stdout {name}").stdout.count("\n") == 10_501
    assert "without -here" in lab.sh("one", "nomad-lite submit $(seq -f '-each-value %g' 10001) true", code=None).stderr


def test_slurms_commands_show_a_large_array(lab):
    number = lab.sh("one", "nomad-lite slurm sbatch --parsable --hold -o /dev/null -a 3-60001:2 --wrap 'echo $SLURM_ARRAY_TASK_ID $SLURM_JOB_ID >> ran'").stdout.strip()
    lab.sh("one", f"nomad-lite slurm scancel {number}_[1003-59999:2]")
    pending = [*range(3, 1002, 2), 60001]
    assert lab.sh("one", f"nomad-lite slurm squeue -h -r -j {number} -o %K").stdout.split() == [str(i) for i in pending]
    lab.sh("one", f"nomad-lite slurm scontrol release {number}")
    until("the array's end", lambda: not lab.sh("one", f"nomad-lite slurm squeue -h -j {number}").stdout, ARRAY_TIMEOUT)
    assert sorted(lines(lab, "ran")) == sorted(f"{i} {int(number) + (i - 3) // 2}" for i in pending)
    assert collections.Counter(lab.sh("one", f"nomad-lite slurm sacct -nXP -j {number} -o State").stdout.split())["COMPLETED"] == len(pending)


def test_a_short_item_sees_itself_running_and_can_requeue_itself(lab):
    (lab.home / "script").write_text("""#!/bin/bash
        echo $SLURM_ARRAY_TASK_ID >> ran
        if ((SLURM_ARRAY_TASK_ID % 70 == 0 && ${SLURM_RESTART_COUNT:-0} == 0)); then
            nomad-lite slurm squeue -h -j $SLURM_JOB_ID -o %T >> states
            nomad-lite slurm scontrol requeue $SLURM_JOB_ID && sleep 600
        fi""")
    lab.sh("one", "nomad-lite slurm sbatch -W -o /dev/null -a 1-220 script", deadline=ARRAY_TIMEOUT)
    assert lines(lab, "states") == ["RUNNING"] * 3
    assert sorted(map(int, lines(lab, "ran"))) == sorted([*range(1, 221), 70, 140, 210])


def boot_again(lab):
    (lab.root / "boot_id").write_text(f"{uuid.uuid4()}\n")
    lab.run("mount", "--bind", lab.root / "boot_id", "/proc/sys/kernel/random/boot_id")
    lab.run("systemctl", "restart")
    lab.wait_for_team()


def test_a_shutdown_repeats_no_item_that_has_passed(lab):
    name = submit(lab, 600, "echo $1 >> ran; test $1 != 300 -o -e booted || sleep 600", "-max-parallel 1")
    until("the slow item", lambda: "300" in lines(lab, "ran"), ARRAY_TIMEOUT)
    lab.run("sh", "-c", "kill -9 $(cat /run/agent.pid)")
    lab.sh("one", "pkill -u one -x sleep; while pgrep -u one -f 'sh [i]tem'; do pkill -u one -x sleep; done; touch booted")
    lab.power_cycle()
    boot_again(lab)
    job(lab, f"wait {name}", code=None)
    job(lab, f"submit -wait -resume {name}")
    assert sorted(map(int, lines(lab, "ran"))) == sorted([*range(600), 300])


class History:
    """Interrupts an array at random, and remembers which inputs had a reason to run more than once."""

    def __init__(self, lab, seed):
        self.lab, self.draw, self.count = lab, random.Random(seed), 3000
        self.slow = self.draw.sample(range(self.count), 6)
        # The pause makes the array outlast the interruptions on any machine, and still counts as short.
        script = f'echo $1 >> ran; case $1 in {"|".join(map(str, self.slow))}) sleep 1.5 ;; *) sleep 0.004 ;; esac; echo "out $1"'
        self.name = submit(lab, self.count, script)
        self.may_repeat = set()

    def unreported(self):
        return {one["Input"] for one in items(self.lab, self.name)["Items"] if one["Outcome"] != "succeeded"}

    def cancel(self):
        listed = items(self.lab, self.name)["Items"]
        running = [one["Index"] for one in listed if one["Outcome"] == "running"] or [0]
        chosen = {str(min(self.draw.choice(running) + offset, self.count - 1)) for offset in (0, 1, self.draw.randrange(200), self.draw.choice(self.slow))}
        job(self.lab, f"stop {' '.join('-item ' + one for one in chosen)} {self.name}")
        self.may_repeat |= chosen & self.unreported()

    def pause(self):
        job(self.lab, f"pause {self.name}")
        until("the pause", lambda: counts(self.lab, self.name)["Running"] == 0)
        job(self.lab, f"pause -end {self.name}")

    def resume(self):
        job(self.lab, f"submit -resume {self.name}")

    def stop(self):
        job(self.lab, f"stop -yes {self.name}")
        until("the stop", lambda: counts(self.lab, self.name)["Running"] == 0)
        self.may_repeat |= {one["Input"] for one in items(self.lab, self.name)["Items"] if one["Outcome"] == "stopped" and one["StartTime"]}
        self.resume()

    def kill_agent(self):
        self.lab.run("sh", "-c", "kill -9 $(cat /run/agent.pid); systemctl restart")
        self.lab.wait_for_team()

    def lose_power(self):
        unreported = self.unreported()
        self.lab.power_cycle()
        self.may_repeat |= unreported & set(lines(self.lab, "ran"))
        boot_again(self.lab)

    def run(self):
        actions = [self.cancel, self.pause, self.resume, self.stop, self.kill_agent, self.lose_power] * 2
        self.draw.shuffle(actions)
        for action in actions:
            goal = min(len(lines(self.lab, "ran")) + self.draw.randrange(60, 150), self.count - 20)
            until(f"progress before {action.__name__}", lambda goal=goal: len(lines(self.lab, "ran")) >= goal, ARRAY_TIMEOUT)
            if counts(self.lab, self.name)["Waiting"] > 0:
                action()
        job(self.lab, f"wait {self.name}", code=None)
        job(self.lab, f"submit -wait -resume {self.name}")


@pytest.mark.parametrize("seed", SEEDS)
def test_each_input_succeeds_once_whatever_interrupts_the_array(lab, seed):
    history = History(lab, seed)
    history.run()
    assert counts(lab, history.name)["Succeeded"] == history.count
    assert job(lab, f"logs -raw {history.name}").stdout == "".join(f"out {i}\n" for i in range(history.count))
    starts = collections.Counter(lines(lab, "ran"))
    assert len(starts) == history.count
    assert {one for one, times in starts.items() if times > 1} <= history.may_repeat
