"""How an item of `job submit -here` ends, runs again, and leaves its output."""
import os
import time

import pytest
from batch_queue.test_job_submit import submit, write
from harness import Cluster, slowdown, until
from submitters.test_here import here
from team import own_cgroups

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
# It needs a second to save its state, and says when it is ready for the signal.
SAVER = "trap 'sleep 1; echo saved > $1; exit' TERM; touch $1.ready; while :; do sleep 0.1; done"


@pytest.fixture(scope="module")
def agent():
    with own_cgroups() as name, Cluster() as cluster:
        yield cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')


def detach(agent, *arguments, **options):
    return submit(agent, "-here", *arguments, **options).stdout.strip()


def wait_items(agent, job, **wanted):
    return agent.api().wait(f"{wanted}", f"/v1/job/{job}/items", lambda items: wanted.items() <= items.items() and items)


def test_every_process_gets_the_grace_period_and_the_item_ends_with_the_last(agent, tmp_path):
    write(tmp_path, {"saver": SAVER})
    job = detach(agent, "setsid -f sh saver daemon; sh saver child; echo unreachable", cwd=tmp_path)
    until("both programs", lambda: len(list(tmp_path.glob("*.ready"))) == 2)
    assert agent.api().get(f"/v1/job/{job}")["TaskGroups"][0]["Tasks"][0]["KillTimeout"] == 30 * 10**9
    began = time.monotonic()
    agent.cli("job", "stop", "-detach", job)
    wait_items(agent, job, Stopped=1)
    assert [(tmp_path / name).read_text() for name in ("child", "daemon")] == ["saved\n"] * 2
    assert time.monotonic() - began < 20 * slowdown()


def test_a_failed_commands_writer_may_finish(agent, tmp_path):
    here(agent, "--", "bash", "-c", "echo row | tee >(sleep 0.5; cat > copy) > all; exit 3", cwd=tmp_path, code=3)
    assert (tmp_path / "copy").read_text() == "row\n"


def test_the_result_names_a_background_process_that_was_killed(agent, tmp_path):
    said = here(agent, "-each-line", "-", "test {} = tidy || setsid -f sleep 1000", input="tidy\nmessy\n", cwd=tmp_path).stderr
    assert "2 of 2 items succeeded" in said and "In 1 item, background processes" in said, said
    assert [line.split()[:2] for line in said.splitlines() if "PID" in line] == [["messy", "sleep"]]


def test_resuming_a_running_array_reruns_only_its_failed_items(agent, tmp_path):
    script = "echo {} >> starts; case {} in slow) until test -e go; do sleep 0.1; done;; *) test -e repaired;; esac"
    job = detach(agent, "-each-line", "-", script, input="broken\nslow\n", cwd=tmp_path)
    wait_items(agent, job, Failed=1, Running=1)
    (tmp_path / "repaired").touch()
    assert submit(agent, "-resume", job).returncode == 0
    wait_items(agent, job, Succeeded=1, Running=1)
    (tmp_path / "go").touch()
    assert submit(agent, "-attach", job).returncode == 0
    assert sorted((tmp_path / "starts").read_text().split()) == ["broken", "broken", "slow"]


def test_resuming_a_stopped_job_waits_for_its_checkpoint(agent, tmp_path):
    write(tmp_path, {"saver": SAVER})
    job = detach(agent, "test -e state.ready || exec sh saver state; cat state", cwd=tmp_path)
    until("the program", (tmp_path / "state.ready").exists)
    agent.cli("job", "stop", "-detach", job)
    resumed = submit(agent, "-wait", "-resume", job)
    assert (resumed.returncode, resumed.stdout) == (0, "saved\n"), resumed.stderr


def test_resuming_a_cancelled_array_waits_for_its_checkpoint(agent, tmp_path):
    write(tmp_path, {"saver": SAVER})
    job = detach(agent, "-each-line", "-", "test -e {}.ready || exec sh saver {}; cp {} resumed", input="state\n", cwd=tmp_path)
    until("the program", (tmp_path / "state.ready").exists)
    agent.cli("job", "cancel", job)
    resumed = submit(agent, "-wait", "-resume", job)
    assert resumed.returncode == 0 and (tmp_path / "resumed").read_text() == "saved\n", resumed.stderr


def test_running_a_cancelled_array_again_repeats_its_successful_items(agent, tmp_path):
    line = "echo {} >> starts; test {} = quick || test -e repaired || sleep 1000"
    job = detach(agent, "-each-line", "-", line, input="quick\nstuck\n", cwd=tmp_path)
    wait_items(agent, job, Succeeded=1, Running=1)
    agent.cli("job", "cancel", job)
    agent.api().wait("the run to end", f"/v1/job/{job}/run", lambda run: run["State"] == "stopped")
    (tmp_path / "repaired").touch()
    agent.cli("job", "again", job)
    assert (tmp_path / "starts").read_text().split().count("quick") == 2


def test_resuming_repeats_an_item_whose_rerun_was_interrupted(agent, tmp_path):
    job = detach(agent, "-each-line", "-", "-stdout", "out", "rm hang && sleep 1000; echo {}", input="result\n", cwd=tmp_path)
    agent.api().wait("the run to end", f"/v1/job/{job}/run", lambda run: run["State"] == "succeeded")
    (tmp_path / "hang").touch()
    agent.cli("job", "again", "-all", "-detach", job)
    until("the rerun", lambda: not (tmp_path / "hang").exists())
    agent.cli("job", "stop", "-detach", job)
    resumed = submit(agent, "-wait", "-resume", job)
    assert (resumed.returncode, (tmp_path / "out").read_text()) == (0, "result\n"), resumed.stderr


def test_an_array_ends_after_an_item_was_stopped_without_a_replacement(agent, tmp_path):
    job = detach(agent, "-each-line", "-", "test {} = quick || test -e repaired || sleep 1000", input="quick\nstuck\n", cwd=tmp_path)
    stuck = wait_items(agent, job, Succeeded=1, Running=1)["Items"][1]
    agent.cli("alloc", "stop", "-detach", "-no-replacement", stuck["AllocID"])
    wait_items(agent, job, Status="failed", Succeeded=1, Stopped=1)
    (tmp_path / "repaired").touch()
    assert submit(agent, "-wait", "-resume", job).returncode == 0


def test_the_verdict_counts_the_failed_items(agent, tmp_path):
    job = detach(agent, "-each-line", "-", "exit {}", input="0\n3\n4\n", cwd=tmp_path)
    verdict = agent.api().wait("the verdict", f"/v1/job/{job}/verdict", lambda one: one["Word"] == "failed" and one)
    assert verdict["Reason"].startswith("2 of 3 items failed") and verdict["Help"].endswith(f"-resume {job}")


def test_wildcards_leave_virtualenvs_and_git_alone(agent, tmp_path):
    files = ["data/a.csv", "data/.b.csv", ".cache/c.csv", ".git/d.csv", ".venv/e.csv", "env/f.csv"]
    write(tmp_path, dict.fromkeys([*files, ".venv/pyvenv.cfg", "env/pyvenv.cfg"], ""))

    def inputs(pattern):
        (tmp_path / "seen").write_text("")
        said = here(agent, "-each", pattern, "echo {} >> seen", cwd=tmp_path).stderr
        return set((tmp_path / "seen").read_text().split()), said

    for pattern in ("**/*.csv", "*/**/*.csv"):
        found, said = inputs(pattern)
        assert found == set(files[:3]) and "hidden directories, such as .cache/c.csv" in said and "virtualenv, such as env." in said
    found, said = inputs("*/*.csv")
    assert found == {*files[:3], "env/f.csv"} and "virtualenv" not in said
    found, said = inputs("{.venv,.cache}/*.csv")
    assert found == {".venv/e.csv", ".cache/c.csv"} and "hidden" not in said


def test_job_logs_says_when_the_start_of_the_output_is_gone(agent):
    def stderr_of_logs(job, megabytes):
        task = {"Name": "run", "Driver": "raw_exec", "LogConfig": {"MaxFiles": 4, "MaxFileSizeMB": 1},
                "Config": {"command": "/bin/sh", "args": ["-c", f"yes $(printf %0999d 0) | head -c {megabytes}000000"]}}
        agent.api().put("/v1/jobs", {"Job": {"ID": job, "Type": "batch", "TaskGroups": [{"Name": "run", "Tasks": [task]}]}})
        wait_items(agent, job, Succeeded=1)
        assert not agent.cli("job", "logs", "-n", "1", job).stderr
        return agent.cli("job", "logs", job).stderr

    assert not stderr_of_logs("whole", 2)
    assert "Some output of run is missing" in stderr_of_logs("rotated", 6)
