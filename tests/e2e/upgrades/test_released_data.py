"""Data directories and snapshots of released versions open without loss, and the API returns what the release returned.

tests/releases/make_data.py wrote them with the release's own program.
"""
import json
import os
import re
import shutil
import subprocess
import tarfile

import pytest
from access.test_acl import TokenApi
from harness import DEADLINE, E2E, Agent, Cluster, Process, free_port, until
from releases import FOLDER, TOKEN, client_config, read_everything, server_config

RELEASES = os.path.join(E2E, "..", "releases")
# Fields that a running server changes. Task and node status are checked separately.
LIVING = {"ModifyIndex", "ModifyTime", "StatusUpdatedAt", "LastContact", "Hash"}
# Responses that the release got wrong, with Nomad's values.
CORRECTED = [("/v1/acl/auth-method/", r"\.(ClockSkew|Expiration|NotBefore)Leeway", "0s", ""), ("/v1/allocation/", r"\.TaskLifecycles", None, {"t": None}),
             ("/v1/allocation/", r"\.Resources\.MemoryMaxMB", 0, 20), ("/v1/job/", r"\.Versions\[\d+\]\.Status", "pending", "running")]


def different(was, now, place=""):
    """Lists values of the release's response that are now missing or different. Additional fields are allowed."""
    if isinstance(was, dict) and isinstance(now, dict):
        if was.get("Status") == "blocked":
            # A new leader retries placement, which changes the other fields.
            was = {key: was[key] for key in ("ID", "JobID", "Namespace", "Type", "Priority")}
        return [line for key, value in was.items() if key not in LIVING
                for line in ([f"{place}.{key} is gone (was {value!r})"] if key not in now and value else different(value, now.get(key), f"{place}.{key}"))]
    if isinstance(was, list) and isinstance(now, list):
        if len(was) != len(now):
            return [f"{place}: {len(was)} entries were {len(now)}"]
        return [line for i, (a, b) in enumerate(zip(was, now, strict=True)) for line in different(a, b, f"{place}[{i}]")]
    if any(place.startswith(path) and re.search(field + "$", place) and (was, now) == (wrong, right) for path, field, wrong, right in CORRECTED):
        return []
    return [] if was == now or (not was and not now) else [f"{place}: {was!r} became {now!r}"]


@pytest.fixture(params=sorted(name for name in os.listdir(RELEASES) if name.endswith(".tar.xz")))
def release(request):
    """A cluster directory with the release's data at its original path. `told` holds the release's responses."""
    with Cluster() as cluster:
        shutil.rmtree(cluster.folder)
        shutil.rmtree(FOLDER, ignore_errors=True)
        cluster.folder = FOLDER
        with tarfile.open(os.path.join(RELEASES, request.param)) as archive:
            archive.extractall(FOLDER, filter="fully_trusted")
        with open(os.path.join(FOLDER, "answers.json"), encoding="utf-8") as f:
            cluster.told = json.load(f)
        yield cluster


@pytest.mark.skipif(os.geteuid() != 0, reason="the recorded node ran as root")
def test_a_server_and_a_node(release):
    port = release.told["rpc"]
    release.servers.append(server := Agent(release, "server", server_config(port)))
    server.api().wait_leader()
    api = TokenApi(server.addresses()["http"], TOKEN)
    until("the keyring", lambda: server.cli("var", "get", "first", token=TOKEN, check=False).returncode == 0)
    now = read_everything(api)
    was = release.told["answers"]
    assert set(was) <= set(now)
    assert [line for path, answer in was.items() for line in different(answer, now[path], path)] == []

    # The node keeps its identity, and restarts the tasks that stopped with the machine.
    release.clients.append(Agent(release, "client", client_config(port)))
    live = {a["ID"] for a in was["/v1/allocations?namespace=*"] if a["ClientStatus"] == "running"}
    assert len(live) == 3
    api.wait("the tasks to run again", "/v1/allocations", lambda allocs: live == {
        a["ID"] for a in allocs if a["ClientStatus"] == "running"
        and all([e["Type"] for e in s["Events"]].count("Started") == 2 for s in a["TaskStates"].values())})
    done = next(a["ID"] for a in was["/v1/allocations?namespace=*"] if a["JobID"] == "once")
    assert server.cli("alloc", "logs", "-namespace", "apps", done, token=TOKEN).stdout == "done\n"
    assert [n["ID"] for n in api.get("/v1/nodes")] == [n["ID"] for n in was["/v1/nodes"]]


def test_a_snapshot(release):
    """Restores into a new cluster, with the snapshot's key file or the key of the server that saved it."""
    server = Agent(release, "fresh", server_config(free_port(), acl=False))
    release.servers.append(server)
    server.api().wait_leader()
    if not os.path.exists(f"{FOLDER}/saved.snap.key"):
        refused = server.cli("operator", "snapshot", "restore", f"{FOLDER}/saved.snap", check=False)
        assert refused.returncode == 1 and "nothing was restored" in refused.stderr
        server.terminate()
        shutil.copy(f"{FOLDER}/server/server/keystore/server.key", f"{FOLDER}/fresh/server/keystore/old.key")
        server.start()
        server.api().wait_leader()
    server.cli("operator", "snapshot", "restore", f"{FOLDER}/saved.snap")
    assert server.api().get("/v1/var/app/secret?namespace=apps")["Items"] == {"word": "swordfish"}
    was = {j["ID"] for j in release.told["answers"]["/v1/jobs?namespace=*"]}
    assert {j["ID"] for j in server.api().get("/v1/jobs?namespace=*")} == was


def test_the_batch_queue(release):
    port = free_port()
    queue = Process(["server", "--node-id", "1", "--port", str(port), "--data-dir", f"{FOLDER}/queue"], FOLDER, "queue")
    queue.name = "queue"
    release.servers.append(queue)

    def listed():
        done = subprocess.run([queue.arguments[0], "job", "list", "-a", f"http://127.0.0.1:{port}", "-o", "json"],
                              capture_output=True, text=True, timeout=DEADLINE, check=False)
        # The list comes from the server's own state, which is empty until it has replayed its log.
        return done.returncode == 0 and (queued := json.loads(done.stdout))["jobs"] and queued
    now = until("the queue", listed)
    assert different(release.told["queue"], now) == []
