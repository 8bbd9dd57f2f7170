"""Runs a workflow of the maximum size while clients query it."""
import json
import os
import tempfile
import time
import urllib.request

from harness import DEADLINE, Cluster, slowdown

# The last step brings the total to 10,000 allocations.
COPIES = 99 * 101
# The time limit for reading the run's state on an idle machine.
READ_WITHIN = 0.2


def read_run(api):
    """Returns the run's state and the response time."""
    began = time.monotonic()
    with urllib.request.urlopen(f"http://{api.address}/v1/job/many/run", timeout=DEADLINE) as answer:
        text = answer.read()
    took = time.monotonic() - began
    return json.loads(text), took


def test_ten_thousand_allocations(tmp_path, monkeypatch):
    """Case 24."""
    # Where a disk discards what is deleted at once, it takes minutes to remove so many directories.
    if os.access("/dev/shm", os.W_OK):
        monkeypatch.setattr(tempfile, "tempdir", "/dev/shm")
    with Cluster() as cluster:
        one = cluster.single(client='  network_interface = "lo"\n')
        api = one.api()
        api.wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        path = tmp_path / "many.nomad.hcl"
        path.write_text("""job "many" {
  type     = "batch"
  in_order = true
  task "copies" {
    each         = { row = range(99), column = range(101) }
    max_parallel = 500
    driver       = "mock_driver"
    config {
      run_for = "0s"
    }
    resources {
      cpu    = 1
      memory = 10
    }
  }
  task "last" {
    driver = "mock_driver"
    config {
      run_for = "0s"
    }
  }
}
""", encoding="utf-8")
        began = time.monotonic()
        one.cli("job", "run", "-detach", str(path))
        reads = []
        found = {"ExitCode": None}
        while found["ExitCode"] is None:
            found, took = read_run(api)
            reads.append(took)
            assert time.monotonic() - began < 300, found["Steps"][0]["Done"]
        reads.sort()
        print(f"{COPIES} allocations in {time.monotonic() - began:.1f} s; their run read in {reads[len(reads) // 2]:.3f} s, at most {reads[-1]:.3f} s")
        assert found["ExitCode"] == 0
        assert {s["Name"]: (s["State"], s["Done"]) for s in found["Steps"]} == {"copies": ("succeeded", COPIES), "last": ("succeeded", 1)}
        failures = [line for line in one.log().splitlines() if "fail" in line.lower()]
        assert [len(set(a["AllocIDs"])) for s in found["Steps"] for a in s["Attempts"]] == [COPIES, 1], "\n".join(failures[:20])
        assert reads[-1] < READ_WITHIN * slowdown()
