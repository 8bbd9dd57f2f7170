"""Random operator commands and machine faults on installed machines, judged from outside. docs/development/testing.md describes the drill."""

import contextlib
import os
import random
import shutil
import time
from pathlib import Path

import netns
import official_images
import pytest
from deploy_support import write
from drill.machines import OUTSIDE, Room
from drill.observers import SHOP, Client
from drill.runner import Drill
from drill.steps import STEPS
from engines import usable
from observability.test_notifications import Webhook
from s3_server import S3Server
from volumes.test_postgres_recovery import store_file

# CI's seed interrupts a move of the database, and then cuts off its machine, which returns after its removal.
SEEDS = os.environ.get("NL_DRILL_SEEDS", "14819").split()
# A number of steps to draw, or the names of the steps to take.
PLAN = os.environ.get("NL_DRILL_STEPS", "8" if "NL_DRILL_SEEDS" in os.environ else "move_the_database lose_and_remove_a_machine").split()
IN_EVERY_SEED = ("reboot_everything", "lose_the_quorum", "fill_a_disk")
NOTIFY = 'notify "drill" {\n  type = "webhook"\n  url = "http://%s:%d/"\n}\n'


def steps_of(seed):
    if not PLAN[0].isdigit():
        return PLAN
    generator = random.Random(seed)
    drawn = generator.choices(list(STEPS), [weight for _, weight in STEPS.values()], k=int(PLAN[0]))
    return drawn + [name for name in generator.sample(IN_EVERY_SEED, len(IN_EVERY_SEED)) if name not in drawn]


@pytest.mark.parametrize("seed", SEEDS)
def test_the_drill(seed, tmp_path):
    if reason := netns.why_not() or usable("docker"):
        pytest.skip(reason)
    if not (official_images.POSTGRES_PROGRAMS and all(map(shutil.which, ("restic", "nft")))):
        pytest.skip("needs PostgreSQL, restic and nftables")
    with contextlib.ExitStack() as stack:
        room = stack.enter_context(Room())
        with room.outside.entered():
            webhook = stack.enter_context(Webhook(OUTSIDE).listen())
            store = stack.enter_context(S3Server(room.folder, OUTSIDE))
        room.images = [official_images.postgres(), official_images.busybox("shop:broken"), *(official_images.application(f"shop:{n}", SHOP) for n in "12")]
        room.settings = NOTIFY % (OUTSIDE, webhook.port)
        write(room.project, {"s3.hcl": store_file(store)})
        drill = Drill(seed, room, stack.enter_context(Client(room.outside)), webhook, store)
        try:
            drill.set_up()
            for name in steps_of(seed):
                drill.take(name, STEPS[name][0])
        except Exception as error:
            for log in [*Path(room.folder).glob("m*.log"), *Path(room.folder).glob("m*/*.log")]:
                shutil.copy(log, tmp_path / "-".join(log.relative_to(room.folder).parts))
            raise AssertionError(f"{error}\nTo repeat: NL_DRILL_SEEDS={seed} NL_DRILL_STEPS='{' '.join(drill.taken)}'\nThe logs are in {tmp_path}") from error
        drill.note(f"seed {seed} found nothing in {(time.time() - drill.began) / 60:.1f} minutes")
