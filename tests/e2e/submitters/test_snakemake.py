"""Two members run Snakemake at once, with the batch tutorial's recipe. It installs Snakemake from PyPI."""
import os
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness import DEADLINE, ROOT, until
from manual_pages import page_path
from team import UIDS, needs_machines, team_machines

pytestmark = [pytest.mark.skipif("NL_LONG" not in os.environ, reason="takes minutes: NL_LONG=1"), needs_machines]

SNAKEFILE = """
rule total:
    input: expand("squares/{n}.txt", n=[1, 2, 3])
    output: "total.txt"
    shell: "cat {input} | awk '{{ sum += $1 }} END {{ print sum }}' > {output}"

rule square:
    output: "squares/{n}.txt"
    shell: "python -c 'import mine; print(mine.factor * {wildcards.n} ** 2)' > {output}"

rule broken:
    output: "never.txt"
    shell: "exit 3"

rule endless:
    output: "late.txt"
    shell: "touch started; sleep 1000"
"""


def test_two_members_run_workflows_from_their_own_virtualenvs():
    plugin, recipe = re.search(r"`pip install (snakemake-\S+)`.*?`(snakemake .*?)`", page_path("batch.md").read_text(), re.S).groups()
    packages = Path(ROOT, "build", "snakemake-packages")
    if not (packages / "bin/snakemake").exists():
        subprocess.run(["/usr/bin/python3", "-m", "venv", packages], check=True)
        subprocess.run([packages / "bin/pip", "install", "--quiet", "snakemake>=9,<10", plugin], check=True)
    run = f". venv/bin/activate; exec python -m {recipe} --"
    with team_machines() as (lab,):
        for user in ("one", "two"):
            home = lab.homes / user
            lab.sh(user, "python3 -m venv --without-pip venv; cat > Snakefile", given=SNAKEFILE)
            subprocess.run(["cp", "-a", packages / "lib", home / "venv"], check=True)
            (next(home.glob("venv/lib/*/site-packages")) / "mine.py").write_text(f"factor = {UIDS[user]}\n")
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda user: lab.sh(user, f"{run} total", deadline=10 * DEADLINE), ("one", "two")))
        for user in ("one", "two"):
            total = lab.homes / user / "total.txt"
            assert (int(total.read_text()), total.stat().st_uid) == (14 * UIDS[user], UIDS[user])
            assert len(lab.get(f"/v1/jobs?namespace=user.{user}")) == 4
        assert "Error in rule broken" in lab.sh("one", f"{run} broken", code=1, deadline=5 * DEADLINE).stderr

        with subprocess.Popen(lab.login("two", f"{run} endless"), start_new_session=True,
                              preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as terminal:
            until("the rule", (lab.homes / "two/started").exists, 5 * DEADLINE)
            os.killpg(terminal.pid, signal.SIGINT)
        until("the processes to end", lambda: not lab.processes_of("two"))
