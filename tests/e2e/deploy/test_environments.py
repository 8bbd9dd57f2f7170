"""A project has environments, an edited job file follows it, and each version has its own values."""

import json
import os
import pty
import random
import re
import shutil
import subprocess

import official_images
import pytest
from compose_site import Project, docker_site
from deploy_support import commit, edit, git, write
from harness import BINARY, until
from private_network import long_test

PASSWORD = '        basic_auth = ["ann:$2y$05$A.VU./IpSepNR3YUCnEl3ejeywugjZ0OARKgZfZbbUVF7JSuIjvZm"]\n'
WEB = {"image": "local/app:${TAG}", "ports": ["8080:8080"], "env_file": ".env"}
SEEDS = range(6) if os.environ.get("NL_LONG") else [1]


@pytest.fixture(scope="module")
def world():
    with docker_site("a", allows_volumes=True) as (site, (host,)):
        site.server.api("/v1/operator/publishing", "PUT", {"Domain": "apps.test"})
        for number in "123":
            host.make_image(f"local/app:{number}", f"app {number}")
        yield site, host


@pytest.fixture
def project(world, tmp_path):
    with Project(world, tmp_path) as project:
        yield project


def test_an_environment_has_nothing_of_production_s(project):
    db = {"image": "local/app:1", "ports": ["9099:9099"], "secrets": ["key"], "volumes": ["rows:/rows", "/srv/media:/media", "/srv/fonts:/fonts:ro"]}
    compose = {"services": {"web": WEB, "db": db}, "volumes": {"rows": {"name": "live"}}, "secrets": {"key": {"file": "key.txt"}}}
    project.write({"compose.yaml": json.dumps(compose), ".env": "TAG=1\nVALUE=live\n", "key.txt": "live"})
    project.file().write_text(project.host.deploy(project.directory, "-output", "-host", "www.test", "-port", "8080", "-health", "/index.html").stdout)
    staging = ("deploy", "-environment", "staging")
    assert ".env.staging" in project.run(*staging, code=1, TAG="1")
    project.write({".env.staging": "TAG=2\n"})
    text = project.host.run(BINARY, *staging, "-output", cwd=project.directory).stdout
    assert all(word in text for word in ("local/app:2", f"{project.job}--staging.apps.test", "/index.html", "/srv/fonts", f"{project.job}--staging_rows"))
    assert not any(word in text for word in ("www.test", "static", '"live"', "/srv/media:"))
    assert "key.txt.staging" in project.run(*staging, code=1)
    assert "the host name www.test" in project.run(*staging, "-host", "www.test", code=1)
    project.write({"compose.staging.yaml": json.dumps({"services": {"db": {"ports": ["9099:9099"]}}})})
    assert "the port 9099" in project.run(*staging, code=1)
    project.write({"compose.staging.yaml": json.dumps({"services": {"db": {"ports": ["9199:9099"]}}})})
    assert re.search(r"static += 9199", project.run("deploy", "-output", NOMAD_LITE_ENVIRONMENT="staging"))
    assert "9199" not in project.run("deploy", "-output") and not project.jobs()


def test_a_doubt_changes_nothing(project):
    project.write({".env": "TAG=1\nCOMPOSE_PROJECT_NAME=legacy\n", "Dockerfile": "FROM local/app:1", "web/index.html": ""}, web=WEB)
    project.run("deploy", "-detach", "-compose", "-name", project.job)
    project.run("deploy", "-detach")
    before = project.jobs()[project.job]["JobModifyIndex"]
    assert "deploy -environment staging" in project.run("deploy", code=1, COMPOSE_PROJECT_NAME="staging")
    assert "deploy -name web web" in project.run("deploy", "web", code=1)
    assert "belongs to the environment qa" in project.run("down", "-environment", "production", f"{project.job}--qa", code=1)
    assert f"{project.job}--qa" in project.run("down", project.job, code=1, NOMAD_LITE_ENVIRONMENT="qa")
    edit(project.directory / ".env", "legacy", "copy")
    assert "deploy -environment copy" in project.run("deploy", code=1)
    text = project.file().read_text()
    project.write({"other.env": "TAG=2\n", ".env.preview": ""})
    project.run("deploy", "-detach", "-preview=try", "-env-file", "other.env")
    assert project.file().read_text() == text
    edit(project.directory / ".env", "copy", "legacy")
    project.run("job", "stop", "-detach", "-purge", f"{project.job}-try")
    assert f"down -volumes -yes {project.job}" in project.run("down", "-volumes", "-yes", code=1)
    project.file().unlink()
    assert "-compose=false" in project.run("deploy", "-name", project.job, "-release", "true", code=1)
    assert project.jobs()[project.job]["JobModifyIndex"] == before


def test_a_preview_gets_production_s_env_files_only_by_name(project):
    def value_of_preview(name, *flags):
        project.run("deploy", "-detach", f"-preview={name}", *flags)
        return project.api(f"/v1/var/nomad/jobs/{project.job}-{name}")["Items"]["VALUE"]
    project.write({".env": "VALUE=live\n"}, web=WEB | {"image": "local/app:1"})
    assert ".env.preview" in project.run("deploy", "-preview=own", code=1) and not project.jobs()
    assert value_of_preview("shared", "-env-file", ".env") == "live"
    project.write({".env.preview": "VALUE=test\n", "live.env": "VALUE=live\n"})
    assert value_of_preview("own") == "test"
    project.write(web={"image": "local/app:1", "ports": ["8080"], "environment": {"VALUE": "${VALUE}"}})
    project.run("deploy", "-detach", "-env-file", "live.env")
    assert value_of_preview("later") == "test"


def test_an_override_file_with_its_own_name_leaves_production_alone(project):
    project.write({".env": "TAG=1\n", "second.yaml": f"name: {project.job}-staging\nservices: {{web: {{image: 'local/app:2'}}}}\n"}, web=WEB)
    project.run("deploy", "-detach")
    text, index = project.file().read_text(), project.jobs()[project.job]["JobModifyIndex"]
    assert "-environment staging" in project.run("deploy", "-f", "compose.yaml", "-f", "second.yaml", code=1)
    assert (project.file().read_text(), project.jobs()[project.job]["JobModifyIndex"]) == (text, index)


def test_a_copy_and_a_resumed_site_have_the_protection(project):
    def filters(job):
        return re.findall(r"10\.9\.0\.0/16", json.dumps(project.api(f"/v1/job/{job}")))
    services = {"web": {"image": "local/app:1", "ports": ["8080"]}, "db": {"image": "local/app:1"}}
    project.write(**services)
    project.file().write_text(project.host.deploy(project.directory, "-output").stdout.replace("publish {", 'publish {\nallow_ips = ["10.9.0.0/16"]'))
    project.run("deploy", "-detach")
    project.run("deploy", "-detach", "-environment", "staging")
    assert filters(f"{project.job}--staging")
    project.file().unlink()
    project.write(db=services["db"])
    project.run("deploy", "-detach", "-replace")
    assert not filters(project.job)
    project.write(**services)
    project.run("deploy", "-detach")
    assert filters(project.job)


def test_down_fails_only_for_an_environment_that_never_existed(project):
    project.write({".env": "TAG=1\n", ".env.staging": "TAG=1\n"}, web=WEB)
    project.run("deploy", "-detach")
    project.run("deploy", "-detach", "-environment", "staging")
    assert "never been" in project.run("down", "-environment", "stagng", code=1)
    project.run("job", "stop", "-detach", "-purge", f"{project.job}--staging")
    project.file("--staging").unlink()
    assert "nothing to stop" in project.run("down", "-environment", "staging")


def test_cp_reaches_every_replica(project):
    project.write({"note": "copied"}, worker={"image": "local/app:1", "deploy": {"replicas": 2}})
    project.run("deploy")
    project.run("cp", "note", "worker:/note")
    containers = [one for alloc in project.api(f"/v1/job/{project.job}/allocations") for one in project.host.job_containers([alloc]).values()]
    assert [project.host.docker("exec", one, "cat", "/note") for one in containers] == ["copied"] * 2


def test_down_finds_a_project_in_another_namespace(project):
    project.write({".env": "TAG=1\n"}, web=WEB)
    project.run("namespace", "apply", "team")
    project.run("deploy", "-detach", "-namespace", "team")
    assert "down -namespace team" in project.run("down", code=1)
    assert "is stopped" in project.run("down", "-namespace", "team")


@pytest.mark.parametrize("origin", ["new", "earlier"])
def test_a_password_survives_the_changes_of_the_project(project, origin, tmp_path):
    project.write({".env": "TAG=1\n"}, web=WEB)
    text = project.host.deploy(project.directory, "-output").stdout
    # Earlier releases recorded no hashes for merging.
    text = re.sub(r'"merge":"\w+",', "", text) if origin == "earlier" else text
    project.file().write_text(text.replace(" publish {\n", " publish {\n" + PASSWORD))
    worker = {"image": "local/app:1", "volumes": ["rows:/rows"]}
    changes = [
        ({".env": "TAG=2\n"}, {"web": WEB}, "local/app:2"),
        ({".env": "TAG=2\nADDED=1\n"}, {"web": WEB}, ".ADDED"),
        ({}, {"web": WEB, "worker": worker}, "_rows"),
        ({}, {"web": WEB | {"volumes": ["files:/files"]}, "worker": worker}, "_files"),
        ({}, {"web": WEB | {"command": ["serve", "last"]}}, '"last"'),
    ]
    for files, services, expected in changes:
        project.write(files, {"rows": {}, "files": {}}, **services)
        # Each change is deployed from a fresh checkout.
        project.directory = shutil.copytree(project.directory, tmp_path / expected.strip('."_').replace("/", ""), ignore=shutil.ignore_patterns("*.orig"))
        mine = project.file().read_text()
        assert "Merged" in project.run("deploy", "-detach")
        job = json.dumps(project.api(f"/v1/job/{project.job}"))
        assert expected in job and "ann:$2y" in job and project.file().with_suffix(".hcl.orig").read_text() == mine
    assert "worker" not in job
    edit(project.file(), "local/app:2", "local/app:1")
    mine = project.file().read_text()
    project.write({".env": "TAG=3\nADDED=1\n"})
    said = project.run("deploy", "-detach", code=1)
    assert re.findall(r'(yours|project): +image += "local/(.*)"', said) == [("yours", "app:1"), ("project", "app:3")] and project.file().read_text() == mine
    project.run("deploy", "-detach", "-keep-edits")
    assert "Merged" not in project.run("deploy", "-detach") and "local/app:1" in project.file().read_text()

    project.file().unlink()
    assert "keeps the password" in project.run("deploy", "-detach", "-name", project.job, "-replace") and PASSWORD in project.file().read_text()
    edit(project.file(), PASSWORD, "")
    assert "no longer asks for a password" in project.run("deploy", "-detach")


def test_a_rollback_returns_to_the_values_of_its_version(project):
    project.write({".env": "TAG=1\nVALUE=one\nKEY=old\n"}, web=WEB | {"command": ["sh", "-c", '[ "$$VALUE" != broken ] && exec serve']})
    project.generate_quick_file()
    edit(project.file(), "attempts = 10", "attempts = 0")
    edit(project.file(), '"until_success"', '"fail"')

    def stored():
        return project.api(f"/v1/var/nomad/jobs/{project.job}")["Items"]
    project.run("deploy")
    first = project.host.job_containers(project.api(f"/v1/job/{project.job}/allocations"))
    project.write({".env": "TAG=1\nVALUE=broken\nKEY=old\n"})
    project.run("deploy", code=1)
    project.settled(project.job)
    assert stored()["VALUE"] == "one" and project.host.job_containers(project.api(f"/v1/job/{project.job}/allocations")) == first
    project.write({".env": "TAG=2\nVALUE=second-secret\nKEY=new\n"})
    project.run("deploy")
    project.run("var", "set", "-detach", f"nomad/jobs/{project.job}", "KEY=rotated")
    said = project.run("rollback")
    assert "The values of TAG, VALUE return" in said and "second-secret" not in said
    until("the first values", lambda: project.serving(project.job) == {"app 1 one"})
    assert (stored()["VALUE"], stored()["KEY"]) == ("one", "rotated")
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"n\n")
    machine = project.host.machine
    declined = subprocess.run([*machine.before, BINARY, "rollback"], cwd=project.directory, env=machine.environment, stdin=terminal, stdout=terminal, check=False)
    assert declined.returncode == 1 and b"Reinstall version" in os.read(keyboard, 4096)
    assert "pass -yes" in project.run("rollback", code=1)
    said = project.run("rollback", "-keep-values", "-detach", "-yes")
    assert "would reinstall" in said and "VALUE that were deployed" in said and stored()["VALUE"] == "one"
    assert "Deployed By" in project.run("job", "history", project.job)
    assert len(project.value_sets()) == 3
    project.run("job", "stop", "-detach", "-purge", project.job)
    assert not project.value_sets()


def test_a_rollback_keeps_a_rotated_password(project):
    def deploy(value, password):
        project.write({".env": f"TAG=1\nVALUE={value}\nPASSWORD={password}\n"})
        project.run("deploy")

    def stored():
        items = project.api(f"/v1/var/nomad/jobs/{project.job}")["Items"]
        return items["VALUE"], items["PASSWORD"]
    project.write({".env": "TAG=1\n"}, web=WEB)
    deploy("good", "leaked")
    deploy("bad", "leaked")
    deploy("bad", "rotated")
    assert "-restore-secrets" in project.run("rollback", code=1)
    said = project.run("rollback", project.job, "0")
    assert "The values of VALUE return" in said and "PASSWORD that were deployed after version 0 stay" in said and "rotated" not in said
    until("the first value", lambda: project.serving(project.job) == {"app 1 good"})
    assert stored() == ("good", "rotated")
    deploy("better", "rotated")
    assert stored() == ("better", "rotated")
    project.run("rollback", "-restore-secrets", project.job, "0")
    assert stored() == ("good", "leaked")


def test_a_rollback_keeps_a_declared_secret_whatever_its_name(project):
    for tag, cookie in (("1", "leaked"), ("2", "fresh")):
        compose = {"services": {"web": {"image": f"local/app:{tag}", "secrets": ["cookie"]}}, "secrets": {"cookie": {"file": "./cookie.txt"}}}
        write(project.directory, {"compose.yaml": json.dumps(compose), "cookie.txt": cookie})
        project.run("deploy", "-port", "0")
    project.run("rollback")
    assert project.api(f"/v1/var/nomad/jobs/{project.job}")["Items"]["cookie"] == "fresh"


def test_a_migration_does_not_make_a_rollback_look_effective(project):
    migrate = {"image": "local/app:1", "command": ["true"], "env_file": ".env"}
    for password in ("good", "typo"):
        project.write({".env": f"TAG=1\nPASSWORD={password}\n"}, migrate=migrate,
                      web=WEB | {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}})
        project.run("deploy")
    assert "-restore-secrets" in project.run("rollback", code=1)


def test_a_value_that_var_set_has_replaced_never_returns(project):
    variable = f"nomad/jobs/{project.job}"

    def deploy(value, *flags):
        project.write({".env": f"TAG=1\nVALUE={value}\n"})
        project.run("deploy", *flags)

    def value_after_return_to(version):
        project.api(f"/v1/job/{project.job}/revert", "PUT", {"JobID": project.job, "JobVersion": version, "RestoreValues": True})
        return project.api(f"/v1/var/{variable}")["Items"]["VALUE"]
    project.write({".env": "TAG=1\n"}, web=WEB)
    deploy("revoked", "-detach")
    deploy("b", "-detach")
    assert "all versions" in project.run("var", "set", "-detach", variable, "VALUE=b")
    assert value_after_return_to(0) == "b"
    deploy("c", "-detach")
    assert project.api(f"/v1/var/{variable}")["Items"]["VALUE"] == "c"
    assert value_after_return_to(0) == "b"


def test_a_renamed_service_does_not_share_its_volume_with_its_edited_predecessor(project):
    database = {"image": "local/app:1", "volumes": ["rows:/rows"]}
    project.write({".env": "TAG=1\n"}, {"rows": {}}, web=WEB, db=database)
    text = project.host.deploy(project.directory, "-output").stdout
    edited = text.replace('task "db" {\n', 'task "db" {\n      leader = false\n')
    project.file().write_text(edited)
    project.write({}, {"rows": {}}, web=WEB, pg=database)
    assert "both db and pg would write" in project.run("deploy", "-detach", "-keep-edits", code=1)
    assert project.file().read_text() == edited and not project.jobs()
    project.file().write_text(re.sub(r'(?ms)^  group "db" \{$.*?^  \}\n|^    task "db" \{$.*?^    \}\n', "", edited))
    project.run("deploy", "-detach")
    assert {task["Name"] for group in project.api(f"/v1/job/{project.job}")["TaskGroups"] for task in group["Tasks"]} == {"web", "pg"}


@pytest.mark.parametrize("is_edited", [False, True])
def test_a_preview_keeps_its_env_file(project, is_edited):
    project.write({".env": "VALUE=live\n", "test.env": "VALUE=test\n"}, web={"image": "local/app:1", "ports": ["8080"], "environment": {"VALUE": "${VALUE}"}})
    if is_edited:
        project.generate_quick_file()

    def value_of_preview(*flags):
        project.run("deploy", "-detach", "-preview=try", *flags)
        return project.api(f"/v1/var/nomad/jobs/{project.job}-try")["Items"]["VALUE"]
    assert [value_of_preview("-env-file", "test.env"), value_of_preview(), value_of_preview()] == ["test"] * 3
    project.run("job", "stop", "-detach", "-purge", f"{project.job}-try")
    assert value_of_preview() == "test", "an expired preview is garbage-collected after some hours"
    assert value_of_preview("-env-file", ".env") == "live"


@pytest.mark.parametrize("job_file", ["none", "generated", "edited"])
def test_a_preview_keeps_the_flags_that_a_job_file_would(project, job_file):
    project.write({"Dockerfile": "FROM local/app:1\nEXPOSE 8080\n"})
    if job_file == "generated":
        project.file().write_text(project.host.deploy(project.directory, "-output").stdout)
    if job_file == "edited":
        project.generate_quick_file()

    def settings_after(*flags):
        project.run("deploy", "-detach", "-preview=try", *flags)
        (group,) = project.api(f"/v1/job/{project.job}-try")["TaskGroups"]
        return sorted(one["Destination"] for one in group["Tasks"][0]["VolumeMounts"] or []), "/index.html" in json.dumps(group["Services"])
    assert settings_after("-volume", "/data", "-health", "/index.html") == (["/data"], True)
    assert settings_after() == (["/data"], True)
    assert settings_after("-volume", "/more") == (["/data", "/more"], True)
    assert "/data" not in project.host.deploy(project.directory, "-output").stdout, "production gets none of them"


@long_test
def test_a_dockerfile_with_postgresql_gets_a_staging_copy_with_a_password(project):
    staging = ("deploy", "-environment", "staging")
    dockerfile = "FROM local/app:1\nCOPY index.html /www/\nEXPOSE 8080\n"
    project.host.docker("load", "-i", official_images.postgres())
    project.write({"Dockerfile": dockerfile, "index.html": "first"})
    project.run("deploy", "-with", "postgres")

    def visit(*options, host=f"{project.job}--staging"):
        return project.host.run("curl", "-s", "-w", " %{http_code}", "-H", f"Host: {host}.apps.test", *options, "localhost").stdout

    # These are the guide's three steps.
    project.run(*staging)
    edit(project.file("--staging"), " publish {\n", " publish {\n" + PASSWORD)
    project.run(*staging)
    assert {project.job + "-postgres", project.job + "--staging-postgres"} <= set(project.jobs())
    assert f"{project.job}--staging/run-" in project.run("job", "run-once", project.job, "true", NOMAD_LITE_ENVIRONMENT="staging")
    changes = [({}, ()), ({".env.staging": "ADDED=1\n"}, ()), ({"Dockerfile": dockerfile + "VOLUME /uploads\n"}, ()),
               ({}, ("-health", "/index.html")), ({}, ("-release", "true"))]
    for number, (files, flags) in enumerate(changes):
        project.write(files | {"index.html": f"change {number}"})
        project.run(*staging, *flags)
        until("the change", lambda page=f"change {number} 200": visit("-u", "ann:sesame") == page)
        assert visit().endswith(" 401")
    assert visit(host=project.job) == "first 200"


def test_a_preview_is_stopped_without_repeating_its_name(world, project, tmp_path):
    project.write({".env": "TAG=1\n"}, web=WEB)
    name, stop = project.job + "site", ("deploy", "-preview=try", "-ttl", "0")
    for one in (name, name + "2"):
        project.run("deploy", "-detach", "-preview=try", "-name", one, "-env-file", ".env")
    stranger = Project(world, tmp_path)
    stranger.write({".env": "TAG=1\n"}, web=WEB)
    assert "There is no preview" in stranger.run(*stop)
    assert f"-name {name}2" in project.run(*stop, code=1)
    assert f"Stopped the preview {name}2-try" in project.run(*stop, "-name", name + "2")
    assert f"Stopped the preview {name}-try" in project.run(*stop)


def test_production_gets_the_images_of_staging(project):
    dockerfile = "FROM local/app:1\nARG MODE\nCOPY index.html /www/\n"
    web = {"build": {"context": ".", "args": {"MODE": "${MODE}"}}, "ports": ["8080"]}
    files = {"Dockerfile": dockerfile, "index.html": "tested", ".env": "MODE=live\nTAG=1\n", ".env.staging": "MODE=test\nTAG=2\n"}
    project.write(files, web=web, db={"image": "local/app:${TAG}"})
    project.file().write_text(project.host.deploy(project.directory, "-output", "-compose").stdout)
    project.generate_quick_file("staging")
    assert "does not run" in project.run("deploy", "-from", "staging", code=1)
    project.run("deploy", "-environment", "staging")
    project.write({"index.html": "untested"})
    said = project.run("deploy", "-from", "staging", "-detach")
    assert "build arguments MODE" in said and "Building" not in said

    def images(job):
        return {task["Name"]: (task["Config"]["image"], task["Config"].get("labels")) for group in project.api(f"/v1/job/{job}")["TaskGroups"] for task in group["Tasks"]}
    assert images(project.job) == images(project.job + "--staging")
    assert "Other environments: staging" in project.run("ps")
    assert project.run("exec", "-environment", "staging", "-t", "web", "sh", "-c", "sleep 1; cat /www/index.html; test -t 1") == "tested"


@pytest.mark.parametrize("seed", SEEDS)
def test_no_command_changes_another_job_and_each_version_has_its_values(project, seed):
    """The preview is named after the branch `staging`, like the environment."""
    rng = random.Random(seed)
    copies = {
        project.job: (".env", [], []),
        project.job + "--staging": (".env.staging", ["-environment", "staging"], ["-environment", "staging"]),
        project.job + "-staging": ("preview.env", ["-preview", "-env-file", "preview.env"], [project.job + "-staging"]),
    }
    web = {"image": "local/app:${TAG}", "ports": ["8080"], "environment": {"VALUE": "${VALUE}"}}
    project.write({file: "TAG=1\nVALUE=first\n" for file, _, _ in copies.values()}, web=web)
    project.generate_quick_file()
    project.generate_quick_file("staging")
    git(project.directory, "init", "-q", "-b", "staging")
    commit(project.directory)
    # What each version of each job should serve, by its number.
    released = {job: {} for job in copies}

    def version(job):
        return project.api(f"/v1/job/{job}")["Version"]

    def state(job):
        return project.jobs()[job]["JobModifyIndex"], project.api(f"/v1/var/nomad/jobs/{job}")["Items"]

    def release(job, step, is_interrupted=False):
        file, flags, _ = copies[job]
        tag, before = rng.choice("123"), project.jobs().get(job, {}).get("JobModifyIndex")
        project.write({file: f"TAG={tag}\nVALUE={job}-{step}\n"})
        if is_interrupted:
            machine = project.host.machine
            words = [*machine.before, BINARY, "deploy", *flags]
            with subprocess.Popen(words, cwd=project.directory, env=machine.environment, stderr=subprocess.PIPE, text=True) as command:
                # This line comes after the values are imported, and around the registration.
                assert any(line.startswith("Stored") for line in command.stderr)
                if rng.random() < 0.5:
                    until("the registration", lambda: project.jobs()[job]["JobModifyIndex"] != before)
                command.kill()
        else:
            project.run("deploy", *flags)
        # An interrupted deployment may not have registered a version.
        if not project.api(f"/v1/job/{job}")["Stop"]:
            released[job].setdefault(version(job), f"app {tag} {job}-{step}")
            project.settled(job)

    plan = [(job, "deploy") for job in copies]
    actions = ["deploy", "interrupt", "interrupt", "edit", "rollback", "rollback", "down", "guess"] * (3 if len(SEEDS) > 1 else 1)
    plan += [(rng.choice(list(copies)), action) for action in rng.sample(actions, len(actions))]
    for step, (job, action) in enumerate(plan):
        others = {name: state(name) for name in project.jobs() if name != job or action == "guess"}
        production_file, names = project.file().read_text(), copies[job][2] or [job]
        print(step, job, action)
        if action == "guess":
            project.run("down", "-volumes", "-yes", code=1)
        elif action == "down":
            project.run("down", *names)
        elif action == "rollback":
            release(job, f"{step}a")
            earlier = released[job][version(job)]
            release(job, f"{step}b")
            project.run("rollback", *names)
            released[job][version(job)] = earlier
        else:
            if action == "edit":
                edit(project.file("--staging" if "--" in job else ""), "    restart {\n", f"    # Step {step}.\n    restart {{\n")
                production_file = project.file().read_text()
            release(job, step, action == "interrupt")
        assert job == project.job or project.file().read_text() == production_file
        for name, one in project.jobs().items():
            assert name not in others or others[name] == state(name)
            expected = set() if one["Stop"] else {released[name][version(name)]}
            until(f"{name} to serve {expected}", lambda name=name, expected=expected: project.serving(name) == expected, 60)
