"""What a running job sees of a new time limit."""
import pytest
from harness import until
from slurm_support import sbatch, slurm_lab, wait_for_lines
from team import needs_machines

pytestmark = needs_machines


@pytest.fixture(scope="module")
def lab():
    with slurm_lab() as found:
        yield found


def test_the_warning_signal_follows_a_changed_time_limit(lab):
    home = lab.homes / "one"
    job = sbatch(lab, """-t 60 --signal=B:USR1@100 --wrap 'trap "touch warned; exit" USR1; touch started; sleep 1000 & wait'""")
    until("the start", (home / "started").exists)
    lab.sh("one", f"scontrol update JobId={job} TimeLimit=1")
    until("the warning", (home / "warned").exists, deadline=15)
    wait_for_lines(lab, "squeue -h")
