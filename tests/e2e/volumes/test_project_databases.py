"""`refresh` and `rotate-password` with a real PostgreSQL, and a project of the last release through an upgrade and back."""

import json

import official_images
import pytest
from backup_support import TIMEOUT
from compose_database import DatabaseMachine, Shop
from deploy_support import edit, write
from harness import BINARY, earlier_release, until
from volumes.test_compose_restores import pytestmark  # noqa: F401

SERVE = "trap exit TERM; busybox httpd -f -p ${PORT:-8080} -h /etc & wait"
STAGING = ("-environment", "staging")
LAST_RELEASE = earlier_release("e27db63")


def machine_with_application(site, program=BINARY):
    machine = DatabaseMachine(site, program).install_server()
    machine.run("docker", "load", "-qi", official_images.application("orders:1"))
    return machine


def query(machine, job, statement, code=0):
    """Logs in as the application does."""
    return machine.nomad("exec", "-T", job, "web", "sh", "-c", f'psql -XAtqw "$DATABASE_URL" -c "{statement}"', code=code).strip()


def test_a_database_of_deploy_is_refreshed_and_gets_a_new_password():
    with Shop() as site:
        machine = machine_with_application(site)
        (site.project / "compose.yaml").unlink()
        machine.nomad("deploy", "-name", "blog", "-image", "orders:1", "-with", "postgres", "-volume", "/uploads", "-health", "/passwd", "-command", SERVE)
        machine.nomad("deploy", "-image", "orders:1", *STAGING)
        for words in (("cp", "/etc/hostname", "blog-postgres:/tmp"), ("job", "rollback", "blog-postgres")):
            assert "--staging" in machine.run("env", "NOMAD_LITE_ENVIRONMENT=staging", BINARY, *words, code=1)
        query(machine, "blog", "create table orders as select 1 as id")
        machine.nomad("exec", "-T", "blog", "sh", "-c", "echo photo > /uploads/one")
        until("the base backup", lambda: (now := machine.get("/v1/volume/backup/blog-postgres_data"))["LastBackupID"] and not now["RunningJobID"], TIMEOUT)
        machine.nomad("volume", "backup", "blog-postgres_data")
        assert "-environment" in machine.nomad("refresh", "-yes", code=1)
        assert "volume backup blog_uploads" in machine.nomad("refresh", "-yes", *STAGING, code=1)
        machine.nomad("volume", "backup", "blog_uploads")
        production = [machine.get(f"/v1/job/{job}")["JobModifyIndex"] for job in ("blog", "blog-postgres")]
        machine.nomad("refresh", "-yes", *STAGING)
        assert query(machine, "blog--staging", "insert into orders values (2); select count(*) from orders") == "2"
        assert machine.nomad("exec", "-T", "blog--staging", "cat", "/uploads/one") == "photo\n"
        assert query(machine, "blog", "select count(*) from orders") == "1"
        assert [machine.get(f"/v1/job/{job}")["JobModifyIndex"] for job in ("blog", "blog-postgres")] == production

        def password():
            return machine.get("/v1/var/nomad/jobs/blog")["Items"]["POSTGRES_PASSWORD"]
        old = password()
        machine.nomad("var", "set", "nomad/jobs/blog", f"REPORTS_URL=postgres://app:{old}@replica/app")
        said = machine.nomad("rotate-password")
        assert password() not in (old, *said.split()) and query(machine, "blog", "select count(*) from orders") == "1"
        assert machine.get("/v1/var/nomad/jobs/blog")["Items"]["REPORTS_URL"] == f"postgres://app:{password()}@replica/app"
        stale = f'psql -Xw "$(echo $DATABASE_URL | sed s/$POSTGRES_PASSWORD/{old}/)" -c "select 1"'
        assert "authentication failed" in machine.nomad("exec", "-T", "blog", "sh", "-c", stale, code=2)
        # This is what a command leaves that is interrupted after its first step.
        machine.nomad("var", "set", "nomad/jobs/blog-postgres", "password=interrupted")
        assert "rotate-password" in machine.nomad("deploy", "-image", "orders:1", code=1)
        machine.nomad("rotate-password")
        assert password() == "interrupted" and query(machine, "blog", "select count(*) from orders") == "1"
        machine.nomad("job", "scale", "blog-postgres", "0")
        assert "keeps its count of 0" in machine.nomad("deploy", "-image", "orders:1")
        assert "does not run" in machine.nomad("rotate-password", code=1) and password() == "interrupted"


def compose_project(site):
    environment = {"POSTGRES_USER": "app", "POSTGRES_PASSWORD": "${PASSWORD}"}
    db = {"image": "postgres:17", "stop_signal": "SIGINT", "environment": environment, "volumes": ["data:/var/lib/postgresql/data"],
          "healthcheck": {"test": "pg_isready -h 127.0.0.1", "interval": "1s"}}
    migrate = {"image": "orders:1", "command": "true", "depends_on": {"db": {"condition": "service_healthy"}}}
    web = {"image": "orders:1", "command": ["sh", "-c", "trap exit TERM; sleep ${SECONDS_OF_SLEEP} & wait"],
           "environment": {"DATABASE_URL": "postgres://app:${PASSWORD}@db/app"}, "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    write(site.project, {"compose.yaml": json.dumps({"services": {"db": db, "migrate": migrate, "web": web}, "volumes": {"data": {}}})})
    write(site.project, {f".env{suffix}": f"PASSWORD=sesame{suffix}\nSECONDS_OF_SLEEP=10000\n" for suffix in ("", ".staging", ".preview")})


@pytest.mark.skipif(not LAST_RELEASE, reason="NL_OLD_BINARY does not name e27db63")
def test_a_project_of_the_last_release_is_unchanged_by_the_upgrade_and_its_undoing_and_can_be_refreshed():
    with Shop() as site:
        machine = machine_with_application(site, LAST_RELEASE)
        compose_project(site)

        def deploy_all():
            for flags in ((), STAGING, ("-preview=try", "-env-file", ".env.preview")):
                machine.nomad("deploy", "-port", "0", *flags)
            return set(machine.run("docker", "ps", "-q").split())

        def change_program(program):
            machine.run("sh", "-c", "kill $(cat /run/agent.pid); tail --pid=$(cat /run/agent.pid) -f /dev/null")
            (machine.files / "address").unlink(missing_ok=True)
            machine.program = program
            until("the node", machine.start().ready_nodes)
        (site.project / "shop.nomad.hcl").write_text(machine.cli("deploy", "-port", "0", "-output").stdout)
        edit(site.project / "shop.nomad.hcl", '"7s"', '"1s"')
        containers = deploy_all()
        query(machine, "shop", "create table orders as select 1 as id")
        for program in (BINARY, LAST_RELEASE, BINARY):
            change_program(program)
            assert deploy_all() == containers
            assert "shop--staging" in machine.nomad("down", "-volumes", "-yes", code=1)
        machine.nomad("volume", "backup", "shop_data")
        machine.nomad("refresh", "-yes", *STAGING)
        assert query(machine, "shop--staging", "select count(*) from orders") == "1"
