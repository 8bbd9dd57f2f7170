"""Writes the data directories of a release, which tests/e2e/upgrades/test_released_data.py opens with today's program.

usage: NOMAD_LITE=<the release's binary> build/fast/venv/bin/python tests/releases/make_data.py NAME

It makes tests/releases/NAME.tar.xz: a server with every kind of object, a node with tasks, a snapshot with its key, the batch queue's
server, and the answers that the release itself gave.
"""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tarfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "e2e"))

from access.test_acl import TokenApi, answered  # noqa: E402
from harness import Agent, Api, Cluster, Process, free_port, stop_leftovers, until  # noqa: E402
from releases import FOLDER, TOKEN, client_config, read_everything, server_config  # noqa: E402

SOON = {"MinHealthyTime": 10_000_000, "HealthCheck": "task_states"}
QUICK = {"Attempts": 3, "Interval": 60_000_000_000, "Delay": 100_000_000, "Mode": "delay"}


def task(script, **more):
    return {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]},
            "Resources": {"CPU": 20, "MemoryMB": 20}, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 5}, **more}


def job(name, kind, script, group=None, **more):
    one = {"Update": SOON} if kind in ("service", "system") else {}
    one |= {"Name": "g", "Count": 1, "EphemeralDisk": {"SizeMB": 10}, "RestartPolicy": QUICK, "Tasks": [task(script)], **(group or {})}
    return {"ID": name, "Name": name, "Type": kind, "Datacenters": ["*"], "TaskGroups": [one], **more}


def fill(api):
    """Creates every kind of API object."""
    api.put("/v1/namespace", {"Name": "apps", "Description": "of a release", "Meta": {"team": "a"}})
    api.put("/v1/node/pools", {"Name": "gpu", "Description": "cards"})
    api.put("/v1/operator/scheduler/configuration", {"SchedulerAlgorithm": "spread", "MemoryOversubscriptionEnabled": True})
    autopilot = api.get("/v1/operator/autopilot/configuration")
    api.put("/v1/operator/autopilot/configuration", {**autopilot, "MaxTrailingLogs": 321})
    api.put("/v1/acl/policy/dev", {"Name": "dev", "Description": "d", "Rules": 'namespace "apps" {\n  policy = "write"\n}\n'})
    role = api.put("/v1/acl/role", {"Name": "devs", "Policies": [{"Name": "dev"}]})
    api.put("/v1/acl/token", {"Name": "developer", "Type": "client", "Policies": ["dev"], "Roles": [{"ID": role["ID"]}]})
    api.put("/v1/acl/auth-method", {"Name": "ci", "Type": "JWT", "TokenLocality": "local", "MaxTokenTTL": "1h0m0s", "Config": {
        "JWTValidationPubKeys": ["-----BEGIN PUBLIC KEY-----\nMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEEVs/o5+uQbTjL3chynL4wXgUg2R9\n"
                                 "q9UU8I5mEovUf86QZ7kOBIjJwqnzD1omageEHWwHdBO6B+dFabmdT9POxg==\n-----END PUBLIC KEY-----"],
        "ClaimMappings": {"sub": "who"}}})
    api.put("/v1/acl/binding-rule", {"AuthMethod": "ci", "BindType": "policy", "BindName": "dev", "Selector": "value.who == me"})
    api.put("/v1/var/app/secret?namespace=apps", {"Namespace": "apps", "Path": "app/secret", "Items": {"word": "swordfish"}})
    api.put("/v1/operator/keyring/rotate")
    api.put("/v1/var/app/later", {"Path": "app/later", "Items": {"n": "2"}})
    node = api.wait("a ready node", "/v1/nodes", lambda n: [x for x in n if x["Status"] == "ready"])[0]["ID"]
    api.put("/v1/volume/host/create", {"Volume": {"Name": "files", "PluginID": "mkdir", "NodeID": node, "RequestedCapabilities": [
        {"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]}})


def run_jobs(api):
    """Runs every kind of job, and waits until each reaches a stable state."""
    service = {"Services": [{"Name": "web", "Provider": "nomad", "PortLabel": "http"}], "Networks": [{"DynamicPorts": [{"Label": "http"}]}],
               "Scaling": {"Enabled": True, "Min": 1, "Max": 5, "Policy": {"cooldown": "1m"}}}
    for version in range(2):
        web = job("web", "service", "echo up; exec sleep 100000", service, Meta={"v": str(version)})
        api.put("/v1/jobs", {"Job": web, "Submission": {"Source": f"# version {version}", "Format": "hcl2"}})
        api.wait("the deployment", "/v1/job/web/deployments",
                 lambda d, version=version: len(d) == version + 1 and all(x["Status"] == "successful" for x in d))
    api.put("/v1/job/web/versions/golden/tag", {"Version": 0, "Description": "good"})
    api.put("/v1/job/web/scale", {"Count": 2, "Target": {"Group": "g"}, "Message": "more"})
    api.put("/v1/jobs", {"Job": job("once", "batch", "echo done", Namespace="apps")})
    api.put("/v1/jobs", {"Job": job("everywhere", "system", "exec sleep 100000")})
    api.put("/v1/jobs", {"Job": job("stopped", "service", "exec sleep 100000")})
    api.put("/v1/jobs", {"Job": job("big", "service", "true", {"Tasks": [task("true", Resources={"CPU": 10**7, "MemoryMB": 10})]})})
    api.put("/v1/jobs", {"Job": job("nightly", "batch", "echo night", Periodic={
        "Enabled": True, "SpecType": "cron", "Spec": "0 0 0 1 1 * 2099", "TimeZone": "Europe/Berlin"})})
    api.put("/v1/job/nightly/periodic/force")
    api.put("/v1/jobs", {"Job": job("greet", "batch", "echo hello", ParameterizedJob={"MetaRequired": ["who"], "Payload": "optional"})})
    api.put("/v1/job/greet/dispatch", {"Meta": {"who": "you"}, "Payload": "aGVsbG8="})
    for name in ("stopped", "everywhere"):
        api.wait("its deployment", f"/v1/job/{name}/deployments", lambda d: [x for x in d if x["Status"] == "successful"])
    api.delete("/v1/job/stopped")

    def settled(allocs):
        live = sum(a["ClientStatus"] == "running" for a in allocs)
        return live == 3 and sum(a["ClientStatus"] == "complete" for a in allocs) == len(allocs) - 3 >= 5
    api.wait("every task to be where it stays", "/v1/allocations?namespace=*", settled)
    api.wait("no open evaluation", "/v1/evaluations?namespace=*", lambda e: all(x["Status"] in ("complete", "blocked") for x in e))


def make_queue(cluster):
    """Writes the data of a batch queue server with one completed and one failed command."""
    port = free_port()
    address = ["-a", f"http://127.0.0.1:{port}"]
    server = Process(["server", "--node-id", "1", "--port", str(port), "--data-dir", os.path.join(cluster.folder, "queue")], cluster.folder, "queue")

    def call(*words):
        return subprocess.run([server.arguments[0], *words, *address, "-o", "json"], capture_output=True, text=True, timeout=30, check=False).stdout
    until("the queue", lambda: "job_id" in call("job", "submit", "echo queued"))
    call("job", "submit", "exit 3")
    listed = until("both to end", lambda: (jobs := json.loads(call("job", "list")))
                   and {j["status"] for j in jobs["jobs"]} == {"COMPLETED", "FAILED"} and jobs)
    server.terminate()
    return listed


def kept(member):
    """Excludes the helper programs, which each agent rewrites, and other files that hold no state."""
    return not (member.isfifo() or member.name.endswith(("/LOCK", "/LOG", "/supervisor/bin", "/nomad-lite-shim")))


def main():
    name = sys.argv[1]
    shutil.rmtree(FOLDER, ignore_errors=True)
    os.mkdir(FOLDER)
    with Cluster() as cluster:
        shutil.rmtree(cluster.folder)
        cluster.folder = FOLDER
        rpc = free_port()
        cluster.servers.append(server := Agent(cluster, "server", server_config(rpc)))
        cluster.clients.append(client := Agent(cluster, "client", client_config(rpc)))
        server.api().wait_leader()
        api = TokenApi(server.addresses()["http"], TOKEN)
        until("the first token", lambda: answered(lambda: Api(api.address).put("/v1/acl/bootstrap", {"BootstrapSecret": TOKEN})))
        until("the keyring", lambda: server.cli("var", "put", "first", "a=b", token=TOKEN, check=False).returncode == 0)
        fill(api)
        # A restore has a separate type of log entry.
        server.cli("operator", "snapshot", "save", f"{FOLDER}/first.snap", token=TOKEN)
        server.cli("operator", "snapshot", "restore", f"{FOLDER}/first.snap", token=TOKEN)
        run_jobs(api)
        queue = make_queue(cluster)
        server.cli("operator", "snapshot", "save", f"{FOLDER}/saved.snap", token=TOKEN)
        answers = read_everything(api)
        client.terminate()
        server.terminate()
        stop_leftovers(FOLDER)
        pathlib.Path(FOLDER, "answers.json").write_text(json.dumps({"rpc": rpc, "queue": queue, "answers": answers}, indent=1, sort_keys=True),
                                                        encoding="utf-8")
        with tarfile.open(os.path.join(HERE, name + ".tar.xz"), "w:xz", preset=9) as archive:
            for part in ("server", "client", "queue", "saved.snap", "saved.snap.key", "answers.json"):
                if os.path.exists(f"{FOLDER}/{part}"):
                    archive.add(f"{FOLDER}/{part}", part, filter=lambda f: f if kept(f) else None)


main()
