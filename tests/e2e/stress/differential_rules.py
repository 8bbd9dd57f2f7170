"""Recognizes the differences that docs/reference/differences.md lists. Each rule is named by a phrase of that page."""

from dataclasses import dataclass

from differential_jobs import EDITS, Job

NODES = ("a", "b")


@dataclass
class Difference:
    job: Job
    operation: str
    argument: object
    #: The parts of the outcomes that differ.
    keys: set[str]
    ours: dict
    theirs: dict
    #: The outcome before the operation.
    before: dict

    @property
    def kept_version(self):
        return self.ours["version"] == self.before.get("version") != self.theirs["version"]

    @property
    def created_more(self):
        return self.ours["created"] > self.theirs["created"]

    @property
    def runs_more(self):
        return len(self.ours["running"]) > len(self.theirs["running"])

    @property
    def runs_older(self):
        return self.keys == {"running"} and len(self.ours["running"]) == len(self.theirs["running"]) and self.ours["running"] < self.theirs["running"]

    @property
    def runs_expected_number(self):
        """Returns whether as many instances run as before, as on Nomad, or as the job wants."""
        return len(self.ours["running"]) in (len(self.before.get("running", ())), len(self.theirs["running"]), self.ours["wanted"])

    def after(self, *operations):
        return any(step.split("(")[0] in operations for step in self.job.history)

    def plans_differ_in(self, kind):
        """Returns whether the only difference is the number of planned changes of this kind."""
        return self.keys == {"plan"} and all(f".{kind}=" in line for line in set(self.ours["plan"]) ^ set(self.theirs["plan"]))


RULES = {
    "Scaling a group to its current count": lambda d: d.operation == "scale" and d.kept_version,
    "A job that is registered again after a purge": lambda d: d.after("purge") and d.plans_differ_in("RescheduleNow"),
    "Stopping a stopped job": lambda d: d.operation == "stop" and d.kept_version and d.keys == {"version"},
    "of a running array": lambda d: (
        d.job.type == "batch" and d.kept_version and (d.operation in ("count", "scale", "revert") or d.argument == "priority")),
    "`job plan` of a system or sysbatch job": lambda d: d.job.on_every_node and d.keys == {"plan"},
    "A new version of a sysbatch job": lambda d: d.job.type == "sysbatch" and d.created_more and d.operation in (*EDITS, "scale", "revert"),
    "A system or sysbatch allocation that is stopped with `alloc stop` or by a drain": lambda d: (
        d.job.on_every_node and d.operation in ("alloc_stop", "eligible") and d.created_more),
    "A failed system allocation": lambda d: d.job.type == "system" and d.after("crash", "break") and d.theirs["created"] > d.ours["created"],
    "`job eval -force-reschedule` of a batch job": lambda d: d.job.type == "batch" and d.operation == "eval" and d.argument % 2 and d.created_more,
    "A batch allocation that a drain's deadline stops": lambda d: (
        d.job.type == "batch" and d.job.reschedules and d.operation == "drain" and d.runs_more),
    "`job plan` of a batch job with a lower `count`": lambda d: d.job.type == "batch" and d.plans_differ_in("Stop"),
    "The status of a service whose deployment has placed nothing": lambda d: d.keys == {"status"} and d.ours["deploying"] and not d.ours["running"],
    "missing instances are placed with the approved version": lambda d: (
        d.job.canary and (d.plans_differ_in("Place") or (d.ours["deploying"] and (d.runs_more or d.runs_older)))),
    "An allocation that becomes healthy and then fails during its deployment": lambda d: (
        d.operation == "crash" and d.before.get("deploying") and d.runs_expected_number),
    "A failed allocation that `reschedule` does not replace": lambda d: (
        d.after("crash", "break") and d.after("gc") and d.theirs["created"] > d.ours["created"]),
    "A new placement rule": lambda d: d.argument == "distinct" and "distinct" in d.job.settings and d.runs_expected_number,
    "Promoting a deployment in which no canaries wait": lambda d: d.operation == "promote" and d.keys == {"accepted"} and d.theirs["accepted"],
    "A rollback to a stable version needs no manual promotion": lambda d: (
        d.job.canary == "manual" and d.operation in ("revert", *EDITS) and d.theirs["deploying"] and not d.ours["deploying"]),
    "`auto_revert` of an update to a job that was stopped": lambda d: (
        d.job.auto_revert and d.job.broken and d.after("stop", "scale", "count") and d.runs_more and d.theirs["status"] == "dead"),
    "An allocation that failed under an older version": lambda d: (
        d.after("crash", "break") and d.ours["version"] != d.before.get("version")
        and (d.runs_more or d.created_more or d.plans_differ_in("Place") or (d.job.canary and d.keys == {"created"})
             or (d.keys == {"deploying"} and d.ours["deploying"]) or (d.keys == {"plan"} and "RescheduleNow" in " ".join(d.ours["plan"])))),
    "An instance that waits for a node while another instance fails": lambda d: d.operation == "eligible" and d.after("crash") and d.runs_more,
    "A system job on a node that stops or starts matching it": lambda d: (
        d.job.on_every_node and (d.argument in ("nowhere", "tier", "volume") or (d.operation == "tier" and "tier" in d.job.settings))
        and len(set(d.ours["running"])) == len(d.ours["running"]) and abs(len(d.ours["running"]) - len(d.theirs["running"])) <= len(NODES)),
    "A lower `count` in an update takes effect only after promotion": lambda d: d.job.canary and d.plans_differ_in("Stop"),
    "After a failed deployment, new and replacement instances": lambda d: d.before.get("deployment_failed") and d.runs_expected_number,
}


def explain(difference):
    """Returns the phrase of the first rule that matches, or None."""
    return next((phrase for phrase, matches in RULES.items() if matches(difference)), None)
