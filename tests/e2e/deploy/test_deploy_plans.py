"""`deploy` takes the steps of its plan on a real engine. src/release/deployment_test.cc covers the planner's rules."""

import json

import pytest
from compose_site import Project, docker_site, requests_to
from harness import until

SERVE_AND_FLUSH = "trap 'sleep 33; echo flushed > /rows/last; exit' TERM; sleep 1000 & wait"


@pytest.fixture(scope="module")
def world():
    with docker_site("a") as (site, (host,)):
        site.server.api("/v1/operator/publishing", "PUT", {"Domain": "apps.test"})
        for number in "123":
            host.make_image(f"local/app:{number}", f"app {number}")
            host.make_image(f"local/keeper:{number}", f"keeper {number}", "VOLUME /srv/notes /www /tmp")
        yield site, host


@pytest.fixture
def project(world, tmp_path):
    with Project(world, tmp_path) as project:
        yield project


def test_a_dry_run_prints_the_plan_and_changes_nothing(project):
    def state():
        files = {path.name: path.read_text() for path in project.directory.iterdir()}
        return files, project.jobs(), project.api("/v1/vars"), set(project.host.docker("images", "-q").split())
    web = {"image": "local/app:1", "ports": ["8080"], "volumes": ["files:/files"], "environment": {"VALUE": "${VALUE}"}}
    project.write({".env": "VALUE=one\n", "Dockerfile": "FROM local/app:1\n"}, {"files": {}, "other": {}}, web=web, worker={"build": "."})
    before = state()
    assert project.run("deploy", "-compose", "-dry-run", only_output=True).splitlines() == [
        "Build and upload the image of worker.", f"Store VALUE in the variable nomad/jobs/{project.job}.", "Start web.", "Start worker.", f"Job {project.job} starts."]
    assert state() == before
    project.run("deploy", "-compose")
    assert project.run("deploy", "-dry-run", "-no-build", only_output=True) == f"Job {project.job} stays as it is.\n"
    project.write({}, {"other": {}}, web=web | {"volumes": ["other:/files"]})
    before = state()
    assert project.run("deploy", "-dry-run", only_output=True).splitlines() == [
        "Restart web. It is down meanwhile.", "Stop worker.", f"Leave the volume {project.job}_files behind, with its files.",
        f"A new version of job {project.job} takes its site down."]
    assert state() == before


@pytest.mark.parametrize("kind", ["compose", "image"])
def test_a_web_service_with_uploads_is_updated_under_requests(project, kind):
    def deploy(number, *flags, code=0):
        if kind == "image":
            project.directory.mkdir(exist_ok=True)
            return project.run("deploy", "-image", f"local/app:{number}", "-volume", "/uploads", *flags, code=code)
        order = {"deploy": {"update_config": {"order": "start-first"}}} if number > 1 else {}
        project.write({}, {"uploads": {}}, web={"image": f"local/app:{number}", "ports": ["8080"], "volumes": ["uploads:/uploads"]} | order)
        return project.run("deploy", code=code)
    assert "-start-first" in deploy(1)
    project.inside("echo photo > /uploads/one")
    with requests_to(project.host, f"{project.job}.apps.test") as answers:
        deploy(2, "-start-first")
        deploy(3)
    assert {"app 1", "app 2"} <= set(answers) <= {"app 1", "app 2", "app 3"}
    assert project.inside("cat /uploads/one /www/index.html; echo 17 > /uploads/PG_VERSION") == "photo\napp 3"
    assert "is a database's" in deploy(2, code=1)


def test_a_written_volume_of_the_image_is_kept_or_the_user_chooses(project):
    def deploy(number, *flags, code=0):
        project.write({"Dockerfile": f"FROM local/keeper:{number}\n"})
        return project.run("deploy", "-port", "0", *flags, code=code)
    deploy(1)
    project.inside("echo row | tee /srv/notes/rows /tmp/scratch /www/cache")
    said = deploy(2, code=1)
    assert "-volume /www" in said and "-discard /www" in said
    deploy(2, "-discard", "/www")
    assert project.inside("cat /srv/notes/rows /www/index.html; echo again > /www/cache") == "row\nkeeper 2"
    project.run("down")
    project.host.docker("volume", "prune", "-f")
    deploy(3)
    assert project.inside("cat /srv/notes/rows /www/index.html") == "row\nkeeper 3"


@pytest.mark.parametrize("choice", ["-discard", "-volume"])
def test_no_volume_hides_copied_files_unasked(project, choice):
    project.host.make_image("local/themed:1", "themed", "VOLUME /var/lib/content", "WORKDIR /var/lib")
    project.write({"Dockerfile": "FROM local/themed:1\nCOPY theme content/\n", "theme": "one"})
    assert f"{choice} /var/lib/content" in project.run("deploy", "-port", "0", code=1)
    project.run("deploy", "-port", "0", choice, "/var/lib/content")
    project.write({"theme": "two"})
    project.run("deploy")
    assert project.inside("cat /var/lib/content/theme") == {"-discard": "two", "-volume": "one"}[choice]


def test_a_new_volume_takes_over_the_files_at_its_path(project):
    project.write({"Dockerfile": "FROM local/keeper:1\n"})
    project.run("deploy", "-port", "0")
    project.inside("echo edited > /www/page")
    project.run("deploy", "-volume", "/www")
    assert project.inside("cat /www/page") == "edited\n"


def test_a_promotion_and_a_count_of_zero_last(project):
    def image(task):
        return next(one["Config"]["image"] for group in project.api(f"/v1/job/{project.job}")["TaskGroups"] for one in group["Tasks"] if one["Name"] == task)
    web = {"image": "local/app:${TAG}", "ports": ["8080"], "environment": {"VALUE": "${VALUE}"}}
    staging = json.dumps({"services": {"mail": {"image": "local/app:3"}}})
    project.write({".env": "TAG=1\nVALUE=live\n", ".env.staging": "TAG=2\nVALUE=test\n", "compose.staging.yaml": staging}, web=web, mail={"image": "local/app:1"})
    # As with direnv, the shell has production's values.
    project.run("deploy", "-environment", "staging", TAG="1", VALUE="live")
    assert "app 2 test" in project.serving(f"{project.job}--staging")
    assert "an image of its own for mail" in project.run("deploy", "-from", "staging")
    project.run("job", "scale", project.job, "web", "0")
    project.write({".env": "TAG=1\nVALUE=changed\n"})
    assert "keeps its count of 0" in project.run("deploy")
    assert (image("web"), image("mail")) == ("local/app:2", "local/app:1")
    until("the web service to be gone", lambda: not any(project.serving(project.job)))
    project.write({".env": "TAG=3\nVALUE=changed\n"})
    project.run("deploy", "-detach")
    assert image("web") == "local/app:3"


def test_a_failed_migration_runs_once_and_a_value_in_a_command_follows_var_set(project):
    migrate = {"image": "local/app:1", "volumes": ["rows:/rows"], "command": ["sh", "-c", 'echo "${HOOK}" "$$URL" >> /rows/runs; [ -z "$$FAIL" ]'],
               "environment": {"URL": "db://app:${PASSWORD}@db", "PASSWORD": "${PASSWORD}"}}
    web = {"image": "local/app:1", "volumes": ["rows:/rows"], "depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    project.write({".env": "HOOK=https://hooks.test/T0\nPASSWORD=first\n"}, {"rows": {}}, web=web, migrate=migrate)
    project.run("deploy")
    assert "hooks.test" not in project.file().read_text()
    project.run("var", "set", "-detach", f"nomad/jobs/{project.job}", "PASSWORD=second")
    project.write({}, {"rows": {}}, web=web, migrate=migrate | {"environment": migrate["environment"] | {"FAIL": "1"}})
    project.run("deploy", code=1)
    assert project.inside("cat /rows/runs").splitlines() == ["https://hooks.test/T0 db://app:first@db", "https://hooks.test/T0 db://app:second@db"]


def test_a_long_grace_period_takes_effect(project):
    project.write({}, {"rows": {}}, web={"image": "local/app:1", "volumes": ["rows:/rows"], "command": ["sh", "-c", SERVE_AND_FLUSH], "stop_grace_period": "2m"})
    project.run("deploy")
    project.run("down")
    (volume,) = (one for one in project.api("/v1/volumes?type=host") if one["Name"] == f"{project.job}_rows")
    assert project.host.run("cat", project.api(f"/v1/volume/host/{volume['ID']}")["HostPath"] + "/last").stdout == "flushed\n"


def test_sqlite_in_a_generated_image_is_refused_before_anything_is_written(project):
    project.write({"app.py": "import flask, sqlite3\napp = flask.Flask(__name__)\nsqlite3.connect('app.db')\n", "requirements.txt": "flask\n"})
    assert "-discard /app" in project.run("deploy", code=1) and not project.file().exists()
    project.run("deploy", "-dry-run", "-discard", "/app")
