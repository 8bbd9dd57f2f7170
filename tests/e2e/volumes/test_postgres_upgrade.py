"""Runs docs/guides/postgres-upgrade.md with two real major versions of PostgreSQL, on a machine with its own Docker engine."""

import glob
import os
import re
import time

import official_images
import pytest
from backup_support import TIMEOUT
from compose_database import DatabaseMachine, Shop
from deploy_support import edit, write
from harness import BINARY, until
from manual_pages import page_path, steps
from private_network import long_test
from volumes.test_compose_restores import pytestmark as needs_machines

OLD_PROGRAMS = min(glob.glob("/usr/lib/postgresql/*/bin"), default="")
NEW_PROGRAMS = official_images.POSTGRES_PROGRAMS
pytestmark = [needs_machines, pytest.mark.skipif(OLD_PROGRAMS == NEW_PROGRAMS, reason="runs on request: NL_POSTGRESQL names a newer version than Debian's")]

# The page has each step's commands for `blog`, and then those for `shop`, except in the last step.
COMMANDS = [text for _, text in steps(page_path("postgres-upgrade.md").read_text(encoding="utf-8"))]
DATA = "/var/lib/postgresql/data"
SERVE = "trap exit TERM; busybox httpd -f -p ${PORT:-8080} -h /etc & wait"
PAUSED = ("  web:\n", "  web:\n    profiles: [paused]\n")
COMPOSE = """services:
  web:
    image: orders:1
    command: [sh, -c, 'trap exit TERM; sleep 1000 & wait']
    depends_on: [db]
  db:
    image: postgres:%d
    stop_signal: SIGINT
    environment:
      POSTGRES_USER: app
      POSTGRES_PASSWORD: sesame
    volumes: ["data:/var/lib/postgresql/data"]
volumes:
  data:
"""


def major_of(programs):
    return int(re.findall(r"\d+", programs)[-1])


@pytest.mark.parametrize("name", [pytest.param("blog", marks=long_test), "shop"])
def test_the_guide_and_its_way_back(name):
    old, new, is_compose = major_of(OLD_PROGRAMS), major_of(NEW_PROGRAMS), name == "shop"
    job, volume = ("shop", "shop_data") if is_compose else ("blog-postgres", "blog-postgres_data")
    with Shop() as site:
        machine = DatabaseMachine(site).install_server()
        for image in (official_images.postgres(old, OLD_PROGRAMS), official_images.postgres(new, NEW_PROGRAMS), official_images.application("orders:1")):
            machine.run("docker", "load", "-qi", image)
        if is_compose:
            file = write(site.project, {"compose.yaml": COMPOSE % old}) / "compose.yaml"
            machine.nomad("deploy", "-port", "0")
            machine.wait_database()
            machine.archive()
            new_directory = ("      POSTGRES_USER", f"      PGDATA: {DATA}/18\n      POSTGRES_USER")
        else:
            (site.project / "compose.yaml").unlink()
            file = site.project / "blog-postgres.nomad.hcl"
            # The template names the new version, so that tag first stands for the old one.
            machine.run("sh", "-c", f"docker tag postgres:{new} new; docker tag postgres:{old} postgres:{new}")
            machine.nomad("deploy", "-name", "blog", "-image", "orders:1", "-with", "postgres", "-health", "/passwd", "-command", SERVE)
            edit(file, f"postgres:{new}", f"postgres:{old}")
            machine.nomad("job", "run", file)
            machine.run("docker", "tag", "new", f"postgres:{new}")
            new_directory = (f"{DATA}/pgdata", f"{DATA}/18")
        machine.sql("create table orders (id serial)", "insert into orders select from generate_series(1, 100)")
        # `blog` has no source code to build.
        deploy = "nomad-lite deploy" if is_compose else "nomad-lite deploy -image orders:1"
        original, container = file.read_text(), machine.container()

        def run(command, code=0):
            return machine.run("sh", "-ec", command.replace("nomad-lite deploy", deploy).replace("nomad-lite", BINARY), code=code)

        def assert_archived(major, rows):
            machine.wait_database()
            assert machine.sql("select current_setting('server_version_num')::int / 10000", "select count(*) from orders") == f"{major}\n{rows}"
            since = time.time_ns()
            until("archiving", lambda: (now := machine.get(f"/v1/volume/backup/{volume}"))["RestorableTime"] > since and not now["Problem"], TIMEOUT)

        edit(file, f"postgres:{old}", f"postgres:{new}")
        said = run("nomad-lite deploy", code=1)
        assert f"data of PostgreSQL {old}, which PostgreSQL {new} cannot read" in said and f"exec -T {job} db" in said, said
        if is_compose:
            edit(file, *new_directory)
            assert "would start with an empty database" in run("nomad-lite deploy", code=1)
            for slip in (original.replace("postgresql/data", "postgresql"), original.replace("data:", "other:")):
                file.write_text(slip)
                assert "would start with an empty database" in run("nomad-lite deploy", code=1)
        assert machine.container() == container

        dump, start_database, load = COMMANDS[is_compose:-1:2]
        file.write_text(original.replace(*PAUSED))
        run(dump)
        if is_compose:
            file.write_text(original.replace(*PAUSED).replace("postgresql/data", "postgresql"))
            assert "would start with an empty database" in run("nomad-lite deploy", code=1)
            file.write_text(original.replace(*PAUSED))
        edit(file, f"postgres:{old}", f"postgres:{new}")
        edit(file, *new_directory)
        run(start_database)
        assert "web-" not in machine.run("docker", "ps")
        assert run(load).count("ERROR") == 2
        file.write_text(file.read_text().replace(*reversed(PAUSED)))
        run(COMMANDS[-1])
        machine.sql("insert into orders default values")
        assert_archived(new, 101)
        if "NL_LONG" not in os.environ:
            return

        machine.nomad("job", "stop", "-detach", job)
        assert "logged in" in machine.nomad("volume", "restore", "-replace", volume)
        machine.nomad("job", "start", "-detach", job)
        assert_archived(new, 101)
        assert "PG_VERSION" in machine.nomad("volume", "backup", "-files", "-path", "18/PG_VERSION", volume)
        machine.nomad("volume", "restore", "-path", "18/PG_VERSION", "-output", "../copy", volume)
        assert (site.project / "../copy/PG_VERSION").read_text() == f"{new}\n"

        file.write_text(original)
        run(COMMANDS[-1])
        assert_archived(old, 100)

        # The flag is for an image that upgrades its own data, which this one does not.
        edit(file, f"postgres:{old}", f"postgres:{new}")
        if is_compose:
            machine.nomad("deploy", "-upgrade-postgres", "-detach")
            assert f"postgres:{new}" in machine.nomad("job", "inspect", job)
