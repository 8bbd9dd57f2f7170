"""Released commands, flags, routes, parameters, fields and configuration keys are never removed."""
import glob
import os
import subprocess

from harness import BINARY, E2E
from interfaces import interfaces, read

RELEASES = os.path.join(E2E, "..", "releases")


def test_commands_routes_and_fields():
    now = interfaces()
    # The last release has everything that the earlier ones had.
    was = read(f"{RELEASES}/interfaces.txt")
    assert len(was) > 500
    assert {name: missing for name, parts in was.items() if (missing := parts - now[name] if name in now else "all of it")} == {}


def test_configuration_keys():
    recorded = sorted(glob.glob(f"{RELEASES}/*.hcl"))
    assert recorded
    for path in recorded:
        done = subprocess.run([BINARY, "config", "validate", path], capture_output=True, text=True, timeout=20, check=False)
        assert done.returncode == 0, done.stderr
