"""Output files, `job logs -raw` and `-after`, for a member of a team."""
import os
import re
import subprocess
import uuid

import pytest
from harness import until
from team import UIDS, needs_machines, team_machines

pytestmark = needs_machines
UNTIL_GO = "until test -e go; do sleep 0.1; done"


@pytest.fixture(scope="module")
def machine():
    with team_machines() as (first,):
        yield first


@pytest.fixture
def lab(machine):
    machine.sh("one", "find . -mindepth 1 -delete")
    machine.home = machine.homes / "one"
    return machine


def jobs_of(lab):
    return {job["ID"] for job in lab.get("/v1/jobs?namespace=*") or []}


def raw(lab, job, flags="", code=0):
    return lab.sh("one", f"nomad-lite job logs -raw {flags} {job}", code=code)


def wait_for(lab, job, code=0):
    return lab.sh("one", f"nomad-lite job submit -attach {job}", code=code)


def test_files_are_live_and_complete_across_a_restart(lab):
    line = f"echo first {{}}; echo warning >&2; {UNTIL_GO}; head -c 120M /dev/zero"
    job = lab.detach("one", f"-each-line - -stdout 'new/logs/{{/.}}.{{x}}' -stderr 'errors/{{}}' '{line}'", before="umask 027; echo 'a b/c.csv' |")
    out = lab.home / "new/logs/c.{x}"
    until("the first line", lambda: out.exists() and out.read_text() == "first a b/c.csv\n")
    lab.run("systemctl", "restart")
    lab.sh("one", "touch go")
    until("the job to succeed", lambda: lab.sh("one", f"nomad-lite job submit -attach {job}", code=None).returncode == 0)
    assert (out.stat().st_size, out.stat().st_uid, out.stat().st_mode & 0o777) == (16 + (120 << 20), UIDS["one"], 0o640)
    assert (lab.home / "errors/a b/c.csv").read_text() == "warning\n"
    logs = lab.sh("one", f"nomad-lite job logs {job}").stdout
    assert "/var/lib/home/one/new/logs/c.{x}" in logs and "/var/lib/home/one/errors/a b/c.csv" in logs
    assert "read the files" in raw(lab, job, code=1).stderr


def test_a_retry_starts_the_output_again_and_appends_to_the_errors(lab):
    lab.sh("one", "echo of an earlier job | tee out > err")
    job = lab.detach("one", "-stdout out -stderr err 'echo >> n; wc -l < n; wc -l < n >&2; test -e repaired'")
    wait_for(lab, job, code=1)
    assert "err  1\n" in lab.sh("one", f"nomad-lite job logs -failed {job}").stdout
    lab.sh("one", f"touch repaired; nomad-lite job submit -wait -resume {job}")
    assert [(lab.home / name).read_text() for name in ("out", "err")] == ["2\n", "1\n2\n"]
    lab.here("one", "-stdout both -stderr ./both 'echo 1; echo 2 >&2; echo 3'")
    assert (lab.home / "both").read_text() == "1\n2\n3\n"


def test_a_limit_is_noted_in_the_error_stream(lab):
    lab.here("one", "-time 1s -stderr slow 'sleep 1000'", code=124)
    assert "time limit" in (lab.home / "slow").read_text()
    large = lab.here("one", "-memory 32M -stdout /dev/null 'dd if=/dev/zero of=/dev/null bs=64M count=1'", code=137)
    assert "node gpu1 killed the command, because it ran out of memory" in large.stderr
    job = lab.detach("one", "-time 1h -stderr stopped 'echo started >&2; sleep 1000'")
    until("the start", lambda: (lab.home / "stopped").exists() and (lab.home / "stopped").read_text())
    lab.sh("one", f"nomad-lite job stop {job}")
    wait_for(lab, job, code=3)
    assert (lab.home / "stopped").read_text() == "started\n"


def test_root_opens_no_output_path(lab):
    """The links change after the submission, and again before the node notes the time limit."""
    lab.run("sh", "-c", "mkdir -p /var/lib/home/roots; echo kept > /var/lib/home/roots/file")
    for flags in ("-stdout link", "-stderr link", "-stdout directory/new", "-stderr directory/made/new"):
        first = lab.detach("one", f"'{UNTIL_GO}'", before="rm -f go link directory;")
        job = lab.detach("one", f"-after {first} {flags} 'touch ran'")
        lab.sh("one", "ln -s ../roots/file link; ln -s ../roots directory; touch go")
        assert "Permission denied" in wait_for(lab, job, code=125).stderr
    lab.here("one", "-time 1s -stderr late 'ln -sf ../roots/file late; sleep 1000'", code=124)
    assert {path.name: path.read_text() for path in (lab.homes / "roots").iterdir()} == {"file": "kept\n"}
    assert not (lab.home / "ran").exists()


@pytest.mark.parametrize(("flags", "said"), [
    ("-each '*.csv' -stdout {}", 'overwrite the input "a.csv"'),
    ("-each '*.csv' -stderr 'same/{}'", 'overwrite the input "a.csv"'),
    ("-each a.csv -stdout hard", 'overwrite the input "a.csv"'),
    ("-each-line b.csv -stdout b.csv", 'overwrite the input "b.csv"'),
    ("-each '*.csv' -stdout all", '"a.csv" and "b.csv" would both write'),
    ("-each '**/a.*' -stdout 'logs/{/.}'", "would both write"),
    ("-stdout 'logs/{}'", "requires -each"),
    ("-stdout same", "is a directory"),
    ("-stderr ''", "is empty"),
    ("-after fit-00000000", "fit-00000000"),
])
def test_bad_input_runs_nothing(lab, flags, said):
    lab.sh("one", "echo x > a.csv; echo y > b.csv; echo z > a.txt; ln -s . same; ln a.csv hard")
    before = jobs_of(lab)
    assert said in lab.here("one", f"{flags} 'touch ran'", code=1).stderr
    assert jobs_of(lab) == before and (lab.home / "a.csv").read_text() == "x\n"


def test_the_empty_id_of_a_failed_submission_is_a_usage_error(lab):
    assert "-after-any is empty" in lab.here("one", "-after-any '' true", code=2).stderr


def test_raw_output_is_complete_or_fails(lab):
    # The first item ends last, the second fails once, and the third prints nothing.
    line = f"case {{}} in 1) printf \"\\377\\r\"; {UNTIL_GO};; 2) mkdir once && echo partial && exit 1; echo two;; 4) printf four;; esac"
    job = lab.detach("one", f"-cpus 0.1 -each-line - '{line}'", before="seq 4 |")
    until("the other items", lambda: lab.get(f"/v1/job/{job}/items?namespace=user.one")["Succeeded"] == 2)
    assert "The output of 1 is missing: it is still running" in raw(lab, job, code=1).stderr
    lab.sh("one", "touch go")
    wait_for(lab, job, code=1)
    assert "1 item did not succeed" in raw(lab, job, code=1).stderr
    lab.sh("one", f"nomad-lite job submit -wait -resume {job}")
    lab.cli("system", "gc")
    lab.run("systemctl", "restart")
    until("the output", lambda: lab.sh("one", f"nomad-lite job logs -raw {job} > all", code=None).returncode == 0)
    assert (lab.home / "all").read_bytes() == b"\xff\rtwo\nfour"
    assert "cannot be combined" in raw(lab, job, "-n 1", code=1).stderr

    large = lab.detach("one", "'head -c 130M /dev/zero'")
    lab.sh("one", f"nomad-lite job submit -attach {large} > /dev/null", code=None)
    assert "is missing" in raw(lab, large, "> /dev/null", code=1).stderr


def test_raw_output_leaves_out_an_attempt_that_a_power_cut_ended(lab):
    job = lab.detach("one", "'mkdir once 2> /dev/null && echo partial && sleep 1000; head -c 11M /dev/zero; echo whole'")
    until("the first attempt", lambda: "partial" in lab.sh("one", f"nomad-lite job logs {job}", code=None).stdout)
    lab.power_cycle()
    (lab.root / "boot_id").write_text(f"{uuid.uuid4()}\n")
    lab.run("mount", "--bind", lab.root / "boot_id", "/proc/sys/kernel/random/boot_id")
    lab.run("systemctl", "restart")
    until("the job to end", lambda: lab.sh("one", f"nomad-lite job logs -raw {job} > all", code=None).returncode == 0)
    assert (lab.home / "all").read_bytes() == bytes(11 << 20) + b"whole\n"
    assert lab.get(f"/v1/job/{job}/items?namespace=user.one")["Items"][0]["Attempts"] == 2, "Slurm's Restarts come from this count"


def test_following_shows_a_progress_bar_as_it_moves(lab):
    job = lab.detach("one", f"-max-parallel 1 -each-line - 'printf \"\\r50%%\" >&2; printf {{}}; {UNTIL_GO}'", before="seq 3 |")
    follower = subprocess.Popen(lab.login("one", f"nomad-lite job logs -raw -f {job}"), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    for stream, ending in ((follower.stdout, b"1"), (follower.stderr, b"\r50%")):
        os.set_blocking(stream.fileno(), False)
        until("the unfinished line", lambda stream=stream, ending=ending: (stream.read() or b"").endswith(ending))
    lab.sh("one", "touch go")
    until("the end", lambda: follower.poll() is not None)
    assert (follower.returncode, follower.stdout.read()) == (0, b"23")
    follower.communicate()


def test_a_job_starts_after_its_predecessors_or_ends_with_the_reason(lab):
    fit = lab.detach("one", f"'{UNTIL_GO}; test -e repaired && echo 42 > result'")
    other = lab.detach("one", "true")
    merge = lab.detach("one", f"-after {other} -after {fit} 'cat result'")
    clean = lab.detach("one", f"-after-any {fit} 'test -e go && touch cleaned'")
    lab.run("systemctl", "restart")
    lab.sh("one", "touch go")
    said = until("the reason", lambda: (done := wait_for(lab, merge, code=None)).returncode == 3 and done.stderr)
    assert f"job {fit} failed" in said and not lab.allocations("one", merge)
    wait_for(lab, clean)
    lab.sh("one", f"touch repaired; nomad-lite job submit -resume {fit}")
    assert lab.sh("one", re.search(r"nomad-lite job submit .*-resume \S+", said)[0]).stdout == "42\n"


def test_directives_for_slurm_cause_a_warning(lab):
    lab.sh("one", r"printf '#!/bin/sh\n#SBATCH --array=1-4\n' > job.sh; chmod +x job.sh")
    for command in ("./job.sh", "bash job.sh", "'sh job.sh 1'"):
        assert "ignores the #SBATCH lines" in lab.here("one", command).stderr
    assert "SBATCH" not in lab.here("one", "true").stderr
