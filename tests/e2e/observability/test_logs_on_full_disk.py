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


def test_the_namespace_that_holds_the_most_loses_logs_first(disk):
    with Cluster() as cluster:
        agent = cluster.ready(client=f'alloc_dir = "{disk}/alloc"\ngc_max_allocs = 1\ngc_disk_usage_threshold = 50\noptions = {{ "disk.min_free" = "50MiB" }}\n')
        agent.cli("namespace", "apply", "noisy")

        def run(megabytes, *flags):
            done = submit(agent, *flags, "-driver", "raw_exec", "-wait", f"yes $(printf %0999d 0) | head -c {megabytes}M >&2")
            assert done.returncode == 0, done.stderr[-500:]

        def retained():
            return sorted(sum(one.stat().st_size for one in folder.glob("alloc/logs/*")) // MEGABYTE for folder in disk.glob("alloc/.logs/*"))

        def leave_free(megabytes):
            size = shutil.disk_usage(disk).used + megabytes * MEGABYTE
            subprocess.run(["mount", "-o", f"remount,size={size}", disk], check=True)

        run(1)
        for _ in range(4):
            run(9, "-namespace", "noisy")
        # The disk is full below 50 MiB, and has recovered above 75 MiB. The last allocation's logs are retained only now.
        leave_free(10)
        until("the node to refuse work", lambda: "nearly full" in agent.cli("node", "status", "-self").stdout)
        until("the logs to be retained", lambda: retained() == [1, 9, 9, 9, 9])
        leave_free(68)
        until("room", lambda: shutil.disk_usage(disk).free > 80 * MEGABYTE)
        assert retained() == [1, 9, 9]
        until("the node to take work", lambda: "nearly full" not in agent.cli("node", "status", "-self").stdout)
