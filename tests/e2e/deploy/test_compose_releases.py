"""A Compose project with a group for each service is still deployed as one release."""

import json
import re

import pytest
from compose_site import docker_site, without_free_memory
from deploy_support import edit, write
from harness import earlier_release, until
from private_network import long_test

OLD = earlier_release("fa9d3bb")
MIGRATE = {"image": "local/app:1", "command": ["sh", "-c", "echo $$(cat /migrations/*) >> /rows/runs"], "volumes": ["./migrations:/migrations:ro", "rows:/rows"]}
MIGRATIONS = {"migrations/.gitkeep": "", "migrations/1": "users\n"}
DB = {"image": "local/app:1", "volumes": ["rows:/rows"]}
WEB = {"image": "local/app:1", "ports": ["8080"], "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}


@pytest.fixture(scope="module")
def world():
    with docker_site("a", allows_volumes=True) as (site, (host,)):
        for number in "12":
            host.make_image(f"local/app:{number}", f"app {number}")
        host.make_image("local/volume:1", "first", "VOLUME /www")
        yield site, host


class Project:
    def __init__(self, world, directory):
        (self.site, self.host), self.directory, self.job = world, directory, directory.name

    def write(self, files=None, **services):
        return write(self.directory, (files or {}) | {"compose.yaml": json.dumps({"services": services, "volumes": {"rows": {}}})})

    def deploy(self, *flags, code=0):
        return self.host.deploy(self.directory, *flags, code=code).stderr

    def containers(self):
        return self.host.job_containers(self.site.server.api(f"/v1/job/{self.job}/allocations"))

    def inside(self, service, script):
        return self.host.inside(self.containers()[service], script)

    def cli(self, *words):
        return self.site.server.cli(*words)


@pytest.fixture
def project(world, tmp_path, request):
    project = Project(world, tmp_path / f"shop{request.function.__code__.co_firstlineno}")
    yield project
    project.site.server.cli("job", "stop", "-detach", project.job, check=False)


def test_a_migration_runs_once_in_each_release_also_on_a_full_node(project):
    project.write(MIGRATIONS, db=DB, migrate=MIGRATE, web=WEB)
    project.deploy()
    first = project.containers()
    assert "Nothing has changed" in project.deploy()
    write(project.directory, {"migrations/2": "orders\n"})
    project.deploy()
    assert project.containers() == first
    assert project.cli("alloc", "exec", "-i=false", "-job", "-task", "db", project.job, "cat", "/rows/runs").stdout == "users\nusers orders\n"

    with without_free_memory(project.site):
        project.write(db=DB, migrate=MIGRATE, web=WEB | {"image": "local/app:2"})
        said = project.deploy()
        assert "second copy of web" in said and "without a reservation" in said
        assert project.inside("web", "cat /www/index.html") == "app 2"
        assert "Nothing has changed" in project.deploy()
    project.cli("job", "rollback", project.job)
    until("the first image", lambda: project.inside("web", "cat /www/index.html") == "app 1")
    project.cli("job", "scale", project.job, "web", "0")
    assert project.inside("db", "cat /rows/runs") == "users\n" + "users orders\n" * 2 and project.containers()["db"] == first["db"]


@long_test
def test_a_migration_that_does_not_run_in_one_group_is_named(project):
    project.write(MIGRATIONS, migrate=MIGRATE | {"command": ["sh", "-c", "cat /app/migrations/* > /app/schema"], "volumes": [".:/app"]}, web=WEB)
    project.deploy("-spread=false")
    write(project.directory, {"migrations/2": "orders\n"})
    project.cli(*re.search(r"restart all of them: nomad-lite (.*)", project.deploy())[1].split())
    assert (project.directory / "schema").read_text() == "users\norders\n"


def test_an_unchanged_service_is_watched_after_a_migration(project):
    project.write(MIGRATIONS | {"migrations/.git/index": ""}, migrate=MIGRATE, web=WEB)
    project.deploy()
    write(project.directory, {"migrations/.git/index": "staged"})
    assert "Nothing has changed" in project.deploy()
    write(project.directory, {"migrations/2": "orders\n"})
    seconds = float(re.search(r"healthy after ([\d.]+) s", project.deploy())[1])
    (web,) = [one for one in project.site.server.api(f"/v1/job/{project.job}")["TaskGroups"] if one["Name"] == "web"]
    assert seconds >= web["Update"]["MinHealthyTime"] / 1e9


@long_test
def test_a_service_that_the_migration_crashes_fails_the_command(project):
    worker = DB | {"restart": "always", "command": ["sh", "-c", "until grep -qs orders /rows/runs; do sleep 0.2; done; exit 1"]}
    project.write(MIGRATIONS, migrate=MIGRATE, web=WEB, worker=worker, flower={"image": "local/app:1", "depends_on": ["worker"]})
    project.deploy()
    write(project.directory, {"migrations/2": "orders\n"})
    assert "worker keeps crashing" in project.deploy(code=1)


def test_dependents_restart_if_they_ask_for_it(project):
    others = {name: {"image": "local/app:1", "depends_on": {"db": {"condition": "service_started", "restart": name == "pool"}}} for name in ("pool", "worker")}
    project.write(db=DB, **others)
    project.deploy()
    first = project.containers()
    project.write(db=DB | {"image": "local/app:2"}, **others)
    project.deploy()
    assert {name for name, container in project.containers().items() if container != first[name]} == {"db", "pool"}


@long_test
def test_the_remedies_for_an_undeclared_volume_work(project):
    project.write(site={"image": "local/volume:1"})
    assert "binds site to its node" in project.deploy()
    project.write(site={"image": "local/app:2"})
    refusal = project.deploy(code=1)
    project.write(site={"image": "local/app:2", "volumes": ["/www"]})
    assert "hides any files of the new image" in project.deploy() and project.inside("site", "cat /www/index.html") == "first"
    project.write(site={"image": "local/app:2"})
    project.deploy(code=1)
    stop, delete = re.search(r"run nomad-lite (.*) and nomad-lite (.*), and deploy", refusal).groups()
    project.cli(*stop.split())
    until("the volume to be free", lambda: project.site.server.cli(*delete.split(), check=False).returncode == 0)
    project.deploy()
    assert project.inside("site", "cat /www/index.html") == "app 2"


@long_test
def test_the_remedy_for_the_resolver_keeps_the_data(project):
    project.write(db=DB, proxy={"image": "local/app:1"})
    project.deploy()
    project.inside("db", "echo row > /rows/table")
    write(project.directory, {"nginx.conf": "# resolver 127.0.0.11;"})
    project.deploy()
    project.write({"nginx.conf": "resolver 127.0.0.11;"}, db=DB, proxy={"image": "local/app:1", "volumes": ["./nginx.conf:/nginx.conf:ro"]})
    assert "-spread=false" in project.deploy(code=1)
    project.deploy("-spread=false")
    assert project.inside("db", "cat /rows/table") == "row\n" and "127.0.0.11" in project.inside("proxy", "cat /etc/resolv.conf")


@long_test
def test_a_value_that_both_sides_changed_is_refused(project):
    project.write({".env": "KEY=first\nMODE=one\n"}, worker={"image": "local/app:1", "env_file": ".env"})
    project.deploy()
    project.cli("var", "set", f"nomad/jobs/{project.job}", "KEY=rotated")
    write(project.directory, {".env": "KEY=dev\nMODE=two\n"})
    assert "KEY different new values" in project.deploy(code=1)
    assert project.site.server.api(f"/v1/var/nomad/jobs/{project.job}")["Items"]["MODE"] == "one"
    edit(project.directory / ".env", "dev", "rotated")
    project.deploy()
    assert "The values of MODE" in project.cli("job", "rollback", project.job).stderr
    assert project.inside("worker", "echo $KEY $MODE") == "rotated two\n"


@pytest.mark.skipif(not OLD, reason="NL_OLD_BINARY does not name fa9d3bb")
@pytest.mark.parametrize("flags", [[], pytest.param(["-spread=false"], marks=long_test)])
def test_an_unchanged_project_of_the_last_release_stays_as_it_is(project, flags):
    admin = {"image": "local/volume:1", "ports": ["127.0.0.1:3001:8081"], "env_file": ".env"}
    project.write(MIGRATIONS | {".env": "KEY=one\n"}, db=DB, migrate=MIGRATE, web=WEB, admin=admin)
    project.host.run(OLD, "deploy", "-replace", *flags, cwd=project.directory)
    file = project.directory / f"{project.job}.nomad.hcl"
    before = project.containers(), file.read_text()
    assert "Nothing has changed" in project.deploy()
    assert (project.containers(), file.read_text()) == before
