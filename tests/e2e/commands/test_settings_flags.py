"""A flag of a command that edits stored settings changes only its own setting."""

import json
import shlex
from string import Template

import pytest
from backup_support import static_volumes
from harness import Cluster, until
from installed import ON_LOOPBACK, Machine


def backup_plan(api):
    (job,) = [one for one in api.get("/v1/jobs?prefix=backup.") if one["Periodic"] and not one["Stop"]]
    return json.loads(api.get(f"/v1/job/{job['ID']}")["Meta"]["backup"])["Plan"]


# The command, what it stores, and two values for each flag. Neither of a pair is the default.
COMMANDS = {
    "cluster backup -schedule '0 1 * * *' {}": (
        lambda api: {key: api.get("/v1/cluster/backup")[key] for key in ("Schedule", "TimeZone", "Keep", "Exclude")},
        {"time-zone": ("Europe/Paris", "Asia/Tokyo"), "keep": (30, 40), "exclude": ("db", "other")},
    ),
    "volume backup -schedule '0 1 * * *' {} db": (
        backup_plan,
        {"time-zone": ("Europe/Paris", "Asia/Tokyo"), "keep": (30, 40), "before": ("sync", "true"), "after": ("sync", "true"),
         "task": ("one", "two"), "timeout": ("5m", "6m"), "max-pause": ("7s", "8s")},
    ),
    "operator rebalance set-config {}": (
        lambda api: api.get("/v1/operator/rebalance/configuration"),
        {"schedule": ("0 3 * * *", "0 4 * * *"), "time-zone": ("Europe/Paris", "Asia/Tokyo"), "moves-per-hour": (11, 12), "moves-at-once": (3, 4)},
    ),
    "operator scheduler set-config {}": (
        lambda api: api.get("/v1/operator/scheduler/configuration")["SchedulerConfig"],
        {"scheduler-algorithm": ("spread", "binpack"), "memory-oversubscription": ("true", "false"), "preempt-batch-scheduler": ("true", "false")},
    ),
    "operator autopilot set-config {}": (
        lambda api: api.get("/v1/operator/autopilot/configuration"),
        {"last-contact-threshold": ("1s", "2s"), "max-trailing-logs": (300, 400), "server-stabilization-time": ("20s", "30s")},
    ),
    "namespace apply {} team": (
        lambda api: api.get("/v1/namespace/team"),
        {"description": ("one", "two"), "quota": ("small", "large")},
    ),
    "acl role update {} $role": (
        lambda api: api.get("/v1/acl/role/" + api.ids["role"]),
        {"name": ("one", "two"), "description": ("one", "two")},
    ),
    "acl token update {} $token": (
        lambda api: api.get("/v1/acl/token/" + api.ids["token"]),
        {"name": ("one", "two"), "policy": ("one", "two")},
    ),
    "acl auth-method update {} method": (
        lambda api: api.get("/v1/acl/auth-method/method"),
        {"max-token-ttl": ("2h", "3h"), "token-locality": ("global", "local"), "token-name-format": ("one", "two"), "default": ("true", "false")},
    ),
    "acl binding-rule update {} $rule": (
        lambda api: api.get("/v1/acl/binding-rule/" + api.ids["rule"]),
        {"description": ("one", "two"), "bind-name": ("one", "two"), "selector": ("a in list.b", "c in list.b")},
    ),
    "user settings {}": (
        lambda api: api.get("/v1/submitter/settings"),
        {"shared": ("/data", "/home"), "installed": ("/opt/a", "/opt/b"), "partitions": ("gpu", "short"), "accounts": ("physics", "biology")},
    ),
}


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    folder = tmp_path_factory.mktemp("volumes")
    with Cluster() as cluster:
        volumes = static_volumes(shared=folder / "shared", db=folder / "db", other=folder / "other")
        first = Machine(cluster, "first", ON_LOOPBACK + f"client {{\n{volumes}}}\n").install()
        until("the node", first.ready_nodes)
        first.cli("operator", "store", "apply", "-", given='volume { name = "shared" }')
        for name in ("one", "two"):
            first.cli("acl", "policy", "apply", name, "-", given='namespace "default" { policy = "read" }')
        for name in ("small", "large"):
            first.cli("quota", "apply", "-", given=f'name = "{name}"\nlimit {{\nregion = "global"\nregion_limit {{ cpu = 100 }}\n}}')
        first.cli("acl", "auth-method", "create", "-name=method", "-type=JWT", "-max-token-ttl=1h", "-token-locality=local", '-config={"JWKSURL": "https://127.0.0.1:1/keys"}')

        def create(key, kind, *flags):
            return json.loads(first.cli("acl", kind, "create", "-json", *flags).stdout)[key]

        first.ids = {"role": create("ID", "role", "-name=role", "-policy=one"), "token": create("AccessorID", "token", "-policy=one"),
                     "rule": create("ID", "binding-rule", "-auth-method=method", "-bind-type=policy", "-bind-name=one")}
        yield first


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: "-".join(command.split()[:2]))
def test_a_flag_changes_only_its_own_setting(machine, command):
    read, flags = COMMANDS[command]

    def apply(**values):
        machine.cli(*shlex.split(Template(command).substitute(machine.ids).format(shlex.join(f"-{flag}={value}" for flag, value in values.items()))))
        return {key: value for key, value in read(machine).items() if not key.endswith(("Index", "ModifyTime", "Hash"))}

    before = apply(**{flag: first for flag, (first, _) in flags.items()})
    for flag, (_, second) in flags.items():
        after = apply(**{flag: second})
        changed = [key for key in before | after if before.get(key) != after.get(key)]
        assert len(changed) == 1, f"-{flag} changed {changed}"
        before = after
