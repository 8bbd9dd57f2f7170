"""A submission never reports old, partial or overwritten results as a success."""
import json
import os
import re
import subprocess

import pytest
from batch_queue.test_job_submit import write
from harness import BINARY, DEADLINE, Cluster
from submitters.test_changed_inputs import Project
from team import own_cgroups

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver needs root")


@pytest.fixture(scope="module")
def agent():
    with own_cgroups() as name, Cluster() as cluster:
        yield cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')


@pytest.fixture
def work(agent, tmp_path):
    return Project(agent, tmp_path)


def follow_advice(work, said):
    for command in re.search(r"again: (.*)", said)[1].split(" && "):
        work.cli(*command.split()[1:])
    work.cli("job", "wait", work.job)


def test_only_files_with_other_contents_run_again(work):
    write(work.path, {f"in/{name}": "1" for name in "abc"} | {"in/large": "x" * (2 << 20)})
    # Changing its own input does not make an item run again.
    work.begin("-here", "-each", "in/*", "echo {/} >> done; [ {/} != c ] || echo more >> {}")
    assert work.take_done() == ["a", "b", "c", "large"]
    before = (work.path / "in/b").stat()
    write(work.path, {"in/a": "1", "in/b": "2"})
    os.utime(work.path / "in/b", ns=(before.st_atime_ns, before.st_mtime_ns))
    assert [row[0] for row in work.plan("-reread")] == ["keep", "run", "keep", "keep"]
    assert "1 input is new or changed" in work.resume("-reread").stderr and work.take_done() == ["b"]

    for choice, ran in (("keep", []), ("run", ["large"])):
        (work.path / "in/large").touch()
        assert re.search(r"in/large\n.*-touched=run.*-touched=keep", work.resume("-reread", code=1).stderr)
        work.resume("-reread", f"-touched={choice}")
        assert work.take_done() == ran
    said = work.resume("-reread").stderr
    assert "Nothing runs" in said and work.take_done() == []
    follow_advice(work, said)
    assert work.take_done() == ["a", "b", "c", "large"]


def test_an_edited_upload_replaces_only_its_own_result(work):
    write(work.path, {"in/a": "1", "in/b": "1"})
    work.begin("-upload", ".", "-each", "in/*", "-collect", "out/*", "mkdir -p out; cp {} out/")
    write(work.path, {"in/b": "2"})
    assert "1 of 2 items have already succeeded" in work.resume("-reread").stderr
    assert [(work.path / "out" / name).read_text() for name in "ab"] == ["1", "2"]


def test_a_finished_command_names_the_way_to_run_it_again(work):
    work.begin("-here", "echo once >> done")
    follow_advice(work, work.resume().stderr)
    assert work.take_done() == ["once", "once"]


def test_a_job_is_stale_once_its_predecessor_has_run_again(work):
    work.table("a,1")
    work.begin("-here", "-each-row", "runs.csv", "-stdout", "out/{name}", "echo {size}")
    sweep = work.job
    work.begin("-here", "-after", sweep, "-stdout", "all", "cat out/*")
    merge = work.job
    work.begin("-here", "-after", sweep, "-each-value", "x", "echo {} >> done")
    assert "Nothing runs" in work.submit("-wait", "-resume", merge).stderr and work.take_done() == ["x"]
    work.table("a,1", "b,2")
    work.submit("-wait", "-reread", "-resume", sweep)
    work.submit("-wait", "-resume", merge)
    assert (work.path / "all").read_text() == "1\n2\n"
    said = work.resume(code=1).stderr
    assert work.take_done() == []
    follow_advice(work, said)
    assert work.take_done() == ["x"]


def test_a_pattern_is_not_expanded_while_a_predecessor_runs(work):
    write(work.path, {"in/a": ""})
    first = work.submit("-here", "until [ -e go ]; do sleep 0.1; done").stdout.strip()
    second = ("-here", "-after", first, "-each", "in/*", "true")
    jobs = len(work.agent.api().get("/v1/jobs"))
    assert f"job wait {first}" in work.submit(*second, code=1).stderr and len(work.agent.api().get("/v1/jobs")) == jobs
    work.submit("-inputs-complete", *second)
    write(work.path, {"go": ""})
    work.cli("job", "wait", first)
    work.submit("-wait", *second)


def test_a_comment_in_a_table_is_decided_once(work):
    work.table("a,1", "#b,2")
    command = ("-here", "-each-row", "runs.csv", "echo {name} >> done")
    assert "line 3 begins with #" in work.submit(*command, code=1).stderr
    work.begin("-comments=skip", *command)
    work.table("a,1", "#b,2", "c,3")
    work.resume("-reread")
    assert work.take_done() == ["a", "c"]


@pytest.mark.parametrize("words", [
    ("-here", "-each-row", "runs.csv", "echo {size} > out/{nmae}"),
    ("-here", "-each-row", "runs.csv", "-stdout", "{nmae}", "echo {size}"),
    ("-here", "-each-value", "a", "echo {} > out/{#}"),
    ("-each-value", "a", "cp {} {.}.txt"),
])
def test_items_do_not_share_a_path_by_mistake(work, words):
    work.table("a,1")
    assert "in a script" in work.submit(*words, code=1).stderr.replace("into a", "in a")


def test_input_that_the_command_would_not_get_is_refused_except_in_a_loop(work):
    write(work.path, {"list": "a\nb\n"})
    submit = f"{BINARY} job submit -address http://{work.agent.addresses()['http']} -here -wait"

    def shell(line):
        return subprocess.run(["bash", "-c", line + "; exit"], cwd=work.path, timeout=DEADLINE, capture_output=True, check=False).returncode

    assert shell(f"{submit} 'sort >> done' < list") == 1
    assert shell(f"(sleep 1; cat list) | {submit} 'sort >> done'") == 1
    assert shell(f"true | {submit} true") == 0
    assert shell(f"cat list | while read x; do {submit} \"echo $x >> done\" || exit; done") == 0
    assert work.take_done() == ["a", "b"]


def test_an_item_whose_background_work_is_killed_fails_once(work):
    command = "echo {} >> done; case {} in work) sleep 100 & ;; daemon) setsid sleep 100 & ;; esac"
    said = work.begin("-here", "-retries", "2", "-each-value", "work", "-each-value", "daemon", command, code=1).stderr
    assert re.search(r"work +its background work was killed: sleep", said), said
    assert [one["State"] for one in json.loads(work.cli("job", "items", "-json", work.job).stdout)] == ["failed", "succeeded"]
    assert work.take_done() == ["daemon", "work"]
    work.resume("-allow-background")
    assert work.take_done() == ["work"]
