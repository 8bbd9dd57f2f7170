#!/usr/bin/env python3
"""Plays a fixed scenario with CSI volumes against an agent and writes each exchange to a JSON file.

usage: record.py ADDR OUT.json [--cli BINARY]
Run it on two systems and compare the outputs with compare.py. With --cli the command line's output is recorded too.
The agent needs one client with the drivers raw_exec and exec, busybox in the chroot (client { chroot_env = { "/bin/busybox" =
"/bin/busybox" } }), root, and the same files as this program. Run it with a Python that has grpcio: the plugin gets the same one.
The last entry, plugin-calls, is what the plugin was asked, in order.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

ADDR, OUT = sys.argv[1], sys.argv[2]
CLI = sys.argv[sys.argv.index("--cli") + 1] if "--cli" in sys.argv else None
HERE = pathlib.Path(__file__).resolve().parent
STORAGE = pathlib.Path(tempfile.mkdtemp(prefix="csirec"))
LOG = []
KEEP = ("X-Nomad-Index", "X-Nomad-KnownLeader", "X-Nomad-LastContact", "X-Nomad-NextToken", "Content-Type")


def clean(value):
    """Without the places of this machine."""
    text = json.dumps(value).replace(str(STORAGE), "/storage").replace(str(HERE), "/wire").replace(sys.executable, "python3")
    return json.loads(re.sub(r'127\.0\.0\.\d+', "127.0.0.1", text))


def call(name, method, path, body=None, headers=None):
    req = urllib.request.Request(ADDR + path, method=method, data=json.dumps(body).encode() if body is not None else None, headers=headers or {})
    try:
        with urllib.request.urlopen(req, timeout=60) as f:
            out, status, got = f.read(), f.status, f.headers
    except urllib.error.HTTPError as e:
        out, status, got = e.read(), e.code, e.headers
    text = out.decode("utf-8", "replace")
    try:
        value, kind = json.loads(text) if text else None, "json"
    except ValueError:
        value, kind = text, "text"
    if name:
        LOG.append({"name": name, "method": method, "path": path, "request": clean(body), "status": status,
                    "headers": {k: got[k] for k in KEEP if got.get(k)}, "kind": kind, "response": clean(value)})
    return value


def cli(name, *args):
    if CLI:
        env = {k: v for k, v in os.environ.items() if not k.startswith("NOMAD_")} | {"NOMAD_ADDR": ADDR}
        p = subprocess.run([CLI, *args], capture_output=True, text=True, env=env, timeout=60, cwd=STORAGE)
        LOG.append({"name": "cli-" + name, "method": "CLI", "path": " ".join(args), "request": None, "status": p.returncode, "headers": {}, "kind": "cli",
                    "response": clean((p.stdout + p.stderr).splitlines())})


def wait(path, pred, secs=60):
    end = time.time() + secs
    while time.time() < end:
        try:
            v = call(None, "GET", path)
            if pred(v):
                return v
        except (OSError, KeyError, TypeError, IndexError):
            pass
        time.sleep(0.1)
    sys.exit(f"{path}: not as expected after {secs} s")


def volume(id, **more):
    caps = [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]
    return {"Volumes": [{"ID": id, "Name": id, "PluginID": "dirs", "RequestedCapabilities": caps, "RequestedCapacityMin": 1 << 20} | more]}


def job(id, typ, task, **group):
    t = {"Name": "main", "Resources": {"CPU": 20, "MemoryMB": 64}, "KillTimeout": 10**9, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}} | task
    g = {"Name": "g", "Tasks": [t], "EphemeralDisk": {"SizeMB": 10}} | group
    return {"Job": {"ID": id, "Name": id, "Type": typ, "Datacenters": ["*"], "TaskGroups": [g]}}


def main():
    call("plugins-none", "GET", "/v1/plugins?type=csi")
    call("volumes-none", "GET", "/v1/volumes?type=csi")
    call("create-without-plugin", "PUT", "/v1/volume/csi/v1/create", volume("v1"))
    args = ["-u", str(HERE / "plugin.py"), "--data", str(STORAGE), "--node-id", "storage-node-1", "--plugin", "monolith/dirs", "--topology", "zone=z1"]
    call("plugin-job", "PUT", "/v1/jobs", job("dirs", "system", {"Driver": "raw_exec", "Config": {"command": sys.executable, "args": args},
                                                                  "CSIPluginConfig": {"ID": "dirs", "Type": "monolith", "MountDir": "/csi"}}))
    wait("/v1/plugin/csi/dirs", lambda p: p["NodesHealthy"] == 1 and p["ControllersHealthy"] == 1)
    call("plugins", "GET", "/v1/plugins?type=csi")
    call("plugins-no-type", "GET", "/v1/plugins")
    call("plugin", "GET", "/v1/plugin/csi/dirs")
    call("plugin-unknown", "GET", "/v1/plugin/csi/nobody")
    node = call(None, "GET", "/v1/nodes")[0]["ID"]
    info = call(None, "GET", "/v1/node/" + node)
    LOG.append({"name": "node-plugins", "method": "GET", "path": "/v1/node/ID", "request": None, "status": 200, "headers": {}, "kind": "json",
                "response": {k: info[k] for k in ("CSIControllerPlugins", "CSINodePlugins")}})
    cli("plugin-status", "plugin", "status")
    cli("plugin-status-one", "plugin", "status", "-verbose", "dirs")

    options = {"Secrets": {"key": "test-secret"}, "MountOptions": {"FSType": "ext4", "MountFlags": ["noatime"]}}
    call("create", "PUT", "/v1/volume/csi/v1/create", volume("v1", Parameters={"speed": "fast"}, **options))
    call("create-again", "PUT", "/v1/volume/csi/v1/create", volume("v1", **options))
    call("create-no-capability", "PUT", "/v1/volume/csi/v2/create", volume("v2", RequestedCapabilities=[]))
    call("create-zone", "PUT", "/v1/volume/csi/v2/create", volume("v2", RequestedTopologies={"Required": [{"Segments": {"zone": "z1"}}]}))
    call("register-other-name", "PUT", "/v1/volume/csi/v1", volume("v1", Name="other"))
    call("register-unknown-external", "PUT", "/v1/volume/csi/v3", volume("v3", ExternalID="vol-none"))
    call("volume-unclaimed", "GET", "/v1/volume/csi/v1")
    call("volume-zone", "GET", "/v1/volume/csi/v2")
    call("volume-unknown", "GET", "/v1/volume/csi/nothing")
    call("volumes", "GET", "/v1/volumes?type=csi")
    call("volumes-page", "GET", "/v1/volumes?type=csi&per_page=1")
    call("volumes-of-plugin", "GET", "/v1/volumes?type=csi&plugin_id=nobody")
    call("external", "GET", "/v1/volumes/external?plugin_id=dirs&per_page=1")
    call("external-unknown-plugin", "GET", "/v1/volumes/external?plugin_id=nobody")

    user = {"Driver": "exec", "Config": {"command": "/bin/busybox", "args": ["sleep", "3000"]}, "VolumeMounts": [{"Volume": "data", "Destination": "/vol"}]}
    request = {"Name": "data", "Type": "csi", "Source": "v1", "AccessMode": "single-node-writer", "AttachmentMode": "file-system"}
    call("job-two-writers", "PUT", "/v1/jobs", job("u1", "service", user, Volumes={"data": request}, Count=2))
    call("job-no-mode", "PUT", "/v1/jobs", job("u1", "service", user, Volumes={"data": request | {"AccessMode": ""}}))
    call("job", "PUT", "/v1/jobs", job("u1", "service", user, Volumes={"data": request}))
    alloc = wait("/v1/job/u1/allocations", lambda a: a[0]["ClientStatus"] == "running")[0]["ID"]
    call("volume-claimed", "GET", "/v1/volume/csi/v1")
    call("volumes-of-node", "GET", "/v1/volumes?type=csi&node_id=" + node)
    call("job-second", "PUT", "/v1/jobs", job("u2", "service", user, Volumes={"data": request}))
    found = wait("/v1/job/u2/evaluations", lambda e: any(x["FailedTGAllocs"] for x in e))
    LOG.append({"name": "second-refused", "method": "GET", "path": "/v1/job/u2/evaluations", "request": None, "status": 200, "headers": {}, "kind": "json",
                "response": next(x["FailedTGAllocs"]["g"]["ConstraintFiltered"] for x in found if x["FailedTGAllocs"])})
    call(None, "DELETE", "/v1/job/u2?purge=true")
    cli("volume-status", "volume", "status", "-type", "csi")
    cli("volume-status-one", "volume", "status", "v1")
    cli("volume-status-verbose", "volume", "status", "-type", "csi", "-verbose")
    cli("alloc-status", "alloc", "status", alloc)
    call("delete-claimed", "DELETE", "/v1/volume/csi/v1/delete")
    call("deregister-claimed", "DELETE", "/v1/volume/csi/v1")
    call("deregister-claimed-force", "DELETE", "/v1/volume/csi/v1?force=true")
    call("expand-no-mount-options", "PUT", "/v1/volume/csi/v1", volume("v1", RequestedCapacityMin=2 << 20))
    call("expand", "PUT", "/v1/volume/csi/v1", volume("v1", RequestedCapacityMin=2 << 20, **options))
    call("shrink", "PUT", "/v1/volume/csi/v1", volume("v1", RequestedCapacityMin=1, RequestedCapacityMax=2, **options))

    call("snapshot", "PUT", "/v1/volumes/snapshot", {"Snapshots": [{"SourceVolumeID": "v1", "Name": "s1"}]})
    call("snapshot-unknown-volume", "PUT", "/v1/volumes/snapshot", {"Snapshots": [{"SourceVolumeID": "nothing", "Name": "s2"}]})
    call("snapshots", "GET", "/v1/volumes/snapshot?plugin_id=dirs")
    cli("snapshot-create", "volume", "snapshot", "create", "v1", "s3")
    cli("snapshot-list", "volume", "snapshot", "list", "-plugin", "dirs")
    call("create-from-snapshot", "PUT", "/v1/volume/csi/v4/create", volume("v4", RequestedCapacityMin=2 << 20, SnapshotID="snap-s1"))
    call("create-clone", "PUT", "/v1/volume/csi/v5/create", volume("v5", RequestedCapacityMin=2 << 20, CloneID="vol-v1"))
    call("snapshot-delete", "DELETE", "/v1/volumes/snapshot?plugin_id=dirs&snapshot_id=snap-s1")
    cli("snapshot-delete", "volume", "snapshot", "delete", "dirs", "snap-s3")

    call("detach-no-node", "DELETE", "/v1/volume/csi/v1/detach")
    call("detach", "DELETE", "/v1/volume/csi/v1/detach?node=" + node)
    call("job-stop", "DELETE", "/v1/job/u1")
    wait("/v1/volume/csi/v1", lambda v: not v["WriteAllocs"] and not v["AccessMode"])
    call("volume-released", "GET", "/v1/volume/csi/v1")
    call("delete", "DELETE", "/v1/volume/csi/v1/delete", headers={"X-Nomad-CSI-Secrets": "key=other,extra=1"})
    call("delete-again", "DELETE", "/v1/volume/csi/v1/delete")
    call("deregister", "DELETE", "/v1/volume/csi/v2")
    call("deregister-again", "DELETE", "/v1/volume/csi/v2")
    (STORAGE / "v6.hcl").write_text('id = "v6"\nname = "v6"\ntype = "csi"\nplugin_id = "dirs"\ncapacity_min = "10MiB"\ncapacity_max = "1G"\n'
                                    'capability {\n  access_mode = "single-node-writer"\n  attachment_mode = "file-system"\n}\n')
    cli("volume-create", "volume", "create", "v6.hcl")
    cli("volume-register", "volume", "register", "v6.hcl")
    cli("volume-deregister", "volume", "deregister", "v6")
    cli("volume-delete", "volume", "delete", "v5")
    cli("volume-delete-unknown", "volume", "delete", "nothing")
    call("plugin-job-stop", "DELETE", "/v1/job/dirs?purge=true")
    for v in ("v4", "v5"):
        call(None, "DELETE", "/v1/volume/csi/" + v)

    asked = [json.loads(x) for x in (STORAGE / "calls.jsonl").read_text().splitlines()]
    LOG.append({"name": "plugin-calls", "method": "gRPC", "path": "", "request": None, "status": 200, "headers": {}, "kind": "calls",
                "response": [{k: x[k] for k in ("method", "request", "code")} for x in asked if x["request"]]})


try:
    main()
finally:  # also what there is of a scenario that stopped half way
    pathlib.Path(OUT).write_text(json.dumps(LOG, indent=1) + "\n")
    print(len(LOG), "exchanges")
    shutil.rmtree(STORAGE, ignore_errors=True)
