"""Random jobs, and the operations that differential.py applies to them. They depend only on the seed."""

import json
import random
from dataclasses import dataclass, field

# The settings that an edit switches on or off, with the block that each belongs to.
SETTINGS = {
    "priority": ("job", "priority = 60"),
    "job_meta": ("job", 'meta {\n a = "b"\n}'),
    "datacenters": ("job", 'datacenters = ["dc1", "dc2"]'),
    "distinct": ("group", "constraint {\n distinct_hosts = true\n}"),
    "nowhere": ("group", 'constraint {\n attribute = "${attr.kernel.name}"\n value = "plan9"\n}'),
    "tier": ("group", 'constraint {\n attribute = "${meta.tier}"\n value = "gold"\n}'),
    "volume": ("group", 'volume "data" {\n type = "host"\n source = "only-on-a"\n}'),
    "port": ("group", 'network {\n port "p" {}\n}'),
    "service": ("group", 'service {\n name = "${NOMAD_JOB_NAME}"\n provider = "nomad"\n tags = ["live"]\n canary_tags = ["canary"]\n}'),
    "disk": ("group", "ephemeral_disk {\n size = 200\n}"),
    "disconnect": ("group", 'disconnect {\n lost_after = "1h"\n}'),
    "kill": ("task", 'kill_timeout = "7s"'),
    "leader": ("task", "leader = true"),
    "template": ("task", 'template {\n data = "x"\n destination = "local/x"\n}'),
}
EDITS = ["env"] * 3 + ["setting"] * 5 + ["count", "group", "same", "break"]
COMMANDS = ["scale", "scale", "stop", "purge", "revert", "promote", "alloc_stop", "crash", "crash", "eval", "restart"]
CLUSTER_OPERATIONS = ["gc", "agent", "drain", "tier"]
SERVE = "trap 'kill $!; exit 1' USR1; trap 'kill $!; exit 0' INT; while :; do sleep 9999 & wait; done"


@dataclass
class Job:
    """The job file that the next edit submits."""

    name: str
    type: str
    count: int
    canary: str
    auto_revert: bool
    finishes: bool
    reschedules: bool
    settings: set[str]
    revision: int = 0
    broken: bool = False
    second_group: bool = False
    #: The operations since the job was last absent from both clusters.
    history: list[str] = field(default_factory=list)
    #: What nomad-lite showed after the last operation.
    outcome: dict = field(default_factory=dict, repr=False)

    @property
    def on_every_node(self):
        return self.type.startswith("sys")

    def text(self):
        script = "exit 1" if self.broken else "true" if self.finishes else SERVE
        groups = self._group("g", self.count, self.revision, script, self.settings)
        if self.second_group:
            groups += self._group("h", 1, 0, "true" if self.finishes else SERVE, set())
        return f'job "{self.name}" {{\n type = "{self.type}"\n{_lines("job", self.settings)}{groups}}}\n'

    def _group(self, name, count, revision, script, settings):
        body = f'count = {count}\nrestart {{\n attempts = 0\n mode = "fail"\n}}\n'
        if not self.on_every_node:
            # Five seconds is the shortest delay that Nomad accepts.
            once = 'attempts = 1\n interval = "1h"\n delay = "5s"\n delay_function = "constant"' if self.reschedules else "attempts = 0"
            body += f"reschedule {{\n unlimited = false\n {once}\n}}\n"
        if self.type == "service":
            # Without a progress deadline, the first unhealthy allocation fails the deployment.
            body += (f'update {{\n min_healthy_time = "1s"\n progress_deadline = "0s"\n canary = {int(bool(self.canary))}\n'
                     f' auto_promote = {json.dumps(self.canary == "auto")}\n auto_revert = {json.dumps(self.auto_revert)}\n}}\n'
                     'migrate {\n min_healthy_time = "1s"\n}\n')
        elif self.type == "system":
            body += 'update {\n min_healthy_time = "1s"\n progress_deadline = "0s"\n max_parallel = 1\n}\n'
        return (f'group "{name}" {{\n{body}{_lines("group", settings)}task "t" {{\n driver = "raw_exec"\n env {{\n V = "{revision}"\n}}\n'
                f'resources {{\n cpu = 20\n memory = 32\n}}\nlogs {{\n disabled = true\n}}\n{_lines("task", settings)}'
                f'config {{\n command = "/bin/sh"\n args = ["-c", {json.dumps(script)}]\n}}\n}}\n}}\n')


def _lines(block, settings):
    return "".join(SETTINGS[name][1] + "\n" for name in sorted(settings) if SETTINGS[name][0] == block)


def new_job(rng: random.Random, name):
    kind = rng.choice(["service"] * 4 + ["system", "batch", "batch", "sysbatch"])
    return Job(name=name, type=kind, count=1 if kind.startswith("sys") else rng.randint(1, 2),
               canary=rng.choice(["", "", "manual", "auto"]) if kind == "service" else "", auto_revert=kind == "service" and rng.random() < 0.5,
               finishes="batch" in kind and rng.random() < 0.5, reschedules=rng.random() < 0.7,
               settings={setting for setting in SETTINGS if setting != "nowhere" and rng.random() < 0.15})


def next_operation(rng: random.Random, job: Job):
    """Returns an operation and its argument, after making an edit to the job."""
    operation = rng.choice(EDITS + COMMANDS + ["promote"] * 5 * (job.canary == "manual")) if job.history else "same"
    argument = rng.randint(0, 1 if job.on_every_node else 3)
    if operation in ("env", "break"):
        job.revision += 1
        job.broken = operation == "break"
    elif operation == "setting":
        argument = "nowhere" if "nowhere" in job.settings else rng.choice(list(SETTINGS))
        job.settings ^= {argument}
    elif operation == "count":
        job.count = argument
    elif operation == "group":
        job.second_group = not job.second_group
    return operation, argument
