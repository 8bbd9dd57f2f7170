"""Logs and snapshots in which 3e21768 gave several scaling policies one ID are repaired, all in the same way.

tests/releases/damaged/make_duplicate_ids.py wrote them with that release.
"""
import json
import os
import shutil
import tarfile

import pytest
from harness import E2E, Agent, Cluster
from releases import server_config


@pytest.fixture
def cluster():
    with Cluster() as cluster:
        with tarfile.open(os.path.join(E2E, "..", "releases", "damaged", "duplicate_ids.tar.xz")) as archive:
            archive.extractall(cluster.folder, filter="fully_trusted")
        with open(os.path.join(cluster.folder, "answers.json"), encoding="utf-8") as f:
            cluster.told = json.load(f)
        yield cluster


def start(cluster, data):
    """Starts the server on one of the data directories, in place of the one that ran before."""
    for server in cluster.servers:
        server.terminate()
        shutil.rmtree(server.data_dir, ignore_errors=True)
    shutil.copytree(f"{cluster.folder}/{data}", f"{cluster.folder}/server")
    cluster.servers.append(server := Agent(cluster, "server", server_config(cluster.told["rpc"], acl=False)))
    server.api().wait_leader()
    return server


def by_job(policies):
    return {policy["Target"]["Job"]: (policy["ID"], policy["CreateIndex"], policy["ModifyIndex"]) for policy in policies}


def policies_of(server):
    return by_job(server.api().get("/v1/scaling/policies"))


def test_a_log_and_its_snapshots_give_the_same_policies(cluster):
    released = by_job(cluster.told["policies"])
    assert len({policy[0] for policy in released.values()}) == 2
    server = start(cluster, "log")
    replayed = policies_of(server)
    assert len({policy[0] for policy in replayed.values()}) == 5
    # The first job of the batch keeps the shared ID.
    assert [replayed[job] for job in ("single", "b")] == [released[job] for job in ("single", "b")]

    server.api().delete("/v1/job/a?purge=true")
    server.cli("operator", "snapshot", "restore", f"{cluster.folder}/saved.snap")
    assert policies_of(server) == replayed

    server = start(cluster, "compacted")
    assert policies_of(server) == replayed
    for job in replayed:
        server.api().delete(f"/v1/job/{job}?purge=true")
    assert policies_of(server) == {}


def test_a_server_that_crashed_at_every_start_comes_up(cluster):
    replayed = policies_of(start(cluster, "log"))
    server = start(cluster, "purged")
    jobs = {job["ID"] for job in server.api().get("/v1/jobs")}
    assert "b" not in jobs and {"a", "d", "single"} <= jobs
    assert policies_of(server) == {job: replayed[job] for job in jobs}
