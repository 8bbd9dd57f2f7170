"""Moves running Compose projects to a cluster, and deploys them again."""

import concurrent.futures
import json
import re
import shutil
import threading

import official_images
import pytest
from compose_site import application_layer, compose_program, docker_site
from deploy_support import commit, edit, git, write
from driver_support import Image, ImageRegistry
from harness import earlier_release, until
from private_network import Place, long_test

OLD = earlier_release("6f2c3d3")


@pytest.fixture(scope="module")
def world():
    compose_program()
    with docker_site("a", allows_volumes=True) as (site, (host,)):
        for number in "12":
            host.make_image(f"local/app:{number}", f"app {number}")
        host.make_image("local/db:1", "db", "VOLUME /cache")
        yield site, host
        for job in site.server.api("/v1/jobs"):
            site.server.api(f"/v1/job/{job['ID']}", "DELETE")


def project(directory, **services):
    return write(directory, {"compose.yaml": json.dumps({"services": services, "volumes": {"rows": {}}})})


def containers(site, host, job):
    return host.job_containers(site.server.api(f"/v1/job/{job}/allocations"))


def advice_of(done):
    """Returns the commands that a message has on lines of their own."""
    return re.findall(r"^    (\S.*)$", done.stderr, re.M)


def test_no_task_writes_next_to_a_container_of_compose(world, tmp_path):
    site, host = world
    db = {"image": "local/db:1", "restart": "always", "volumes": ["rows:/rows"], "ports": ["5432:5432"], "command": "httpd -f -p 5432 -h /rows", "init": True}
    notes = project(tmp_path / "notes", db=db)
    host.compose(notes, "up", "-d")
    host.inside("notes-db-1", "echo named > /rows/index.html; echo anonymous > /cache/row")
    refused = host.deploy(notes, code=1)
    assert advice_of(refused) == ["docker update --restart=no notes-db-1 && docker stop notes-db-1"] and not site.server.api("/v1/job/notes")
    host.docker("stop", "notes-db-1")
    assert "notes-db-1" in host.deploy(notes, code=1).stderr, "it would start with the next boot"
    host.run("sh", "-c", advice_of(refused)[0])
    host.deploy(notes)
    assert host.inside(containers(site, host, "notes")["db"], "cat /rows/index.html /cache/row") == "named\nanonymous\n"
    assert host.machine.sh("curl -sm 5 --noproxy '*' http://127.0.0.1:5432/") == "named\n"

    # The way back, after which the node starts no second writer.
    host.inside(containers(site, host, "notes")["db"], "echo later >> /cache/row")
    site.server.cli("job", "stop", "notes")
    until("the task to stop", lambda: not host.docker("ps", "-q", "-f", "volume=notes_rows"))
    host.compose(notes, "up", "-d")
    assert host.inside("notes-db-1", "cat /cache/row") == "anonymous\nlater\n"
    site.server.cli("job", "start", "-detach", "notes")
    until("the node to refuse", lambda: "notes-db-1, which is not part of the cluster" in json.dumps(site.server.api("/v1/job/notes/allocations")))
    assert not containers(site, host, "notes")


def test_local_changes_apply_and_overrides_survive(world, tmp_path):
    site, host = world
    command = ["sh", "-c", '[ "$$MODE" != broken ] && exec serve']
    mail = project(tmp_path / "mail", worker={"image": "local/app:1", "env_file": ".env", "command": command}, seed={"image": "local/app:1", "command": "true"})

    def environment():
        worker = containers(site, host, "mail").get("worker")
        return host.run("docker", "exec", str(worker), "sh", "-c", "echo $MODE $API_KEY $OLD_TOKEN $ADDED", code=None).stdout.split()

    host.deploy(write(mail, {".env": "MODE=one\nAPI_KEY=test\nOLD_TOKEN=old\n"}))
    items = site.server.api("/v1/var/nomad/jobs/mail")["Items"]
    del items["OLD_TOKEN"]
    site.server.cli("var", "put", "-force", "-detach", "nomad/jobs/mail", *(f"{name}={value}" for name, value in (items | {"API_KEY": "live", "ADDED": "new"}).items()))
    until("the changed variable to apply", lambda: environment() == ["one", "live", "new"])
    edit(mail / ".env", "one", "two")
    host.deploy(mail)
    assert environment() == ["two", "live", "new"]
    (mail / ".env").unlink()
    done = host.deploy(mail)
    assert "This checkout lacks .env" in done.stderr and "Nothing has changed" in done.stderr
    for flags in (["-task", "seed"], ["-i", "-task", "worker"]):
        assert site.server.cli("job", "run-once", *flags, "mail", "wget", "-q", "-O", "-", "http://worker:8080/").stdout == "app 1"


def test_services_keep_the_names_that_compose_gives_them(world, tmp_path):
    site, host = world
    listens = ["sh", "-c", "exec httpd -f -p $$(awk '$$2 == \"broker\" { print $$1; exit }' /etc/hosts):9092 -h /www"]
    queue = {"image": "local/db:1", "hostname": "broker", "command": listens, "init": True}
    host.deploy(project(tmp_path / "bus", web={"image": "local/app:1"}, queue=queue))
    assert host.inside(containers(site, host, "bus")["web"], "wget -qO- queue:9092 broker:9092") == "dbdb"
    assert host.inside(containers(site, host, "bus")["web"], "wget -qO- $(hostname):8080") == "app 1"
    proxied = project(tmp_path / "proxied", web={"image": "local/app:1"}, db={"image": "local/db:1"})
    assert host.deploy(write(proxied, {"nginx.conf": "resolver 127.0.0.11;"}), "-output").stdout.count("  group ") == 1
    refused = host.deploy(project(tmp_path / "bus-queue", app={"image": "local/app:1", "ports": ["8080"]}), code=1)
    assert "job bus already has a service called bus-queue" in refused.stderr
    host.deploy(project(tmp_path / "dotted", web={"image": "local/app:1"}, **{"db.local": {"image": "local/db:1"}}))
    assert host.inside(containers(site, host, "dotted")["web"], "wget -qO- db.local:8080") == "db"


def test_a_fixed_port_answers_on_the_main_address_and_on_localhost(world, tmp_path):
    _, host = world
    done = host.deploy(project(tmp_path / "proxied", api={"image": "local/app:1", "ports": ["3001:8080", "127.0.0.1:3002:8081"]}))
    assert "main address" not in done.stderr
    for address in ("10.9.0.1", "127.0.0.1"):
        assert host.machine.sh(f"curl -sm 5 --noproxy '*' http://{address}:3001/") == "app 1"


@long_test
@pytest.mark.skipif(not shutil.which("docker-registry"), reason="docker-registry is not installed")
def test_a_tag_of_a_registry_is_pinned_to_its_digest(world, tmp_path, request):
    site, host = world
    first, second = (Image(application_layer(edition), Cmd=["/bin/serve"], Env=["PATH=/bin"]) for edition in ("first", "second"))
    with host.machine.entered():
        registry = ImageRegistry(str(tmp_path))
        request.addfinalizer(registry.stop)
        name = registry.push(first, "team/app", "stable")

    def deploy(code=0, **more):
        return host.deploy(project(tmp_path / "pinned", app={"image": name, **more}), code=code).stderr

    def running():
        image = site.server.api("/v1/job/pinned")["TaskGroups"][0]["Tasks"][0]["Config"]["image"]
        return image, host.run("docker", "exec", str(containers(site, host, "pinned").get("app")), "cat", "/www/index.html", code=None).stdout

    deploy()
    assert running() == (f"{name}@{first.manifest}", "first")
    with host.machine.entered():
        registry.push(second, "team/app", "stable")
    assert "Nothing has changed" in deploy(), "Compose does not look for a newer image either"
    host.docker("pull", name)
    deploy()
    assert running() == (f"{name}@{second.manifest}", "second")
    site.server.cli("job", "revert", "pinned", "0")
    until("the first image to return", lambda: running() == (f"{name}@{first.manifest}", "first"))
    deploy(pull_policy="always")
    assert running() == (f"{name}@{second.manifest}", "second")
    assert "Nothing has changed" in deploy(pull_policy="always")
    registry.stop()
    assert "cannot pull the image" in deploy(code=1, pull_policy="always")
    assert running() == (f"{name}@{second.manifest}", "second")
    site.server.cli("job", "restart", "-yes", "-on-error=fail", "pinned")
    until("the restart without the registry", lambda: running() == (f"{name}@{second.manifest}", "second"))


@long_test
def test_a_value_that_breaks_a_service_is_taken_back(world, tmp_path):
    site, host = world
    command = ["sh", "-c", '[ "$$MODE" != broken ] && exec serve; sleep 3; exit 1']
    app = project(tmp_path / "fragile", web={"image": "local/app:1", "ports": ["8080"]}, worker={"image": "local/app:1", "env_file": ".env", "command": command})
    host.deploy(write(app, {".env": "MODE=fine\n"}))
    web = containers(site, host, "fragile")["web"]
    assert "The previous version keeps its value of MODE" in host.deploy(write(app, {".env": "MODE=broken\n"}), code=1).stderr
    until("the worker to recover", lambda: site.server.api("/v1/job/fragile/deployment")["Status"] == "successful", 120)
    assert host.inside(containers(site, host, "fragile")["worker"], "echo $MODE") == "fine\n" and containers(site, host, "fragile")["web"] == web


@long_test
@pytest.mark.skipif(not OLD, reason="NL_OLD_BINARY names no older program")
def test_a_project_of_the_last_release_keeps_its_layout_and_data(world, tmp_path):
    site, host = world
    web = {"image": "local/app:${TAG}", "ports": ["8080"], "volumes": ["./html:/html"]}
    # Neither name is a variable that the checkout lacks.
    web["environment"] = {"URL": "postgres://app:${TAG}@db/app", "PASSWORD": "${PASSWORD:-example}", "API_KEY": "${KEY}"}
    site.server.cli("var", "put", "nomad/jobs/kept", "API_KEY=live", "URL=postgres://app:1@db/app", "PASSWORD=example")
    kept = write(project(tmp_path / "kept", web=web, db={"image": "local/db:1"}), {".env": "TAG=1\nKEY=test\n", "html/page": "one"})
    host.run(OLD, "deploy", cwd=kept)
    host.inside(containers(site, host, "kept")["db"], "echo saved > /cache/row")
    clone = write(tmp_path / "clone", {name: (kept / name).read_text() for name in ("compose.yaml", "kept.nomad.hcl", "html/page")})
    assert "This checkout lacks .env" in host.deploy(clone).stderr
    assert "API_KEY keeps its stored value" in host.deploy(kept).stderr
    host.deploy(write(kept, {".env": "TAG=2\nKEY=test\n", "html/page": "two"}))
    running = containers(site, host, "kept")
    assert host.inside(running["web"], "echo $API_KEY $URL") == "live postgres://app:2@db/app\n"
    assert [group["Name"] for group in site.server.api("/v1/job/kept")["TaskGroups"]] == ["kept"]
    assert host.inside(running["db"], "cat /cache/row") == "saved\n" and host.inside(running["web"], "cat /www/index.html /html/page") == "app 2two"
    assert site.server.cli("job", "run-once", "-task", "web", "kept", "wget", "-qO-", "http://db:8080/").stdout == "db"


SHOP = """services:
  web:
    image: local/shop:${TAG}
    ports: ["8080:8080"]
    depends_on: [db]
    restart: always
    environment: &database {PGHOST: db, PGUSER: shop, PGPASSWORD: "${PASSWORD}"}
  worker:
    image: local/worker:1
    command: [sh, -c, "trap exit TERM; while sleep 1; do psql -qc 'create table if not exists beats (); insert into beats default values'; done"]
    restart: always
    environment: *database
  db:
    image: postgres:17
    restart: always
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: "${PASSWORD}"}
    volumes: ["data:/var/lib/postgresql/data"]
volumes: {data: {}}
"""
VISIT = """#!/bin/sh
count=$(psql -qAtc 'create table if not exists visits (); insert into visits default values; select count(*) from visits') || exit
printf 'Content-Type: text/plain\\r\\n\\r\\n%s %s' "$EDITION" "$count"
"""
WEB = "mkdir -p /tmp/cgi-bin; cp /visit /tmp/cgi-bin; chmod +x /tmp/cgi-bin/visit; echo > /tmp/index.html; trap exit TERM; httpd -f -p 8080 -h /tmp & wait"


@long_test
@pytest.mark.skipif(not official_images.POSTGRES_PROGRAMS, reason="needs PostgreSQL")
def test_a_running_project_moves_to_two_machines_and_is_updated_under_requests(tmp_path):
    compose_program()
    with docker_site("ab") as (site, hosts):
        home, outsider = hosts[0], Place(f"nl{site.tag}-3")
        for host in hosts:
            host.machine.engine.load(official_images.postgres())
            host.machine.engine.load(official_images.application("local/worker:1"))
        for number in "12":
            home.machine.engine.load(official_images.application(f"local/shop:{number}", {"visit": VISIT, "web": WEB}, ["sh", "/web"], EDITION=number))

        def visit(address):
            return outsider.sh(f"curl -sm 20 --noproxy '*' -H 'Host: shop.test' http://{address}/cgi-bin/visit || true")

        def postgres_process():
            (container,) = ((host, found["db"]) for host in hosts if "db" in (found := containers(site, host, "shop")))
            return container[0].docker("inspect", "-f", "{{.State.Pid}}", container[1])

        shop = write(tmp_path / "shop", {"compose.yaml": SHOP, ".env": "TAG=1\nPASSWORD=hunter2\n", ".gitignore": ".env\n"})
        home.compose(shop, "up", "-d")
        until("the site under Compose", lambda: visit("10.9.0.1:8080") == "1 1")
        (stop,) = advice_of(home.deploy(shop, "-host", "shop.test", code=1))
        assert stop == "docker compose -p shop down"
        home.compose(tmp_path, *stop.split()[2:])
        home.deploy(shop)
        assert visit("10.9.0.2") == "1 2"

        process, answers, enough = postgres_process(), [], threading.Event()
        git(shop, "init", "-q")
        commit(shop)
        git(tmp_path, "clone", "-q", "shop", "ci")

        def keep_visiting():
            while not enough.wait(0.2):
                answers.append(visit(f"10.9.0.{1 + len(answers) % 2}"))

        with concurrent.futures.ThreadPoolExecutor() as pool:
            visits = pool.submit(keep_visiting)
            try:
                done = home.deploy(tmp_path / "ci", TAG="2")
                until("the old version to stop", lambda: sum(one["ClientStatus"] == "running" for one in site.server.api("/v1/job/shop/allocations")) == 3)
            finally:
                enough.set()
            visits.result()
        assert "This checkout lacks .env" in done.stderr
        assert [answer[2:] for answer in answers] == [str(3 + number) for number in range(len(answers))]
        assert (answers[0][0], answers[-1][0], postgres_process()) == ("1", "2", process)
