"""Arrays that the last release has started finish after an upgrade, and after its rollback."""
import pytest
from harness import BINARY, until
from releases import LAST_RELEASE, needs_last_release
from team import needs_machines, team_machines

pytestmark = [needs_machines, needs_last_release]
ITEMS = 9
# The test decides when each item ends. Every third item prints nothing.
ITEM = """echo $1 >> /var/lib/array/starts
until [ -e /var/lib/array/end.$1 ]; do sleep 0.05; done
[ $(($1 % 3)) = 0 ] || echo output of $1
"""
MODES = {"member": ("one", "user.one", "-here"), "driver": ("root", "default", "-driver raw_exec -memory 64")}


class Array:
    """Two of its items run at a time, or one on a machine with a single core."""

    def __init__(self, machine, mode):
        self.machine, self.work = machine, machine.root / "var/lib/array"
        self.user, self.namespace, flags = MODES[mode]
        (self.work / "inputs").mkdir(parents=True)
        for number in range(ITEMS):
            (self.work / f"inputs/{number}").touch()
        (self.work / "starts").touch()
        (self.work / "starts").chmod(0o666)
        (self.work / "item").write_text(ITEM)
        self.job = self.cli(f"job submit {flags} -max-parallel 2 -each '*' 'sh /var/lib/array/item {{}}'").strip()
        self.end_items(0)

    def cli(self, line):
        return self.machine.sh(self.user, f"cd /var/lib/array/inputs; nomad-lite {line}").stdout

    def summary(self):
        return self.machine.get(f"/v1/job/{self.job}/items?summary=true&namespace={self.namespace}") or {}

    def end_items(self, count):
        """Lets the first `count` items end, and waits until the next ones run."""
        for number in range(count):
            (self.work / f"end.{number}").touch()

        def has_moved_on():
            now = self.summary()
            return now.get("Succeeded") == count and (count == ITEMS or (now["Running"] and now["Waiting"] and len(self.starts()) > count))
        until(f"{count} items to succeed", has_moved_on)

    def starts(self):
        return sorted(map(int, (self.work / "starts").read_text().split()))


@pytest.mark.parametrize(("mode", "last_step"), [("member", "-rollback"), ("member", "-finalize"), ("driver", "-rollback")])
def test_each_item_runs_once(mode, last_step):
    with team_machines(install=False) as (machine,):
        machine.run(LAST_RELEASE, "install", "-users", "lab")
        machine.wait_for_team()
        array = Array(machine, mode)
        array.end_items(1)

        machine.run(BINARY, "cluster", "upgrade")
        assert machine.runs(BINARY)
        array.end_items(4)

        until(last_step, lambda: machine.cli("cluster", "upgrade", last_step, check=False).returncode == 0)
        assert machine.runs(LAST_RELEASE if last_step == "-rollback" else BINARY)
        array.end_items(ITEMS)
        until("the array to end", lambda: array.summary().get("Status") == "complete")
        assert array.starts() == list(range(ITEMS))
        logs = array.cli(f"job logs {array.job}")
        assert [number for number in range(ITEMS) if f"output of {number}" in logs] == [number for number in range(ITEMS) if number % 3]
