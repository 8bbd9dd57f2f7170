"""Previewing, repairing and waiting for arrays, for a member of a team."""
import os
import re
import signal
import subprocess

import pytest
from harness import DEADLINE, until
from submitters.test_item_output import UNTIL_GO, jobs_of
from team import needs_machines, team_machines

pytestmark = needs_machines


@pytest.fixture(scope="module")
def machine():
    with team_machines() as (first,):
        yield first


@pytest.fixture
def lab(machine):
    machine.sh("one", "find . -mindepth 1 -delete; for name in a b c; do echo row-$name > $name.csv; done")
    machine.home = machine.homes / "one"
    return machine


def job(lab, words, code=0):
    return lab.sh("one", f"nomad-lite job {words}", code=code)


def items(lab, name):
    return lab.get(f"/v1/job/{name}/items?namespace=user.one")


def test_wait_returns_the_first_failure_and_logs_prints_one_item(lab):
    good = lab.detach("one", "-name My.sweep-1 -each '*.csv' -- cat")
    bad = lab.detach("one", "-each '*.csv' 'cat {}; echo trouble with {} >&2; test {} != b.csv'")
    single = lab.detach("one", "'echo single; exit 7'")
    assert re.fullmatch(r"My\.sweep-1-[0-9a-f]{8}", good)
    done = job(lab, f"wait {good} {bad} {single}", code=1)
    assert done.stdout == "single\n" and "3 of 3 items succeeded" in done.stderr and "exit code 1: trouble with b.csv" in done.stderr
    job(lab, f"wait {single} {bad}", code=7)
    assert "Waiting" not in job(lab, f"wait {good} nosuchjob", code=1).stderr
    assert " -raw " in job(lab, f"wait {good} > all").stderr

    one = job(lab, f"logs -item ./b.csv {bad}")
    assert (one.stdout, one.stderr) == ("row-b\n", "trouble with b.csv\n")
    assert 'no item with the input "d.csv"' in job(lab, f"logs -item d.csv {bad}", code=1).stderr
    assert job(lab, f"logs -raw {bad}", code=1).stdout == "row-a\nrow-b\nrow-c\n"
    assert job(lab, f"logs -raw -stderr {bad}").stdout.count("trouble") == 3


def test_wait_refuses_the_empty_id_of_a_failed_submission(lab):
    assert "is empty" in job(lab, "wait ''", code=2).stderr


def test_a_member_with_the_administrators_token_finds_their_own_jobs(lab):
    token = lab.run("cat", "/var/lib/nomad-lite/cluster/admin.token").strip()
    name = lab.detach("one", "-name mine -each '*.csv' 'cat {}; test -e repaired'")
    as_admin = f"export NOMAD_TOKEN={token}; nomad-lite"
    lab.sh("one", f"{as_admin} job wait {name}", code=1)
    lab.sh("one", f"touch repaired; {as_admin} submit -wait -resume mine")
    assert lab.sh("one", f"{as_admin} logs -raw -f {name}").stdout == "row-a\nrow-b\nrow-c\n"
    assert name in lab.sh("one", f"{as_admin} status last").stdout


def test_an_admission_policy_judges_a_longer_time_limit(lab):
    rule = "main = rule { all job.task_groups as g { g.max_run_duration <= 3600000000000 } }"
    name = lab.detach("one", f"-time 2h '{UNTIL_GO}'")
    lab.cli("sentinel", "apply", "-scope", "submit-job", "-level", "hard-mandatory", "hour", "-", given=rule)
    try:
        codes = [lab.call("one", "PUT", f"/v1/job/{name}/time-limit?namespace=user.one", {"MaxRunDuration": minutes * 60 * 10**9})[0] for minutes in (90, 100, 10, 50)]
        assert [code == 200 for code in codes] == [True, False, True, True]
    finally:
        lab.cli("sentinel", "delete", "hour")
        job(lab, f"stop {name}")


def test_start_continues_a_cancelled_array(lab):
    name = lab.detach("one", f"-each '*.csv' 'touch {{}}.began; {UNTIL_GO}'")
    until("an item", (lab.home / "a.csv.began").exists)
    job(lab, f"cancel {name}")
    lab.sh("one", "touch go")
    job(lab, f"start -detach {name}")
    assert "3 of 3 items succeeded" in job(lab, f"wait {name}").stderr


def test_wait_takes_a_workflow_and_refuses_a_service(lab):
    task = 'task "t" {\n driver = "exec"\n run = "%s"\n}\n'
    steps = f'group "a" {{\n{task % "true"}}}\ngroup "b" {{\n after = ["a"]\n{task % "true"}}}\n'
    lab.cli("job", "run", "-detach", "-", given=f'job "steps" {{\n type = "batch"\n{steps}}}\n')
    lab.cli("job", "wait", "steps")
    lab.cli("job", "run", "-detach", "-", given='job "web" {\n group "g" {\n count = 0\n' + task % "sleep 1000" + "}\n}\n")
    assert "only a batch job" in lab.refused("job", "wait", "web")


def test_ctrl_c_during_wait_stops_no_job(lab):
    name = lab.detach("one", f"'echo $$; {UNTIL_GO}'")
    with subprocess.Popen(lab.login("one", f"exec env --default-signal=INT nomad-lite job wait {name}"), stdout=subprocess.PIPE, start_new_session=True) as waiting:
        assert waiting.stdout.readline()
        os.killpg(waiting.pid, signal.SIGINT)
        waiting.communicate(timeout=DEADLINE)
    lab.sh("one", "touch go")
    job(lab, f"wait {name}")


def test_running_items_finish_after_the_failure_limit_and_resume_continues(lab):
    line = f"touch ran{{}}; case {{}} in 1) {UNTIL_GO};; 2) test -e repaired;; esac"
    name = lab.detach("one", f"-cpus 0.1 -max-parallel 2 -max-failures 1 -each-line - '{line}'", before="seq 5 |")
    until("the failure", lambda: items(lab, name)["Failed"] == 1)
    lab.sh("one", "touch go")
    said = job(lab, f"wait {name}", code=1).stderr
    assert "1 of 5 items succeeded" in said and "3 items did not run" in said
    assert sorted(path.name for path in lab.home.glob("ran*")) == ["ran1", "ran2"]
    lab.sh("one", f"rm ran*; touch repaired; nomad-lite job submit -wait -max-failures 0 -resume {name}")
    assert sorted(path.name for path in lab.home.glob("ran*")) == ["ran2", "ran3", "ran4", "ran5"]


def test_new_limits_reach_only_the_items_that_start_later(lab):
    line = f"echo $NOMAD_MEMORY_LIMIT >> limit{{}}; case {{}} in 1) {UNTIL_GO};; *) test -e repaired;; esac"
    name = lab.detach("one", f"-cpus 0.1 -memory 30M -each-line - '{line}'", before="seq 2 |")
    until("the failure", lambda: items(lab, name)["Failed"] == 1 and (lab.home / "limit1").exists())
    assert "pauses" not in lab.sh("one", f"touch repaired; nomad-lite job submit -memory 40M -resume {name}").stderr
    until("the repaired item", lambda: items(lab, name)["Succeeded"] == 1)
    assert [(lab.home / f"limit{number}").read_text() for number in (1, 2)] == ["30\n", "30\n40\n"]
    assert lab.get(f"/v1/job/{name}?namespace=user.one")["TaskGroups"][0]["EphemeralDisk"]["SizeMB"] == 0
    job(lab, f"stop {name}")


def test_waiting_ends_if_the_new_limits_fit_no_node(lab):
    name = lab.detach("one", f"-max-parallel 1 -each-line - 'touch up{{}}; {UNTIL_GO}'", before="seq 2 |")
    until("the first item", (lab.home / "up1").exists)
    release = f"until nomad-lite job inspect {name} | grep -q 921600; do sleep 0.1; done; touch go"
    assert "No node can run" in lab.sh("one", f"({release}) & nomad-lite job submit -wait -memory 900G -resume {name}", code=2).stderr
    job(lab, f"stop {name}")


def test_a_change_that_needs_a_new_run_announces_its_pause_and_items_can_be_cancelled(lab):
    earlier = lab.detach("one", "true")
    name = lab.detach("one", "-max-parallel 1 -each '*.csv' 'test {} != a.csv || exec sleep 1000'")
    alloc = lab.wait_running("one", name)
    assert "The array pauses" in job(lab, f"submit -after {earlier} -resume {name}").stderr
    assert job(lab, f"stop -item a.csv {name}").stdout == "Cancelled a.csv\n"
    assert [one["ClientStatus"] for one in lab.allocations("one", name) if one["ID"] == alloc] != ["running"]
    assert "2 of 3 items succeeded" in job(lab, f"wait {name}", code=3).stderr


def test_inputs_that_are_fixed_too_early_are_mentioned(lab):
    first = lab.detach("one", f"'{UNTIL_GO}'")
    assert f"job wait {first}" in job(lab, f"submit -here -after {first} -each '*.csv' false", code=1).stderr
    second = job(lab, f"submit -here -after {first} -inputs-complete -each '*.csv' false")
    assert f"job wait {first}" in job(lab, f"submit -dry-run -after {first} -upload . true").stderr
    lab.sh("one", "touch go d.csv")
    job(lab, f"wait {second.stdout.strip()}", code=1)
    assert "1 input is new or changed" in job(lab, f"submit -wait -resume {second.stdout.strip()}", code=1).stderr
    assert "job wait" not in job(lab, f"submit -dry-run -here -after {first} -each '*.csv' true").stderr


def test_output_files_may_be_in_the_home_directory_and_explain_a_failure(lab):
    lab.sh("one", "mkdir work; printf 'name;size\\nleft;1\\nx y;2\\n' > work/t.csv")
    line = "echo {name}; echo first >&2; echo size {2} is wrong >&2; test {size} = 1"
    name = lab.detach("one", f"-each-row t.csv -stdout '~/out/{{name}}' -stderr '~/errors/{{1}}' '{line}'", before="cd work;")
    assert "exit code 1: size 2 is wrong" in job(lab, f"wait {name}", code=1).stderr
    assert (lab.home / "out/x y").read_text() == "x y\n" and os.listdir(lab.home / "work") == ["t.csv"]
    assert job(lab, f"logs -item left {name}").stdout == "left\n"
    assert "echo {name}; echo first >&2; echo size {size} is wrong" in job(lab, f"status {name}").stdout
    for words in (["wait"], ["logs", "-item", "x y"]):
        as_root = lab.refused("job", *words, "-namespace", "user.one", name)
        assert "size 2 is wrong" not in as_root and "x y" in as_root
    merged = lab.detach("one", "-each-line - -stderr /dev/stdout 'exit 1; : {}'", before="echo a |")
    lab.sh("one", "echo unrelated > own.log")
    assert "unrelated" not in job(lab, f"wait {merged} >> own.log", code=1).stderr


def test_a_job_behind_its_user_s_array_is_told_how_to_pass_it(lab):
    name = lab.detach("one", f"-memory 20M -each-line - '{UNTIL_GO} # {{}}'", before=f"seq {os.cpu_count() + 2} |")
    lab.wait_running("one", name)
    with subprocess.Popen(lab.login("one", "nomad-lite job submit -here -wait -memory 20M true 2> said")) as waiting:
        try:
            until("the hint", lambda: f"job pause {name}" in (lab.home / "said").read_text() if (lab.home / "said").exists() else None)
        finally:
            lab.sh("one", "touch go")
    assert waiting.returncode == 0


def test_a_dry_run_creates_nothing(lab):
    before = jobs_of(lab)
    assert job(lab, "submit -here -dry-run -each 'a.*' -stdout 'out/{.}' -stderr 'out/{.}' -- wc -l").stdout == "wc -l a.csv > out/a 2>&1\n"
    for mode in ("-upload .", "-here"):
        assert job(lab, f"submit -dry-run {mode} -each '[!b-z].csv' 'wc -l < {{}}'").stdout == "wc -l < a.csv\n"
    assert job(lab, "submit -dry-run -upload . -each '[ab].csv' 'wc -l < {}'").stdout == "wc -l < a.csv\nwc -l < b.csv\n"
    assert jobs_of(lab) == before and not (lab.home / "out").exists()


def test_a_member_is_told_that_a_browser_cannot_use_the_socket(lab):
    assert "ui -authenticate" in lab.sh("one", "nomad-lite ui", code=1).stderr
