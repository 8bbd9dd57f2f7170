"""Snakemake's generic cluster executor runs a workflow with the submit command that the batch tutorial gives. It installs Snakemake from PyPI."""
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from harness import BINARY, DEADLINE, ROOT, Cluster
from manual_pages import page_path

pytestmark = pytest.mark.skipif("NL_LONG" not in os.environ, reason="takes minutes: NL_LONG=1")

SNAKEFILE = """
rule total:
    input: expand("squares/{n}.txt", n=[1, 2, 3])
    output: "total.txt"
    shell: "cat {input} | awk '{{ sum += $1 }} END {{ print sum }}' > {output}"

rule square:
    output: "squares/{n}.txt"
    shell: "echo $(({wildcards.n} * {wildcards.n})) > {output}"

rule broken:
    output: "never.txt"
    shell: "exit 3"
"""


@pytest.fixture(scope="module")
def snakemake():
    folder = Path(ROOT, "build", "snakemake")
    if not (folder / "bin" / "snakemake").exists():
        subprocess.run([sys.executable, "-m", "venv", folder], check=True)
        subprocess.run([folder / "bin" / "pip", "install", "--quiet", "snakemake>=9,<10", "snakemake-executor-plugin-cluster-generic>=1,<2"], check=True)
    return folder / "bin" / "snakemake"


def test_a_workflow_runs(snakemake, tmp_path):
    submit = re.search(r'--cluster-generic-submit-cmd "([^"]*)"', page_path("batch.md").read_text())[1]
    (tmp_path / "Snakefile").write_text(SNAKEFILE)
    with Cluster() as cluster:
        agent = cluster.ready()
        environment = dict(os.environ, NOMAD_ADDR="http://" + agent.addresses()["http"], PATH=os.path.dirname(BINARY) + ":" + os.environ["PATH"])

        def run(target):
            return subprocess.run([snakemake, target, "--executor", "cluster-generic", "--cluster-generic-submit-cmd", submit, "--jobs", "3"],
                                  cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=5 * DEADLINE, check=False)
        done = run("total")
        assert done.returncode == 0, done.stderr
        assert (tmp_path / "total.txt").read_text() == "14\n"
        jobs = {job["ID"] for job in agent.api().get("/v1/jobs")}
        assert len(jobs) == 4 and set(re.findall(r"external jobid '([^']*)'", done.stderr)) == jobs

        assert run("broken").returncode == 1
        assert len(agent.api().get("/v1/allocations")) == 5
