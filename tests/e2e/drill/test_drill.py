"""Random operator commands and machine faults on installed machines, judged from outside. tests/README.md describes the drill."""

import contextlib
import fnmatch
import functools
import json
import os
import random
import shutil
import time
import traceback
from pathlib import Path

import netns
import official_images
import pytest
from deploy_support import write
from drill.compare import report
from drill.machines import OUTSIDE, Room
from drill.runner import Drill
from drill.steps import STEPS
from drill.workloads import WORKLOADS
from engines import current_docker, usable
from observability.test_notifications import Webhook
from s3_server import S3Server
from volumes.test_postgres_recovery import store_file

# CI's seed interrupts a move of the database, and then cuts off its machine, which returns after its removal. The Compose project would take too long.
SHORT = {"SEEDS": "14819", "STEPS": "move_the_database:shop lose_and_remove_a_machine", "WORKLOADS": "shop ledger till monitor wordcount"}
LONG = {"STEPS": "8", "WORKLOADS": " ".join(WORKLOADS)}
DEFAULTS = LONG if "NL_DRILL_SEEDS" in os.environ else SHORT
SEEDS = os.environ.get("NL_DRILL_SEEDS", SHORT["SEEDS"]).split()
# A number of steps to draw, or patterns for the names of the steps to take.
PLAN = os.environ.get("NL_DRILL_STEPS", DEFAULTS["STEPS"]).split()
KINDS = [WORKLOADS[name] for name in os.environ.get("NL_DRILL_WORKLOADS", DEFAULTS["WORKLOADS"]).split()]
INTERRUPTIONS = float(os.environ.get("NL_DRILL_INTERRUPTIONS", "0.5"))
IN_EVERY_SEED = ("reboot_everything", "lose_the_quorum", "fill_a_disk")
NOTIFY = 'notify "drill" {\n  type = "webhook"\n  url = "http://%s:%d/"\n}\n'


def names_of(step):
    """Returns a name for each workload to which the step applies, or the step's own if it takes none."""
    attribute = STEPS[step].applies_to
    return [f"{step}:{kind.name}" for kind in KINDS if getattr(kind, attribute)] if attribute else [step]


def steps_of(seed):
    if not PLAN[0].isdigit():
        names = [name for step in STEPS for name in names_of(step)]
        assert all(fnmatch.filter(names, pattern) for pattern in PLAN), f"a pattern matches none of {' '.join(names)}"
        return [name for pattern in PLAN for name in fnmatch.filter(names, pattern)]
    generator, steps = random.Random(seed), [step for step in STEPS if names_of(step)]
    drawn = [generator.choice(names_of(step)) for step in generator.choices(steps, [STEPS[step].weight for step in steps], k=int(PLAN[0]))]
    return drawn + [name for name in generator.sample(IN_EVERY_SEED, len(IN_EVERY_SEED)) if name not in drawn]


def take_steps(drill, names):
    """Returns false if the cluster did not recover from one of them."""
    for name in names:
        step, _, workload = name.partition(":")
        try:
            drill.take(name, functools.partial(STEPS[step].function, **({"workload": drill.workloads[workload]} if workload else {})))
        except Exception as error:
            traceback.print_exc()
            drill.require(False, "the drill cannot continue", repr(error))
            return False
    return True


@pytest.mark.parametrize("seed", SEEDS)
def test_the_drill(seed, tmp_path):
    if reason := netns.why_not() or usable("docker"):
        pytest.skip(reason)
    if not (official_images.POSTGRES_PROGRAMS and all(map(shutil.which, ("restic", "nft", "redis-cli")))):
        pytest.skip("needs PostgreSQL, Redis, restic and nftables")
    names, docker = steps_of(seed), ""
    if int(seed) % 2 == 0 and not (docker := current_docker()):
        pytest.skip("the current Docker could not be fetched")
    with contextlib.ExitStack() as stack:
        room = stack.enter_context(Room())
        with room.outside.entered():
            webhook = stack.enter_context(Webhook(OUTSIDE).listen())
            store = stack.enter_context(S3Server(room.folder, OUTSIDE))
        room.current_docker, room.settings = docker, NOTIFY % (OUTSIDE, webhook.port)
        write(room.project, {"s3.hcl": store_file(store)})
        drill = Drill(seed, room, webhook, store, KINDS, INTERRUPTIONS)
        for site in drill.sites():
            stack.enter_context(site.client)
        is_complete = False
        try:
            drill.set_up()
            is_complete = take_steps(drill, names)
        finally:
            Path(os.environ.get("NL_DRILL_RECORD", tmp_path / "record.json")).write_text(json.dumps({"steps": drill.records, "is_complete": is_complete}))
            for log in [*Path(room.folder).glob("m*.log"), *Path(room.folder).glob("m*/*.log")]:
                shutil.copy(log, tmp_path / "-".join(log.relative_to(room.folder).parts))
            drill.note(f"the logs are in {tmp_path}")
        if found := "".join(f"{one['name']}: {rule}: {details}\n" for one in drill.records for rule, details in one["violations"].items()):
            taken = " ".join(one["name"] for one in drill.records)
            settings = {"SEEDS": seed, "WORKLOADS": " ".join(drill.workloads), "INTERRUPTIONS": INTERRUPTIONS, "STEPS": taken}
            pytest.fail(f"{found}To repeat: " + " ".join(f"NL_DRILL_{key}='{value}'" for key, value in settings.items()), pytrace=False)
        drill.note(f"seed {seed} found nothing in {(time.time() - drill.began) / 60:.1f} minutes")


def test_a_comparison_lists_only_what_got_worse():
    def record(seconds, code, restarts, violations):
        commands = [{"words": "deploy", "code": 0, "seconds": seconds}, {"words": "job plan", "code": code, "seconds": seconds / 10}]
        return {"name": "step", "commands": commands, "counts": {"restarts": restarts}, "violations": violations}

    good, bad = record(7, 0, 1, {}), record(15, 1, 2, {"a rule": "details"})
    assert list(report([good, bad, bad, good], [bad, bad, good])) == [
        "1 step: `deploy` takes 15 s instead of 7 s",
        "1 step: `job plan` exits with 1 instead of 0",
        "1 step: restarts: 2 instead of 1",
        "1 step: a rule: details",
        "3 step: `job plan` exits with 0 instead of 1",
        "4 step: not compared, because the newer run had ended",
    ]
