"""One of a team's two machines loses a card, its driver, a mount or its health, while an array runs on both."""
import contextlib
import json
import os
import random
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import BINARY, until
from nodes.test_broken_machines import BREAKABLE_CARDS
from private_network import long_test
from slurm_support import lines_of, sbatch, wait_for_lines
from team import GPUS, needs_machines, team_machines

pytestmark = [needs_machines, pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two cores")]

HOME = "/var/lib/home/one"
FAULTS = "/etc/faults"
SETTINGS = f"""client {{
  options = {{
    "health_check.program"  = "/etc/check"
    "health_check.interval" = "1s"
  }}
  host_volume "homes" {{
    path = "{HOME}"
  }}
}}
"""
# Nobody answers the kernel's requests, so every access hangs, as on a hard mount of a dead NFS server.
STOPPED_SERVER = f"""import ctypes, os, sys
options = "fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other" % os.open("/dev/fuse", os.O_RDWR)
print(ctypes.CDLL(None).mount(b"server", b"{HOME}", b"fuse", 0, options.encode()), flush=True)
sys.stdin.read()
"""
# An item holds its card until it gets one of the test's tokens. Like a real program, it fails if that card breaks.
ITEM = f"""#!/bin/bash
echo "$(hostname) $NVIDIA_VISIBLE_DEVICES" >> starts
until tokens=(gate/*); [ -e "$tokens" ] && rm "$tokens" 2> /dev/null; do sleep 0.2; done
[ ! -e "{FAULTS}/lost${{NVIDIA_VISIBLE_DEVICES#GPU-}}" ] && [ ! -e {FAULTS}/mismatch ] && echo "$1" >> successes
"""
REASONS = {"lost1": "GPU-1 gets no work", "mismatch": "driver does not work", "unhealthy": "The fan has stopped",
           "unmounted": f"{HOME} is not mounted", "dead": f"{HOME} does not respond"}


def add_breakable_parts(machine):
    config = machine.config.parent / "test.hcl"
    config.write_text(config.read_text().replace(GPUS, "") + SETTINGS)
    library = machine.root / "usr/local/libnvidia-ml.so.1"
    subprocess.run(["cc", "-shared", "-fPIC", f'-DFOLDER="{FAULTS}"', "-xc", "-o", library, "-"], input=BREAKABLE_CARDS, text=True, check=True)
    machine.environment["LD_LIBRARY_PATH"] = "/usr/local"
    machine.run("mkdir", FAULTS)
    (machine.root / "etc/check").write_text(f"#!/bin/sh\n! [ -e {FAULTS}/unhealthy ] || {{ echo The fan has stopped; exit 1; }}\n")
    machine.run("chmod", "755", "/etc/check")


@pytest.fixture(scope="module")
def pair():
    with team_machines(2, install=False) as (first, second):
        for machine in (first, second):
            add_breakable_parts(machine)
        # A node remembers only 64 of the mounts that it merely finds, and these come first.
        second.run("sh", "-ec", "for n in $(seq 64); do mkdir -p /var/lib/disks/$n; mount -t tmpfs disk /var/lib/disks/$n; done")
        second.run("mount", "--bind", first.homes / "one", HOME)
        first.run(BINARY, "install", "-users", "lab", "-slurm")
        first.wait_for_team()
        # The guide for teams adds a machine without Slurm's commands.
        second.run(BINARY, *first.invite(), "-users", "lab")
        first.wait_for_team("gpu2")
        first.cli("user", "trust", "gpu2")
        first.cli("user", "settings", "-shared", "/var/lib/home")
        wait_for_lines(first, "sinfo -h -N -o '%N %t'", "gpu1 idle", "gpu2 idle")
        first.sh("one", "srun --mem=100M -w gpu2 true")
        yield first, second


@contextlib.contextmanager
def broken(pair, fault):
    first, second = pair
    if fault not in ("unmounted", "dead"):
        second.run("touch", f"{FAULTS}/{fault}")
        yield
        second.run("rm", f"{FAULTS}/{fault}")
        return
    second.run("umount", "-l", HOME)
    if fault == "dead":
        with subprocess.Popen([*second.before, "/usr/bin/python3", "-c", STOPPED_SERVER], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
            assert server.stdout.readline() == "0\n"
            yield
        second.run("umount", "-l", "--no-canonicalize", HOME)
    else:
        yield
    second.run("mount", "--bind", first.homes / "one", HOME)


def conditions(lab):
    return json.dumps([one["Verdict"] for one in lab.get("/v1/overview")["Problems"] or [] if one["Kind"] == "machine"])


def wait_for_report(pair, fault):
    first, second = pair
    until(f"the report of {fault}", lambda: REASONS[fault] in conditions(first), 90)
    assert REASONS[fault] in first.sh("one", "sinfo -R -o %E").stdout
    # Only a server knows which directories are declared.
    for machine in (first,) if fault in ("unmounted", "dead") else (first, second):
        assert REASONS[fault] in " ".join(machine.cli("doctor", check=False).stdout.split())


def test_a_job_finds_srun_on_a_node_without_the_commands(pair):
    job = sbatch(pair[0], "-w gpu2 --mem=100M -o step --wrap 'srun hostname'")
    wait_for_lines(pair[0], f"sacct -nXP -j {job} -o State", "COMPLETED")
    assert lines_of(pair[0], "cat step") == ["gpu2"]


def test_a_partition_and_a_feature_select_the_node_that_declares_them(pair):
    first = pair[0]
    (node,) = [one["ID"] for one in first.get("/v1/nodes") if one["Name"] == "gpu2"]
    first.cli("node", "meta", "apply", "-node-id", node, "slurm.partitions=a100", "slurm.features=nvlink,ib")
    wait_for_lines(first, "sinfo -h -o '%P %N %f'", "default* gpu1 (null)", "default* gpu2 nvlink,ib", "a100 gpu2 nvlink,ib")
    for options in ("-p a100", "-C 'nvlink|h100'"):
        assert first.sh("one", f"srun --mem=100M {options} hostname").stdout == "gpu2\n"
    assert "no node satisfies" in first.sh("one", "sbatch -p a100 -x gpu2 --wrap true", code=1).stderr
    first.cli("node", "meta", "apply", "-node-id", node, "-unset", "slurm.partitions,slurm.features")


def test_srun_waits_for_a_node_whose_health_check_fails(pair):
    first = pair[0]

    def standings():
        return [one["Standing"] for one in first.get("/v1/queue/jobs?namespace=user.one")]
    with ThreadPoolExecutor() as pool:
        with broken(pair, "unhealthy"):
            wait_for_report(pair, "unhealthy")
            assert "The fan has stopped" in first.sh("one", "sinfo -R").stdout
            assert "The fan has stopped" in first.sh("one", "nomad-lite top -once", code=None).stdout
            assert "stays drained" in first.refused("slurm", "scontrol", "update", "NodeName=gpu2", "State=RESUME")
            command = pool.submit(first.sh, "one", "srun --mem=100M -w gpu2 hostname")
            until("the job to wait", standings)
            assert standings() != ["unfit"], "srun gives up a job that no node can ever run"
        assert command.result().stdout == "gpu2\n"
    until("the end of the condition", lambda: conditions(first) == "[]")


def test_a_lost_mount_is_reported_until_its_loss_is_accepted(pair):
    first = pair[0]
    with broken(pair, "unmounted"):
        wait_for_report(pair, "unmounted")
        # An item from another directory may read that mount too, so it runs there only if it must.
        assert first.sh("one", "cd /tmp && srun --mem=100M -w gpu2 -D /tmp hostname").stdout == "gpu2\n"
        assert lines_of(first, "sinfo -h -n gpu2 -o %t") == ["drain"]
        first.cli(*conditions(first).split("`sudo nomad-lite ")[1].split("`")[0].split())
        until("the accepted loss", lambda: conditions(first) == "[]")
    # The node knows the mount again once a job has used it.
    assert first.sh("one", "srun --mem=100M -w gpu2 hostname").stdout == "gpu2\n"


@long_test
def test_a_dead_file_server_blocks_neither_the_agent_nor_other_work(pair):
    first, second = pair
    with broken(pair, "dead"):
        waiting = sbatch(first, "-w gpu2 --mem=100M --wrap true")
        wait_for_report(pair, "dead")
        second.run("systemctl", "restart", "nomad-lite")
        until("work elsewhere", lambda: second.here("two", "-node gpu2 -memory 100M hostname", code=None).stdout == "gpu2\n", 60)
        assert lines_of(first, f"squeue -h -j {waiting} -o %t") in (["PD"], ["R"])
    until("the waiting job", lambda: lines_of(first, f"sacct -nXP -j {waiting} -o State") == ["COMPLETED"], 120)
    until("the end of the condition", lambda: conditions(first) == "[]")


@long_test
def test_an_array_outlasts_faults_in_any_order(pair):
    first = pair[0]
    seed = int(os.environ.get("NL_SEED", "1"))
    rng, home, opened = random.Random(seed), first.homes / "one", 0
    first.sh("one", "cat > item; chmod +x item; mkdir gate; touch starts successes", given=ITEM)
    job = first.detach("one", "-gpus 1 -memory 50M -each-line - ./item {}", before="seq 0 199 |")

    def starts():
        return (home / "starts").read_text().splitlines()

    def counts():
        return first.get(f"/v1/job/{job}/items?summary=true&namespace=user.one")

    def let_end(count):
        nonlocal opened
        for number in range(opened, min(opened + count, 200)):
            (home / "gate" / str(number)).touch()
        opened = min(opened + count, 200)
        until(f"{opened} items to end", lambda: counts()["Succeeded"] + counts()["Failed"] >= opened, 120)

    for fault in rng.sample(sorted(REASONS), len(REASONS)):
        let_end(rng.randrange(8))
        with broken(pair, fault):
            let_end(8)
            wait_for_report(pair, fault)
            # These include the items that were placed before the report.
            let_end(8)
            known = len(starts())
            let_end(12)
            forbidden = {"gpu2 GPU-1"} if fault == "lost1" else {"gpu2 GPU-1", "gpu2 GPU-2"}
            assert not forbidden & set(starts()[known:]), (seed, fault)
            known = len(starts())
        until(f"the end of {fault}", lambda text=REASONS[fault]: text not in conditions(first), 60)
        assert conditions(first) == "[]"
        let_end(4)
        until("work on the repaired node", lambda since=known: "gpu2 GPU-1" in starts()[since:], 120)
    let_end(200)
    if failures := counts()["Failed"]:
        first.sh("one", f"touch $(seq -f gate/%g {failures})")
        first.sh("one", f"nomad-lite job submit -resume {job} -wait")
    assert sorted(map(int, (home / "successes").read_text().split())) == list(range(200)), seed
