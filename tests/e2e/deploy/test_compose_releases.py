"""A Compose project with a group for each service is still deployed as one release."""

import json
import re
import subprocess

import pytest
from compose_site import docker_site, without_free_memory
from deploy_support import edit, write
from harness import BINARY, earlier_release, until
from private_network import long_test

MIGRATE = {"image": "local/app:1", "command": ["sh", "-c", "echo $$(cat /migrations/*) >> /rows/runs"], "volumes": ["./migrations:/migrations:ro", "rows:/rows"]}
MIGRATIONS = {"migrations/.gitkeep": "", "migrations/1": "users\n"}
DB = {"image": "local/app:1", "volumes": ["rows:/rows"]}
WEB = {"image": "local/app:1", "ports": ["8080"], "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
GPU = 'plugin "devices" {\nconfig {\ndevice {\nvendor = "nvidia"\ntype = "gpu"\nname = "test"\ninstance {\nid = "GPU-1"\n}\n}\n}\n}\n'


@pytest.fixture(scope="module")
def world():
    with docker_site("a", allows_volumes=True, settings=GPU) as (site, (host,)):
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

    def counts(self):
        return {one["Name"]: one["Count"] for one in self.site.server.api(f"/v1/job/{self.job}")["TaskGroups"]}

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
def test_a_slow_service_that_stopped_first_is_called_down_and_gets_its_time(project):
    web = {"image": "local/app:1", "init": True, "healthcheck": {"test": "test -e /ready", "interval": "2s", "start_period": "5s"}, "ports": ["8080"]}
    project.write(web=web | {"command": ["sh", "-c", "touch /ready; httpd -f -p 8080 -h /www"]})
    project.deploy()
    with without_free_memory(project.site):
        project.write(web=web | {"command": ["sh", "-c", "sleep 65; touch /ready; httpd -f -p 8080 -h /www"]})
        assert f"job rollback {project.job} 0" in project.deploy()


def test_a_scaled_service_returns_to_one_instance_when_it_gains_a_volume_or_a_fixed_port(project):
    plain = {"image": "local/app:1"}
    project.write(a=plain, b=plain)
    project.deploy()
    for service in "ab":
        project.cli("job", "scale", project.job, service, "2")
    project.write(a=plain | {"volumes": ["rows:/rows"]}, b=plain | {"ports": ["9099:9099/udp"]})
    assert "The count of a falls from 2 to 1" in project.deploy()
    assert project.counts() == {"a": 1, "b": 1}


def test_a_stopped_project_starts_without_its_scaled_counts(project):
    project.write(worker={"image": "local/app:1"})
    project.deploy("-detach")
    until("the deployment's end", lambda: project.site.server.cli("job", "scale", "-detach", project.job, "worker", "2", check=False).returncode == 0, 60)
    project.cli("job", "stop", "-detach", project.job)
    project.deploy("-detach")
    assert project.counts() == {"worker": 1}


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


@long_test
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
    assert re.search("nginx.conf names .* -spread=false", project.deploy(code=1))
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
    assert project.inside("worker", "echo $KEY $MODE") == "rotated one\n"


@pytest.mark.parametrize(("commit", "flags"), [
    ("fa9d3bb", []), pytest.param("16e6ff0", [], marks=long_test), pytest.param("16e6ff0", ["-spread=false"], marks=long_test)])
def test_an_unchanged_project_of_an_earlier_release_stays_as_it_is(project, commit, flags):
    if not (old := earlier_release(commit)):
        pytest.skip(f"NL_OLD_BINARY does not name {commit}")
    admin = {"image": "local/volume:1", "ports": ["127.0.0.1:3001:8081"], "env_file": ".env"}
    project.write(MIGRATIONS | {".env": "KEY=one\nEMPTY=\n"}, db=DB, migrate=MIGRATE, web=WEB, admin=admin)
    project.host.run(old, "deploy", "-replace", *flags, cwd=project.directory)
    file = project.directory / f"{project.job}.nomad.hcl"
    before, generated = project.containers(), file.read_text()
    for text in (generated, generated.replace('job "', '# An edit.\njob "', 1)):
        file.write_text(text)
        # The migration's number of retries may change, which needs no new container.
        assert "no longer" not in project.deploy() and project.containers() == before
        assert "Nothing has changed" in project.deploy()


def test_a_release_keeps_what_the_cluster_has_changed_and_names_what_it_takes_away(project):
    worker = {"image": "local/app:1", "env_file": ".env"}
    api = {"image": "local/app:1", "environment": {"URL": "${URL}", "KEY": ""}}
    project.write({".env": "KEY=leaked\nMODE=one\nURL=\nZONE=a\n"}, worker=worker, api=api, site={"image": "local/volume:1"}, cache={"image": "local/volume:1"})
    project.deploy()
    project.cli("job", "scale", project.job, "api", "2")
    assert "deploy the project again" in project.cli("var", "set", "-detach", f"nomad/jobs/{project.job}", "KEY=rotated", "URL=filled").stderr
    site, cache = {"image": "local/volume:1", "volumes": ["rows:/www"]}, {"image": "local/volume:1", "scale": 2}
    project.write({".env": "URL=\nZONE=a\n", "dev/nginx.conf": "resolver 127.0.0.11;"}, worker=worker, api=api, site=site, cache=cache)
    said = project.deploy()
    assert "worker no longer gets MODE." in said and "site no longer mounts the volume" in said and "return to one replica" in said
    assert project.inside("worker", "echo $KEY,$MODE,$URL") == "rotated,,filled\n" and project.inside("api", "echo $KEY,$URL") == ",filled\n"
    assert project.counts() == {"worker": 1, "api": 2, "site": 1, "cache": 2}
    assert "Nothing has changed" in project.deploy()


@long_test
def test_pruning_the_classic_store_leaves_the_users_tag_and_the_rollback(project):
    def stored():
        return set(project.host.docker("images", "--all", "--quiet").split())

    images = []
    for release in "123":
        project.host.make_image("local/pruned:1", f"release {release}")
        images.append(project.host.docker("images", "--quiet", "local/pruned:1").strip())
        project.write(worker={"image": "local/pruned:1"})
        project.deploy()
        assert json.loads(project.host.docker("inspect", "--format", "{{json .RepoTags}}", images[-1])) == ["local/pruned:1"]
    assert set(images) <= stored()

    def has_pruned_the_oldest():
        project.host.docker("image", "prune", "--force")
        return images[0] not in stored()
    until("the oldest image to go", has_pruned_the_oldest)
    project.cli("job", "rollback", project.job)
    assert project.inside("worker", "cat /www/index.html") == "release 2"


@long_test
def test_a_rollback_and_a_start_need_no_image_for_a_migration(project):
    for mode in ("good", "bad"):
        project.host.make_image(f"local/migrate:{mode}", mode)
        project.write(migrate={"image": f"local/migrate:{mode}", "command": ["true"]}, web=WEB | {"environment": {"MODE": mode}})
        project.deploy()
    project.host.docker("rmi", "--force", project.host.docker("images", "--quiet", "local/migrate:good").strip())
    project.cli("job", "rollback", project.job)
    assert project.inside("web", "echo $MODE") == "good\n"
    project.cli("job", "stop", project.job)
    project.cli("job", "start", project.job)
    assert project.inside("web", "echo $MODE") == "good\n"


@long_test
def test_deploy_succeeds_after_var_set_has_repaired_the_release(project):
    project.write({".env": "A=1\n"}, web={"image": "local/app:1", "restart": "always", "env_file": ".env", "command": ["sh", "-c", '[ -n "$$KEY" ] && serve']})
    project.deploy(code=1)
    project.cli("var", "set", f"nomad/jobs/{project.job}", "KEY=set")
    until("the approval", lambda: project.site.server.api(f"/v1/job/{project.job}")["Stable"])
    assert "Nothing has changed" in project.deploy()


@long_test
def test_a_deleted_value_returns_with_a_rollback_or_with_var_set(project):
    project.write({".env": "KEY=first\nMODE=one\n"}, worker={"image": "local/app:1", "env_file": ".env"})
    project.deploy()
    write(project.directory, {".env": "MODE=one\n"})
    project.deploy()
    project.cli("job", "rollback", project.job)
    assert project.inside("worker", "echo $KEY") == "first\n"
    project.deploy()
    project.cli("var", "set", f"nomad/jobs/{project.job}", "KEY=again")
    assert project.inside("worker", "echo $KEY") == "again\n"


@long_test
@pytest.mark.parametrize("replicas", [2, 3])
def test_replicas_win_over_scaling_and_deleting_them_returns_to_one(project, replicas):
    def deploy(**more):
        project.write(worker={"image": "local/app:1", **more})
        return project.deploy("-replace"), project.counts()["worker"]

    deploy()
    project.cli("job", "scale", project.job, "worker", "3")
    assert deploy(deploy={"replicas": replicas})[1] == replicas
    if replicas < 3:
        project.cli("job", "scale", project.job, "worker", "3")
    said, count = deploy()
    assert count == 1 and "falls from 3 to 1" in said


@long_test
def test_the_way_to_keep_an_anonymous_volume_works(project):
    project.write(db={"image": "local/volume:1"})
    project.deploy()
    project.inside("db", "echo row > /www/table")
    project.write(db={"image": "local/volume:1", "volumes": ["rows:/www"]})
    name = re.search(r'"name: (\S+)"', project.deploy())[1]
    edit(project.directory / "compose.yaml", '"rows": {}', f'"rows": {{"name": "{name}"}}')
    project.deploy()
    assert project.inside("db", "cat /www/table") == "row\n"


@long_test
def test_only_a_file_that_is_built_in_needs_the_resolver(project):
    project.write({"proxy/Dockerfile": "FROM local/app:1\nCOPY page /www/\n", "proxy/page": "one"}, proxy={"build": "proxy"}, db=DB)
    project.deploy()
    write(project.directory, {"proxy/page": "two", "proxy/dev/nginx.conf": "resolver 127.0.0.11;"})
    project.deploy()
    edit(project.directory / "proxy/Dockerfile", "page", ".")
    assert "proxy/dev/nginx.conf names" in project.deploy(code=1)
    write(project.directory, {"proxy/.dockerignore": "dev\n"})
    project.deploy()


def test_the_runtime_reserves_only_a_free_gpu(project):
    def holders(**services):
        project.write(**services)
        said = project.deploy("-detach")
        groups = project.site.server.api(f"/v1/job/{project.job}")["TaskGroups"]
        return [one["Name"] for one in groups if one["Tasks"][0]["Resources"]["Devices"]], "without a GPU" in said

    plain = {"image": "local/app:1", "runtime": "nvidia"}
    assert holders(model=DB | plain) == (["model"], False)
    assert holders(api=plain, model=DB | plain) == (["model"], True)
    assert holders(model=DB | plain, trainer={"image": "local/app:1", "gpus": "all"}) == (["trainer"], True)


def test_var_set_and_deploy_name_the_built_items_that_cannot_follow_a_changed_name(project):
    values = {"PASSWORD": "${PASSWORD}", "DATABASE_URL": "db://shop:${PASSWORD}@db", "ALIAS": "${QUEUE_URL}${QUEUE_URL}", "OTHER_TOKEN": "leaked"}
    project.write({".env": "PASSWORD=leaked\nQUEUE_URL=mq://shop:${PASSWORD}@mq\n"}, app={"image": "local/app:1", "environment": values})
    assert "built from" not in project.deploy("-detach")
    changed = project.cli("var", "set", "-detach", f"nomad/jobs/{project.job}", "PASSWORD=rotated").stderr
    for said in (changed, project.deploy("-detach")):
        assert f"var set nomad/jobs/{project.job} ALIAS=VALUE" in said and "DATABASE_URL" not in said
        assert not re.search("OTHER_TOKEN|leaked|rotated", said)
    edit(project.directory / ".env", "leaked", "rotated")
    assert "built from" not in project.deploy("-detach")


@long_test
def test_a_count_that_finds_no_room_is_named_and_can_be_taken_back(project):
    worker = {"image": "local/app:1", "mem_reservation": "7000m"}
    project.write(worker=worker)
    project.deploy()
    project.cli("job", "scale", "-detach", project.job, "4")
    until("the second worker", lambda: len(project.host.docker("ps", "-qf", "name=^worker-").split()) == 2)
    project.write(worker=worker | {"image": "local/app:2"})
    advice = re.search(r"`nomad-lite (job scale \S+ worker 2)`", project.deploy(code=2))
    project.cli(*advice[1].split())
    assert project.inside("worker", "cat /www/index.html") == "app 2"
    assert "count of group worker changes from 2 to 1" in project.cli("job", "revert", project.job, "0").stderr


@pytest.mark.parametrize("is_explicit", [False, True])
def test_a_one_off_command_drops_only_the_runtimes_gpu_that_its_job_holds(project, is_explicit):
    """The engine has no such runtime, so a template keeps the tasks from starting."""
    server, name = project.site.server, f"gpu-{int(is_explicit)}"
    task = {"Name": "t", "Driver": "docker", "Config": {"image": "local/app:1", "runtime": "nvidia"}, "Resources": {"Devices": [{"Name": "nvidia/gpu"}]},
            "Templates": [{"EmbeddedTmpl": '{{ nomadVar "nomad/jobs" }}', "DestPath": "local/absent"}]}
    source = 'job "j" {\ngroup "g" {\ntask "t" {\nresources {\n' + 'device "nvidia/gpu" {}\n' * is_explicit + "}\n}\n}\n}\n"
    server.api("/v1/jobs", "PUT", {"Job": {"ID": name, "TaskGroups": [{"Name": "g", "Tasks": [task]}]}, "Submission": {"Source": source, "Format": "hcl2"}})
    until("the service to hold the GPU", lambda: server.api(f"/v1/job/{name}/allocations"))
    with subprocess.Popen([*server.before, BINARY, "job", "run-once", name, "true"], env=server.environment, stderr=subprocess.PIPE, text=True) as command:
        child = until("the command's job", lambda: server.api(f"/v1/jobs?prefix={name}/run-"))[0]["ID"]
        devices = server.api(f"/v1/job/{child}")["TaskGroups"][0]["Tasks"][0]["Resources"]["Devices"]
        command.terminate()
        said = command.stderr.read()
    for job in (child, name):
        server.api(f"/v1/job/{job}", "DELETE")
    assert (bool(devices), "without a GPU" in said) == (is_explicit, not is_explicit)


@long_test
def test_a_warning_that_undoes_a_success_comes_last(project):
    def last_line(*words):
        """Returns the last line of both streams together."""
        return project.host.run("sh", "-c", '"$@" 2>&1', "sh", BINARY, *words).stdout.splitlines()[-1]
    # `var set` cannot rebuild a value that has the old password twice.
    app = {"image": "local/app:1", "environment": {"PASSWORD": "${PASSWORD}", "URL": "db://app:${PASSWORD}@db/${PASSWORD}"}}
    for password in ("good", "wrong"):
        project.write({".env": f"PASSWORD={password}\n"}, app=app)
        project.deploy()
    assert "that were deployed after version 0 stay" in last_line("rollback", "-keep-values", project.job, "0")
    assert "still has its old value" in last_line("var", "set", f"nomad/jobs/{project.job}", "PASSWORD=third")
