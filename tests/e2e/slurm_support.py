"""Machines on which the members of `lab` use Slurm's commands: those of nomad-lite, or those of the real Slurm."""
import contextlib
import os
import subprocess

from driver_support import CARDS
from harness import BINARY, until
from team import GPUS, team_machines

# The machine gets its own /dev. Any user can open these two devices, unless a cgroup forbids it.
NVIDIA_DEVICES = """set -e
mkdir /run/dev; mount -t tmpfs -o mode=755 none /run/dev; cp -ax /dev/. /run/dev
for mounted in pts shm; do mount --rbind /dev/$mounted /run/dev/$mounted; done
cd /run/dev; rm -f nvidia*; mknod -m 666 nvidiactl c 1 3; mknod -m 666 nvidia170 c 1 7; mknod -m 666 nvidia171 c 1 8
cd /; mount --move /run/dev /dev
"""
# It has no accounting and no cgroups, and trusts the machine's users. Backfill would give unlimited jobs a time limit of a year.
SLURM_CONF = """ClusterName=lab
SlurmctldHost={name}(127.0.0.1)
AuthType=auth/none
CredType=cred/none
SlurmUser=root
StateSaveLocation=/var/lib/slurm-state
SlurmdSpoolDir=/var/lib/slurm-spool
ProctrackType=proctrack/pgid
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
SchedulerType=sched/builtin
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=100
SlurmdParameters=config_overrides
MaxArraySize=10001
MaxJobCount=20000
{settings}
NodeName={name} NodeAddr=127.0.0.1 CPUs={cores} RealMemory=4000
PartitionName=main Nodes={name} Default=YES State=UP
"""
WITHOUT_DELAYS = "SchedulerParameters=batch_sched_delay=0,sched_min_interval=0,sched_interval=1"


def simulate_gpus(machine):
    """Replaces the machine's declared GPUs with two of NVIDIA's, of the model "Test 9000"."""
    config = machine.config.parent / "test.hcl"
    config.write_text(config.read_text().replace(GPUS, ""))
    library = machine.root / "usr/local/libnvidia-ml.so.1"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", library, "-"], input=CARDS, text=True, check=True)
    machine.environment["LD_LIBRARY_PATH"] = "/usr/local"
    machine.run("bash", "-c", NVIDIA_DEVICES)


@contextlib.contextmanager
def slurm_lab(has_gpus=False):
    with team_machines(install=False) as (lab,):
        if has_gpus:
            simulate_gpus(lab)
        lab.run(BINARY, "install", "-users", "lab", "-slurm")
        lab.wait_for_team()
        if has_gpus:
            until("the GPUs", lambda: "gpu:test_9000:2" in lab.sh("one", "sinfo -h -o %G").stdout)
        yield lab


@contextlib.contextmanager
def real_slurm_lab(programs, settings=WITHOUT_DELAYS):
    """`programs` is the directory that tools/install_slurm prints."""
    with team_machines(install=False) as (lab,):
        (lab.root / "etc/slurm").mkdir(exist_ok=True)
        (lab.root / "etc/slurm/slurm.conf").write_text(SLURM_CONF.format(name=lab.name, cores=len(os.sched_getaffinity(0)), settings=settings))
        lab.run("mount", "-t", "overlay", "-o", f"lowerdir=/usr:{programs}/usr", "none", "/usr")
        lab.run("mkdir", "/var/lib/slurm-state", "/var/lib/slurm-spool")
        lab.run("sh", "-c", f"slurmctld -i -L /run/agent.log && slurmd -N {lab.name} -L /run/agent.log")
        until("Slurm's node", lambda: lab.sh("one", "sinfo -h -o %t", code=None).stdout == "idle\n")
        yield lab


def sbatch(lab, arguments, user="one", **options):
    """Returns the job's number."""
    return lab.sh(user, f"sbatch --parsable {arguments}", **options).stdout.strip()


def lines_of(lab, command, user="one"):
    return lab.sh(user, command).stdout.splitlines()


def wait_for_lines(lab, command, *lines, user="one"):
    until(f"`{command}` to print {lines}", lambda: sorted(lines_of(lab, command, user)) == sorted(lines))
