"""The drill's cluster, which takes one step after another, and the commands and faults of which steps consist."""

import collections
import concurrent.futures
import contextlib
import os
import random
import signal
import subprocess
import time

from deploy_support import write
from drill.judge import BETWEEN_READINGS, ENDS_WITHIN, Judge, Timer
from harness import until

# The time in which a removed machine that returns learns of its removal.
RETURN_NOTICED_WITHIN = 30
# Some commands return before their effect, such as `var set` for a template that restarts its task.
EFFECT_SEEN_WITHIN = 30
# Enough requests through each machine to reach every instance.
REQUESTS_PER_MACHINE = 3

Task = collections.namedtuple("Task", "job allocation name node starts is_running")


class Drill(Judge):
    def __init__(self, seed, room, webhook, store, kinds, interruptions):
        """`kinds` are the classes of the workloads, and `interruptions` is the share of the commands that are interrupted."""
        super().__init__(seed, webhook)
        self.seed, self.random, self.records = seed, random.Random(f"{seed}/set-up"), []
        self.room, self.store, self.interruptions = room, store, interruptions
        self.roles = self.random.choice([(True, True, True), (True, True, True, False), (True, False, False)])
        self.workloads = {kind.name: kind(self) for kind in kinds}
        self.never_returning = []
        self.reset_step()

    def reset_step(self):
        # A step declares which workloads it may restart or change, whose requests it may fail, and which machines it breaks. The rest are bystanders.
        self.may_change, self.may_fail, self.disturbed, self.may_lose_rows = set(), set(), set(), set()
        self.commands, self.counts, self.violations = [], collections.Counter(), {}
        self.tasks_before = []

    def set_up(self):
        workloads = self.workloads.values()
        self.room.images = sorted({image for one in workloads for image in one.images()})
        self.room.memory_mb += sum(one.memory_mb for one in workloads)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            first, *others = sorted(pool.map(self.room.computer, self.roles), key=lambda one: (not one.is_server, one.number))
        self.members.append(first.install_first())
        for machine in others:
            self.join(machine)
        self.must("operator", "store", "apply", "s3.hcl")
        write(self.room.project, {"../recovery.key": first.cli("cluster", "backup", "-key").stdout})
        for are_callers in (False, True):
            with concurrent.futures.ThreadPoolExecutor() as pool:
                list(pool.map(lambda one: one.set_up(), [one for one in workloads if bool(one.calls) == are_callers]))
        for workload in workloads:
            if workload.first_backup:
                self.must(*workload.first_backup)
        for machine in self.members:
            self.visit(machine)
        self.settle(time.time())
        assert not self.violations, self.violations

    def visit(self, machine):
        for site in self.sites():
            site.client.use(machine)

    def join(self, machine):
        self.must(*self.terminal().invite(*["-server"] * machine.is_server), on=machine)
        machine.start()
        until(f"{machine} to be ready", lambda: machine.name in self.terminal().ready_nodes())
        self.members.append(machine)

    def take(self, name, function):
        """Takes a step, and records what it showed. It raises an error only if the cluster does not recover."""
        self.reset_step()
        self.records.append({"name": name, "commands": [], "counts": self.counts, "violations": self.violations})
        if self.missing_roles():
            self.add_missing_machines()
            self.settle(time.time())
        self.note(f"==== step {len(self.records)}: {name}")
        self.random.seed(f"{self.seed}/{len(self.records)}")
        self.choices.seed(f"{self.seed}/{len(self.records)}/operator")
        responses = {one: self.descriptions(one) for one in self.workloads.values() if one.is_service}
        for workload in self.workloads.values():
            workload.before_step()
        began, notices, self.tasks_before, self.commands = time.time(), len(self.notices), self.tasks(), self.records[-1]["commands"]
        with self.continuing("the step failed"):
            function(self)
        self.commands = []
        self.settle(began)
        self.counts["notifications"] = sum(not one.get("resolved") for one in self.notices[notices:])
        for workload in self.workloads.values():
            with self.continuing(f"the work of {workload} failed"):
                workload.after_step()
        self.check_bystanders(responses)
        self.check_requests(began)
        self.accept_disks_left_behind()
        self.check_rows()
        if self.removed:
            self.dispose_of_removed_machines()

    # ---- effects and bystanders

    def concern(self, *workloads, is_planned=False):
        self.may_change.update(workloads)
        self.may_fail.update(one for one in workloads if not (is_planned and one.has_canaries))

    def disturb(self, machine, ends_tasks=True):
        self.disturbed.add(machine)
        self.may_fail.update(self.workloads_on(machine))
        self.may_change.update(self.workloads_on(machine) if ends_tasks else [])

    def vacate(self, machine):
        """Declares that the machine's tasks are asked to leave."""
        self.concern(*self.workloads_on(machine), is_planned=True)
        self.concern(*self.databases_on(machine))

    def expect(self, workload, effect, holds):
        """Called after exit code 0. `holds` gets the workload's responses."""
        timer = Timer()
        while True:
            responses = workload.responses(REQUESTS_PER_MACHINE)
            is_visible = responses and all("error" not in one for one in responses) and holds(responses)
            if is_visible or timer.exceeds(EFFECT_SEEN_WITHIN):
                return self.require(is_visible, f"the command succeeded, but {workload} lacks {effect}", ", ".join(sorted(set(map(str, responses)))))
            self.clock.wait(BETWEEN_READINGS)

    def expect_values(self, workload, **values):
        effect = " ".join(f"{key}={value}" for key, value in values.items())
        self.expect(workload, effect, lambda responses: all(one[key] == str(value) for one in responses for key, value in values.items()))

    @staticmethod
    def descriptions(workload):
        return {f"{key}={value}" for response in workload.responses() for key, value in response.items() if key != "process"}

    def check_bystanders(self, responses):
        before, after = self.tasks_before, self.tasks()
        earlier_starts = {(one.allocation, one.name): one.starts for one in before}
        moved = {one.job for one in after if (one.allocation, one.name) not in earlier_starts}
        for workload in self.workloads.values():
            own = [one for one in after if one.job in workload.jobs]
            if workload.is_service:
                restarts = sum(one.starts - earlier_starts.get((one.allocation, one.name), 0) for one in own)
                ended = [f"{one.name} on {one.node}" for one in before if one.job in workload.jobs and one.is_running and one not in own]
            else:
                restarts = sum(one.starts for one in own) - len(workload.texts())
                ended = [f"{restarts} items"] if restarts > 0 else []
            self.counts[f"restarts of {workload}"] = restarts
            # A caller follows the address of its callee, which changes or disappears with its allocation or its machine.
            callee = self.workloads.get(workload.calls)
            if workload in self.may_change or (callee in self.may_change and (callee.job in moved or self.disturbed)):
                continue
            self.require(not ended, f"the bystander {workload} lost processes", ", ".join(ended))
            if workload.is_service:
                changed = self.descriptions(workload) ^ responses[workload]
                self.require(not changed, f"the bystander {workload} responds differently", sorted(changed))

    def check_requests(self, began):
        for site in self.sites():
            failed = site.client.failures(began, set(self.members) - self.disturbed)
            self.counts[f"failed requests of {site}"] = len(failed)
            if self.may_fail.isdisjoint(self.with_callee(site)):
                self.require(not failed, f"requests to {site} failed", [self.describe(one) for one in failed[:5]])

    def accept_disks_left_behind(self):
        """An instance starts empty if the machine of its sticky disk is away. Its rows must stay on that machine, unless it is lost."""
        for site in self.sites():
            jobs = [one.job for one in self.with_callee(site) if one.has_sticky_disk]
            for task in [one for one in self.tasks_before if one.job in jobs and one.is_running]:
                for machine in [one for one in self.disturbed if one.name == task.node]:
                    if machine.is_lost:
                        self.lost_disks.add((site, machine))
                    missing = self.missing_rows(site, self.members[0])
                    kept = self.terminal().cli("alloc", "fs", task.allocation, "alloc/data/orders", check=False).stdout.split()
                    site.client.forget(order for order in missing if str(order) in kept or machine.is_lost)

    # ---- members

    def dispose_of_removed_machines(self):
        """They may come back first, while visitors still have their addresses."""
        began, removed, self.removed, self.may_lose_rows = time.time(), self.removed, [], set()
        returning = [one for one in removed if one not in self.never_returning and (not one.is_lost or self.random.random() < 0.75)]
        for machine in returning:
            self.note(f"the removed {machine} is running")
            machine.is_lost = False
            machine.repair(*machine.faults)
            self.after(RETURN_NOTICED_WITHIN)
        self.settle(began)
        # Rows that a returning machine has confirmed must be reported as a fork, whose copy has them.
        timer = Timer()
        while any(self.missing_rows(site, self.members[0]) for site in self.sites() if site.volume) and not timer.exceeds(ENDS_WITHIN):
            self.settle(began)
        self.check_rows()
        for machine in removed:
            if machine in returning:
                self.must("uninstall", "-purge", "-force", "-yes", on=machine)
            machine.power_off()

    def add_missing_machines(self):
        for is_server in self.missing_roles():
            machine = self.room.computer(is_server)
            self.join(machine)
            self.visit(machine)

    # ---- victims

    def tasks(self):
        (allocations,) = until("the allocations", lambda: [list(self.terminal().get("/v1/allocations"))])
        return [
            Task(one["JobID"], one["ID"], name, one["NodeName"], state["Restarts"] + 1, one["ClientStatus"] == state["State"] == "running")
            for one in allocations
            for name, state in (one["TaskStates"] or {}).items()
            if state["StartedAt"] and not state["StartedAt"].startswith("0001")
        ]

    def machines_of(self, workload, task=None):
        """Returns the machines that run the workload's tasks. An array may have finished already."""
        own = [one for one in self.tasks() if one.job in workload.jobs and task in (None, one.name) and (one.is_running or not workload.is_service)]
        return [one for one in self.members if one.name in {task.node for task in own}]

    def machine_of(self, workload, task=None):
        return until(f"the machine of {workload}", lambda: self.machines_of(workload, task))[0]

    def workloads_on(self, machine):
        """An array counts everywhere, because its items may start during the step."""
        jobs = {one.job for one in self.tasks_before if one.node == machine.name and one.is_running}
        return [one for one in self.workloads.values() if jobs.intersection(one.jobs) or not one.is_service]

    def databases_on(self, machine):
        jobs = {one.job for one in self.tasks_before if one.node == machine.name and one.is_running and one.name == "db"}
        return [one for one in self.workloads.values() if one.database in jobs]

    def has_volumes(self, machine):
        nodes = {one["ID"]: one["Name"] for one in self.terminal().get("/v1/nodes")}
        return any(nodes.get(one["NodeID"]) == machine.name for one in self.terminal().get("/v1/volumes?type=host"))

    def leader(self):
        return until("the leader", lambda: next(one for one in self.members if self.terminal().get("/v1/status/leader") == f"{one.address}:4647"))

    def victim(self, workload=None, spare_only_server=False):
        """Returns a machine of the workload, or without one, any machine. That of a database is the most likely."""
        role = self.random.choice(("db", "web") if workload else ("db", "db", "web", "leader", "any"))
        if role in ("db", "web"):
            candidates = [one for one in self.sites() if one.database or role == "web"] or list(self.workloads.values())
            # Another generator keeps the step's later draws independent of the number of workloads.
            workload = workload or random.Random(f"{self.seed}/{len(self.records)}/victim").choice(candidates)
            machine = self.machine_of(workload, role if workload.database else None)
        else:
            machine = self.leader() if role == "leader" else self.random.choice(self.members)
        if spare_only_server and self.servers() == [machine]:
            machine = self.other_than(machine)
        tasks = sorted(f"{one.job}/{one.name}" for one in self.tasks_before if one.node == machine.name and one.is_running)
        self.note(f"the victim is {machine}, which runs {', '.join(tasks)}; {self.leader()} leads")
        return machine

    def faulty_machine(self, **options):
        machine = self.victim(**options)
        self.disturb(machine)
        return machine

    def other_than(self, *machines):
        return self.random.choice([one for one in self.members if one not in machines])

    def servers(self):
        return [one for one in self.members if one.is_server]

    # ---- faults

    def cut_power(self, machine):
        self.note(f"{machine} loses power")
        self.disturb(machine)
        machine.power_off()
        machine.faults["power"] = machine.power_on

    def cut_cable(self, machine):
        self.note(f"{machine} loses its network")
        self.disturb(machine)
        machine.plug(False)
        machine.faults["cable"] = lambda: machine.plug(True)

    def lose(self, *machines):
        for machine in machines:
            self.may_lose_rows.update(self.databases_on(machine))
            self.random.choice((self.cut_power, self.cut_cable))(machine)
            machine.is_lost = True

    def reboot(self, machine):
        self.cut_power(machine)
        self.after(self.random.uniform(1, 25), lambda: machine.repair("power"))

    def command(self, *words, **options):
        """Runs an operator's command, which may be interrupted. Returns true if it was not."""
        if self.random.random() < 1 - self.interruptions:
            self.must(*words, **options)
            return True
        delay, kind = self.random.uniform(0.2, 5), self.random.choice(("SIGINT", "SIGHUP", "agent", "reboot"))
        machine = self.leader() if kind == "agent" else self.victim(spare_only_server=True) if kind == "reboot" else None

        def interrupt(process):
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(delay)
            self.note(f"interrupting it after {delay:.1f} s: {kind} {machine or ''}")
            if kind == "agent":
                machine.signal("agent", "KILL")
            elif kind == "reboot":
                self.reboot(machine)
            elif process.poll() is None:
                os.killpg(process.pid, getattr(signal, kind))

        self.run(*words, meanwhile=interrupt, **options)
        self.may_fail.update(self.may_change if machine else [])
        # The cluster may continue it without any sign in the status.
        self.after(20)
        return False
