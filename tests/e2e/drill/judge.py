"""The drill's operator, who reads the status and does what it says, and the checks that apply after every step.

Nothing here knows which step was taken. The operator knows only what anyone at the machines would: which of them are beyond repair.
"""

import collections
import contextlib
import os
import random
import re
import shlex
import signal
import subprocess
import threading
import time
from datetime import UTC, datetime

from drill.observers import problem_of_error, problems_in
from harness import BINARY, slowdown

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
READ_ORDERS = """export PGDATA=/var/lib/postgresql/data/pgdata PGUSER=app
pg_ctl start -o '-c archive_mode=off' >&2
until [ "$(psql -XAtc 'select pg_is_in_recovery()')" = f ]; do pg_ctl status >&2; sleep 1; done
psql -XAtc 'select id from orders'
"""
ONLY_IF_LOST = re.compile(r"\b[Ii]f .* lost")
SITE_JOBS = ("shop", "shop-postgres")


class Timer:
    """Most of a limit consists of the cluster's own delays, which do not grow with the load, so only a sixth of it is stretched."""

    def __init__(self, start=None):
        self.start, self.load = start or time.time(), 1.0

    def exceeds(self, seconds):
        self.load = max(self.load, slowdown())
        return time.time() - self.start > seconds * (1 + (self.load - 1) / 6)


class Judge:
    def __init__(self, seed, client, webhook):
        self.client, self.webhook = client, webhook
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
        # A restore may lose rows only if the operator chose it, or if the database's machine is lost.
        self.may_lose_rows = False
        # Until this time, the servers were off, and could report nothing.
        self.blind_until = 0.0
        self.notices, self.messages_read, self.open_outages, self.shown = [], 0, {}, []

    def note(self, text):
        print(f"{time.time() - self.began:6.1f} {text}", flush=True)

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

    def run(self, *words, on=None, meanwhile=None, program=BINARY):
        """Runs a command and confirms its question. `meanwhile` is called with its process."""
        machine = on or self.terminal(*(one for one in self.members if words[:2] == ("node", "remove") and one.name in words))
        self.note(f"{machine}$ nomad-lite {shlex.join(words)[:150]}")
        timer = Timer()
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        # A test that runs in the background inherits ignored signals.
        command = ["env", "--default-signal", *machine.before, program, *words]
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
        assert not is_late, "the command did not end"
        self.accept_announced_loss(output, timer.start)
        return subprocess.CompletedProcess(words, process.returncode, output)

    def must(self, *words, **options):
        done = self.run(*words, **options)
        assert done.returncode == 0, "the command failed"
        return done.stdout

    def accept_announced_loss(self, output, began):
        for line in re.findall(r"Restored backup .*", output) if self.may_lose_rows else []:
            point = datetime.fromisoformat(max(re.findall(r"\d{4}-\d\d-\d\dT[\d:.]+\d", line))).replace(tzinfo=UTC).timestamp()
            lost = [order for order, attempt in list(self.client.confirmed.items()) if attempt.ended > point and attempt.began < began]
            self.note(f"the restore announced the loss of up to {len(lost)} rows")
            for order in lost:
                del self.client.confirmed[order]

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
        read = f"docker run --rm --network none -v {path}:/var/lib/postgresql/data postgres:17 gosu 999:999 sh -ec {shlex.quote(READ_ORDERS)}"
        recovered = self.missing_rows(machine) & set(map(int, machine.sh(read, timeout=COMMAND_ENDS_WITHIN).stdout.split()))
        self.note(f"the copy has {len(recovered)} confirmed rows that the database lacks")
        for order in recovered:
            del self.client.confirmed[order]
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

    def unreported(self, problems, since):
        """Returns what has not yet told the operator that the site is down."""
        in_status = any(one.name in SITE_JOBS or one.name.startswith("link of") for one in problems)
        is_notified = any(kind == "link-broken" or job in SITE_JOBS for kind, job in self.open_outages) or any(
            one["job"] in SITE_JOBS and one["received"] >= since and not one.get("resolved") for one in self.notices
        )
        return " and ".join(["the status"] * (not in_status) + ["a notification"] * (not is_notified))

    def check_for_false_alarm(self, problems, notices):
        # Just after all machines have booted, the site may be down before the client has seen a gap.
        if self.client.longest_gap(time.time() - REPORTED_WITHIN) > STEADY_FOR or time.time() < self.blind_until + STEADY_FOR:
            return
        # The servers cannot know what still runs on a node that has lost contact with them, but must then say that they do not know.
        jobs = ["shop"] if any(one.name.startswith("node ") and one.word == "down" for one in problems) else SITE_JOBS
        alarms = [one for one in problems if one.name in jobs and one.word == "down"]
        alarms += [one["text"] for one in notices if one["job"] in jobs and re.search("no reachable instance(?!.*may have stopped)", one["text"])]
        assert not alarms, f"the site works, but is reported as down: {alarms[0]}"

    def update_members(self):
        listed = self.terminal().get("/v1/nodes")
        for machine in [one for one in self.members if listed and one.name not in {node["Name"] for node in listed}]:
            self.note(f"{machine} is no longer a member")
            self.members.remove(machine)
            self.removed.append(machine)

    def is_calm(self, since):
        """Called while nothing needs attention. Returns true if that is right, and if nothing else is about to happen."""
        self.update_members()
        for machine in self.working():
            failing = self.client.failing_since([machine])
            is_overdue = failing and Timer(max(failing, since)).exceeds(REPORTED_WITHIN + 2 * BETWEEN_READINGS)
            assert not is_overdue, f"nothing needs attention, but every request through {machine} fails"
        works = all(self.client.works(since, one) for one in self.working())
        for machine in self.members if works and time.time() > since + HARMLESS_AFTER else []:
            for part in machine.repair(*machine.faults):
                self.note(f"taking back the harmless fault of {machine}: {part}")
                self.after(STEADY_FOR)
        return works and not (self.timers or self.open_outages or any(one.faults for one in self.members))

    def settle(self, began):
        """Watches the cluster and follows its advice, until the site works and nothing needs attention."""
        reaction, followed, progress = self.choices.choice((5, 15, 45)), set(), Timer()
        first_problem, last_problem, outage, last_report = None, 0.0, None, None
        while True:
            self.fire_timers()
            problems, notices = self.read_status(), self.read_notifications()
            self.check_for_false_alarm(problems, notices)
            last_problem = time.time() if problems else last_problem
            if not problems and self.is_calm(max(progress.start, last_problem)):
                return
            down_since = self.client.failing_since([one for one in self.members if "cable" not in one.faults])
            if bool(down_since) != bool(outage):
                self.note(f"the site is down: {self.client.attempts[-1].error}" if down_since else "the site is up")
                outage = down_since and Timer(max(down_since, self.blind_until))
            first_problem = (first_problem or time.time()) if problems else None
            if outage and any(one.word == "error" and "leader" in one.reason for one in problems):
                # The error is the report. Nothing else can be reported until there is a leader again.
                outage, missing = Timer(), ""
            else:
                missing = outage and self.unreported(problems, began)
            last_report = Timer() if outage and not missing else last_report
            if missing:
                is_recovering = last_report and not last_report.exceeds(RECOVERY_SEEN_WITHIN)
                assert is_recovering or not outage.exceeds(REPORTED_WITHIN + 2 * BETWEEN_READINGS), f"the site is down, and {missing} did not say so"
            elif problems and time.time() > max(first_problem + reaction, progress.start + BETWEEN_ACTIONS) and self.follow_advice(problems, followed):
                progress = Timer()
            elif not self.timers and progress.exceeds(ENDS_WITHIN + reaction * (not followed)):
                assert not problems, f"the advice did not end the problem: {problems[0]}"
                assert not self.open_outages, f"the site works, but its last notification says: {list(self.open_outages.values())}"
                errors = {f"{one.machine}: {one.error}" for one in self.client.failures(time.time() - REPORTED_WITHIN, self.members)}
                raise AssertionError(f"nothing needs attention, but requests fail: {sorted(errors)}")
            self.clock.wait(BETWEEN_READINGS)

    def missing_rows(self, machine):
        """Returns the confirmed orders that the database behind this machine lacks."""
        confirmed, timer = set(self.client.confirmed), Timer()
        while (stored := self.client.stored(machine)) is None:
            assert not timer.exceeds(REPORTED_WITHIN), f"the rows cannot be read through {machine}"
            self.clock.wait(BETWEEN_READINGS)
        assert len(stored) == len(set(stored)), "the table has duplicate primary keys"
        return confirmed - set(stored)

    def check_rows(self):
        """Every machine must lead to a database that has all confirmed rows."""
        for machine in self.members:
            missing = collections.Counter(self.client.confirmed[order].machine.name for order in self.missing_rows(machine))
            assert not missing, f"{missing.total()} confirmed rows are missing; these machines confirmed them: {dict(missing)}"
        self.note(f"all {len(self.client.confirmed)} confirmed rows are there")
