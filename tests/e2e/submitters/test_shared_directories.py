"""Two machines of a team, of which the first has the homes. A bind mount stands in for NFS."""
import os
import subprocess

import pytest
from harness import BINARY, DEADLINE, slowdown, until
from slurm_support import lines_of, sbatch, wait_for_lines
from team import needs_machines, team_machines

pytestmark = [needs_machines, pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two cores")]

HOMES = "/var/lib/home"
GATE = "until [ -e go ]; do sleep 0.1; done"
# The job takes all cores, but leaves the cards.
FILLS = f"-c {len(os.sched_getaffinity(0))} --mem=50M"


@pytest.fixture(scope="module")
def pair():
    with team_machines(2, install=False) as (first, second):
        first.run(BINARY, "install", "-users", "lab", "-slurm")
        first.wait_for_team()
        second.run(BINARY, *first.invite(), "-users", "lab", "-slurm")
        first.wait_for_team("gpu2")
        first.cli("user", "trust", "gpu2")
        # Only the home of `one` is shared.
        second.run("mount", "--bind", first.homes / "one", f"{HOMES}/one")
        yield first, second


@pytest.fixture
def lab(pair):
    first = pair[0]
    first.cli("user", "settings", "-shared", HOMES, "-installed", "")
    yield first
    for user in ("one", "two"):
        first.sh(user, "scancel --me; rm -rf ./*")
    wait_for_lines(first, "squeue -h")


def fill_first(lab, user="one"):
    job = sbatch(lab, f"-w gpu1 {FILLS} --wrap '{GATE}'", user)
    wait_for_lines(lab, f"squeue -h -j {job} -o %t", "R", user=user)


def test_jobs_from_either_machine_use_both(lab, pair):
    for machine in pair:
        jobs = [sbatch(machine, f"{FILLS} --wrap '{GATE}'") for _ in range(2)]
        wait_for_lines(lab, f"squeue -h -j {','.join(jobs)} -o '%t %N'", "R gpu1", "R gpu2")
        lab.sh("one", "scancel --me")
        wait_for_lines(lab, "squeue -h")
    assert lab.sh("one", "srun -x gpu1 hostname").stdout == "gpu2\n"
    fill_first(lab)
    assert lab.here("one", "hostname").stdout == "gpu2\n"


def test_a_node_with_a_copy_of_the_directory_runs_nothing(lab, pair):
    fill_first(lab, "two")
    job = sbatch(lab, "--hold --mem=50M --wrap 'hostname > ran'", "two")
    # The copy even has the job's proof.
    pair[1].run("cp", "-a", f"{lab.homes}/two/.", f"{HOMES}/two")
    lab.sh("two", f"scontrol release {job}")
    (name,) = [one["ID"] for one in lab.get("/v1/submissions?namespace=user.two") if str(one["Number"]) == job]
    until("the fault", lambda: "node gpu2 lacks the file system" in lab.sh("two", f"nomad-lite job status {name}").stdout)
    lab.sh("two", "touch go")
    wait_for_lines(lab, f"sacct -nXP -j {job} -o State,NodeList", "COMPLETED|gpu1", user="two")
    assert (lab.homes / "two/ran").read_text() == "gpu1\n" and not (pair[1].homes / "two/ran").exists()


def test_a_job_that_stays_on_its_machine_says_why(lab):
    fill_first(lab)
    for shared, before, reason, remedy in (("", "", "DirectoryNotShared", "-shared"), (HOMES, "CONDA_PREFIX=/opt/conda", "ProgramNotShared", "-installed")):
        lab.cli("user", "settings", "-shared", shared)
        done = lab.sh("one", f"{before} sbatch --parsable --mem=50M --wrap true")
        assert "gpu2 has room" in done.stderr and f"user settings {remedy}" in done.stderr
        wait_for_lines(lab, f"squeue -h -j {done.stdout.strip()} -o %r", reason)
        queue = lab.sh("two", "nomad-lite queue jobs").stdout
        assert f"user settings {remedy}" in queue and "/opt/conda" not in queue and HOMES not in queue
    assert "/opt/conda/python keeps the job" in lab.sh("one", "sbatch --mem=50M --wrap '/opt/conda/python fit.py'").stderr
    lab.cli("user", "settings", "-installed", "/opt/conda")
    assert lab.sh("one", "CONDA_PREFIX=/opt/conda srun hostname").stdout == "gpu2\n"


def test_srun_does_not_wait_for_an_undeclared_directory(lab):
    lab.cli("user", "settings", "-shared", "")
    assert "not shared with the submitter's machine" in lab.sh("two", "srun -w gpu2 true", code=1).stderr


def test_no_other_member_can_replace_the_links_in_a_jobs_path(lab):
    for mode, parent in (("1777", f"{HOMES}/1777/.nomad-lite-"), ("777", f"{HOMES}/one/.cache/")):
        lab.run("mkdir", "-m", mode, f"{HOMES}/{mode}")
        assert lab.sh("one", f"cd ../{mode}; PATH=/usr/bin /usr/local/bin/srun -x gpu2 printenv PATH").stdout.startswith(parent)


def test_only_an_administrator_declares_valid_settings(lab):
    lab.sh("one", "nomad-lite user settings -shared /tmp", code=1)
    for path in ("home", "/", "/home/.."):
        assert "absolute path" in lab.refused("user", "settings", "-shared", path)
    lab.cli("user", "settings", "-partitions", "short", "-accounts", "physics")
    assert "Accounts           = physics" in lab.sh("one", "nomad-lite user settings").stdout
    done = lab.sh("one", "sbatch --hold -p short -A physics --wrap true")
    assert done.stderr == "" and lines_of(lab, "squeue -h -p short -o %P") == ["short"]


def test_srun_keeps_its_output_and_exit_code_across_a_restart(lab):
    line = f"exec srun -w gpu2 sh -c 'echo before; {GATE}; echo after; exit 5'"
    with subprocess.Popen(lab.login("one", line), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as client:
        try:
            assert client.stdout.readline() == "before\n"
            lab.run("systemctl", "restart", "nomad-lite")
            lab.wait_for_team("gpu2")
            lab.sh("one", "touch go")
            assert (client.communicate(timeout=2 * DEADLINE * slowdown())[0], client.returncode) == ("after\n", 5)
        finally:
            client.kill()


def test_srun_fails_if_a_restart_cuts_it_off_from_a_silent_producer(lab):
    line = f"({GATE}; seq 9) | (srun -w gpu2 sh -c 'echo before; wc -l'; echo code $?; touch go)"
    with subprocess.Popen(lab.login("one", line), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as client:
        try:
            assert client.stdout.readline() == "before\n"
            lab.run("systemctl", "restart", "nomad-lite")
            assert client.communicate(timeout=2 * DEADLINE * slowdown())[0].endswith("code 1\n")
            lab.wait_for_team("gpu2")
        finally:
            client.kill()


def test_srun_stores_little_of_piped_data_and_reports_its_loss_at_a_restart(lab):
    line = f"exec srun -w gpu2 sh -c 'head -c 12M /dev/zero; echo $NOMAD_JOB_ID; {GATE}; echo after'"
    with subprocess.Popen(lab.login("one", line), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as client:
        try:
            name = client.stdout.readline()[12 << 20:].strip()
            assert lines_of(lab, f"nomad-lite alloc logs -job {name} | wc -c") == [str(1 << 20)]
            lab.run("systemctl", "restart", "nomad-lite")
            assert "the rest is lost" in client.communicate(timeout=2 * DEADLINE * slowdown())[1] and client.returncode == 1
            lab.wait_for_team("gpu2")
        finally:
            client.kill()


def test_srun_takes_its_job_along_when_its_reader_leaves(lab):
    assert lab.sh("one", "srun yes | head -n 1").stdout == "y\n"
    wait_for_lines(lab, "squeue -h")


def test_a_reboot_counts_as_a_restart_unless_the_job_forbids_one(lab, pair):
    second = pair[1]
    script = "#!/bin/sh\necho ${SLURM_RESTART_COUNT:-first} >> starts-$SLURM_JOB_ID\nexec sleep 1000\n"
    late, once = (sbatch(lab, f"-w gpu2 --mem=50M {flag}", given=script) for flag in ("", "--no-requeue"))
    until("both starts", lambda: len(list((lab.homes / "one").glob("starts-*"))) == 2)
    second.power_cycle()
    second.run("systemctl", "restart", "nomad-lite")
    wait_for_lines(lab, f"sacct -nXP -j {once} -o State", "NODE_FAIL")
    wait_for_lines(lab, f"squeue -h -j {late} -o %r", "NodeLacksDirectoryOrAccount")
    starts = lab.homes / f"one/starts-{late}"
    second.run("mount", "--bind", lab.homes / "one", f"{HOMES}/one")
    until("the start after the late mount", lambda: starts.read_text() == "first\n1\n")
    second.power_cycle()
    second.run("mount", "--bind", lab.homes / "one", f"{HOMES}/one")
    second.run("systemctl", "restart", "nomad-lite")
    until("the start after the second reboot", lambda: starts.read_text() == "first\n1\n2\n")
    assert (lab.homes / f"one/starts-{once}").read_text() == "first\n"
