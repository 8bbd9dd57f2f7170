"""The drill's operator, who reads the status and does what it says, and the checks that apply after every step.

Nothing here knows which step was taken. The operator knows only what anyone at the machines would: which of them are beyond repair.
"""

import collections
import contextlib
import itertools
import os
import random
import re
import shlex
import signal
import subprocess
import threading
import time
import types
from datetime import UTC, datetime

from drill.observers import problem_of_error, problems_in
from harness import BINARY, slowdown, until

# Limits in seconds, on an idle machine.
REPORTED_WITHIN = 60
# A status clears a minute after its cause, so that it does not flap.
ENDS_WITHIN = 150
COMMAND_ENDS_WITHIN = 240
# A fault that has neither been reported nor harmed the client for this long is harmless, and is taken back.
HARMLESS_AFTER = 70
STEADY_FOR = 6
# The status clears when the site runs again, and the client learns that when its open requests have timed out.
RECOVERY_SEEN_WITHIN = 15
BETWEEN_ACTIONS = 10
BETWEEN_READINGS = 2

# Advice that is not a command, and the parts of the named machines that it repairs.
MANUAL_WORK = {
    r"machine is on|Bring th\w+ node back|Start the (missing )?servers|Make that node (available|ready)": ("cable", "power", "agent"),
    r"Allow UDP port 4649": ("udp",),
    r"Free space": ("disk",),
    r"Fix the driver": ("docker",),
}
CORRECTION = r"corrected version|Correct the (cause|changed)"
# A command is quoted, is followed by another, or ends its sentence.
COMMAND = re.compile(r"([\"'`])nomad-lite (.*?)\1|nomad-lite ([a-z].*?)(?: &&|\.?$)")
FORK = re.compile(r"To restore them into a copy: nomad-lite (.*-fork)")
# Runs in the database's image, on a restored copy.
READ_ORDERS = """[ ! -d $PGDATA/pgdata ] || PGDATA=$PGDATA/pgdata
pg_ctl start -o '-c archive_mode=off' >&2
until [ "$(psql -XAtc 'select pg_is_in_recovery()')" = f ]; do pg_ctl status >&2; sleep 1; done
psql -XAtc 'select id from orders'
"""
ONLY_IF_LOST = re.compile(r"\b[Ii]f .* lost")


class Timer:
    """Most of a limit consists of the cluster's own delays, which do not grow with the load, so only a sixth of it is stretched."""

    def __init__(self, start=None):
        self.start, self.load = start or time.time(), 1.0

    def exceeds(self, seconds):
        self.load = max(self.load, slowdown())
        return time.time() - self.start > seconds * (1 + (self.load - 1) / 6)


class Judge:
    def __init__(self, seed, webhook):
        self.webhook, self.workloads = webhook, {}
        # How often the operator chooses depends on timing, so the steps have another generator.
        self.choices = random.Random(seed)
        self.began, self.clock = time.time(), threading.Event()
        self.members, self.removed = [], []
        # Says of each machine that the cluster should have whether it is a server.
        self.roles = ()
        # Pairs of a time and a function, for faults that end by themselves.
        self.timers = []
        # Undoes the operator's last mistake, once the status asks for that.
        self.correction = None
        # The workloads whose restore may lose rows, because the operator chose it, or because their database's machine is lost.
        self.may_lose_rows = set()
        # Pairs of a site and a lost machine that has its sticky disk. What that machine still confirms stays on it, which is a known limit.
        self.lost_disks = set()
        # What the current step has shown: its commands, numbers for compare.py, and the details of each rule that it broke.
        self.commands, self.counts, self.violations = [], collections.Counter(), {}
        # Until this time, the servers were off, and could report nothing.
        self.blind_until = 0.0
        self.notices, self.messages_read, self.open_outages, self.shown = [], 0, {}, []

    def note(self, text):
        print(f"{time.time() - self.began:6.1f} {text}", flush=True)

    def require(self, holds, rule, details):
        """A broken rule fails the drill at its end, so that one run shows the faults of all steps."""
        if not holds and rule not in self.violations:
            self.note(f"VIOLATION: {rule}: {details}")
            self.violations[rule] = str(details)

    @contextlib.contextmanager
    def continuing(self, rule):
        try:
            yield
        except AssertionError as error:
            self.require(False, rule, error)

    def sites(self):
        return [one for one in self.workloads.values() if one.client]

    def with_callee(self, workload):
        return [one for one in self.workloads.values() if one.name in (workload.name, workload.calls)]

    def describe(self, attempt):
        return f"{attempt.machine} at {attempt.began - self.began:.1f}: {attempt.error}"

    def after(self, seconds, action=lambda: None):
        self.timers.append((time.time() + seconds, action))

    def working(self):
        return [one for one in self.members if not one.faults.keys() & {"power", "cable", "agent"}]

    def missing_roles(self):
        self.update_members()
        return list((collections.Counter(self.roles) - collections.Counter(one.is_server for one in self.members)).elements())

    def add_missing_machines(self):
        raise NotImplementedError

    def terminal(self, *avoided):
        """Returns a server on which to run a command."""
        servers = [one for one in self.working() if one.is_server]
        return self.choices.choice([one for one in servers if one not in avoided] or servers or [one for one in self.members if one.is_server and one.init])

    # ---- commands

    def run(self, *words, on=None, meanwhile=None, program=BINARY, cwd="."):
        """Runs a command and confirms its question. `meanwhile` is called with its process."""
        machine = on or self.terminal(*(one for one in self.members if words[:2] == ("node", "remove") and one.name in words))
        self.note(f"{machine}$ nomad-lite {shlex.join(words)[:150]}")
        timer = Timer()
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        # A test that runs in the background inherits ignored signals.
        command = ["env", "--default-signal", *machine.before, "env", f"--chdir={cwd}", program, *words]
        with subprocess.Popen(command, env=machine.environment, text=True, start_new_session=True, **pipes) as process:
            with contextlib.suppress(BrokenPipeError):
                os.write(process.stdin.fileno(), b"y\n")
            if meanwhile:
                meanwhile(process)
            output, is_late = None, False
            while output is None:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    output = process.communicate(timeout=1)[0]
                self.fire_timers()
                if output is None and (is_late := timer.exceeds(COMMAND_ENDS_WITHIN)):
                    os.killpg(process.pid, signal.SIGKILL)
                    output = process.communicate()[0]
        shown = [] if words[0].endswith("install") and process.returncode == 0 else output.splitlines()[-12:]
        self.note(f"  exit {process.returncode}" + "".join(f"\n         {line[:250]}" for line in shown))
        self.commands.append({"words": shlex.join(words)[:80], "code": process.returncode, "seconds": time.time() - timer.start})
        assert not is_late, f"`{shlex.join(words)}` did not end"
        self.accept_announced_loss(output, timer.start, goes_back="-time" in words)
        return subprocess.CompletedProcess(words, process.returncode, output)

    def must(self, *words, **options):
        done = self.run(*words, **options)
        assert done.returncode == 0, f"`{shlex.join(words)}` failed: {' '.join(done.stdout.split())[-200:]}"
        return done.stdout

    def shutdown_time(self, site):
        """Returns when the last task of the site's database job ended."""
        (allocations,) = until("the database's allocations", lambda: [list(self.terminal().get(f"/v1/job/{site.database}/allocations"))])
        ends = [state["FinishedAt"] for one in allocations for state in (one["TaskStates"] or {}).values()]
        return max((datetime.fromisoformat(one).timestamp() for one in ends if one and not one.startswith("0001")), default=0)

    def accept_announced_loss(self, output, began, goes_back):
        for site in self.may_lose_rows:
            for line in re.findall(rf"Restored backup .*\b{site.volume}(?![\w-]).*", output):
                point = datetime.fromisoformat(max(re.findall(r"\d{4}-\d\d-\d\dT[\d:.]+\d", line))).replace(tzinfo=UTC).timestamp()
                # A restore may begin while its database is still stopping, and with -time it must drop those last rows too.
                limit = max(began, self.shutdown_time(site)) if goes_back else began
                lost = [order for order, attempt in list(site.client.confirmed.items()) if attempt.ended > point and attempt.began < limit]
                self.note(f"the restore announced the loss of up to {len(lost)} rows of {site}")
                site.client.forget(lost)

    # ---- advice

    def actions_for(self, problem):
        """Yields a description and a function for each piece of the advice that can be followed now, in the order of the text."""
        named = [one for one in self.members if re.search(rf"\b{one.name}\b", str(problem))]
        if fork := FORK.search(problem.reason):
            yield fork[1], lambda: self.restore_fork(*shlex.split(fork[1]))
        for sentence in re.split(r"(?<=\.) (?=[A-Z])", problem.help):
            for phrase, parts in MANUAL_WORK.items():
                broken = [one for one in named if not one.is_lost and one.faults.keys() & parts]
                if broken and re.search(phrase, sentence):
                    yield f"{sentence} ({', '.join(map(str, broken))})", lambda broken=broken, parts=parts: [one.repair(*parts) for one in broken]
            if self.correction and re.search(CORRECTION, sentence):
                yield sentence, self.correct
            if "add a node" in sentence and self.missing_roles():
                yield sentence, self.add_missing_machines
            if ONLY_IF_LOST.search(sentence) and not any(one.is_lost for one in named or self.members):
                continue
            for command in (quoted or plain for _, quoted, plain in COMMAND.findall(sentence)):
                yield command, lambda command=command, named=named: self.run_advised(command, named)

    def restore_fork(self, *words):
        """A database that was cut off has committed something after its restore. The operator takes those rows from a copy, and deletes it."""
        self.must(*words)
        (copy,) = [one for one in self.terminal().get("/v1/volumes?type=host") if one["Name"] == words[-1]]
        (machine,) = [one for one in self.members if one.name == self.terminal().get(f"/v1/node/{copy['NodeID']}")["Name"]]
        path = self.terminal().get(f"/v1/volume/host/{copy['ID']}")["HostPath"]
        (site,) = [one for one in self.sites() if one.volume and words[-1].startswith(one.volume)]
        read = f"docker run --rm --network none -u 999:999 -e PGUSER={site.role} -v {path}:/var/lib/postgresql/data postgres:17 sh -ec {shlex.quote(READ_ORDERS)}"
        recovered = self.missing_rows(site, machine) & set(map(int, machine.sh(read, timeout=COMMAND_ENDS_WITHIN).stdout.split()))
        self.note(f"the copy has {len(recovered)} confirmed rows that the database lacks")
        site.client.forget(recovered)
        self.must("volume", "delete", "-type", "host", copy["ID"])

    def correct(self):
        correction, self.correction = self.correction, None
        correction()

    def run_advised(self, command, named):
        target = self.choices.choice([one for one in self.working() if one not in named and not one.faults] or self.working())
        done = self.run(*(target.name if word == "NODE" else word for word in shlex.split(command)))
        return problem_of_error(command, done.stdout) if done.returncode != 0 else None

    def follow_advice(self, problems, followed):
        """Follows one piece of advice that has not been tried yet. A command that fails may print more. Returns false if none is left."""
        for problem in self.choices.sample(problems, len(problems)):
            for text, action in self.actions_for(problem):
                if text not in followed:
                    followed.add(text)
                    self.note(f"following the advice for {problem.name}: {text}")
                    error = action()
                    if hasattr(error, "help"):
                        error.reason += f" {problem}"
                        self.follow_advice([error], followed)
                    return True
        return False

    # ---- checks

    def fire_timers(self):
        for timer in [one for one in self.timers if one[0] <= time.time()]:
            self.timers.remove(timer)
            timer[1]()

    def read_status(self):
        problems = problems_in(self.terminal().cli("top", "-once", check=False))
        shown = [re.sub(r"\d+", "N", str(one)) for one in problems]
        if shown != self.shown:
            self.shown = shown
            self.note("status: " + ("".join(f"\n         {one}" for one in problems) or "nothing needs attention"))
        return problems

    def read_notifications(self):
        """Returns the new notices."""
        messages = self.webhook.messages[self.messages_read :]
        self.messages_read += len(messages)
        new = [notice | {"kind": message["kind"], "received": time.time()} for message in messages for notice in message["notices"]]
        for notice in new:
            self.note(f"notification: {notice['kind']}: {notice['text']}")
            key = (notice["kind"], notice["job"] or notice["object"])
            if notice.get("resolved"):
                self.open_outages.pop(key, None)
            elif notice["kind"] in ("service-down", "link-broken", "operation-stalled"):
                self.open_outages[key] = notice["text"]
        self.notices += new
        return new

    def wait_for_notice(self, kind, since):
        timer = Timer(since)
        while not any(one["kind"] == kind and one["received"] >= since and not one.get("resolved") for one in self.notices):
            assert not timer.exceeds(REPORTED_WITHIN), f"no notification of the kind {kind} was sent"
            self.clock.wait(BETWEEN_READINGS)
            self.read_notifications()

    def unreported(self, site, problems, since):
        """Returns what has not yet told the operator that the site is down."""
        jobs = [job for one in self.with_callee(site) for job in one.jobs]
        in_status = any(one.name in jobs or one.name.startswith("link of") for one in problems)
        is_notified = any(kind == "link-broken" or job in jobs for kind, job in self.open_outages) or any(
            one["job"] in jobs and one["received"] >= since and not one.get("resolved") for one in self.notices
        )
        return " and ".join(["the status"] * (not in_status) + ["a notification"] * (not is_notified))

    def check_for_false_alarm(self, site, problems, notices):
        # Just after all machines have booted, the site may be down before the client has seen a gap.
        if site.client.longest_gap(time.time() - REPORTED_WITHIN) > STEADY_FOR or time.time() < self.blind_until + STEADY_FOR:
            return
        # The servers cannot know what still runs on a node that has lost contact with them, but must then say that they do not know.
        jobs = [job for job in site.jobs if job != site.database] if any(one.name.startswith("node ") and one.word == "down" for one in problems) else site.jobs
        alarms = [one for one in problems if one.name in jobs and one.word == "down"]
        alarms += [one["text"] for one in notices if one["job"] in jobs and re.search("no reachable instance(?!.*may have stopped)", one["text"])]
        self.require(not alarms, f"{site} works, but is reported as down", "; ".join(map(str, alarms)))

    def update_members(self):
        listed = self.terminal().get("/v1/nodes")
        for machine in [one for one in self.members if listed and one.name not in {node["Name"] for node in listed}]:
            self.note(f"{machine} is no longer a member")
            self.members.remove(machine)
            self.removed.append(machine)

    def work_in_progress(self):
        """The cluster continues an interrupted command without any sign in the status, and the next step must not be blamed for it."""
        jobs = {job for one in self.workloads.values() for job in one.jobs}
        deployments = [one for one in self.terminal().get("/v1/deployments") or [] if one["JobID"] in jobs]
        return [one for one in deployments + (self.terminal().get("/v1/operations") or []) if one["Status"] == "running"]

    def is_calm(self, since):
        """Called while nothing needs attention. Returns true if that is right, and if nothing else is about to happen."""
        self.update_members()
        for site, machine in itertools.product(self.sites(), self.working()):
            failing = site.client.failing_since([machine])
            is_overdue = failing and Timer(max(failing, since)).exceeds(REPORTED_WITHIN + 2 * BETWEEN_READINGS)
            assert not is_overdue, f"nothing needs attention, but every request to {site} through {machine} fails"
        works = all(site.client.works(since, one) for site in self.sites() for one in self.working())
        for machine in self.members if works and time.time() > since + HARMLESS_AFTER else []:
            for part in machine.repair(*machine.faults):
                self.note(f"taking back the harmless fault of {machine}: {part}")
                self.after(STEADY_FOR)
        return works and not (self.timers or self.open_outages or any(one.faults for one in self.members))

    def awaits_report(self, site, outage, problems, began):
        """Returns true while the site is down, and there is still time to report that. `outage` keeps the timers between calls."""
        down_since = site.client.failing_since([one for one in self.members if "cable" not in one.faults])
        if bool(down_since) != bool(outage.timer):
            self.note(f"{site} is down: {site.client.attempts[-1].error}" if down_since else f"{site} is up")
            outage.timer = down_since and Timer(max(down_since, self.blind_until))
        if not outage.timer:
            return False
        if any(one.word == "error" and "leader" in one.reason for one in problems):
            # The error is the report. Nothing else can be reported until there is a leader again.
            outage.timer = Timer()
        elif missing := self.unreported(site, problems, began):
            is_recovering = outage.last_report and not outage.last_report.exceeds(RECOVERY_SEEN_WITHIN)
            has_time = is_recovering or not outage.timer.exceeds(REPORTED_WITHIN + 2 * BETWEEN_READINGS)
            self.require(has_time, f"{site} is down without a report", f"{missing} did not say so")
            return has_time
        outage.last_report = Timer()
        return False

    def settle(self, began):
        """Watches the cluster and follows its advice, until the sites work and nothing needs attention."""
        reaction, followed, progress = self.choices.choice((5, 15, 45)), set(), Timer()
        first_problem, last_problem = None, 0.0
        outages = {site: types.SimpleNamespace(timer=None, last_report=None) for site in self.sites()}
        while True:
            self.fire_timers()
            problems, notices = self.read_status(), self.read_notifications()
            for site in self.sites():
                self.check_for_false_alarm(site, problems, notices)
            last_problem = time.time() if problems else last_problem
            if not problems and self.is_calm(max(progress.start, last_problem)):
                if not self.work_in_progress():
                    return
                last_problem = time.time()
            first_problem = (first_problem or time.time()) if problems else None
            awaited = [site for site, outage in outages.items() if self.awaits_report(site, outage, problems, began)]
            is_due = problems and time.time() > max(first_problem + reaction, progress.start + BETWEEN_ACTIONS)
            if not awaited and is_due and self.follow_advice(problems, followed):
                progress = Timer()
            elif not awaited and not self.timers and progress.exceeds(ENDS_WITHIN + reaction * (not followed)):
                assert not problems, f"the advice did not end the problem: {problems[0]}"
                assert not self.open_outages, f"the sites work, but the last notification says: {list(self.open_outages.values())}"
                assert not (work := self.work_in_progress()), f"nothing needs attention, but this does not end: {work}"
                since = time.time() - REPORTED_WITHIN
                errors = {f"{site} through {one.machine}: {one.error}" for site in self.sites() for one in site.client.failures(since, self.members)}
                raise AssertionError(f"nothing needs attention, but requests fail: {sorted(errors)}")
            self.clock.wait(BETWEEN_READINGS)

    def missing_rows(self, site, machine):
        """Returns the confirmed orders that the database behind this machine lacks."""
        confirmed, timer = set(site.client.confirmed), Timer()
        while (stored := site.client.stored(machine)) is None:
            assert not timer.exceeds(REPORTED_WITHIN), f"the rows of {site} cannot be read through {machine}"
            self.clock.wait(BETWEEN_READINGS)
        assert len(stored) == len(set(stored)), "the table has duplicate primary keys"
        return {order for order in confirmed - set(stored) if (site, site.client.confirmed[order].machine) not in self.lost_disks}

    def check_rows(self):
        """Every machine must lead to a database that has all confirmed rows."""
        for site, machine in itertools.product(self.sites(), self.members):
            missing = self.missing_rows(site, machine)
            confirmers = collections.Counter(site.client.confirmed[order].machine.name for order in missing)
            self.require(not missing, f"{site} lacks confirmed rows", f"these machines confirmed them: {dict(confirmers)}")
            self.counts[f"missing rows of {site}"] += len(missing)
            site.client.forget(missing)
        self.note(f"{sum(len(site.client.confirmed) for site in self.sites())} confirmed rows are there")
