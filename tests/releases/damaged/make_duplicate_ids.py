"""Writes duplicate_ids.tar.xz, which tests/e2e/upgrades/test_duplicate_ids.py opens with today's program.

usage: NOMAD_LITE=<the binary of 3e21768> build/fast/venv/bin/python tests/releases/damaged/make_duplicate_ids.py

That release gave one ID to the scaling policies of all jobs in a batch. The archive has three data directories of one server:
  log/        the batch is in the log
  compacted/  the batch is in the server's own snapshot, which the release cannot load
  purged/     two of the jobs were purged, so the release crashes at every start
"""
import json
import os
import shutil
import sys
import tarfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "..", "e2e"))

from harness import Agent, Cluster, free_port, until  # noqa: E402
from releases import server_config  # noqa: E402


def job(name, **more):
    group = {"Name": "g", "Count": 0, "Scaling": {"Min": 0, "Max": 3}, "Tasks": [{"Name": "t", "Driver": "mock_driver"}]}
    return {"Job": {"ID": name, "TaskGroups": [group]}, **more}


def compact(server):
    api = server.api()
    for _ in range(90):
        api.put("/v1/jobs", job("single", Submission={"Source": "x" * 900_000, "Format": "hcl2"}))
    until("a snapshot", lambda: [g for g in api.get("/v1/metrics")["Gauges"] if g["Name"] == "nomad.raft.snapshot_index" and g["Value"]])
    server.terminate()


def purge(server):
    try:
        for name in ("b", "c"):
            server.api().delete(f"/v1/job/{name}?purge=true")
    except OSError:
        pass
    server.popen.wait(60)


def main():
    with Cluster() as cluster, tarfile.open(os.path.join(HERE, "duplicate_ids.tar.xz"), "w:xz") as archive:
        port = free_port()
        server = Agent(cluster, "server", server_config(port, acl=False))
        try:
            api = server.api()
            api.wait_leader()
            api.put("/v1/jobs/batch", {"Jobs": [job(name) for name in ("b", "d", "a", "c")]})
            api.put("/v1/jobs", job("single"))
            with open(f"{cluster.folder}/answers.json", "w", encoding="utf-8") as f:
                json.dump({"rpc": port, "policies": api.get("/v1/scaling/policies")}, f, indent=1)
            server.cli("operator", "snapshot", "save", f"{cluster.folder}/saved.snap")
            server.terminate()
            shutil.copytree(server.data_dir, f"{cluster.folder}/log")
            for name, damage in (("compacted", compact), ("purged", purge)):
                shutil.rmtree(server.data_dir)
                shutil.copytree(f"{cluster.folder}/log", server.data_dir)
                server.start()
                server.api().wait_leader()
                damage(server)
                shutil.copytree(server.data_dir, f"{cluster.folder}/{name}")
                server.start()
                print(f"{name}: the release exits with {server.popen.wait(60)} at its next start")
        finally:
            server.kill()
        for part in ("log", "compacted", "purged", "saved.snap", "answers.json"):
            archive.add(f"{cluster.folder}/{part}", part, filter=lambda f: None if os.path.basename(f.name).startswith(("LOG", "LOCK")) else f)


main()
