"""Tests `deploy` from a directory to an HTTPS URL, with a server, two publishing nodes with a dockerd each, a dockerd for builds, and Pebble."""

import collections
import concurrent.futures
import contextlib
import http.client
import os
import shutil
import socket
import ssl
import tempfile
import threading
import types

import pytest
from acme_authority import Pebble, own_addresses
from deploy_support import commit, deploy, edit, git, last_line, line_of, says, visit, write
from driver_support import finished, output, run, start_agent, wait_driver
from driver_support import job as one_task
from drivers.test_driver_containerd import Containerd
from engines import IMAGE, BridgedEngine, RealEngine, usable
from harness import DEADLINE, Cluster, free_port, unmount_leftovers, until

YOURS = "you can edit it, and your edits will be kept."
SERVE = """#!/bin/sh
trap 'exit 0' TERM INT
echo "$SECRET_KEY" > /www/secret
httpd -f -p ${LISTEN:-$PORT} -h /www &
wait
"""
DOCKERFILE = f'FROM {IMAGE}\nCOPY serve /serve\nCOPY www /www\nEXPOSE 8000\nCMD ["/bin/sh", "/serve"]\n'


@pytest.fixture(scope="module")
def world():
    if why := usable("docker"):
        pytest.skip(why)
    with contextlib.ExitStack() as stack:
        folder = tempfile.mkdtemp(prefix="nomad-lite-engines-")
        stack.callback(shutil.rmtree, folder, ignore_errors=True)
        stack.callback(unmount_leftovers, folder)
        engines = []
        for number in range(3):
            os.makedirs(f"{folder}/{number}")
            engines.append(BridgedEngine(f"{folder}/{number}", number))
            stack.callback(engines[-1].stop)
        builder = engines[2]
        builder.load_image()
        cluster = stack.enter_context(Cluster())
        plain, https, addresses = free_port(), free_port(), own_addresses(2)
        server = cluster.start_servers(1)[0]
        for engine, address in zip(engines[:2], addresses, strict=True):
            cluster.start_clients(
                1,
                f'plugin "docker" {{\n config {{\n endpoint = "unix://{engine.socket}"\n volumes {{\n enabled = true\n}}\n}}\n}}\n',
                f'cpu_total_compute = 20000\nmemory_total_mb = 20000\npublish {{\n http = "{address}:{plain}"\n https = "{address}:{https}"\n}}\n',
            )
        pebble = stack.enter_context(Pebble(cluster.folder, plain, https))
        pebble.point_all(addresses[0])
        pebble.point("www.example.org", *addresses)
        server.api().wait("two nodes with docker", "/v1/nodes", lambda nodes: sum(n["Drivers"].get("docker", {}).get("Healthy", False) for n in nodes) == 2)
        server.cli("operator", "publishing", "apply", pebble.settings(domain="apps.example.org"))
        trust = pebble.trust()

        def connect(host, address):
            connection = http.client.HTTPConnection(host, https, timeout=DEADLINE)
            connection.sock = trust.wrap_socket(socket.create_connection((address, https), DEADLINE), server_hostname=host)
            return connection

        yield types.SimpleNamespace(
            server=server,
            pebble=pebble,
            connect=connect,
            engines=engines[:2],
            addresses=addresses,
            deploy=lambda where, *flags, **more: deploy(server, where, *flags, **{"DOCKER_HOST": "unix://" + builder.socket} | more),
            url=lambda host: f"https://{host}:{https}/",
            page=lambda url, at=addresses[1]: visit(url, at, trust)[:2],
        )


def application(folder, **more):
    return write(folder, {"Dockerfile": DOCKERFILE, "serve": SERVE, "www/index.html": "one"} | more)


Answer = collections.namedtuple("Answer", "address keeps certificate page")


@contextlib.contextmanager
def visitors(world, host):
    """Records the responses of both publishing nodes, on new and keep-alive connections. No request may fail."""
    answers, lost, enough = [], [], threading.Event()

    def visit_again(address, keeps):
        connection = None
        while not enough.is_set():
            try:
                connection = connection or world.connect(host, address)
                certificate = connection.sock.getpeercert(True)
                connection.request("GET", "/")
                answer = connection.getresponse()
                answers.append(Answer(address, keeps, certificate, (answer.status, answer.read())))
            except Exception as error:
                lost.append(repr(error))
                return
            if not keeps:
                connection.close()
                connection = None

    threads = [threading.Thread(target=visit_again, args=(address, keeps)) for address in world.addresses for keeps in (False, True)]
    for thread in threads:
        thread.start()
    try:
        until("every visitor's first answer", lambda: len({one[:2] for one in answers[:]}) == len(threads) or lost)
        yield answers
    finally:
        enough.set()
        for thread in threads:
            thread.join()
        lost += [one.page for one in answers if one.page[0] != 200]
        print(f"{len(answers)} requests, {len(lost)} lost")
        assert lost == []


def pages(answers):
    return {one.page[1] for one in answers}


def replaced(server, job):
    server.api().wait_allocs(job, lambda allocs: sum(one["ClientStatus"] == "running" for one in allocs) == 1)


def test_a_static_site(world, tmp_path):
    site = write(tmp_path / "site", {"index.html": "one"} | {f"page{n}.html": os.urandom(6000).hex() for n in range(11)})
    done = world.deploy(site, "-host", "www.example.org")
    says(
        done,
        f"A static site (index.html). Wrote site.nomad.hcl: {YOURS}",
        "Packed 12 files, 129 KiB; sent N KiB.",
        "site, version 0: 1 of 1 healthy after N s.",
        "www.example.org: certificate from pebble after N s, valid until N ANY.",
    )
    url = world.url("www.example.org")
    assert done.stdout == url + "\n" and [world.page(url, at) for at in world.addresses] == [(200, b"one")] * 2
    with visitors(world, "www.example.org") as answers:
        done = world.deploy(write(site, {"index.html": "two"}))
        replaced(world.server, "site")
    says(done, "Packed 12 files, 129 KiB; sent 2 KiB.", "site, version 1: 1 of 1 healthy after N s.")
    assert done.stdout == url + "\n" and pages(answers) == {b"one", b"two"}


def renewed_and_replaced(world, shop):
    """Renews the certificate under load while the next version is deployed. Returns the result of `deploy`."""
    with visitors(world, "shop.apps.example.org") as answers, concurrent.futures.ThreadPoolExecutor() as pool:
        first = answers[0].certificate
        world.pebble.suggest_renewal(ssl.DER_cert_to_PEM_cert(first), "2020-01-01T00:00:00Z", "2020-01-02T00:00:00Z")
        deploying = pool.submit(world.deploy, shop)
        world.server.api().wait("the next version", "/v1/job/shop", lambda job: job["Version"] == 1)
        assert "shop.apps.example.org is being ordered" in world.server.cli("operator", "publishing", "renew", "-due").stdout
        done = deploying.result()
        replaced(world.server, "shop")
        until("both nodes to give the new version with the new certificate",
              lambda: len({one.address for one in answers[:] if one.certificate != first and one.page == (200, b"two")}) == 2)
    kept = [one for one in answers if one.keeps]
    assert pages(answers) == pages(kept) == {b"one", b"two"} and {one.certificate for one in kept} == {first}
    return done


def test_a_dockerfile_a_branch_a_return_and_a_push(world, tmp_path):
    shop = application(tmp_path / "folder", **{"www/.env": "PASSWORD=1"})
    world.server.cli("var", "put", "nomad/jobs/shop", "SECRET_KEY=production")
    done = world.deploy(shop, "-name", "shop")
    says(
        done,
        f"A Dockerfile, port 8000. Wrote shop.nomad.hcl: {YOURS}",
        "ANYmay be secret: www/.env. ANY",
        "Building with docker ... N s. Sent 3 of 3 layers, N ANYiB.",
        "shop, version 0: 1 of 1 healthy after N s.",
        "shop.apps.example.org: certificate from pebble after N s, valid until N ANY.",
    )
    url = world.url("shop.apps.example.org")
    assert done.stdout == url + "\n"
    assert world.page(url + "secret") == (200, b"production\n") and world.page(url + ".env")[0] == 404
    (shop / "www/.env").unlink()
    says(world.deploy(shop), "Building with docker ... N s. Sent 0 of 3 layers, 0 KiB.", "Nothing has changed since version 0.")

    done = renewed_and_replaced(world, write(shop, {"www/index.html": "two"}))
    says(done, "Building with docker ... N s. Sent 1 of 3 layers, N KiB.", "shop, version 1: 1 of 1 healthy after N s.")

    git(shop, "init", "-q", "-b", "fix-cart")
    preview = world.deploy(write(shop, {"www/index.html": "three"}), "-preview").stdout.strip()
    assert preview == world.url("shop-fix-cart.apps.example.org")
    assert [world.page(preview), world.page(preview + "secret"), world.page(url)] == [(200, b"three"), (200, b"\n"), (200, b"two")]

    world.server.cli("job", "revert", "shop", "0")
    until("the first version", lambda: world.page(url) == (200, b"one"))

    git(tmp_path, "init", "-q", "--bare", "shop.git")
    world.deploy(tmp_path, "-hook", "shop.git")
    commit(write(shop, {"www/index.html": "four"}))
    pushed = git(shop, "push", str(tmp_path / "shop.git"), "fix-cart:main").stderr
    assert "remote: Building with docker ... " in pushed and " of 3 layers" in pushed and f"remote: {url}" in pushed, pushed
    assert world.page(url) == (200, b"four")


def test_a_compose_project(world, tmp_path):
    compose = f"""services:
  web:
    build: web
    ports: ["8000:8000"]
    depends_on: [db]
    command: [sh, -c, "until wget -qO /www/index.html http://db:5432/; do sleep 1; done; LISTEN=8000 exec sh /serve"]
  db:
    image: {IMAGE}
    command: [sh, -c, "echo started >> /data/index.html; trap 'exit 0' TERM; httpd -f -p 5432 -h /data & wait"]
    volumes: ["data:/data"]
volumes:
  data:
"""
    for engine in world.engines:
        engine.load_image()
    blog = write(tmp_path / "blog", {"compose.yaml": compose})
    application(blog / "web", Dockerfile=DOCKERFILE + "COPY Dockerfile /made-of\n")
    done = world.deploy(blog)
    for words in (
        f"A compose project: web (built), db. Wrote blog.nomad.hcl: {YOURS}\n",
        "\nBuilding web ... ",
        "\ndb stores data in the volume blog_data, so each update stops the old version first and causes a short downtime.\n",
        "\nblog, version 0: 1 of 1 healthy after ",
    ):
        assert words in done.stderr
    assert done.stdout == world.url("blog.apps.example.org") + "\n" and world.page(done.stdout) == (200, b"started\n")
    write(blog, {"web/www/new": "new"})
    world.deploy(blog)
    assert world.page(done.stdout) == (200, b"started\nstarted\n") and world.page(done.stdout.strip() + "new") == (200, b"new")


def test_failures_say_what_to_change_and_the_old_version_runs_on(world, tmp_path):
    def wrong_port():
        folder = application(tmp_path / "port")
        url = world.deploy(folder).stdout
        write(folder, {"Dockerfile": DOCKERFILE + 'RUN ["/bin/sh", "-c", "echo it breaks here; exit 3"]\n'})
        failed = world.deploy(folder, code=1)
        # BuildKit does not pass on the exit code of the step.
        assert "it breaks here\n" in failed.stderr
        assert last_line(failed) in [f"the build failed (exit code {code}). Version 0 is still running." for code in (1, 3)]
        failed = world.deploy(write(folder, {"Dockerfile": DOCKERFILE + "ENV LISTEN=3000\n"}), code=1)
        assert last_line(failed) == 'nothing listens on port 8000 in the container; port 3000 is open. Change "to" in port.nomad.hcl, line 8. Version 0 is still running.'
        assert not failed.stdout and world.page(url) == (200, b"one")

    def no_room_beside():
        folder = write(tmp_path / "pair", {"index.html": "one"})
        job = write(folder, {"pair.nomad.hcl": world.deploy(folder, "-output").stdout}) / "pair.nomad.hcl"
        edit(job, "    network {", "    count = 2\n    constraint {\n      distinct_hosts = true\n    }\n    network {")
        world.deploy(folder)
        assert last_line(world.deploy(write(folder, {"index.html": "two"}), code=2)) == (
            "no node can run a new instance in addition to the 2 that already run (distinct_hosts): add a node, "
            f"or remove canary and auto_promote in pair.nomad.hcl, line {line_of(job, 'canary')}. Version 0 is still running."
        )

    def another_architecture():
        own, other = ("amd64", "arm64") if os.uname().machine == "x86_64" else ("arm64", "amd64")
        compose = f"services:\n  web:\n    build:\n      platforms: [linux/{other}]\n"
        folder = write(tmp_path / "arm", {"compose.yaml": compose, "Dockerfile": "FROM scratch\nCOPY compose.yaml /\n"})
        assert last_line(world.deploy(folder, "-compose", code=1)) == (
            f"the image is for {other}, and all nodes with docker are {own}: docker build --platform linux/{own}, or build on one of them"
        )

    # Each waits for some seconds.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for case in [pool.submit(case) for case in (wrong_port, no_room_beside, another_architecture)]:
            case.result()


def test_podman_builds_and_podman_and_containerd_pull(tmp_path):
    if why := usable("podman"):
        pytest.skip(why)
    with contextlib.ExitStack() as stack:
        folder = tempfile.mkdtemp(prefix="nomad-lite-engines-")
        stack.callback(shutil.rmtree, folder, ignore_errors=True)
        stack.callback(unmount_leftovers, folder)
        podman = RealEngine("podman", folder)
        stack.callback(podman.stop)
        containerd = Containerd(tempfile.mkdtemp(dir=folder))
        stack.callback(containerd.stop)
        plugins = f'plugin "podman" {{\n config {{\n endpoint = "unix://{podman.socket}"\n}}\n}}\n'
        plugins += f'plugin "containerd" {{\n config {{\n socket_path = "{containerd.socket}"\n}}\n}}\n'
        agent = start_agent(stack.enter_context(Cluster()), plugins)
        storage = write(tmp_path, {"storage.conf": f'[storage]\ndriver = "vfs"\ngraphroot = "{folder}/built"\nrunroot = "{folder}/building"\n'})
        source = write(tmp_path / "hello", {"Containerfile": 'FROM scratch\nCOPY busybox /\nCMD ["/busybox", "echo", "hello"]\n'})
        shutil.copy(shutil.which("busybox"), source)
        done = deploy(agent, source, "-schedule", "@yearly", CONTAINERS_STORAGE_CONF=str(storage / "storage.conf"))
        assert "Building with podman ... " in done.stderr and "Sent 1 of 1 layers" in done.stderr
        image = agent.api().get("/v1/job/hello")["TaskGroups"][0]["Tasks"][0]["Config"]["image"]
        for driver, more in {"podman": {"network_mode": "none", "ulimit": {"nofile": "1024:4096", "nproc": "4096:4096"}}, "containerd": {}}.items():
            wait_driver(agent, driver)
            alloc, state = finished(agent, run(agent, one_task(driver, driver, {"image": image} | more)))
            assert output(agent, alloc["ID"]) == "hello\n", state
