"""A flag of a command that edits stored settings changes only its own setting."""

import json
import shlex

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
        yield first


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: "-".join(command.split()[:2]))
def test_a_flag_changes_only_its_own_setting(machine, command):
    read, flags = COMMANDS[command]

    def apply(**values):
        machine.cli(*shlex.split(command.format(shlex.join(f"-{flag}={value}" for flag, value in values.items()))))
        return {key: value for key, value in read(machine).items() if not key.endswith(("Index", "ModifyTime"))}

    before = apply(**{flag: first for flag, (first, _) in flags.items()})
    for flag, (_, second) in flags.items():
        after = apply(**{flag: second})
        changed = [key for key in before | after if before.get(key) != after.get(key)]
        assert len(changed) == 1, f"-{flag} changed {changed}"
        before = after
