"""Generates mostly valid jobs for random_user.py. Few names are used, so that they collide, and edge values come from the schema."""

import random
from typing import Any

Json = dict[str, Any]
SECOND = 10**9
JOBS = ["a", "b", "c", "d", "a/periodic-1", "backup.v"]
GROUPS = ["g", "h", "i"]
TASKS = ["t", "u", "w"]
SPACES = ["default"] * 7 + ["n1"]
POOLS = ["default"] * 5 + ["all", "p1"]
NOTHING = "00000000-0000-0000-0000-000000000000"
NUMBERS = [0, 0, 1, 1, -1, 2, 3, 100, 255, 65535, 65536, 2**31 - 1, 2**31, 2**32 - 1, 2**32, 2**53, 2**62, 2**63 - 1, -(2**63),
           2**64 - 1, SECOND, 5 * SECOND, 3600 * SECOND, 100 * 365 * 24 * 3600 * SECOND, -SECOND]
TEXTS = ["", "", " ", "*", ".", "/", "a/b", "{", "{}", "{x}", "}", "%s", "${", "${x}", "${meta.k}", "${node.unique.id}", "{{", "\n", "\0",
         "é", "日本", "x" * 127, "é" * 150, "x" * 3000, "-1", "0", "1", "100%", "true", "null", "default", "all", "global", NOTHING,
         "batch", "service", "system", "sysbatch", "_core", "host", "csi", "dead", "running", "job.a", "service.s", "* * * * *",
         "0 0 30 2 *", '"', "\\", "a@n1", *JOBS, *GROUPS, *TASKS]
TIMES = ["0001-01-01T00:00:00Z", "1970-01-01T00:00:00Z", "1969-12-31T23:59:59Z", "2262-04-11T23:47:16Z", "2262-04-12T00:00:00Z",
         "9999-12-31T23:59:59Z", "2027-01-01T00:00:00+14:00", "1677-09-21T00:12:44Z"]
TEMPLATES = ['{{ range nomadService "s" }}{{ .Port }}{{ end }}', '{{ with nomadVar "nomad/jobs" }}{{ .k }}{{ end }}',
             '{{ keyOrDefault "k" "" }}', "{{ range nomadVarList }}{{ . }}{{ end }}", '{{ range service "s" }}{{ .Port }}{{ end }}',
             '{{ range nomadService 1 "x" "s" }}{{ . }}{{ end }}', '{{ range tree "k" }}{{ .Key }}{{ end }}', "A=1", "", "{{ nope"]


def shape_of(value: Any) -> Json:
    """Derives a schema for a body that the OpenAPI document does not describe."""
    if isinstance(value, dict):
        return {"type": "object", "properties": {name: shape_of(member) for name, member in value.items()}}
    if isinstance(value, list):
        return {"type": "array", "items": shape_of(value[0] if value else "")}
    return {"type": "boolean" if isinstance(value, bool) else "integer" if isinstance(value, int) else "string"}


class Maker:
    def __init__(self, rng: random.Random, schemas: Json) -> None:
        self.rng, self.schemas = rng, schemas
        # Each round prefers a few features, so that it tests them in depth.
        self.kinds = rng.choice([["service"], ["batch"], ["system", "sysbatch", "service"], ["service", "batch"] * 3 + ["system", "sysbatch"]])
        self.flows = rng.choice([0, 0.4, 0.9])
        self.bias: dict[str, float] = {}

    def one(self, *choices: Any) -> Any:
        return self.rng.choice(choices)

    def chance(self, p: float) -> bool:
        return self.rng.random() < p

    def resolve(self, schema: Json) -> Json:
        while "$ref" in schema or "allOf" in schema:
            schema = self.schemas[schema["$ref"].rsplit("/", 1)[1]] if "$ref" in schema else schema["allOf"][0]
        return schema

    def odd(self, schema: Json, depth: int = 0) -> Any:
        """Returns an edge value of the schema's type."""
        schema = self.resolve(schema)
        kind = schema.get("type")
        if self.chance(0.08):
            return None
        if kind in ("integer", "number"):
            return self.one(*NUMBERS)
        if kind == "boolean":
            return self.chance(0.7)
        if kind == "string":
            form = schema.get("format")
            return self.one(*TIMES) if form == "date-time" else self.one("", "eA==", "/w==") if form == "byte" else self.one(*TEXTS)
        if kind == "array":
            items = [self.odd(schema.get("items", {}), depth + 1) for _ in range(self.one(0, 1, 1, 2) if depth < 4 else 0)]
            return items * self.one(1, 1, 2)
        if "properties" in schema:
            names = list(schema["properties"])
            chosen = self.rng.sample(names, min(len(names), self.one(0, 1, 2, 4) if depth < 4 else 0))
            return {n: self.odd(schema["properties"][n], depth + 1) for n in chosen}
        if isinstance(schema.get("additionalProperties"), dict):
            return {self.one(*TEXTS): self.odd(schema["additionalProperties"], depth + 1) for _ in range(self.one(0, 1, 2))}
        return self.one([], {}, [[]], [None], {"a": []}, {"": {}}, 1e308, self.one(*TEXTS), self.one(*NUMBERS))

    def mutate(self, value: Json, noun: str, times: int) -> Json:
        """Changes the given number of fields at any depth, except drivers and download sources."""
        schema = self.schemas.get(noun) or shape_of(value)
        for _ in range(times if value else 0):
            places: list[tuple[Json, Json]] = []
            self.collect(value, schema, places)
            holder, properties = self.rng.choice(places)
            name = self.rng.choice(list(holder) if holder and self.chance(0.4) else list(properties))
            if name in properties and name not in ("Driver", "Artifacts", "HostPath"):
                if isinstance(holder.get(name), list) and holder[name] and self.chance(0.3):
                    holder[name] = [*holder[name], holder[name][0]]
                else:
                    holder[name] = self.odd(properties[name])
        return value

    def collect(self, value: Any, schema: Json, places: list[tuple[Json, Json]]) -> None:
        schema = self.resolve(schema)
        if isinstance(value, list):
            for item in value:
                self.collect(item, schema.get("items", {}), places)
        elif isinstance(value, dict) and schema.get("properties"):
            places.append((value, schema["properties"]))
            for name, member in value.items():
                self.collect(member, schema["properties"].get(name, {}), places)
        elif isinstance(value, dict) and isinstance(schema.get("additionalProperties"), dict):
            for member in value.values():
                self.collect(member, schema["additionalProperties"], places)

    def some(self, into: Json, p: float, **members: Any) -> None:
        if 0 < p < 1:
            p = min(0.8, p * self.bias.setdefault(next(iter(members)), self.one(0, 0, 1, 1, 4)))
        if self.chance(p):
            into.update(members)

    def after(self, names: list[str], outside: bool) -> list[Json]:
        if outside and (not names or self.chance(0.25)):
            return [{"Name": self.one("job." + self.one(*JOBS[:4]), "job.a@n1", "service.s", "*")}]
        return [{"Name": self.one(*names), "Until": self.one("", "", "", "failed", "completed", "started", "succeeded")}] if names else []

    def constraint(self) -> Json:
        return dict(self.one(
            {"Operand": "distinct_hosts"}, {"Operand": "distinct_property", "LTarget": "${node.datacenter}", "RTarget": self.one("1", "2")},
            {"LTarget": "${meta.k}", "Operand": self.one("=", "!=", "regexp", ">", "set_contains"), "RTarget": self.one("1", "2")},
            {"LTarget": "${meta.k}", "Operand": self.one("is_set", "is_not_set")}))

    def service(self, port: bool) -> Json:
        service: Json = {"Name": self.one("s", "s2"), "Provider": "nomad", "PortLabel": "p" if port else ""}
        if port:
            self.some(service, 0.3, Checks=[{"Type": "tcp", "Interval": SECOND, "Timeout": SECOND,
                                             **self.one({}, {"CheckRestart": {"Limit": 1, "Grace": 0}})}])
            self.some(service, 0.3, Publish=[{"Hosts": [self.one("a.test", "*.a.test")], "Path": self.one("", "/x")}])
        self.some(service, 0.3, Provider="consul")
        self.some(service, 0.3, Tags=["x", "urlprefix-/x"], CanaryTags=["c"])
        return service

    def task(self, name: str, ends: bool, before: list[str]) -> Json:
        config: Json = {"run_for": self.one("1ms", "1ms", "300ms", "2s", "1h") if ends else self.one("1h", "1h", "1h", "500ms")}
        self.some(config, 0.25, exit_code=1)
        self.some(config, 0.05, start_error="no", start_error_recoverable=self.chance(0.5))
        self.some(config, 0.05, start_block_for="1s")
        self.some(config, 0.1, kill_after="1s")
        self.some(config, 0.2, stdout_string="out\n", stderr_string="err {x}\n")
        resources: Json = {"CPU": self.one(10, 10, 10, 900, 10**6), "MemoryMB": self.one(16, 16, 16, 900)}
        self.some(resources, 0.05, CPU=0, Cores=1)
        self.some(resources, 0.05, MemoryMaxMB=self.one(-1, 1000))
        self.some(resources, 0.02, Devices=[{"Name": "gpu", "Count": 1}])
        task: Json = {"Name": name, "Driver": "mock_driver", "Config": config, "Resources": resources}
        self.some(task, 0.15, Templates=[{"DestPath": "local/f", "EmbeddedTmpl": self.one(*TEMPLATES) or "x", "Splay": 0,
                                          "ChangeMode": self.one("restart", "noop", "restart" if ends else "rollout")}])
        self.some(task, 0.05, Identities=[{"Name": "x", "Audience": ["x"], "TTL": SECOND * self.one(1, 60), "File": True}])
        self.some(task, 0.05 * ends, MaxRunDuration=SECOND)
        self.some(task, 0.05, Actions=[{"Name": "act", "Command": "x"}])
        self.some(task, 0.03, Schedule={"Cron": {"Start": "0 1 * * * *", "End": "0 2"}})
        self.some(task, 0.02, CSIPluginConfig={"ID": "csi", "Type": self.one("node", "controller", "monolith")})
        if before:
            self.some(task, 0.4, **self.one({"Lifecycle": {"Hook": self.one("prestart", "poststart", "poststop"), "Sidecar": self.chance(0.3)}},
                                           {"After": self.after(before, False)}, {"Leader": True}))
        return task

    def group(self, name: str, kind: str, before: list[str], flow: bool) -> Json:
        ends, everywhere = kind in ("batch", "sysbatch"), kind in ("system", "sysbatch")
        group: Json = {"Name": name, "Count": 1 if everywhere else self.one(0, 1, 1, 1, 2, 3), "EphemeralDisk": {"SizeMB": 300}}
        if flow:
            group["Count"] = self.one(1, 1, 2)
            self.some(group, 0.8, After=self.after(before, self.chance(0.4)))
            if self.chance(0.2):
                group["Type"], ends = ("service", False) if ends else ("batch", True)
            if ends:
                if self.chance(0.25):
                    group["Each"] = self.one([], [1, 2], ["a"], {"x": [1, 2], "y": [3]}, *[f"${{from.{b}.x}}" for b in before])
                    del group["Count"]
                self.some(group, 0.15, MaxParallel=1)
                self.some(group, 0.1, MaxFailed=self.one("1", "50%"))
                self.some(group, 0.15, When=self.one('meta.k == "1"', *[f'result.{b} == "failed"' for b in before]))
                self.some(group, 0.15, Reuse=3600 * SECOND)
                self.some(group, 0.1, Output=["alloc/*", "stdout"])
        names = TASKS[:self.one(1, 1, 1, 2, 3)]
        group["Tasks"] = [self.task(n, ends, names[:i]) for i, n in enumerate(names)]
        group["RestartPolicy"] = {"Attempts": self.one(0, 0, 1), "Delay": SECOND // 10, "Interval": 5 * SECOND, "Mode": self.one("fail", "fail", "delay") }
        if group["RestartPolicy"]["Mode"] == "delay":
            group["RestartPolicy"]["Attempts"] = 1
        if not everywhere:
            self.some(group, 0.7, ReschedulePolicy={"Attempts": self.one(0, 1), "Interval": 60 * SECOND, "Delay": 5 * SECOND,
                                                    "DelayFunction": "constant", "Unlimited": False})
            self.some(group, 0.15, Spreads=[{"Attribute": self.one("${node.datacenter}", "${meta.k}"), "Weight": 50,
                                             "SpreadTarget": self.one([], [{"Value": "dc1", "Percent": self.one(0, 50, 100)}])}])
            self.some(group, 0.1, Affinities=[{"LTarget": "${meta.k}", "Operand": "=", "RTarget": "1", "Weight": self.one(-100, 50)}])
            self.some(group, 0.15, Scaling={"Min": 0, "Max": 5, "Enabled": True, "Policy": {"cooldown": "1s", "evaluation_interval": "1s", "check": [
                {"c": [{"query": self.one("avg_cpu", "avg_jobs-unfinished/a"), "strategy": [self.one(
                    {"fixed-value": [{"value": self.one(0, 2)}]}, {"target-value": [{"target": self.one(1, 1e-300)}]})]}]}]}})
        if not ends:
            canary = self.one(0, 0, 1, 2)
            self.some(group, 0.8, Update={"MaxParallel": self.one(0, 1, 1, 2), "Canary": canary, "AutoPromote": canary > 0 and self.chance(0.3),
                                          "AutoRevert": self.chance(0.4), "MinHealthyTime": SECOND // 10, "HealthyDeadline": 2 * SECOND,
                                          "ProgressDeadline": self.one(0, 6, 600) * SECOND, "HealthCheck": self.one("task_states", "checks", "manual")})
        if kind == "service" and not ends:
            self.some(group, 0.4, Migrate={"MaxParallel": 1, "MinHealthyTime": SECOND // 10, "HealthyDeadline": 2 * SECOND, "HealthCheck": "task_states"})
        port = self.chance(0.4)
        if port:
            group["Networks"] = [self.one({"DynamicPorts": [{"Label": "p"}]}, {"ReservedPorts": [{"Label": "p", "Value": 9000}]})]
        self.some(group, 0.35, Services=[self.service(port)])
        self.some(group, 0.15, Constraints=[self.constraint()])
        self.some(group, 0.15, Disconnect={"LostAfter": self.one(2, 600) * SECOND, "Replace": self.chance(0.5),
                                           "Reconcile": self.one("best_score", "keep_original", "keep_replacement", "longest_running")})
        self.some(group, 0.1, EphemeralDisk={"SizeMB": 300, "Sticky": True, "Migrate": self.chance(0.5)})
        self.some(group, 0.12, Volumes={"v": {"Name": "v", "Source": "v", "AccessMode": "single-node-writer", "AttachmentMode": "file-system",
                                              **self.one({"Type": "host"}, {"Type": "host", "Sticky": True}, {"Type": "csi"})}})
        self.some(group, 0.05, ShutdownDelay=SECOND)
        self.some(group, 0.05 * ends, MaxRunDuration=SECOND)
        return group

    def job(self, name: str, space: str, like: Json | None = None) -> Json:
        """Generates a job. `like` is the existing job of that name, whose type an update must keep."""
        kind = like["Type"] if like else self.one(*self.kinds)
        names = self.rng.sample(GROUPS, self.one(1, 1, 2, 3))
        flow = kind in ("batch", "service") and self.chance(self.flows)
        job: Json = {"ID": name, "Name": name, "Namespace": space, "Type": kind, "NodePool": self.one(*POOLS), "Priority": self.one(10, 50, 50, 90),
                     "TaskGroups": [self.group(n, kind, names[:i], flow) for i, n in enumerate(names)], "Meta": {"k": self.one("1", "2")}}
        if kind in ("batch", "sysbatch"):
            self.some(job, bool(like["Periodic"]) if like else 0.35, Periodic={"Enabled": self.chance(0.9), "ProhibitOverlap": self.chance(0.4), **self.one(
                {"Specs": ["*/3 * * * * * *"]}, {"Specs": ["0 0 * * *"]}, {"Specs": ["0 0 * * *"], "TimeZone": "Europe/Berlin"},
                {"Specs": ["0 0 0 1 1 * 2020"]}, {"After": [{"Name": "job." + self.one(*JOBS[:4])}]})})
            self.some(job, bool(like["ParameterizedJob"]) if like else 0.35, ParameterizedJob={"MetaOptional": ["k"], "MaxParallel": self.one(0, 0, 1)})
            self.some(job, 0.1, Retain={"Runs": self.one(0, 1), "Age": SECOND})
            self.some(job, 0.08, TTL=2 * SECOND)
        self.some(job, 0.08 * flow, After=[{"Name": self.one("job." + self.one(*JOBS[:4]), "service.s")}])
        self.some(job, 0.05, MaxRunDuration=2 * SECOND)
        self.some(job, 0.05, AllAtOnce=True)
        self.some(job, 0.03, Multiregion={"Regions": [{"Name": "global", "Count": 1}, *self.one([], [{"Name": "far"}])]})
        return job
