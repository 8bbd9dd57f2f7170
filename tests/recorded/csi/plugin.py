#!/usr/bin/env python3
"""A small CSI plugin for tests: identity, controller and node services. Each volume is a directory, mounted by bind mount;
for block-device a file takes the place of the device.

usage: plugin.py --data DIR [--node-id ID] [--endpoint unix:///path/csi.sock] [--plugin TYPE/ID | --stage-root DIR]
                 [--without CAP,CAP] [--max-volumes N] [--topology key=value,...] [--name NAME] [--version V]

DIR is "the storage": give the plugins of all nodes the same one. It needs Python with the grpcio package, and root for mounts.
  DIR/volumes/ID/     data/ and meta.json (name, capacity, context, where it is attached)
  DIR/snapshots/ID/   the same for snapshots
  DIR/calls.jsonl     one line for each call: time, node, method, request, code; secrets appear as they came, so use test values
  DIR/faults.json     switches, read at each call, so that a test can change them while the plugin runs:
                      {"NodePublishVolume": [{"code": "INTERNAL", "message": "disk on fire", "times": 2, "delay": 1.5, "volume": "vol-a"}]}
                      delay: seconds to wait first; code: a gRPC status to answer; times: stop after so many calls, counted in
                      each plugin; node, volume: only there; exit: true ends the plugin in the middle of the call; after: true
                      does the work, then answers the error, as when an answer is lost; not_ready: true is an answer of Probe.
--without takes away capabilities, by the names in CAPS below.
A plugin that sees the host's files (raw_exec) is told paths below /local/csi that exist only inside containers. With --plugin
monolith/ID it finds the real folder from its socket's path: <client state>/csi/monolith/ID. --stage-root gives it directly.
"""
import argparse
import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import subprocess
import threading
import time
from concurrent import futures

import grpc

# ---- the messages of csi.proto that are needed here: name: "number field type", * for repeated, map for string to string
MESSAGES = """
Empty:
Bool: 1 value bool
Time: 1 seconds int
Segments: 1 segments map
PluginInfo: 1 name str, 2 vendor_version str, 3 manifest map
Service: 1 type int
PluginCapability: 1 service Service, 2 volume_expansion Service
PluginCapabilities: 1 capabilities *PluginCapability
Probe: 1 ready Bool
Mount: 1 fs_type str, 2 mount_flags *str
Mode: 1 mode int
Capability: 1 block Empty, 2 mount Mount, 3 access_mode Mode
Range: 1 required_bytes int, 2 limit_bytes int
SnapshotSource: 1 snapshot_id str
VolumeSource: 1 volume_id str
Source: 1 snapshot SnapshotSource, 2 volume VolumeSource
Topologies: 1 requisite *Segments, 2 preferred *Segments
Volume: 1 capacity_bytes int, 2 volume_id str, 3 volume_context map, 4 content_source Source, 5 accessible_topology *Segments
CreateVolumeRequest: 1 name str, 2 capacity_range Range, 3 volume_capabilities *Capability, 4 parameters map, 5 secrets map, \
    6 volume_content_source Source, 7 accessibility_requirements Topologies
CreateVolumeResponse: 1 volume Volume
DeleteVolumeRequest: 1 volume_id str, 2 secrets map
ControllerPublishVolumeRequest: 1 volume_id str, 2 node_id str, 3 volume_capability Capability, 4 readonly bool, 5 secrets map, 6 volume_context map
ControllerPublishVolumeResponse: 1 publish_context map
ControllerUnpublishVolumeRequest: 1 volume_id str, 2 node_id str, 3 secrets map
ValidateVolumeCapabilitiesRequest: 1 volume_id str, 2 volume_context map, 3 volume_capabilities *Capability, 4 parameters map, 5 secrets map
Confirmed: 1 volume_context map, 2 volume_capabilities *Capability, 3 parameters map
ValidateVolumeCapabilitiesResponse: 1 confirmed Confirmed, 2 message str
ListVolumesRequest: 1 max_entries int, 2 starting_token str
Condition: 1 abnormal bool, 2 message str
VolumeStatus: 1 published_node_ids *str, 2 volume_condition Condition
VolumeEntry: 1 volume Volume, 2 status VolumeStatus
ListVolumesResponse: 1 entries *VolumeEntry, 2 next_token str
GetCapacityResponse: 1 available_capacity int
Rpc: 1 rpc Service
Rpcs: 1 capabilities *Rpc
CreateSnapshotRequest: 1 source_volume_id str, 2 name str, 3 secrets map, 4 parameters map
Snapshot: 1 size_bytes int, 2 snapshot_id str, 3 source_volume_id str, 4 creation_time Time, 5 ready_to_use bool
SnapshotEntry: 1 snapshot Snapshot
CreateSnapshotResponse: 1 snapshot Snapshot
DeleteSnapshotRequest: 1 snapshot_id str, 2 secrets map
ListSnapshotsRequest: 1 max_entries int, 2 starting_token str, 3 source_volume_id str, 4 snapshot_id str, 5 secrets map
ListSnapshotsResponse: 1 entries *SnapshotEntry, 2 next_token str
ControllerExpandVolumeRequest: 1 volume_id str, 2 capacity_range Range, 3 secrets map, 4 volume_capability Capability
ControllerExpandVolumeResponse: 1 capacity_bytes int, 2 node_expansion_required bool
NodeStageVolumeRequest: 1 volume_id str, 2 publish_context map, 3 staging_target_path str, 4 volume_capability Capability, 5 secrets map, 6 volume_context map
NodeUnstageVolumeRequest: 1 volume_id str, 2 staging_target_path str
NodePublishVolumeRequest: 1 volume_id str, 2 publish_context map, 3 staging_target_path str, 4 target_path str, 5 volume_capability Capability, \
    6 readonly bool, 7 secrets map, 8 volume_context map
NodeUnpublishVolumeRequest: 1 volume_id str, 2 target_path str
NodeGetVolumeStatsRequest: 1 volume_id str, 2 volume_path str, 3 staging_target_path str
Usage: 1 available int, 2 total int, 3 used int, 4 unit int
NodeGetVolumeStatsResponse: 1 usage *Usage, 2 volume_condition Condition
NodeInfo: 1 node_id str, 2 max_volumes_per_node int, 3 accessible_topology Segments
NodeExpandVolumeRequest: 1 volume_id str, 2 volume_path str, 3 capacity_range Range, 4 staging_target_path str, 5 volume_capability Capability, 6 secrets map
NodeExpandVolumeResponse: 1 capacity_bytes int
"""
SCHEMA = {"Pair": {1: ("key", "str", False), 2: ("value", "str", False)}}
for line in MESSAGES.strip().splitlines():
    message, _, fields = line.partition(":")
    SCHEMA[message] = {int(n): (name, kind.lstrip("*"), kind[0] == "*") for n, name, kind in (f.split() for f in fields.split(",") if f.strip())}


def varint(n):
    out, n = b"", n & (2**64 - 1)
    while n > 127:
        out, n = out + bytes([n & 127 | 128]), n >> 7
    return out + bytes([n])


def encode(message, value):
    """A dict as protobuf bytes; absent fields and default values are left out."""
    out = b""
    for number, (name, kind, repeated) in SCHEMA[message].items():
        v = value.get(name)
        if kind == "map":
            kind, repeated, v = "Pair", True, [{"key": k, "value": x} for k, x in (v or {}).items()]
        for item in (v or []) if repeated else [v]:
            if item is None or (not repeated and item in (0, "")):
                continue
            if kind in ("int", "bool"):
                out += varint(number << 3) + varint(int(item))
            else:
                data = item.encode() if kind == "str" else encode(kind, item)
                out += varint(number << 3 | 2) + varint(len(data)) + data
    return out


def decode(message, data):
    """Protobuf bytes as a dict with every field of the schema; an absent message is None, unknown fields are skipped."""
    empty = {"int": 0, "bool": False, "str": ""}
    out = {name: [] if repeated else {} if kind == "map" else empty.get(kind) for name, kind, repeated in SCHEMA[message].values()}
    at = 0

    def number():
        nonlocal at
        n = shift = 0
        while True:
            byte = data[at]
            at, n, shift = at + 1, n | (byte & 127) << shift, shift + 7
            if byte < 128:
                return n - 2**64 if n >= 2**63 else n

    while at < len(data):
        tag = number()
        if tag & 7 == 0:
            v = number()
        else:
            size = number() if tag & 7 == 2 else {1: 8, 5: 4}[tag & 7]
            v, at = data[at:at + size], at + size
        if tag >> 3 not in SCHEMA[message]:
            continue
        name, kind, repeated = SCHEMA[message][tag >> 3]
        if kind == "map":
            pair = decode("Pair", v)
            out[name][pair["key"]] = pair["value"]
            continue
        v = v.decode() if kind == "str" else v if kind == "int" else bool(v) if kind == "bool" else decode(kind, v)
        if repeated:
            out[name].append(v)
        else:
            out[name] = v
    return out


# ---- capabilities: name -> (which answer, number)
CAPS = {"CONTROLLER_SERVICE": ("plugin", 1), "VOLUME_ACCESSIBILITY_CONSTRAINTS": ("plugin", 2),
        "CREATE_DELETE_VOLUME": ("controller", 1), "PUBLISH_UNPUBLISH_VOLUME": ("controller", 2), "LIST_VOLUMES": ("controller", 3),
        "GET_CAPACITY": ("controller", 4), "CREATE_DELETE_SNAPSHOT": ("controller", 5), "LIST_SNAPSHOTS": ("controller", 6),
        "CLONE_VOLUME": ("controller", 7), "PUBLISH_READONLY": ("controller", 8), "EXPAND_VOLUME": ("controller", 9),
        "LIST_VOLUMES_PUBLISHED_NODES": ("controller", 10), "VOLUME_CONDITION": ("controller", 11),
        "STAGE_UNSTAGE_VOLUME": ("node", 1), "GET_VOLUME_STATS": ("node", 2), "NODE_EXPAND_VOLUME": ("node", 3)}
MULTI_NODE = (3, 4, 5)  # access modes: reader only, single writer, multi writer, each on several nodes
GIB = 2**30


class Refused(Exception):
    def __init__(self, code, text):
        super().__init__(text)
        self.code = code


class Storage:
    """The volumes and snapshots below one folder, shared by the plugins of all nodes."""

    def __init__(self, root):
        self.root = pathlib.Path(root)
        for kind in ("volumes", "snapshots"):
            (self.root / kind).mkdir(parents=True, exist_ok=True)

    @contextlib.contextmanager
    def lock(self):
        with open(self.root / "lock", "w") as f:
            fcntl.flock(f, fcntl.LOCK_EX)
            yield

    def path(self, kind, id):
        if not id or "/" in id or id.startswith("."):
            raise Refused("INVALID_ARGUMENT", f"bad {kind} ID {id!r}")
        return self.root / kind / id

    def get(self, kind, id):
        try:
            return json.loads((self.path(kind, id) / "meta.json").read_text())
        except FileNotFoundError:
            return None

    def need(self, kind, id):
        meta = self.get(kind, id)
        if meta is None:
            raise Refused("NOT_FOUND", f"no such {kind[:-1]}: {id}")
        return meta

    def put(self, kind, id, meta):
        folder = self.path(kind, id)
        (folder / "data").mkdir(parents=True, exist_ok=True)
        (folder / "data").chmod(0o777)  # tasks seldom run as root
        (folder / "meta.tmp").write_text(json.dumps(meta))
        (folder / "meta.tmp").rename(folder / "meta.json")

    def all(self, kind):
        found = [(p.name, self.get(kind, p.name)) for p in sorted((self.root / kind).iterdir())]
        return [(id, meta) for id, meta in found if meta]

    def copy(self, source, target):
        shutil.copytree(source / "data", target / "data", dirs_exist_ok=True)


def page(items, request):
    start = request["starting_token"] or "0"
    if not start.isdigit() or int(start) > len(items):
        raise Refused("ABORTED", f"bad starting token {start!r}")
    end = int(start) + (request["max_entries"] or len(items))
    return items[int(start):end], str(end) if end < len(items) else ""


def mounted(path):
    with open("/proc/self/mountinfo") as f:
        return any(line.split()[4] == str(path) for line in f)


def mount(source, target, readonly=False):
    subprocess.run(["mount", "--bind", str(source), str(target)], check=True)
    if readonly:
        subprocess.run(["mount", "-o", "remount,ro,bind", str(target)], check=True)


class Plugin:
    def __init__(self, args, stage_root):
        self.args, self.storage, self.stage_root = args, Storage(args.data), stage_root
        self.topology = dict(kv.split("=", 1) for kv in args.topology.split(",") if kv)
        without = set(args.without.split(",")) | (set() if self.topology else {"VOLUME_ACCESSIBILITY_CONSTRAINTS"})
        self.caps = {c: v for c, v in CAPS.items() if c not in without}

    def numbers(self, answer):
        return [number for kind, number in self.caps.values() if kind == answer]

    def host(self, path):
        """The place on this file system of a path that was given for a container."""
        if self.stage_root and path.startswith("/local/csi"):
            return pathlib.Path(self.stage_root + path[len("/local/csi"):])
        return pathlib.Path(path)

    # ---- identity
    def GetPluginInfo(self, r):
        return {"name": self.args.name, "vendor_version": self.args.version}

    def GetPluginCapabilities(self, r):
        return {"capabilities": [{"service": {"type": n}} for n in self.numbers("plugin")]}

    def Probe(self, r):
        return {"ready": {"value": True}}

    # ---- controller
    def ControllerGetCapabilities(self, r):
        return {"capabilities": [{"rpc": {"type": n}} for n in self.numbers("controller")]}

    def CreateVolume(self, r):
        if not r["name"] or not r["volume_capabilities"]:
            raise Refused("INVALID_ARGUMENT", "a volume needs a name and capabilities")
        limits = r["capacity_range"] or {"required_bytes": 0, "limit_bytes": 0}
        size = limits["required_bytes"] or min(GIB, limits["limit_bytes"] or GIB)
        id = "vol-" + r["name"].replace("/", "-")
        source = r["volume_content_source"] or {}
        with self.storage.lock():
            old = self.storage.get("volumes", id)
            if old and (old["capacity"] < size or (limits["limit_bytes"] and old["capacity"] > limits["limit_bytes"])):
                raise Refused("ALREADY_EXISTS", f"volume {r['name']} exists with another size")
            if not old:
                if source.get("snapshot"):
                    snapshot = source["snapshot"]["snapshot_id"]
                    self.storage.need("snapshots", snapshot)
                    self.storage.copy(self.storage.path("snapshots", snapshot), self.storage.path("volumes", id))
                elif source.get("volume"):
                    self.storage.need("volumes", source["volume"]["volume_id"])
                    self.storage.copy(self.storage.path("volumes", source["volume"]["volume_id"]), self.storage.path("volumes", id))
                wanted = r["accessibility_requirements"] or {}
                topology = (wanted.get("preferred") or wanted.get("requisite") or ([{"segments": self.topology}] if self.topology else []))[:1]
                old = {"name": r["name"], "capacity": size, "context": {"made-by": self.args.name, **r["parameters"]}, "source": source,
                       "topology": topology if self.topology else [], "attached": {}}
                self.storage.put("volumes", id, old)
        return {"volume": self.volume(id, old)}

    def volume(self, id, meta):
        return {"capacity_bytes": meta["capacity"], "volume_id": id, "volume_context": meta["context"], "content_source": meta["source"] or None,
                "accessible_topology": meta["topology"]}

    def DeleteVolume(self, r):
        with self.storage.lock():
            meta = self.storage.get("volumes", r["volume_id"])
            if meta and meta["attached"]:
                raise Refused("FAILED_PRECONDITION", f"volume {r['volume_id']} is attached to {', '.join(meta['attached'])}")
            shutil.rmtree(self.storage.path("volumes", r["volume_id"]), ignore_errors=True)
        return {}

    def ControllerPublishVolume(self, r):
        with self.storage.lock():
            meta = self.storage.need("volumes", r["volume_id"])
            mode = r["volume_capability"]["access_mode"]["mode"]
            others = [n for n in meta["attached"] if n != r["node_id"]]
            if others and mode not in MULTI_NODE:
                raise Refused("FAILED_PRECONDITION", f"volume {r['volume_id']} is attached to {', '.join(others)}")
            if meta["attached"].get(r["node_id"], r["readonly"]) != r["readonly"]:
                raise Refused("ALREADY_EXISTS", "attached there with another read-only setting")
            meta["attached"][r["node_id"]] = r["readonly"]
            self.storage.put("volumes", r["volume_id"], meta)
        return {"publish_context": {"attached-to": r["node_id"]}}

    def ControllerUnpublishVolume(self, r):
        with self.storage.lock():
            meta = self.storage.get("volumes", r["volume_id"])
            if meta:
                meta["attached"] = {n: ro for n, ro in meta["attached"].items() if r["node_id"] and n != r["node_id"]}
                self.storage.put("volumes", r["volume_id"], meta)
        return {}

    def ValidateVolumeCapabilities(self, r):
        self.storage.need("volumes", r["volume_id"])
        return {"confirmed": {k: r[k] for k in ("volume_context", "volume_capabilities", "parameters")}}

    def ListVolumes(self, r):
        found, token = page(self.storage.all("volumes"), r)
        return {"entries": [{"volume": self.volume(id, m), "status": {"published_node_ids": list(m["attached"]), "volume_condition": {"message": "fine"}}}
                            for id, m in found], "next_token": token}

    def GetCapacity(self, r):
        return {"available_capacity": 100 * GIB}

    def CreateSnapshot(self, r):
        with self.storage.lock():
            source = self.storage.need("volumes", r["source_volume_id"])
            id = "snap-" + r["name"].replace("/", "-")
            meta = self.storage.get("snapshots", id)
            if meta and meta["source"] != r["source_volume_id"]:
                raise Refused("ALREADY_EXISTS", f"snapshot {r['name']} exists for volume {meta['source']}")
            if not meta:
                self.storage.copy(self.storage.path("volumes", r["source_volume_id"]), self.storage.path("snapshots", id))
                meta = {"source": r["source_volume_id"], "size": source["capacity"], "time": int(time.time())}
                self.storage.put("snapshots", id, meta)
        return {"snapshot": self.snapshot(id, meta)}

    def snapshot(self, id, meta):
        return {"size_bytes": meta["size"], "snapshot_id": id, "source_volume_id": meta["source"], "creation_time": {"seconds": meta["time"]}, "ready_to_use": True}

    def DeleteSnapshot(self, r):
        shutil.rmtree(self.storage.path("snapshots", r["snapshot_id"]), ignore_errors=True)
        return {}

    def ListSnapshots(self, r):
        found = [(id, m) for id, m in self.storage.all("snapshots") if r["snapshot_id"] in ("", id) and r["source_volume_id"] in ("", m["source"])]
        found, token = page(found, r)
        return {"entries": [{"snapshot": self.snapshot(id, m)} for id, m in found], "next_token": token}

    def ControllerExpandVolume(self, r):
        with self.storage.lock():
            meta = self.storage.need("volumes", r["volume_id"])
            meta["capacity"] = max(meta["capacity"], r["capacity_range"]["required_bytes"])
            self.storage.put("volumes", r["volume_id"], meta)
        return {"capacity_bytes": meta["capacity"], "node_expansion_required": "NODE_EXPAND_VOLUME" in self.caps}

    # ---- node
    def NodeGetInfo(self, r):
        return {"node_id": self.args.node_id, "max_volumes_per_node": self.args.max_volumes,
                "accessible_topology": {"segments": self.topology} if self.topology else None}

    def NodeGetCapabilities(self, r):
        return {"capabilities": [{"rpc": {"type": n}} for n in self.numbers("node")]}

    def NodeStageVolume(self, r):
        self.storage.need("volumes", r["volume_id"])
        target = self.host(r["staging_target_path"])
        if r["volume_capability"]["block"] is None and not mounted(target):
            mount(self.storage.path("volumes", r["volume_id"]) / "data", target)
        return {}

    def NodeUnstageVolume(self, r):
        if mounted(target := self.host(r["staging_target_path"])):
            subprocess.run(["umount", str(target)], check=True)
        return {}

    def NodePublishVolume(self, r):
        self.storage.need("volumes", r["volume_id"])
        target = self.host(r["target_path"])
        volume = self.storage.path("volumes", r["volume_id"])
        if r["volume_capability"]["block"] is not None:
            source = volume / "block"
            source.touch()
            source.chmod(0o666)
            os.truncate(source, self.storage.need("volumes", r["volume_id"])["capacity"])
            target.touch()
        else:
            staged = "STAGE_UNSTAGE_VOLUME" in self.caps
            source = self.host(r["staging_target_path"]) if staged else volume / "data"
            if staged and not mounted(source):
                raise Refused("FAILED_PRECONDITION", f"volume {r['volume_id']} is not staged at {source}")
            target.mkdir(exist_ok=True)  # the plugin makes the last part of the path, the orchestrator its parents
        if not mounted(target):
            mount(source, target, r["readonly"])
        return {}

    def NodeUnpublishVolume(self, r):
        target = self.host(r["target_path"])
        if mounted(target):
            subprocess.run(["umount", str(target)], check=True)
        if target.is_file():
            target.unlink()
        elif target.exists():
            target.rmdir()
        return {}

    def NodeGetVolumeStats(self, r):
        s = os.statvfs(self.host(r["volume_path"]))
        return {"usage": [{"available": s.f_bavail * s.f_bsize, "total": s.f_blocks * s.f_bsize, "used": (s.f_blocks - s.f_bfree) * s.f_bsize, "unit": 1}]}

    def NodeExpandVolume(self, r):
        return {"capacity_bytes": self.storage.need("volumes", r["volume_id"])["capacity"]}


# ---- the gRPC methods: service -> method -> (request, response)
def messages(method):
    special = {"GetPluginInfo": "PluginInfo", "GetPluginCapabilities": "PluginCapabilities", "Probe": "Probe", "ControllerGetCapabilities": "Rpcs",
               "NodeGetCapabilities": "Rpcs", "NodeGetInfo": "NodeInfo"}
    pick = lambda name: name if name in SCHEMA else "Empty"  # noqa: E731
    return pick(method + "Request"), special.get(method) or pick(method + "Response")


SERVICES = {"Identity": ["GetPluginInfo", "GetPluginCapabilities", "Probe"],
            "Controller": ["ControllerGetCapabilities", "CreateVolume", "DeleteVolume", "ControllerPublishVolume", "ControllerUnpublishVolume",
                           "ValidateVolumeCapabilities", "ListVolumes", "GetCapacity", "CreateSnapshot", "DeleteSnapshot", "ListSnapshots", "ControllerExpandVolume"],
            "Node": ["NodeGetInfo", "NodeGetCapabilities", "NodeStageVolume", "NodeUnstageVolume", "NodePublishVolume", "NodeUnpublishVolume",
                     "NodeGetVolumeStats", "NodeExpandVolume"]}


class Calls:
    """Runs one method with the faults that are switched on, and writes it to calls.jsonl."""

    def __init__(self, plugin):
        self.plugin, self.root, self.used, self.guard = plugin, plugin.storage.root, {}, threading.Lock()

    def fault(self, method, request):
        """The first switch that fits this call and is not used up."""
        try:
            faults = json.loads((self.root / "faults.json").read_text()).get(method, [])
        except (FileNotFoundError, ValueError):
            return {}
        volume = request.get("volume_id") or request.get("name")
        for f in faults:
            key = method + json.dumps(f, sort_keys=True)
            if f.get("node", self.plugin.args.node_id) == self.plugin.args.node_id and f.get("volume", volume) == volume:
                with self.guard:
                    self.used[key] = self.used.get(key, 0) + 1
                    if self.used[key] <= f.get("times", 1e9):
                        return f
        return {}

    def run(self, method, request, context):
        began, fault, code, text = time.time(), self.fault(method, request), "OK", ""
        try:
            time.sleep(fault.get("delay", 0))
            if fault.get("exit"):
                self.log(began, method, request, "EXIT", "")
                os._exit(1)
            if fault.get("not_ready"):
                return {"ready": {"value": False}}
            if fault.get("code") and not fault.get("after"):
                raise Refused(fault["code"], fault.get("message", "switched on by the test"))
            answer = getattr(self.plugin, method)(request)
            if fault.get("code"):
                raise Refused(fault["code"], fault.get("message", "switched on by the test"))
            return answer
        except Refused as e:
            code, text = e.code, str(e)
        except Exception as e:  # noqa: BLE001
            code, text = "INTERNAL", repr(e)
        finally:
            self.log(began, method, request, code, text)
        context.abort(getattr(grpc.StatusCode, code), text)

    def log(self, began, method, request, code, text):
        line = {"time": round(began, 3), "took": round(time.time() - began, 3), "node": self.plugin.args.node_id, "method": method, "request": request, "code": code}
        with self.guard, open(self.root / "calls.jsonl", "a") as f:
            f.write(json.dumps(line | ({"error": text} if text else {})) + "\n")

    def handler(self, method):
        request, response = messages(method)
        return grpc.unary_unary_rpc_method_handler(lambda r, c: self.run(method, r, c), lambda data: decode(request, data), lambda value: encode(response, value))


def main():
    p = argparse.ArgumentParser(description="A CSI plugin for tests")
    p.add_argument("--data", required=True)
    p.add_argument("--endpoint", default=os.environ.get("CSI_ENDPOINT", ""))
    p.add_argument("--node-id", default=os.uname().nodename)
    p.add_argument("--plugin", default="")
    p.add_argument("--stage-root", default="")
    p.add_argument("--without", default="")
    p.add_argument("--max-volumes", type=int, default=0)
    p.add_argument("--topology", default="")
    p.add_argument("--name", default="directories.test")
    p.add_argument("--version", default="1.0.0")
    args = p.parse_args()
    socket = args.endpoint.removeprefix("unix://")
    if not socket:
        p.error("give --endpoint or set CSI_ENDPOINT")
    stage_root = args.stage_root or (str(pathlib.Path(socket).parents[2] / args.plugin) if args.plugin else "")
    pathlib.Path(socket).unlink(missing_ok=True)  # a restarted plugin finds the socket of the one before
    calls = Calls(Plugin(args, stage_root))
    server = grpc.server(futures.ThreadPoolExecutor(max_workers=16))
    for service, methods in SERVICES.items():
        server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("csi.v1." + service, {m: calls.handler(m) for m in methods}),))
    server.add_insecure_port("unix://" + socket)
    server.start()
    print("listening on", socket, flush=True)
    server.wait_for_termination()


if __name__ == "__main__":
    main()
