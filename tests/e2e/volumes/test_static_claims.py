"""A service waits for its static volume, and a claimed volume has one writer."""
import re
import socket

import pytest
from harness import Cluster, until
from volumes.test_instance_data import Service, start, volume

CANARY = {"Update": {"Canary": 1, "MinHealthyTime": 1}}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("static")
    with Cluster() as made, socket.socket(socket.AF_UNIX) as engine:
        engine.bind(str(folder / "s"))
        made.nodes = start(made, 2, f'host_volume "db" {{ path = "{folder}" }}\nhost_volume "engine" {{ path = "{folder}/s" }}\n')
        yield made


def test_a_drain_moves_only_the_instance_without_data(cluster):
    server = cluster.servers[0]
    db, proxy = Service(cluster, "db", **volume("db")), Service(cluster, "proxy", **volume("engine"))
    home, other = cluster.nodes["client1"], cluster.nodes["client2"]
    server.cli("node", "eligibility", "-disable", other)
    for service in (db, proxy):
        service.run(1)
        service.lines(1)
    server.cli("node", "eligibility", "-enable", other)
    said = server.cli("node", "drain", "-enable", "-force", "-yes", home).stderr
    assert 'Instance "db.g[0]" has its data in the static volume "db"' in said and 'Instance "proxy' not in said
    assert proxy.alloc("running")["NodeID"] == other and proxy.verdict("healthy")

    db.stop()
    until("the collection of the job", lambda: db.api.put("/v1/system/gc") or not db.api.get("/v1/jobs?prefix=db"))
    db.run(2)
    advice = db.verdict("volume-claimed")["Help"]
    assert 'on node "client1"' in advice and len(db.lines(2)) == 2
    server.cli("volume", "claim", "delete", "-y", re.search(r"volume claim delete ([-0-9a-f]+)", advice)[1])
    assert db.alloc("running")["NodeID"] == other
    server.cli("node", "eligibility", "-enable", home)


def test_only_a_new_job_is_refused_a_canary_that_would_be_a_second_writer(cluster):
    server = cluster.servers[0]
    with pytest.raises(Exception, match="Remove canary.*single-node-multi-writer"):
        Service(cluster, "refused", **volume("db"), **CANARY).run(1)
    Service(cluster, "socket", **volume("engine"), **CANARY).run(1)
    shared = volume("db")
    shared["Volumes"]["d"]["AccessMode"] = "single-node-multi-writer"
    Service(cluster, "uploads", **shared, **CANARY).run(1)

    # Scaling down makes the stored versions such jobs.
    db = Service(cluster, "stored", Count=2, **volume("db"), **CANARY)

    def settle(version):
        db.api.wait("the deployment", "/v1/job/stored/deployment", lambda one: one and (one["JobVersion"], one["Status"]) == (version, "successful"), 60)

    db.run(1)
    settle(0)
    server.cli("job", "scale", "-detach", "stored", "1")
    settle(1)
    db.lines(3)
    db.group["Count"] = 1
    db.run(2)
    settle(2)
    server.cli("job", "revert", "-detach", "stored", "1")
    settle(3)
    assert [line.split(":")[0] for line in db.lines(7)[3:]] == ["end1", "start2", "end2", "start1"]
