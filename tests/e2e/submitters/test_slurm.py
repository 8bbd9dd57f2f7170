"""Slurm's commands, as the members of a team use them. The module `slurm` has the tests of options and formats."""
import os
import re
import shutil

import pytest
from harness import Cluster, until
from installed import Machine
from slurm_support import lines_of, sbatch, slurm_lab, wait_for_lines
from team import needs_machines, own_cgroups

pytestmark = [needs_machines, pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two cores")]

COMMANDS = ["sacct", "salloc", "sbatch", "scancel", "scontrol", "seff", "sinfo", "squeue", "srun"]
GATE = "until [ -e go ]; do sleep 0.1; done"


@pytest.fixture(scope="module")
def machine():
    with slurm_lab(has_gpus=True) as found:
        yield found


@pytest.fixture
def lab(machine):
    yield machine
    for user in ("one", "two"):
        machine.sh(user, "scancel --me")
    wait_for_lines(machine, "squeue -h")
    machine.sh("one", "rm -rf ./*")


def read(lab, name):
    path = lab.homes / "one" / name
    return path.read_text() if path.exists() else ""


def wait_for_states(lab, jobs, *rows):
    wait_for_lines(lab, f"sacct -nXP -j {jobs} -o JobID,State,ExitCode", *rows)


def test_a_script_from_another_site_runs_as_it_was_submitted(lab):
    script = """#!/bin/bash
#SBATCH -J fit -p skylake -A proj7 --mail-type=END  # remark
#SBATCH -N1 -n2 --mem=200M -t 1-0 -a 3,7 --gres=gpu:v100:1 -o logs/%x-%A_%2a.out
echo $SLURM_ARRAY_JOB_ID $SLURM_JOB_ID $SLURM_CPUS_ON_NODE $CUDA_VISIBLE_DEVICES "$@"
srun -l printenv SLURM_PROCID | sort
exit $((SLURM_ARRAY_TASK_ID - 3))
"""
    done = lab.sh("one", "cat > fit.sh; sbatch --hold fit.sh '{}' 'a b'; echo 'exit 9' > fit.sh", given=script)
    job = int(re.fullmatch(r"Submitted batch job (\d+)\n", done.stdout)[1])
    (warning,) = done.stderr.splitlines()
    assert all(word in warning for word in ("skylake", "proj7", "--mail-type", "v100"))
    lab.run("systemctl", "restart", "nomad-lite")
    lab.wait_for_team()
    assert lines_of(lab, "squeue -h -o '%i %j %r %l'") == [f"{job}_[3,7] fit JobHeldUser 1-00:00:00"]
    lab.sh("one", f"scontrol release {job}")
    wait_for_states(lab, job, f"{job}_3|COMPLETED|0:0", f"{job}_7|FAILED|4:0")
    assert read(lab, f"logs/fit-{job}_07.out") == f"{job} {job + 1} 2 0 {{}} a b\n0: 0\n1: 1\n"


def test_a_script_finds_its_own_path_after_a_change_of_directory(lab):
    script = "#!/bin/sh\nscontrol show job $SLURM_JOB_ID | sed -n 's/.*Command=//p' | xargs cat\n"
    lab.sh("one", "mkdir bin work; cat > bin/job.sh; sbatch -W -D work -o out bin/job.sh", given=script)
    assert read(lab, "work/out") == script


def test_each_way_to_ask_for_a_gpu_gives_one(lab):
    for flag in ("--gres=gpu:test_9000:1", "--gpus=1", "--gpus-per-node=1", "-n1 --gpus-per-task=1"):
        done = lab.sh("one", f"sbatch -QW -o gpu {flag} --wrap 'echo $CUDA_VISIBLE_DEVICES $SLURM_GPUS_ON_NODE'")
        assert (done.stderr, read(lab, "gpu")) == ("", "0 1\n")


def test_tasks_and_steps_get_their_own_cards(lab):
    lab.sh("one", "sbatch -W -o tasks -n2 --gpus-per-task=1 --wrap 'srun -l printenv CUDA_VISIBLE_DEVICES | sort'")
    assert read(lab, "tasks") == "0: 0\n1: 1\n"
    step = "touch card$CUDA_VISIBLE_DEVICES; until [ -e card0 -a -e card1 ]; do sleep 0.1; done"
    lab.sh("one", "sbatch -W -n2 -G2", given=f"#!/bin/sh\nfor n in 1 2; do srun --exact -n1 -G1 sh -c '{step}' & done; wait")
    assert sorted(path.name for path in (lab.homes / "one").glob("card*")) == ["card0", "card1"]
    assert "its job has 0" in lab.sh("one", "salloc srun -G1 true", code=1).stderr


def test_an_exclusive_job_has_the_cards_that_the_quota_allows(lab):
    assert lines_of(lab, "srun --exclusive printenv SLURM_JOB_GPUS") == ["0,1"]
    assert lines_of(lab, "srun --exclusive -G1 printenv SLURM_JOB_GPUS SLURM_GPUS_ON_NODE") == ["0,1", "1"]
    lab.cli("quota", "apply", "-", given='name = "card"\nlimit {\nregion = "global"\nregion_limit {\ndevice "gpu" {\ncount = 1\n}\n}\n}\n')
    lab.cli("user", "limits", "-quota", "card")
    try:
        sbatch(lab, f"--exclusive --wrap '{GATE}'")
        wait_for_lines(lab, "sinfo -h -O GresUsed:", "gpu:test_9000:1")
    finally:
        lab.cli("user", "limits", "-quota", "")


@pytest.mark.skipif(not shutil.which("mpiexec.hydra"), reason="needs MPICH")
def test_the_launcher_of_mpich_starts_its_ranks(lab):
    lab.sh("one", "sbatch -W -n2 -o ranks --wrap 'mpiexec.hydra -localhost 127.0.0.1 -n 2 printenv PMI_RANK'")
    assert sorted(read(lab, "ranks").split()) == ["0", "1"]


@pytest.mark.skipif(not shutil.which("mpiexec.hydra"), reason="needs MPICH")
def test_an_mpi_program_fails_behind_a_script_unless_a_launcher_starts_it(lab):
    assert "--mpi=none" in lab.sh("one", "srun -n2 sh -c 'mpivars || exit 3'", code=3).stderr
    lab.sh("one", "srun -n2 --mpi=none sh -c mpivars && srun -n2 sh -c 'mpiexec.hydra -localhost 127.0.0.1 -n 1 mpivars'")


def test_a_job_finds_these_commands_and_not_another_slurms(lab):
    lab.sh("one", "mkdir other; ln -s /bin/false other/srun; PATH=$PWD/other:$PATH nomad-lite slurm sbatch -W -o out --wrap 'srun echo ours'")
    assert read(lab, "out") == "ours\n"


def test_a_job_keeps_the_members_own_wrapper(lab):
    lab.sh("one", "mkdir own; ln -s /bin/echo own/srun; PATH=$PWD/own:$PATH sbatch -W -o out --wrap 'srun hostname'")
    assert read(lab, "out") == "hostname\n"


def test_singletons_take_turns_and_report_their_use(lab):
    first, second = (sbatch(lab, f"-J same -d singleton --wrap '{GATE}'") for _ in range(2))
    wait_for_lines(lab, "squeue -h -o '%i %t %r'", f"{first} R None", f"{second} PD Dependency")
    lab.sh("one", "touch go")
    wait_for_states(lab, second, f"{second}|COMPLETED|0:0")
    assert "State: COMPLETED (exit code 0)" in lab.sh("one", f"seff {first}").stdout
    assert lines_of(lab, f"sacct -nXP -j {first} -o TotalCPU") != ["00:00:00"]


def test_only_an_administrator_extends_a_running_job_beyond_the_teams_limit(lab):
    lab.cli("user", "limits", "-time", "1h")
    try:
        job = sbatch(lab, f"-t 10 --wrap 'echo >> starts; {GATE}'")
        until("the start", lambda: read(lab, "starts"))
        lab.sh("one", f"scontrol update JobId={job} TimeLimit=+20")
        assert "longest run time" in lab.sh("one", f"scontrol update JobId={job} TimeLimit=2:00:00", code=1).stderr
        lab.sh("two", f"scontrol update JobId={job} TimeLimit=1", code=1)
        lab.run("scontrol", "update", f"JobId={job}", "TimeLimit=2-")
        assert lines_of(lab, "squeue -h -o '%t %l'") == ["R 2-00:00:00"]
        # Slurm's limits are whole minutes, so the route shows sooner that the node obeys a new one.
        (name,) = [one["ID"] for one in lab.get("/v1/submissions?namespace=user.one&active=true")]
        assert lab.call("one", "PUT", f"/v1/job/{name}/time-limit?namespace=user.one", {"MaxRunDuration": 10**9})[0] == 200
        wait_for_lines(lab, f"sacct -nXP -j {job} -o State", "TIMEOUT")
        assert read(lab, "starts") == "\n"
    finally:
        lab.cli("user", "limits", "-time", "0")


def test_a_drained_node_keeps_its_jobs_and_takes_no_new_ones(lab):
    running = sbatch(lab, f"--wrap '{GATE}'")
    wait_for_lines(lab, "squeue -h -o %t", "R")
    assert "administrator" in lab.sh("one", f"scontrol update NodeName={lab.name} State=DRAIN Reason=mine", code=1).stderr
    lab.run("scontrol", "update", f"NodeName={lab.name}", "State=DRAIN", "Reason=new disk")
    try:
        waiting = sbatch(lab, "--wrap true")
        wait_for_lines(lab, "squeue -h -o '%i %t %r'", f"{running} R None", f"{waiting} PD ReqNodeNotAvail")
        assert lines_of(lab, "sinfo -hR -o '%E|%T'") == ["new disk|draining"]
        assert "State=MIXED+DRAIN" in lab.sh("one", f"scontrol show node {lab.name}").stdout
    finally:
        lab.run("scontrol", "update", f"NodeName={lab.name}", "State=RESUME")
    wait_for_states(lab, waiting, f"{waiting}|COMPLETED|0:0")


def test_salloc_runs_its_command_in_a_job_whose_steps_are_numbered(lab):
    done = lab.sh("one", "salloc -n2 sh -c 'srun -n1 printenv SLURM_STEP_ID; srun -n1 printenv SLURM_STEP_ID; exit 3'", code=3)
    assert done.stdout == "0\n1\n" and "Granted job allocation" in done.stderr


def test_less_memory_than_any_task_can_have_is_raised(lab):
    lab.sh("one", "sbatch --wait --mem=1 -o out --wrap 'echo $NOMAD_MEMORY_LIMIT'")
    assert read(lab, "out") == "10\n"


def test_what_cannot_run_is_refused_by_name_and_not_queued(lab):
    before = len(lab.get("/v1/jobs?namespace=*"))
    for flags, part in {"-N2": "--array", "--memry=1G": "--memry", "--mem=900T": "--mem", "-c 9999": "9999 cores", "-G3": "3 GPUs", "-D missing": "missing",
                        "-d afterok:999999": "999999", "-w elsewhere": "--nodelist", "--reboot": "--reboot", "-L matlab": "--licenses"}.items():
        done = lab.sh("one", f"sbatch {flags} --wrap true", code=1)
        assert done.stdout == "" and done.stderr.startswith("sbatch: error: ") and part in done.stderr, done.stderr
    assert "%g" in lab.sh("one", "squeue -o %g", code=1).stderr
    lab.sh("other", "sbatch --wrap true", code=1)
    assert len(lab.get("/v1/jobs?namespace=*")) == before


def test_dependencies_follow_a_cancelled_item(lab):
    array = sbatch(lab, f"-a 1-3%1 --wrap '{GATE}'")
    after = {kind: sbatch(lab, f"-d {kind}:{array} --wrap true") for kind in ("afterok", "afterany", "afternotok")}
    wait_for_lines(lab, f"squeue -h -j {array},{after['afterok']} -o '%i %t %r'",
                   f"{array}_1 R None", f"{array}_[2-3%1] PD JobArrayTaskLimit", f"{after['afterok']} PD Dependency")
    lab.sh("one", f"scancel {array}_2; touch go")
    wait_for_states(lab, array, f"{array}_1|COMPLETED|0:0", f"{array}_2|CANCELLED|0:0", f"{array}_3|COMPLETED|0:0")
    wait_for_states(lab, ",".join(after.values()), *(f"{job}|{'CANCELLED' if kind == 'afterok' else 'COMPLETED'}|0:0" for kind, job in after.items()))


def test_a_step_saves_its_state_on_a_signal_and_requeues_its_job(lab):
    script = """#!/bin/bash
echo $SLURM_JOB_ID ${SLURM_RESTART_COUNT:-first} >> starts
[ -n "$SLURM_RESTART_COUNT" ] || srun bash -c '
  trap : TERM; trap "scontrol requeue $SLURM_JOB_ID; echo \\$? > requeued; exit" USR2
  echo > ready; while :; do sleep 0.1; done'
"""
    job = sbatch(lab, "", given=script)
    until("the step", lambda: read(lab, "ready"))
    lab.sh("one", f"scancel --signal=USR2 {job}")
    wait_for_states(lab, job, f"{job}|COMPLETED|0:0")
    assert read(lab, "starts") == f"{job} first\n{job} 1\n"
    assert read(lab, "requeued") == "0\n"


def test_a_queued_job_can_be_held_but_not_requeued(lab):
    first = sbatch(lab, f"--exclusive --wrap '{GATE}'")
    wait_for_lines(lab, "squeue -h -o %t", "R")
    second = sbatch(lab, "--wrap true")
    assert "not running" in lab.sh("one", f"scontrol requeue {second}", code=1).stderr
    lab.sh("one", f"scontrol hold {second}; touch go")
    wait_for_states(lab, first, f"{first}|COMPLETED|0:0")
    assert lines_of(lab, "squeue -h -o '%i %r'") == [f"{second} JobHeldUser"]
    lab.sh("one", f"scontrol release {second}")
    wait_for_states(lab, second, f"{second}|COMPLETED|0:0")


def test_a_terminal_with_several_tasks_is_one_shell_with_their_cores(lab):
    (lab.homes / "one/terminal.py").write_text("import pty; pty.spawn(['srun', '-n2', '--pty', 'sh', '-c', 'test -t 0 && echo $SLURM_CPUS_ON_NODE >> cores'])")
    lab.sh("one", "python3 terminal.py")
    assert read(lab, "cores") == "2\n"


def test_exclusive_steps_take_turns(lab):
    step = "mkdir busy && sleep 0.3 && rmdir busy && echo $SLURM_STEP_ID >> steps"
    lab.sh("one", "sbatch -W", given=f"#!/bin/sh\nfor n in 1 2 3; do srun --exclusive sh -c '{step}' & done; wait")
    assert sorted(read(lab, "steps").split()) == ["0", "1", "2"]


def test_an_mpi_program_does_not_run_as_copies_of_rank_zero(lab):
    lab.sh("one", "echo 'int MPI_Init() { return 0; }' | cc -shared -xc -o libmpi.so -")
    lab.sh("one", "echo 'int MPI_Init(); int main() { return MPI_Init(); }' | cc -xc -o solve - -L. -lmpi -Wl,-rpath,$PWD")
    assert "mpirun -np 2 ./solve" in lab.sh("one", "srun -n2 ./solve", code=1).stderr
    lab.sh("one", "srun -n2 md5sum ./solve")
    lab.sh("one", "srun -n2 --mpi=none ./solve && SLURM_MPI_TYPE=none srun -n2 ./solve && srun ./solve")


def test_other_commands_know_a_job_by_its_number_and_name(lab):
    lab.sh("one", "sbatch -W -J notebook --wrap true")
    job = sbatch(lab, "-J notebook --wrap 'exec sleep 100'")
    (name,) = re.findall(r"NomadJobId=(\S+)", lab.sh("one", f"scontrol show job {job}").stdout)
    for typed in (job, "notebook"):
        assert name in lab.sh("one", f"nomad-lite job status -short {typed}").stdout
    lab.sh("one", "nomad-lite stop -yes notebook")
    wait_for_lines(lab, f"squeue -h -j {job} -o %i")
    assert "Several jobs" in lab.sh("one", "nomad-lite job items notebook", code=1).stderr


def test_srun_outside_a_job_passes_on_streams_and_the_exit_code(lab):
    done = lab.sh("one", "srun sh -c 'cat; echo $SLURM_JOB_ID >&2; exit 5'", given="in\n", code=5)
    job = re.search(r"^\d+$", done.stderr, re.M)[0]
    assert done.stdout == "in\n"
    wait_for_states(lab, job, f"{job}|FAILED|5:0")
    assert sorted(lines_of(lab, "srun -n2 printenv SLURM_PROCID")) == ["0", "1"]


def test_members_see_only_the_queue_of_each_other(lab):
    flags = "-J secret-name --comment secret-comment -A secret-account -o secret-file -D secret-directory"
    lab.sh("one", "mkdir secret-directory")
    job = sbatch(lab, f"{flags} --wrap ': secret-script; sleep 1000'")
    wait_for_lines(lab, "squeue -h -o '%i %u %t %C %P %N'", f"{job} one R 1 default {lab.name}", user="two")
    assert lab.sh("one", "squeue -o '%j %k %a %Z' -O Name,Comment,Account,WorkDir:,StdOut:").stdout.count("secret") >= 5
    seen = lab.sh("two", "squeue -t all -O Name:,Comment:,Account:,WorkDir:,StdOut:,Command:; sacct -a -P -o JobName,Comment,Account,WorkDir; "
                  f"scontrol show job; scontrol show job {job}; nomad-lite queue jobs -running", code=None)
    assert "secret" not in seen.stdout + seen.stderr + lab.call("two", "GET", "/v1/submissions?namespace=*")[1]
    for command in (f"scancel {job}", "scancel -u one", f"scontrol hold {job}", f"scontrol requeue {job}", f"sbatch -d afterany:{job} --wrap true"):
        lab.sh("two", command, code=1)
    assert lines_of(lab, "squeue -h -o %t") == ["R"]
    # The script is not part of the job that an administrator reads.
    (stub,) = [one for one in lab.get("/v1/jobs?namespace=*") if one["Status"] == "running"]
    assert "secret-script" not in str(lab.get(f"/v1/job/{stub['ID']}?namespace=user.one"))
    assert lab.run("squeue", "-h", "-o", "%j") == "secret-name\n"


def test_the_commands_work_without_links_and_without_a_team(tmp_path):
    with own_cgroups() as name, Cluster() as cluster:
        agent = cluster.ready(client=f'cgroup_parent = "{name}.slice"\n')
        assert agent.cli("slurm", "sbatch", "-W", "-D", str(tmp_path), "--wrap", "echo $SLURM_JOB_ID").stdout == "Submitted batch job 1\n"
        assert (tmp_path / "slurm-1.out").read_text() == "1\n"
        assert agent.cli("slurm", "sacct", "-nXP", "-o", "JobName,User,State").stdout == "wrap|root|COMPLETED\n"


def test_install_links_the_commands_unless_slurm_has_them():
    with Cluster() as cluster:
        machine = Machine(cluster, "plain")
        links = machine.root / "usr/local/bin"

        def linked():
            return sorted(path.name for path in links.glob("s*") if path.is_symlink())

        for place in ("usr/bin/sbatch", "usr/local/bin/srun", "opt/slurm/bin/sinfo"):
            real = machine.root / place
            real.parent.mkdir(parents=True, exist_ok=True)
            real.write_text("Slurm")
            done = machine.cli("install", "-slurm", check=False)
            assert done.returncode == 1 and str(real) in done.stderr
            assert real.read_text() == "Slurm" and linked() == [] and not (links / "nomad-lite").exists()
            real.unlink()
        machine.cli("install", "-slurm")
        machine.cli("install")
        assert linked() == COMMANDS and "nomad-lite" in machine.run(links / "squeue", "--version")
        machine.cli("install", "-slurm=false")
        assert linked() == []
        machine.cli("install", "-slurm")
        (links / "srun").unlink()
        (links / "srun").write_text("Slurm")
        machine.cli("install")
        machine.cli("uninstall")
        assert linked() == [] and (links / "srun").read_text() == "Slurm"
