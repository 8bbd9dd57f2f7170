"""Editing the inputs of an array between resumes, the table of their outcomes, and finding a job by its name."""
import csv
import io
import json
import os
import pty
import random
import subprocess
from collections import Counter

import pytest
from batch_queue.test_job_submit import start, submit, write
from harness import DEADLINE, Cluster, until
from team import own_cgroups

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver needs root")
SEEDS = [int(seed) for seed in os.environ.get("NL_SEED", "1 2 3").split()] + list(range(4, 21)) * bool(os.environ.get("NL_LONG"))
# Each success leaves one line in `done`.
SWEEP = "test ! -e broken/{name} && echo {name},{size} && echo {name},{size} >> done"


@pytest.fixture(scope="module")
def agent():
    with own_cgroups() as name, Cluster() as cluster:
        yield cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')


class Project:
    def __init__(self, agent, path):
        self.agent, self.path, self.job = agent, path, None

    def submit(self, *arguments, code=0, **options):
        done = submit(self.agent, *arguments, cwd=self.path, **options)
        assert code in (None, done.returncode), done.stdout + done.stderr
        return done

    def begin(self, *arguments, code=0, **options):
        self.job = self.submit(*arguments, **options).stdout.strip()
        return self.cli("job", "wait", self.job, code=code)

    def resume(self, *arguments, **options):
        return self.submit("-wait", "-resume", self.job, *arguments, **options)

    def cli(self, *words, code=0):
        done = self.agent.cli(*words, check=False, cwd=self.path)
        assert code in (None, done.returncode), done.stdout + done.stderr
        return done

    def table(self, *rows):
        write(self.path, {"runs.csv": "\n".join(["name,size", *rows]) + "\n"})

    def take_done(self):
        file = self.path / "done"
        lines = sorted(file.read_text().splitlines()) if file.exists() else []
        file.unlink(missing_ok=True)
        return lines

    def plan(self, *arguments):
        return [line.split(None, 2) for line in self.submit("-dry-run", "-resume", self.job, *arguments).stdout.splitlines()[1:]]


@pytest.fixture
def project(agent, tmp_path):
    return Project(agent, tmp_path)


def test_only_new_changed_and_failed_rows_run(project):
    project.table("a,1", "b,2", "c,3", "e,5")
    write(project.path, {"broken/c": ""})
    project.begin("-here", "-each-row", "runs.csv", "-stdout", "out/{name}", SWEEP, code=1)
    assert project.take_done() == ["a,1", "b,2", "e,5"]
    project.table("d,4", "c,3", "b,20", "a,1")
    kept = project.resume(code=1).stderr
    assert "runs.csv has changed: 2 inputs are new or changed, and 2 are removed" in kept and "add -reread" in kept
    assert project.plan("-reread") == [
        ["keep", "a,1", "it has succeeded"], ["run", "d,4", "it is new"], ["run", "c,3", "it failed with exit code 1"], ["run", "b,20", "it has changed"],
        ["drop", "b,2", "it is no longer listed"], ["drop", "e,5", "it is no longer listed"]]
    assert project.take_done() == []

    (project.path / "broken/c").unlink()
    assert "4 of 4 items succeeded" in project.resume("-reread").stderr
    assert project.take_done() == ["b,20", "c,3", "d,4"]
    assert project.cli("job", "logs", project.job, "a").stdout == "a,1\n"
    assert [one["Attempts"] for one in json.loads(project.cli("job", "items", "-json", project.job).stdout)] == [1, 1, 3, 1]

    # The corrected row has replaced this one's file, so its first success is void.
    project.table("a,1", "b,2")
    project.resume("-reread")
    assert project.take_done() == ["b,2"] and (project.path / "out/b").read_text() == "b,2\n"
    project.table("a,1", "b,2", "b,3")
    assert "would both write" in project.resume("-reread", code=1).stderr


@pytest.mark.parametrize("text", ["\ufeffname;size\r\nb;2\r\na;1\r\n;\r\n", '"size"\t"name"\t\n"1"\t"a"\t\n"2"\t"b"\t', "name,size,note\na,1,x\nb,2,y\n"])
def test_saving_a_table_in_another_form_reruns_nothing(project, text):
    project.table("a,1", "b,2")
    project.begin("-here", "-each-row", "runs.csv", SWEEP)
    project.take_done()
    (project.path / "runs.csv").write_bytes(text.encode())
    assert "changed" not in project.resume().stderr
    assert "have not changed" in project.resume("-reread").stderr and project.take_done() == []


def test_a_source_can_be_named_and_is_then_remembered(project):
    project.begin("-here", "-each-line", "-", "echo {} | tee -a done", input="a\nb\nc\n")
    project.take_done()
    assert "add -each PATTERN" in project.resume("-reread", code=1).stderr
    write(project.path, {"list": "d\nc\n", "runs.csv": "x\n1\n"})
    assert "add -reread" in project.resume("-each-line", "list", code=2).stderr
    assert "submit a new job" in project.resume("-reread", "-each-row", "runs.csv", code=1).stderr
    project.resume("-reread", "-each-line", "list")
    write(project.path, {"list": "d\ne\nc\n"})
    project.resume("-reread")
    assert project.take_done() == ["d", "e"]
    assert project.cli("logs", project.job).stdout == "run[0]  d\nrun[1]  e\nrun[2]  c\n"
    assert project.cli("job", "logs", "-raw", project.job).stdout == "d\ne\nc\n"


def test_files_that_are_named_after_an_index_are_not_mixed_up(project):
    write(project.path, {"list": "a\nb\nc\n"})
    project.begin("-here", "-each-line", "list", "echo {} > $NOMAD_ALLOC_INDEX.txt")
    for lines in ("b\nc\n", "d\nb\nc\n", "a\nb\n"):
        write(project.path, {"list": lines})
        project.resume("-reread")
        items = json.loads(project.cli("job", "items", "-json", project.job).stdout)
        assert sorted((project.path / f"{one['Index']}.txt").read_text() for one in items) == sorted(lines.splitlines(True))
        assert all((project.path / f"{one['Index']}.txt").read_text() == one["Input"] + "\n" for one in items)


def test_no_input_overwrites_the_file_that_a_script_named_after_the_index_of_another(project):
    write(project.path, {"list": "b\nc\n", "script": 'echo "$1" | tee -a done > $NOMAD_ALLOC_INDEX.txt\n'})
    project.begin("-here", "-each-line", "list", "sh", "script")
    project.take_done()
    for inputs, runs in (("abc", "a"), ("a", ""), ("dea", "de"), ("abde", "b")):
        write(project.path, {"list": "\n".join(inputs)})
        project.resume("-reread")
        assert project.take_done() == list(runs)
        assert set(inputs) <= {file.read_text().strip() for file in project.path.glob("*.txt")}


@pytest.mark.parametrize("first", ["slow\n", "slow\nb\n"])
def test_new_inputs_start_while_an_item_runs(project, first):
    def states():
        return {one["Input"]: one["State"] for one in json.loads(project.cli("job", "items", "-json", project.job).stdout)}

    write(project.path, {"list": first})
    line = "test {} != slow || until test -e go; do sleep 0.05; done; echo {} >> done"
    project.job = project.submit("-here", "-cpus", "0.1", "-max-parallel", "2", "-each-line", "list", line).stdout.strip()
    until("the slow item", lambda: states()["slow"] == "running")
    write(project.path, {"list": "a\n" + first + "c\n"})
    assert "pauses" not in project.submit("-reread", "-resume", project.job).stderr
    others = sorted({"a", "c", *first.split()} - {"slow"})
    until("the new items", lambda: states() == {"slow": "running"} | dict.fromkeys(others, "succeeded"))
    write(project.path, {"go": ""})
    project.cli("job", "wait", project.job)
    assert project.take_done() == [*others, "slow"]


def test_an_upload_is_sent_again_and_keeps_its_successes(project):
    write(project.path, {"work/data/b": "b\n", "work/data/c": "c\n"})
    line = "mkdir out; { cat {}; echo $NOMAD_ALLOC_ID; } > out/$(basename {})"
    project.job = project.submit("-upload", "work", "-each", "data/*", "-collect", "out/*", line).stdout.strip()
    project.cli("job", "wait", "-to", "work", project.job)
    first = (project.path / "work/out/b").read_text()
    write(project.path, {"work/data/a": "a\n", "work/data/c": "edited\n"})
    assert "1 input is new" in project.resume("-to", "work").stderr
    assert "3 of 3 items succeeded" in project.resume("-reread").stderr
    assert (project.path / "work/out/b").read_text() == first and (project.path / "work/out/a").read_text().startswith("a\n")
    assert (project.path / "work/out/c").read_text().startswith("edited\n")
    assert [row[0] for row in project.plan()] == ["keep"] * 3


@pytest.mark.parametrize("seed", SEEDS)
def test_every_current_input_succeeds_as_often_as_it_is_listed(project, seed):
    """Rows are edited, sorted, repeated and deleted, while the array runs and across restarts of the agent."""
    draw = random.Random(seed)
    sizes = iter(range(1000))
    rows = [f"n{number},{next(sizes)}" for number in range(6)]
    project.table(*rows)
    write(project.path, {"broken/n1": "", "broken/n4": "", "out/.keep": ""})
    line = "until test -e go; do sleep 0.05; done; test ! -e broken/{name} && echo {name},{size} > out/{name} && echo {name},{size} >> done"
    project.job = project.submit("-here", "-cpus", "0.1", "-max-parallel", "3", "-each-row", "runs.csv", line).stdout.strip()
    most = Counter(rows)
    for _ in range(6):
        if draw.random() < 0.6:
            write(project.path, {"go": ""})
            project.cli("job", "wait", project.job, code=None)
            (project.path / "go").unlink()
        if draw.random() < 0.25:
            project.agent.terminate()
            project.agent.start()
            project.agent.api().wait_leader()
        for change in draw.sample(["edit", "sort", "repeat", "delete", "add"], 2):
            row = draw.choice(rows)
            if change == "edit":
                edited = f"{row.split(',')[0]},{next(sizes)}"
                rows = [edited if one == row else one for one in rows]
            elif change == "delete" and len(set(rows)) > 1:
                rows = [one for one in rows if one != row]
            elif change == "sort":
                draw.shuffle(rows)
            else:
                rows.insert(draw.randrange(len(rows)), row if change == "repeat" else f"m{(size := next(sizes))},{size}")
        most |= Counter(rows)
        project.table(*rows)
        project.submit("-reread", "-resume", project.job)
    write(project.path, {"go": ""})
    project.cli("job", "wait", project.job, code=None)
    subprocess.run(["rm", "-r", project.path / "broken"], check=True)
    project.resume()
    done = Counter(project.take_done())
    assert {row: done[row] for row in rows} == Counter(rows) and not done - most
    assert all((project.path / "out" / row.split(",")[0]).read_text() == row + "\n" for row in rows)


def test_the_table_of_outcomes_is_safe_in_a_spreadsheet(project):
    write(project.path, {"runs.csv": 'name,item_state\n=a,"1,5"\nb,2\n'})
    line = "test {name} = =a || { echo '=HYPERLINK(\"x\"); +1' >&2; exit 3; }"
    project.begin("-here", "-each-row", "runs.csv", line, code=1)
    rows = list(csv.DictReader(io.StringIO(project.cli("job", "items", "-csv", project.job).stdout)))
    assert [(row["name"], row["item_state"], row["item_state_"], row["item_exit_code"]) for row in rows] == [("=a", "1,5", "succeeded", "0"), ("b", "2", "failed", "3")]
    assert rows[1]["item_error"] == "'=HYPERLINK(\"x\"); '+1" and rows[1]["item_node"] and float(rows[1]["item_seconds"]) >= 0
    header, failure = project.cli("job", "items", "-failed", project.job).stdout.splitlines()
    assert header.startswith("Input") and failure.split()[:4] == ["b,2", "failed", "3", "1"] and failure.endswith('=HYPERLINK("x"); +1')


def test_only_the_latest_attempt_is_quoted(project):
    line = "if test -e repaired; then test ! -e loud || echo second >&2; else echo first >&2; fi; exit 1 # {}"
    assert "exit code 1: first" in project.begin("-here", "-each-value", "a", "-stderr", "errors", line, code=1).stderr
    write(project.path, {"repaired": ""})
    assert "first" not in project.resume(code=1).stderr + project.cli("job", "items", project.job).stdout
    write(project.path, {"loud": ""})
    assert "exit code 1: second" in project.resume(code=1).stderr


def test_every_command_finds_a_job_by_its_name_or_as_the_last(project):
    project.submit("-here", "-name", "goodbye", "true")
    good = project.submit("-here", "-name", "good", "-each-value", "x", "-each-value", "y", "echo").stdout.strip()
    bad = project.submit("-here", "-name", "bad", "-after", "good", "-after-any", "last", "false").stdout.strip()
    assert {one["Name"] for one in project.agent.api().get(f"/v1/job/{bad}")["After"]} == {f"submission.{good}"}
    for word in ("bad", "last", "@last"):
        project.cli("job", "wait", word, code=1)
        project.submit("-attach", word, code=1)
        assert bad in project.cli("status", word).stdout
    project.submit("-wait", "-resume", "good")
    assert project.cli("logs", "good", "y").stdout == "y\n"
    results = {line.split()[0]: line.split()[-1] for line in project.cli("job", "status").stdout.splitlines()}
    assert (results["ID"], results[good], results[bad]) == ("Result", "succeeded", "failed")

    first, other = (project.submit("-here", "-name", "good", "-each-value", "x", "exec sleep 1000 # {}").stdout.strip() for _ in range(2))
    for words in (("job", "stop", "-yes", "good"), ("job", "submit", "-resume", "good"), ("job", "submit", "-here", "-after", "good", "true")):
        refusal = project.cli(*words, code=1).stderr
        assert first in refusal and other in refusal
    assert not project.agent.api().get(f"/v1/job/{other}")["Stop"]
    project.cli("stop", "-yes", "last")
    assert project.agent.api().get(f"/v1/job/{other}")["Stop"]
    project.cli("job", "stop", "-yes", "good")
    assert project.agent.api().get(f"/v1/job/{first}")["Stop"]


def test_a_resumed_job_becomes_the_last(project):
    project.begin("-here", "false", code=1)
    project.submit("-here", "-wait", "true")
    project.submit("-resume", project.job)
    project.cli("job", "wait", "@last", code=1)


def test_an_input_after_a_job_stops_nothing(project):
    write(project.path, {"data/first.csv": "", "data/other.csv": ""})
    job = project.submit("-here", "-name", "slow", "-each", "data/*", "exec sleep 1000 # {}").stdout.strip()
    for words in ((job, "data/first.csv"), ("-yes", "slow", "./data/first.csv"), (job, "data/frist.csv")):
        assert "first.csv " + job in project.cli("job", "stop", *words, code=1).stderr
    assert not project.agent.api().get(f"/v1/job/{job}")["Stop"]
    # A script that cleans up may name a job that is already gone.
    project.cli("job", "stop", job, "gone-0123abcd", code=1)
    assert project.agent.api().get(f"/v1/job/{job}")["Stop"]


@pytest.mark.parametrize(("answer", "runs"), [("", False), ("n", True), (None, True)])
def test_a_late_dry_run_asks_at_a_terminal_and_warns_elsewhere(project, answer, runs):
    words = ["-here", "-wait", "-each-value", "ran", "sh", "-c", 'touch "$0"', "{}", "-dry-run"]
    if answer is None:
        assert "-dry-run is passed to sh" in project.submit(*words).stderr
        assert "-dry-run" not in project.submit(*words[:4], "--", *words[4:]).stderr
    else:
        terminal, own = pty.openpty()
        with start(project.agent, *words, cwd=project.path, stdin=own, stderr=own) as command:
            until("the question", lambda: b"[Y/n]" in os.read(terminal, 1000))
            os.write(terminal, answer.encode() + b"\n")
            assert (command.communicate(timeout=DEADLINE)[0] == "sh -c 'touch \"$0\"' ran\n") != runs
        os.close(terminal)
        os.close(own)
    assert (project.path / "ran").exists() == runs
