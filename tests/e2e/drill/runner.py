"""The drill's cluster, which takes one step after another, and the commands and faults of which steps consist."""

import concurrent.futures
import contextlib
import os
import random
import signal
import subprocess
import time

from deploy_support import write
from drill.judge import ENDS_WITHIN, Judge, Timer
from drill.observers import HOST
from harness import until

VOLUME = "shop-postgres_data"
DEPLOY = ("deploy", "-with", "postgres", "-host", HOST, "-command", "sh /shop/start")
# The time in which a removed machine that returns learns of its removal.
RETURN_NOTICED_WITHIN = 30


class Drill(Judge):
    def __init__(self, seed, room, client, webhook, store):
        super().__init__(seed, client, webhook)
        self.seed, self.random, self.taken = seed, random.Random(f"{seed}/set-up"), []
        self.room, self.store, self.image = room, store, "shop:1"
        self.roles = self.random.choice([(True, True, True), (True, True, True, False), (True, False, False)])
        # Set by a step during which no request may fail.
        self.is_seamless = False
        self.has_cluster_backup, self.never_returning = False, []

    def set_up(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            first, *others = sorted(pool.map(self.room.computer, self.roles), key=lambda one: (not one.is_server, one.number))
        self.members.append(first.install_first())
        for machine in others:
            self.join(machine)
        self.must("operator", "store", "apply", "s3.hcl")
        write(self.room.project, {"../recovery.key": first.cli("cluster", "backup", "-key").stdout})
        self.must(*DEPLOY, "-image", self.image)
        self.must("alloc", "exec", "-i=false", "-job", "shop-postgres", "psql", "-U", "app", "-c", "create table orders (id int primary key)")
        self.must("volume", "backup", VOLUME)
        for machine in self.members:
            self.client.use(machine)
        self.settle(time.time())

    def join(self, machine):
        self.must(*self.terminal().invite(*["-server"] * machine.is_server), on=machine)
        machine.start()
        until(f"{machine} to be ready", lambda: machine.name in self.terminal().ready_nodes())
        self.members.append(machine)

    def take(self, name, function):
        self.taken.append(name)
        if self.missing_roles():
            self.add_missing_machines()
            self.settle(time.time())
        self.note(f"==== step {len(self.taken)}: {name}")
        self.random.seed(f"{self.seed}/{len(self.taken)}")
        began, self.is_seamless, self.may_lose_rows = time.time(), False, False
        function(self)
        self.settle(began)
        failed = self.client.failures(began, self.members)
        assert not (self.is_seamless and failed), f"requests failed during planned work: {[self.describe(one) for one in failed[:5]]}"
        self.check_rows()
        if self.removed:
            self.dispose_of_removed_machines()

    def dispose_of_removed_machines(self):
        """They may come back first, while visitors still have their addresses."""
        began, removed, self.removed, self.may_lose_rows = time.time(), self.removed, [], False
        returning = [one for one in removed if one not in self.never_returning and (not one.is_lost or self.random.random() < 0.75)]
        for machine in returning:
            self.note(f"the removed {machine} is running")
            machine.is_lost = False
            machine.repair(*machine.faults)
            self.after(RETURN_NOTICED_WITHIN)
        self.settle(began)
        # Rows that a returning machine has confirmed must be reported as a fork, whose copy has them.
        timer = Timer()
        while self.missing_rows(self.members[0]) and not timer.exceeds(ENDS_WITHIN):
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
            self.client.use(machine)

    # ---- victims

    def machine_of(self, job):
        return until(f"the machine of {job}", lambda: next(one for one in self.members if one.name in self.terminal().running(job)))

    def leader(self):
        return until("the leader", lambda: next(one for one in self.members if self.terminal().get("/v1/status/leader") == f"{one.address}:4647"))

    def victim(self, spare_only_server=False):
        role = self.random.choice(("shop-postgres", "shop-postgres", "shop", "leader", "any"))
        machine = self.leader() if role == "leader" else self.random.choice(self.members) if role == "any" else self.machine_of(role)
        if spare_only_server and self.servers() == [machine]:
            machine = self.other_than(machine)
        self.note(f"the victim is {machine}; {self.machine_of('shop-postgres')} has the database, {self.machine_of('shop')} the site, and {self.leader()} leads")
        return machine

    def other_than(self, *machines):
        return self.random.choice([one for one in self.members if one not in machines])

    def servers(self):
        return [one for one in self.members if one.is_server]

    # ---- faults

    def cut_power(self, machine):
        self.note(f"{machine} loses power")
        machine.power_off()
        machine.faults["power"] = machine.power_on

    def cut_cable(self, machine):
        self.note(f"{machine} loses its network")
        machine.plug(False)
        machine.faults["cable"] = lambda: machine.plug(True)

    def lose(self, *machines):
        self.may_lose_rows |= self.machine_of("shop-postgres") in machines
        for machine in machines:
            self.random.choice((self.cut_power, self.cut_cable))(machine)
            machine.is_lost = True

    def reboot(self, machine):
        self.cut_power(machine)
        self.after(self.random.uniform(1, 25), lambda: machine.repair("power"))

    def command(self, *words, is_seamless=False, interruptible=True, **options):
        """Runs an operator's command, which may be interrupted. Returns true if it was not."""
        if not interruptible or self.random.random() < 0.5:
            self.must(*words, **options)
            self.is_seamless = is_seamless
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
        self.is_seamless = is_seamless and not machine
        # The cluster may continue it without any sign in the status.
        self.after(20)
        return False

    def deploy_next(self):
        self.image = "shop:2" if self.image == "shop:1" else "shop:1"
        return *DEPLOY, "-image", self.image
