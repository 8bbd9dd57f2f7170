"""Retained logs give way before a node refuses work, but only if that helps."""
import os
import shutil
import subprocess

import pytest
from batch_queue.test_job_submit import submit
from harness import Cluster, until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
MEGABYTE = 1 << 20


@pytest.fixture
def disk(tmp_path):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g,mode=755", "none", tmp_path], check=True)
    yield tmp_path
    subprocess.run(["umount", "-l", tmp_path], check=True)


def start(cluster, disk, threshold=50):
    return cluster.ready(client=f'alloc_dir = "{disk}/alloc"\ngc_max_allocs = 1\ngc_disk_usage_threshold = {threshold}\n'
                                'options = { "disk.min_free" = "50MiB" }\n')


def run(agent, megabytes, *flags):
    done = submit(agent, *flags, "-driver", "raw_exec", "-wait", f"yes $(printf %0999d 0) | head -c {megabytes}M >&2")
    assert done.returncode == 0, done.stderr[-500:]


def retained(disk):
    return sorted(sum(one.stat().st_size for one in folder.glob("alloc/logs/*")) // MEGABYTE for folder in disk.glob("alloc/.logs/*"))


def leave_free(disk, megabytes):
    size = shutil.disk_usage(disk).used + megabytes * MEGABYTE
    subprocess.run(["mount", "-o", f"remount,size={size}", disk], check=True)


def test_the_namespace_that_holds_the_most_loses_logs_first(disk):
    with Cluster() as cluster:
        agent = start(cluster, disk)
        agent.cli("namespace", "apply", "noisy")
        run(agent, 1)
        for _ in range(4):
            run(agent, 9, "-namespace", "noisy")
        # The disk is full below 50 MiB, and has recovered above 75 MiB. The last allocation's logs are retained only now.
        leave_free(disk, 10)
        until("the node to refuse work", lambda: "nearly full" in agent.cli("node", "status", "-self").stdout)
        until("the logs to be retained", lambda: retained(disk) == [1, 9, 9, 9, 9])
        leave_free(disk, 68)
        until("room", lambda: shutil.disk_usage(disk).free > 80 * MEGABYTE)
        # The space is free a moment before the emptied directory is gone.
        until("the deletion to end", lambda: len(retained(disk)) <= 3)
        until("the node to take work", lambda: "nearly full" not in agent.cli("node", "status", "-self").stdout)
        assert retained(disk) == [1, 9, 9]
        node = "/v1/node/" + agent.api().get("/v1/nodes")[0]["ID"]
        agent.api().wait("the node's event", node, lambda found: any("deleted logs" in event["Message"] for event in found["Events"]))
        oldest = min(agent.api().get("/v1/jobs?namespace=noisy"), key=lambda job: job["CreateIndex"])["ID"]
        assert "to free disk space" in agent.cli("job", "logs", "-namespace", "noisy", oldest, check=False).stderr


def test_a_few_logs_stay_while_something_else_fills_the_disk(disk):
    with Cluster() as cluster:
        agent = start(cluster, disk)
        for _ in range(2):
            run(agent, 7)
        until("the first logs to be retained", lambda: retained(disk) == [7])
        (disk / "database").write_bytes(bytes(100 * MEGABYTE))
        # The node wants 55 MiB, which one log would give it.
        leave_free(disk, 52)
        until("the last allocation to be collected", lambda: not list(disk.glob("alloc/[!.]*/alloc")))
        until("all logs", lambda: retained(disk) == [7, 7])


def test_finished_allocations_stay_below_the_threshold_for_collection(disk):
    with Cluster() as cluster:
        agent = start(cluster, disk, threshold=90)
        for _ in range(4):
            run(agent, 9)
        until("the first logs to be retained", lambda: retained(disk) == [9, 9, 9])
        leave_free(disk, 52)
        until("room", lambda: retained(disk) == [9, 9])
        assert len(list(disk.glob("alloc/[!.]*/alloc"))) == 1
