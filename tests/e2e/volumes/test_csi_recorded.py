"""The scenario with CSI volumes that was recorded from a real Nomad, played against an agent with the recording's own plugin."""
import importlib.util
import json
import os
import subprocess
import sys

from csi_support import needs_root
from harness import BINARY, ROOT, Cluster

WIRE = os.path.join(ROOT, "tests", "recorded", "csi")


def exchanges(path):
    with open(path, encoding="utf-8") as f:
        return {exchange["name"]: exchange for exchange in json.load(f)}


@needs_root
def test_recorded_scenario(tmp_path):
    with Cluster() as cluster:
        agent = cluster.ready(client='chroot_env = { "/bin/busybox" = "/bin/busybox" }\n')
        subprocess.run([sys.executable, "-B", os.path.join(WIRE, "record.py"), "http://" + agent.addresses()["http"], tmp_path / "ours.json", "--cli", BINARY],
                       check=True, timeout=600)
    spec = importlib.util.spec_from_file_location("compare", os.path.join(WIRE, "compare.py"))
    compare = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(compare)
    theirs, ours = exchanges(os.path.join(WIRE, "nomad-csi.json")), exchanges(tmp_path / "ours.json")

    # Where Nomad is wrong. It refuses to let a volume in use grow unless its mount options are repeated;
    assert (theirs.pop("expand-no-mount-options")["status"], ours["expand-no-mount-options"]["status"]) == (500, 200)
    # it asks the plugin to delete a volume in use; and it leaves the secrets out of two calls that have a field for them.
    calls = theirs["plugin-calls"]["response"]
    calls[:] = [call for call in calls if (call["method"], call["code"]) != ("DeleteVolume", "FAILED_PRECONDITION")]
    for call in calls:
        if call["method"] in ("NodeExpandVolume", "ControllerUnpublishVolume"):
            call["request"]["secrets"] = {"key": "test-secret"}
        # It also sends empty topology requirements, which the CSI specification does not allow.
        if call["request"].get("accessibility_requirements") == {"requisite": [], "preferred": []}:
            del call["request"]["accessibility_requirements"]
    # Its `plugin status` lists a capability that the plugin lacks, by its own API.
    theirs["cli-plugin-status-one"]["response"].remove("  GET_VOLUME")
    # It takes so long to find a plugin healthy that the plugin's deployment is over by then.
    theirs["plugin"]["response"]["Allocations"][0]["DeploymentStatus"] = None

    assert {name: found for name, exchange in theirs.items() if (found := compare.differences(exchange, ours[name]))} == {}
    for name in ("create-without-plugin", "create-no-capability", "register-other-name", "volume-unknown", "external-unknown-plugin", "second-refused",
                 "deregister-claimed", "deregister-claimed-force", "shrink", "snapshot-unknown-volume", "delete-again", "deregister-again",
                 "cli-plugin-status", "cli-volume-status", "cli-volume-create", "cli-volume-register", "cli-volume-deregister", "cli-volume-delete-unknown"):
        assert ours[name]["response"] == theirs[name]["response"], name
