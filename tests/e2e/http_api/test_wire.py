"""The scenario recorded from a real Nomad, played against an agent and compared by shape: every exchange must agree."""
import json
import os
import subprocess
import sys

from harness import DEADLINE, ROOT, Cluster, until
from access.test_acl import answered

WIRE = os.path.join(ROOT, "tests", "recorded")


def empties(recording):
    """Where an answer has an empty list, an empty map or null: by path, the kinds seen there."""
    seen = {}

    def walk(value, path):
        if value is None or value in ([], {}):
            seen.setdefault(path, set()).add(json.dumps(value))
        elif isinstance(value, dict):
            for key, item in value.items():
                walk(item, f"{path}.{'*' if len(key) == 36 and key.count('-') == 4 else key}")
        elif isinstance(value, list):
            for item in value:
                walk(item, path + "[]")

    for exchange in json.load(open(recording, encoding="utf-8")):
        if exchange["kind"] == "json" and exchange["status"] < 300:
            walk(exchange["response"], exchange["name"])
    return seen


def test_recorded_scenario(tmp_path):
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n")
        agent.api().wait_leader()
        # Its RSA part takes seconds to make on a busy machine.
        until("the first key", lambda: [k for k in (answered(lambda: agent.api().get("/.well-known/jwks.json")) or {}).get("keys", []) if k.get("n")])
        # The recorded agent had run for a while: its node had been measured.
        until("the node's metrics", lambda: [g for g in agent.api().get("/v1/metrics")["Gauges"] if "device" in g["Labels"]])
        ours = tmp_path / "ours.json"
        done = subprocess.run([sys.executable, os.path.join(WIRE, "record.py"), "http://" + agent.addresses()["http"], str(ours), "--acl"],
                              capture_output=True, text=True, timeout=600, check=False)
        print(done.stdout, done.stderr)
        assert done.returncode == 0, done.stderr
        compared = subprocess.run([sys.executable, os.path.join(WIRE, "compare.py"), os.path.join(WIRE, "nomad-2.0.6.json"), str(ours), "-v"],
                                  capture_output=True, text=True, timeout=DEADLINE, check=True)
        print(compared.stdout)
    theirs, own = empties(os.path.join(WIRE, "nomad-2.0.6.json")), empties(ours)
    other = {path: (theirs[path], kinds) for path, kinds in own.items() if path in theirs and not kinds & theirs[path]}
    assert not other, "empty in another way"
    lines = compared.stdout.splitlines()
    agreed, total = lines[-1].split("/")
    assert int(total) == 241
    # Quotas and policies for jobs are here, where the recorded server says that they need its Enterprise edition.
    # A task that was told to restart takes a signal as soon as it runs again, which the recorded one did not yet.
    restarted = [line for line in lines if line.startswith("alloc-signal | status 500 -> 200")]
    assert lines[:-1] == ["quotas | status 501 -> 200 []", "sentinel | status 501 -> 200 []", *restarted], compared.stdout
    assert int(agreed) == 239 - len(restarted)
