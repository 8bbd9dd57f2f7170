"""Follows the guide to Slurm's commands."""
import re

from harness import BINARY, until
from manual.test_manual_batch import page
from manual_pages import block_of
from team import needs_machines, team_machines


def normalized(output):
    """The page has no spaces at the ends of lines, and the run time varies."""
    return re.sub(r" +$|\d:\d\d", "", output, flags=re.M)


@needs_machines
def test_the_guide_for_slurm():
    install, submit, watch, cancel, declare, remove = page("slurm.md")
    with team_machines(install=False) as (lab,):
        def prints(command, beginning):
            until(f"the output of {command}", lambda: normalized(lab.sh("one", command).stdout) == normalized(block_of("slurm.md", beginning)))

        lab.run(BINARY, *install.split()[2:])
        lab.wait_for_team()
        assert lab.sh("one", f"exec 2>&1; {submit}").stdout == block_of("slurm.md", "sbatch: warning")
        prints(watch, "             JOBID")
        output = lab.homes / "one/logs/fit-1_1.out"
        until("the first item's output", lambda: output.exists() and output.read_text() == "fitting model 1\n")
        prints(cancel, "JobID")
        node = lab.run(BINARY, "node", "status", "-quiet").strip()
        lab.run(BINARY, *declare.replace("NODE", node).split()[2:])
        until("the partition", lambda: "long" in lab.sh("one", "sinfo -N -o '%N %P %f'").stdout)
        lab.run(*remove.split()[1:])
        lab.sh("one", "squeue", code=127)
