"""A service, a schedule and two members' sweeps share two nodes, while a seed draws crashes, releases, reboots, late mounts and noisy items.

The rules:
- A small service or schedule never waits for items with default limits. Items run until the test lets them end, so such a wait would not end.
- No item fails because of its node.
- No success has truncated output.
"""
import os
import random
import re
import uuid
from pathlib import Path

import pytest
from harness import BINARY, slowdown, until
from team import UIDS, needs_machines, team_machines

pytestmark = needs_machines
SEEDS = os.environ.get("NL_DIFFERENTIAL_SEEDS", "1").split()
ROUNDS = 3 if "NL_LONG" in os.environ else 1
CORES = len(os.sched_getaffinity(0))
MEMBERS = ("one", "two")
SHARE = "/var/lib/share"
BOOT_ID = "/proc/sys/kernel/random/boot_id"
START_SECONDS = 20
# The input is the item's number and the number of lines to print. A writer outlives the shell.
ITEM = """read -r number lines <<< "$1"
touch "started.$number"
until test -e "go.$number" -o -e go; do sleep 0.2; done
seq -f "$number-%.0f" "$lines" | tee >(sleep 0.2; cat > "result.$number")
"""
SERVICE = """job "web" {
  group "web" {
    update { min_healthy_time = "1s" }
    restart {
      attempts = 0
      mode     = "fail"
    }
    reschedule {
      delay          = "5s"
      delay_function = "constant"
      unlimited      = true
    }
    task "web" {
      driver = "raw_exec"
      run    = "echo release %d; %s"
    }
  }
}
"""
SCHEDULE = """job "report" {
  type = "batch"
  periodic { cron = "@yearly" }
  task "report" {
    driver = "raw_exec"
    run    = "echo done >> %s"
  }
}
"""


class Lab:
    def __init__(self, machines, draw):
        self.machines, self.first, self.draw = machines, machines[0], draw
        self.disk, self.crash_file, self.reports = (Path(self.first.cluster.folder) / name for name in ("disk", "crash", "reports"))
        self.broken_rules, self.jobs, self.lines, self.release = [], {}, {}, 0

    def set_up(self):
        self.machines[1].run(BINARY, *self.first.invite(), "-users", "lab")
        self.first.wait_for_team("gpu2")
        self.first.cli("user", "trust", "gpu2")
        for member in MEMBERS:
            (self.disk / member).mkdir(parents=True)
            (self.disk / member / "item").write_text(ITEM)
            os.chown(self.disk / member, UIDS[member], -1)
        for machine in self.machines:
            self.mount(machine)
        self.reports.touch()
        self.first.cli("job", "run", "-", given=SCHEDULE % self.reports)
        self.release_service()
        self.expect_service("at first")
        for member in MEMBERS:
            self.lines[member] = [self.draw.choice((1, 1, 1, 50_000)) for _ in range(CORES * (3 + 4 * ROUNDS))]
            (self.disk / member / "inputs").write_text("".join(f"{number} {lines}\n" for number, lines in enumerate(self.lines[member])))
            self.jobs[member] = self.first.detach(member, "-node gpu1 -node gpu2 -each-line inputs -- bash item", before=f"cd {SHARE}/{member};")
        until("the first items", lambda: list(self.disk.glob("*/started.*")))

    def mount(self, machine):
        machine.run("mount", "--bind", "--mkdir", self.disk, SHARE)

    def expect(self, rule, condition):
        """Records a broken rule, so that one run can find several."""
        try:
            until(rule, condition, START_SECONDS * slowdown())
        except AssertionError:
            self.broken_rules.append(rule)

    def service_allocations(self, status):
        allocations = self.first.get("/v1/job/web/allocations") or []
        return [one for one in allocations if one["ClientStatus"] == status and one["JobVersion"] == self.release - 1]

    def release_service(self, is_broken=False):
        self.release += 1
        command = "exit 1" if is_broken else f"until rm {self.crash_file}; do sleep 0.2; done 2> /dev/null; exit 1"
        self.first.cli("job", "run", "-detach", "-", given=SERVICE % (self.release, command))

    def expect_service(self, when):
        self.expect(f"the service runs {when}", lambda: any((one["DeploymentStatus"] or {}).get("Healthy") for one in self.service_allocations("running")))

    def end_running_items(self):
        for started in self.disk.glob("*/started.*"):
            started.with_name("go" + started.suffix).touch()

    def ends_without_success(self):
        return sum(one["ClientStatus"] in ("lost", "failed") for member, job in self.jobs.items() for one in self.first.allocations(member, job))

    def crash(self):
        if failing := self.service_allocations("running"):
            self.crash_file.touch()
            until("the crash", lambda: failing[0]["ID"] in (one["ID"] for one in self.service_allocations("failed")))
        self.expect_service("after a crash")

    def bad_release(self):
        self.release_service(is_broken=True)
        self.expect("a release starts", lambda: self.service_allocations("failed"))
        self.release_service()
        self.expect_service("after a failed release")

    def schedule(self):
        before = self.reports.read_text()
        self.first.cli("job", "periodic", "force", "-detach", "report")
        self.expect("the schedule runs", lambda: self.reports.read_text() != before)

    def mount_after_a_failed_start(self, machine, before):
        self.end_running_items()
        self.expect("an item is tried without its mount", lambda: self.ends_without_success() > before)
        self.mount(machine)

    def late_mount(self):
        machine, before = self.draw.choice(self.machines), self.ends_without_success()
        machine.run("umount", "--lazy", SHARE)
        self.mount_after_a_failed_start(machine, before)

    def reboot(self):
        machine, before = self.draw.choice(self.machines), self.ends_without_success()
        machine.power_cycle()
        # The machines tell that the directory is shared by their common boot ID, so only the starting agent sees a new one.
        (machine.root / "boot_id").write_text(f"{uuid.uuid4()}\n")
        machine.run("mount", "--bind", machine.root / "boot_id", BOOT_ID)
        machine.run("systemctl", "restart")
        self.mount_after_a_failed_start(machine, before)
        machine.run("umount", BOOT_ID)
        self.expect_service("after a reboot")

    def check_items(self):
        for member in MEMBERS:
            (self.disk / member / "go").touch()
        for member, job in self.jobs.items():
            self.first.sh(member, f"nomad-lite job submit -attach {job}", code=None, deadline=180)
            items = self.first.get(f"/v1/job/{job}/items?namespace=user.{member}")["Items"]
            if failed := [item["Index"] for item in items if item["Outcome"] != "succeeded"]:
                self.broken_rules.append(f"no item fails, but those of {member} did: {failed}")
            printed = set(re.findall(r"\b\d+-\d+$", self.first.sh(member, f"nomad-lite job logs {job}", code=None).stdout, re.M))
            for number in (item["Index"] for item in items if item["Outcome"] == "succeeded"):
                expected = [f"{number}-{line + 1}" for line in range(self.lines[member][number])]
                if (self.disk / member / f"result.{number}").read_text().split() != expected or not printed.issuperset(expected):
                    self.broken_rules.append(f"a success has all its output, but item {number} of {member} has not")


@pytest.mark.parametrize("seed", SEEDS)
def test_scripts_and_services_do_not_harm_each_other(seed):
    draw = random.Random(seed)
    with team_machines(2) as machines:
        lab = Lab(machines, draw)
        lab.set_up()
        steps = [lab.crash, lab.bad_release, lab.schedule, lab.late_mount, lab.reboot]
        for _ in range(ROUNDS):
            for step in draw.sample(steps, len(steps)):
                print(step.__name__, lab.broken_rules)
                step()
        lab.check_items()
        assert lab.broken_rules == []
