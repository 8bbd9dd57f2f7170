"""Backups go only to the directory that the cluster knows as its store."""

import re
import shutil
import tempfile
from pathlib import Path

import pytest
from backup_support import backup_agent, shell, static_volumes
from driver_support import wait_driver
from harness import BINARY, Cluster, earlier_release, until
from private_network import long_test

pytestmark = pytest.mark.skipif(not shutil.which("restic"), reason="needs restic")

BACK_UP = "nomad-lite volume backup files"


def with_first_backup(cluster, folder):
    agent = backup_agent(cluster, shared=folder / "store", files=folder / "files")
    (folder / "files/orders").write_text("monday")
    shell(agent, BACK_UP)
    return agent


def unmount(folder):
    (folder / "store").rename(folder / "share")
    # Outputs and images are written whatever the directory is.
    (folder / "store/.images").mkdir(parents=True)


def upgrade(agent):
    agent.terminate()
    agent.arguments[0] = BINARY
    agent.start()
    agent.api().wait_leader()
    wait_driver(agent, "volume_backup")


def advice(agent):
    return [one["Verdict"]["Help"] for one in agent.api().get("/v1/overview")["Problems"] or [] if one["ID"] == "store"]


def wait_for_listing_without_last_backup(agent):
    until("the listing", lambda: "lacks the last backup" in shell(agent, "nomad-lite volume status files"), 60)


def test_an_empty_mount_point_takes_no_backup_until_it_is_accepted(tmp_path):
    with Cluster() as cluster:
        agent = with_first_backup(cluster, tmp_path)
        unmount(tmp_path)
        # An earlier release may have written to the bare mount point.
        (tmp_path / "store/_backups").mkdir()
        assert "is not the store that this cluster has used" in shell(agent, BACK_UP, fails=True)
        assert sorted(one.name for one in (tmp_path / "store").rglob("*")) == [".images", "_backups"]
        # The leader may record a look from before the unmount, which clears the condition until its next one.
        shell(agent, re.search("echo .*", until("the condition", lambda: advice(agent))[0])[0])
        wait_for_listing_without_last_backup(agent)
        shell(agent, BACK_UP)
        assert not advice(agent)

        # Both disks can now be rotated.
        (tmp_path / "store").rename(tmp_path / "second")
        (tmp_path / "share").rename(tmp_path / "store")
        wait_for_listing_without_last_backup(agent)
        assert not agent.api().get("/v1/overview")["Problems"]
        shell(agent, "nomad-lite volume restore -replace files")
        shell(agent, BACK_UP)
        unmount(tmp_path)
        shell(agent, BACK_UP, fails=True)
        shutil.rmtree(tmp_path / "store")
        shutil.copytree(tmp_path / "second", tmp_path / "store")
        until("the condition to end", lambda: not advice(agent))


@long_test
def test_the_advice_accepts_a_second_nodes_own_directory(tmp_path):
    with Cluster() as cluster:
        agent = with_first_backup(cluster, tmp_path)
        cluster.rpc_ports = [agent.addresses()["rpc"].rsplit(":", 1)[1]]
        cluster.start_clients(1, client=static_volumes(shared=tmp_path / "own", other=tmp_path / "other"))
        (tmp_path / "other/orders").write_text("monday")
        until("both nodes", lambda: [one["Drivers"]["volume_backup"]["Healthy"] for one in agent.api().get("/v1/nodes")] == [True, True])
        shell(agent, "nomad-lite volume backup other", fails=True)
        shell(agent, re.search("echo .*", advice(agent)[0])[0])
        # A restore only reads, but reports the old store, as the leader does every few seconds.
        shell(agent, "nomad-lite volume restore -replace files")
        shell(agent, f"nomad-lite volume backup other; {BACK_UP}")
        assert not advice(agent)


@long_test
@pytest.mark.skipif(not earlier_release("16e6ff0"), reason="NL_OLD_BINARY does not name 16e6ff0")
def test_disks_that_an_earlier_release_rotated_need_no_step():
    # A disk is another file system than the machine's own.
    with Cluster(earlier_release("16e6ff0")) as cluster, tempfile.TemporaryDirectory(dir="/dev/shm") as name:
        folder = Path(name)
        agent = with_first_backup(cluster, folder)
        unmount(folder)
        shell(agent, BACK_UP)
        upgrade(agent)
        shell(agent, BACK_UP)
        (folder / "store").rename(folder / "second")
        (folder / "share").rename(folder / "store")
        shell(agent, BACK_UP)


@long_test
@pytest.mark.skipif(not earlier_release("16e6ff0"), reason="NL_OLD_BINARY does not name 16e6ff0")
def test_the_store_of_an_earlier_release_is_known_by_its_backups(tmp_path):
    with Cluster(earlier_release("16e6ff0")) as cluster:
        agent = with_first_backup(cluster, tmp_path)
        unmount(tmp_path)
        upgrade(agent)
        until("the condition", lambda: advice(agent))
        shell(agent, BACK_UP, fails=True)
        shutil.rmtree(tmp_path / "store")
        (tmp_path / "share").rename(tmp_path / "store")
        shell(agent, BACK_UP)
        until("the condition to end", lambda: not advice(agent))


def test_a_mount_point_of_fstab_becomes_the_store_only_once_it_is_mounted(tmp_path):
    (tmp_path / "fstab").write_text(f"/dev/absent {tmp_path}/store ext4 noauto 0 0\n")
    (wrapper := tmp_path / "nomad-lite").write_text(f"""#!/bin/sh
exec unshare --mount sh -c 'mount --bind {tmp_path}/fstab /etc/fstab && exec {BINARY} "$@"' sh "$@"
""")
    wrapper.chmod(0o755)
    with Cluster() as cluster:
        cluster.binary = str(wrapper)
        agent = backup_agent(cluster, shared=tmp_path / "store", files=tmp_path / "files")
        (tmp_path / "files/orders").write_text("monday")
        assert "is in /etc/fstab but is not mounted" in shell(agent, BACK_UP, fails=True)
        assert not list((tmp_path / "store").glob("_*"))
        shell(agent, f"nsenter --mount --target {agent.popen.pid} mount -t tmpfs none {tmp_path}/store; {BACK_UP}")
