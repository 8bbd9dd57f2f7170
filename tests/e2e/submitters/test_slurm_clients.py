"""submitit, dask-jobqueue and Snakemake submit through Slurm's commands, and Nextflow's calls are replayed. It installs the first three from PyPI."""
import os
import re
import subprocess
from pathlib import Path

import pytest
from harness import DEADLINE, ROOT
from slurm_support import lines_of, slurm_lab, wait_for_lines
from team import needs_machines

pytestmark = [pytest.mark.skipif("NL_LONG" not in os.environ, reason="takes minutes: NL_LONG=1"), needs_machines]

PACKAGES = ["submitit==1.5.4", "dask-jobqueue==0.9.0", "dask==2026.11.0", "distributed==2026.11.0", "snakemake==9.27.2",
            "snakemake-executor-plugin-slurm==2.8.0", "snakemake-executor-plugin-slurm-jobstep==0.6.1"]

SUBMITIT = """
import os, pathlib, subprocess, time, submitit
executor = submitit.AutoExecutor("submitit-logs")
assert executor.cluster == "slurm"
executor.update_parameters(timeout_min=10, mem_gb=0.5, slurm_partition="learnfair")
jobs = executor.map_array(lambda n: 6 // n, [2, 0, 3])
print(jobs[0].result(), "ZeroDivisionError" in str(jobs[1].exception()), jobs[2].result())

class Training:
    def __call__(self, step):
        pathlib.Path("training").touch()
        return step or time.sleep(600)
    def checkpoint(self, step):
        return submitit.helpers.DelayedSubmission(self, 7)
job = executor.submit(Training(), 0)
while not os.path.exists("training"):
    time.sleep(0.1)
subprocess.run(["scancel", "--signal=USR2", job.job_id], check=True)
print(job.result())
"""
# The explicit addresses keep Dask from looking for a route to the internet.
DASK = """
import os
from dask_jobqueue import SLURMCluster
from distributed import Client
with SLURMCluster(cores=1, memory="700MB", walltime="00:10:00", log_directory="dask-logs", local_directory=".", nanny=False,
                  worker_extra_args=["--host", "127.0.0.1", "--no-dashboard"],
                  scheduler_options={"host": "127.0.0.1", "dashboard": False, "dashboard_address": "127.0.0.1:0"}) as cluster, Client(cluster) as client:
    cluster.scale(jobs=2)
    client.wait_for_workers(2)
    print(sum(client.gather(client.map(abs, range(-9, 0)))), len(set(client.run(os.getenv, "SLURM_JOB_ID").values())))
"""
SNAKEFILE = """
rule merge:
    input: "a.part", "b.part"
    output: "merged"
    threads: 2
    shell: "cat {input} > {output}; echo $SLURM_CPUS_PER_TASK >> {output}"
rule part:
    output: "{name}.part"
    shell: "echo {wildcards.name} > {output}"
rule broken:
    output: "never"
    shell: "touch {output}; exit 3"
"""
NEXTFLOW_TASK = """#!/bin/bash
#SBATCH -J nf-align_(1)
#SBATCH -o work/.command.log
#SBATCH --no-requeue
#SBATCH --signal B:USR2@30
#SBATCH -c 1
#SBATCH -t 00:10:00
#SBATCH --mem 200M
sleep 1000
"""


@pytest.fixture(scope="module")
def lab():
    packages = Path(ROOT, "build", "slurm-clients")
    if not (packages / "bin/pip").exists():
        subprocess.run(["/usr/bin/python3", "-m", "venv", packages], check=True)
    subprocess.run([packages / "bin/pip", "install", "--quiet", *PACKAGES], check=True)
    with slurm_lab() as machine:
        machine.sh("one", "python3 -m venv --without-pip venv")
        subprocess.run(["cp", "-a", packages / "lib", machine.homes / "one/venv"], check=True)
        yield machine


def python(lab, arguments, **options):
    return lab.sh("one", f". venv/bin/activate; exec python {arguments}", deadline=10 * DEADLINE, **options)


def test_submitit_runs_an_array_and_resumes_from_a_checkpoint(lab):
    assert python(lab, "-", given=SUBMITIT).stdout == "3 True 2\n7\n"


def test_dask_starts_and_stops_workers(lab):
    assert python(lab, "-", given=DASK).stdout == "45 2\n"
    wait_for_lines(lab, "squeue -h")


def test_snakemake_sees_successes_and_failures(lab):
    lab.sh("one", "cat > Snakefile", given=SNAKEFILE)
    snakemake = ("-m snakemake --executor slurm --jobs 2 --scheduler greedy --default-resources mem_mb=900 runtime=10 "
                 "--slurm-init-seconds-before-status-checks 3 --seconds-between-status-checks 3 --")
    python(lab, f"{snakemake} merge")
    assert (lab.homes / "one/merged").read_text() == "a\nb\n2\n"
    assert "FAILED" in python(lab, f"{snakemake} broken", code=1).stderr and not (lab.homes / "one/never").exists()


def test_the_calls_of_nextflow(lab):
    job = re.fullmatch(r"Submitted batch job (\d+)\n", lab.sh("two", "cat > .command.run; sbatch .command.run", given=NEXTFLOW_TASK).stdout)[1]
    poll = 'squeue --noheader -o "%i %t" -t all -u two'
    wait_for_lines(lab, poll, f"{job} R", user="two")
    assert lines_of(lab, f"scancel {job}", "two") == []
    wait_for_lines(lab, poll, f"{job} CA", user="two")
