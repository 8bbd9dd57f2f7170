"""Submits the same random headers to nomad-lite and to the real Slurm in NL_SLURM, and compares the states, files and variables.

The headers avoid the differences that the guide lists, such as foreign partitions and missing directories. NL_SLURM_SEEDS selects the seeds.
"""
import os
import random
import re

import pytest
from harness import DEADLINE, until
from slurm_support import lines_of, real_slurm_lab, slurm_lab
from team import needs_machines

pytestmark = [pytest.mark.skipif("NL_SLURM" not in os.environ, reason="runs on request: NL_SLURM=$(tools/install_slurm)"), needs_machines]

SEEDS = os.environ.get("NL_SLURM_SEEDS", "1").split()
HEADERS_PER_SEED = 8
VARIABLES = ("A B SLURM_JOB_NAME SLURM_JOB_USER SLURM_JOB_UID SLURM_SUBMIT_DIR SLURM_JOB_NODELIST SLURMD_NODENAME SLURM_JOB_NUM_NODES SLURM_NTASKS "
             "SLURM_NPROCS SLURM_NTASKS_PER_NODE SLURM_TASKS_PER_NODE SLURM_CPUS_PER_TASK SLURM_CPUS_ON_NODE SLURM_JOB_CPUS_PER_NODE SLURM_MEM_PER_NODE "
             "SLURM_PROCID SLURM_RESTART_COUNT SLURM_ARRAY_TASK_ID SLURM_ARRAY_TASK_MIN SLURM_ARRAY_TASK_MAX SLURM_ARRAY_TASK_COUNT SLURM_ARRAY_TASK_STEP")
BODY = """for name in %s; do echo "$name=${!name-unset}"; done
echo "in $(pwd -P) with $# arguments: $*"
echo "to standard error" >&2
echo ${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID} $SLURM_JOB_ID > $SLURM_SUBMIT_DIR/numbers/${SLURM_ARRAY_TASK_ID:-single}
"""
# With a restricted --export, Slurm sets no PATH.
STEP = "srun -l /usr/bin/printenv SLURM_PROCID SLURM_NTASKS SLURM_STEP_ID | sort"
INVALID = ["--time=soon", "--mem=1.5G", "--mem=lots", "--array=5-1", "--memry=1G", "-c many", "--signal=NOPE", "-J two words", "--mem=900T"]


@pytest.fixture(scope="module")
def labs():
    with slurm_lab() as ours, real_slurm_lab(os.environ["NL_SLURM"]) as real:
        yield ours, real


def spell(draw, letter, name, value):
    forms = [f"--{name}={value}", f"--{name} {value}", f'--{name}="{value}"', f"--{name} '{value}'"]
    return draw.choice(forms + [f"-{letter} {value}", f"-{letter}{value}"] * bool(letter))


def draw_file(draw, stream, is_array):
    """The letters before %A and %j let the comparison find the numbers, which differ between the systems."""
    parts = draw.sample(["%x", "%u", "%N", "A%A", "A%7A", "%%", "%t", "%a", "%3a", "j%j", "j%8j", "j%J"], draw.randint(0, 3))
    return draw.choice(["", "logs/"]) + "-".join([stream, *parts, *["%a"] * is_array])


def draw_options(draw):
    is_array = draw.random() < 0.4
    cores = draw.choice([[("c", "cpus-per-task", draw.choice("12"))], [("n", "ntasks", draw.choice("12"))], [("", "ntasks-per-node", draw.choice("12"))],
                         [("n", "ntasks", "1"), ("c", "cpus-per-task", "2")]])
    optional = [
        *cores, ("N", "nodes", "1"), ("J", "job-name", draw.choice(["fit", "a.b", "x{y}"])), ("D", "chdir", "sub"), ("", "comment", "note"),
        ("t", "time", draw.choice(["5", "90", "5:01", "2:03:00", "100:00:00", "5-0", "2-3:04", "1-02:03:04", "0"])),
        ("", draw.choice(["mem", "mem-per-cpu"]), draw.choice(["100", "200M", "1G", "1gb", "300000K"])),
        ("o", "output", draw_file(draw, "out", is_array)), ("e", "error", draw_file(draw, draw.choice(["out", "err"]), is_array)),
        ("", "open-mode", draw.choice(["append", "truncate"])), ("", "export", draw.choice(["ALL", "NONE", "A", "ALL,B=3", "A,B=3"])),
    ]
    chosen = [one for one in optional if draw.random() < 0.5] + [("a", "array", draw.choice(["0-2", "1-7:3", "2,5-6", "4", "1-3%1"]))] * is_array
    draw.shuffle(chosen)
    return [spell(draw, *one) for one in chosen]


def draw_submission(draw):
    """Returns the script, and the arguments of sbatch."""
    options = draw_options(draw)
    flags = [options.pop() for _ in range(min(len(options), draw.randint(0, 2)))]
    if draw.random() < 0.12:
        # Only Slurm checks a value that a flag overrides.
        options, flags = [*options, *flags, draw.choice(INVALID)], []
    header = "".join(draw.choice(["", "", "\n", "# A comment\n", "##SBATCH -c 9\n"]) + f"#SBATCH {one}" + draw.choice(["", " ", "  # why"]) + "\n" for one in options)
    end = draw.choice(["", "exit 3", "exit $((SLURM_ARRAY_TASK_ID % 2))", STEP, "#SBATCH -J late"])
    return f"#!/bin/bash\n{header}{BODY % VARIABLES}{end}\n", " ".join([*flags, "job.sh", *draw.sample(["one", "'a b'", "-c2", "'{}'"], draw.randint(0, 2))])


def submit(lab, directory, script, arguments):
    """Returns the job's number, or "" if it is refused. The file `out` shows whether output is appended."""
    prepare = f"mkdir -p {directory}/{{numbers,logs,sub/logs}}; cd {directory}; cat > job.sh; echo earlier | tee out > sub/out"
    return lab.sh("one", f"{prepare}; A=1 B=2 sbatch --parsable {arguments}", given=script, code=None).stdout.strip()


def results(lab, directory, job):
    if not job:
        return "refused"
    until("the job's end", lambda: not lines_of(lab, f"squeue -h -j {job}"), deadline=3 * DEADLINE)
    root = lab.homes / "one" / directory
    numbers = {path.name: [int(word) for word in path.read_text().split()] for path in root.glob("numbers/*")}
    assert all(array == int(job) for array, _ in numbers.values())
    items = {item: index for index, (_, item) in numbers.items()}

    def without_number(match):
        meaning = items[int(match[2])] if match[1] == "j" else int(match[2]) == int(job)
        return f"{match[1]}<{meaning},{len(match[2]) if match[2].startswith('0') else 0}>"

    files = {re.sub(r"(A|j|slurm-)(\d+)", without_number, str(path.relative_to(root))): path.read_text()
             for path in root.rglob("*") if path.is_file() and path.parent.name != "numbers"}
    states = sorted(lines_of(lab, f"squeue -h -r -t all -j {job} -o '%K %T %j %l %C %k %Z'"))
    return {"states": states, "codes": sorted(re.findall(r" ExitCode=(\S+)", lab.sh("one", f"scontrol show job {job}").stdout)), **files}


@pytest.mark.parametrize("seed", SEEDS)
def test_random_headers_have_the_same_effects(labs, seed):
    draw = random.Random(seed)
    submissions = {f"{seed}-{number}": draw_submission(draw) for number in range(HEADERS_PER_SEED)}
    jobs = {directory: [submit(lab, directory, *submission) for lab in labs] for directory, submission in submissions.items()}
    assert any(all(pair) for pair in jobs.values())
    for directory, (script, arguments) in submissions.items():
        ours, real = (results(lab, directory, job) for lab, job in zip(labs, jobs[directory], strict=True))
        assert ours == real, f"sbatch {arguments}\n{script}"
