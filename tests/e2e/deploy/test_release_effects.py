"""What a release has to keep or provide on a machine with Docker: an image's files, `localhost`, and the released image."""

import json
import subprocess

import pytest
from compose_site import docker_site
from deploy_support import write
from harness import BINARY, earlier_release, until
from private_network import long_test


@pytest.fixture(scope="module")
def world():
    with docker_site("a", allows_volumes=True) as (site, (host,)):
        for number in "12":
            host.make_image(f"local/app:{number}", f"app {number}")
            host.make_image(f"local/notes:{number}", f"notes {number}", "VOLUME /data /www")
        host.make_image("local/notes:broken", "broken", "VOLUME /data", 'CMD ["false"]')
        yield site.server, host


def container_of(world, job):
    server, host = world
    return next(iter(host.job_containers(server.api(f"/v1/job/{job}/allocations")).values()))


def compose(directory, **web):
    return write(directory, {"compose.yaml": json.dumps({"services": {"web": web}})})


def fetch(host, port):
    return host.run("curl", "-sm", "5", f"http://127.0.0.1:{port}/", code=None).stdout


def test_a_single_images_volume_keeps_its_files_from_the_first_update_on(world, tmp_path):
    server, host = world
    (project := tmp_path / "notes").mkdir()
    flags = ("-port", "8080", "-health", "/index.html")
    # As in earlier releases, the running container has only Docker's anonymous volume.
    host.docker("tag", "local/notes:1", "local/notes:old")
    job = host.deploy(project, "-output", "-image", "local/notes:old", *flags).stdout
    (project / "notes.nomad.hcl").write_text(job)
    host.run(BINARY, "job", "run", "-var", "image=local/notes:old", "notes.nomad.hcl", cwd=project)
    host.inside(container_of(world, "notes"), "echo kept > /data/note")
    host.deploy(project, "-image", "local/notes:broken", code=1)
    until("the revert", lambda: host.run("docker", "exec", container_of(world, "notes"), "cat", "/data/note", code=None).stdout == "kept\n")
    for image in ("local/notes:2", "local/notes:1"):
        host.deploy(project, "-image", image)
        assert host.inside(container_of(world, "notes"), "cat /data/note /www/index.html") == f"kept\nnotes {image[-1]}"
    server.cli("job", "revert", "notes", "0")
    assert host.inside(container_of(world, "notes"), "cat /data/note") == "kept\n"
    server.cli("job", "scale", "notes", "2")
    containers = [one for alloc in server.api("/v1/job/notes/allocations") for one in host.job_containers([alloc]).values()]
    assert sorted(host.inside(one, "ls /data").strip() for one in containers) == ["", "note"]
    server.cli("job", "stop", "notes")


@long_test
def test_a_scaled_service_keeps_its_instances_and_its_warning(world, tmp_path):
    server, host = world
    (project := tmp_path / "scaled").mkdir()
    host.deploy(project, "-image", "local/app:1", "-port", "8080")
    server.cli("job", "scale", "scaled", "2")
    assert "empties it" in host.deploy(project, "-image", "local/notes:1").stderr
    assert server.api("/v1/job/scaled")["TaskGroups"][0]["Count"] == 2
    server.cli("job", "stop", "scaled")


@pytest.mark.parametrize("flags", [[], pytest.param(["-spread=false"], marks=long_test)])
def test_a_fixed_port_answers_on_localhost_unless_that_is_taken(world, tmp_path, flags, request):
    server, host = world
    port = 7100 + 10 * len(flags)
    (tmp_path / "index.html").write_text("a proxy")
    proxy = subprocess.Popen([*host.machine.before, "busybox", "httpd", "-f", "-p", f"127.0.0.1:{port + 1}", "-h", tmp_path])
    request.addfinalizer(proxy.wait)
    request.addfinalizer(proxy.kill)
    until("the proxy to answer", lambda: fetch(host, port + 1) == "a proxy")
    project = compose(tmp_path / f"shop{port}", image="local/app:1", ports=[f"{port}:8080", f"{port + 1}:8080"], volumes=["/etc/hostname:/host:ro"])
    said = host.deploy(project, "-port", "0", *flags).stderr
    until("localhost to answer", lambda: fetch(host, port) == "app 1")
    assert fetch(host, port + 1) == "a proxy"
    assert "enabled = true" not in said, "the node allows volumes already"
    # Docker holds the port itself, so there a later program fails to bind it.
    with subprocess.Popen([*host.machine.before, "busybox", "httpd", "-f", "-p", f"127.0.0.1:{port}", "-h", tmp_path]) as later:
        try:
            until("a later program to answer or fail", lambda: later.poll() or fetch(host, port) == "a proxy")
        finally:
            later.kill()
    server.cli("job", "stop", project.name)


@long_test
def test_localhost_stays_with_whoever_has_asked_for_it(world, tmp_path):
    server, host = world
    (tmp_path / "index.html").write_text("a proxy")
    serve = [*host.machine.before, "busybox", "httpd", "-f", "-p", "127.0.0.1:7301", "-h", tmp_path]
    open_ports = compose(tmp_path / "open", image="local/app:1", ports=["7300:8080", "7301:8080"])
    # As after a reboot, the proxy starts after the container the second time.
    for step in (lambda: host.deploy(open_ports, "-port", "0"), lambda: None):
        with subprocess.Popen(serve) as proxy:
            try:
                until("the proxy to answer", lambda: fetch(host, 7301) == "a proxy")
                step()
            finally:
                proxy.kill()
        server.cli("job", "restart", "-reschedule", "open")
    host.deploy(compose(tmp_path / "local", image="local/app:2", ports=["127.0.0.1:7300:8080"]), "-port", "0")
    for _ in range(2):
        until("the project that has asked for localhost", lambda: fetch(host, 7300) == "app 2")
        server.cli("job", "restart", "-reschedule", "open")
    server.cli("job", "stop", "-yes", "open", "local")


@pytest.mark.skipif(not earlier_release("5a15e72"), reason="NL_OLD_BINARY does not name 5a15e72")
def test_an_existing_service_gets_localhost_only_when_it_restarts_anyway(world, tmp_path):
    server, host = world
    project = compose(tmp_path / "older", image="local/app:1", ports=["7200:8080"])
    host.run(earlier_release("5a15e72"), "deploy", cwd=project)
    before = container_of(world, "older")
    host.deploy(project)
    assert container_of(world, "older") == before
    host.deploy(compose(project, image="local/app:2", ports=["7200:8080"]))
    assert fetch(host, 7200) == "app 2"
    server.cli("job", "stop", "older")


def test_the_api_does_not_return_to_an_image_that_is_gone(world, tmp_path):
    server, host = world
    project = compose(tmp_path / "moved", image="local/moved:latest")
    ids = []
    for edition in ("old", "new"):
        host.make_image("local/moved:latest", edition)
        ids.append(host.docker("inspect", "-f", "{{.Id}}", "local/moved:latest").strip())
        host.deploy(project)

    def remove(image):
        until("the image to go", lambda: host.run("docker", "rmi", "-f", image, code=None).returncode == 0 and image[7:19] not in host.docker("images", "-aq"))

    def refused(path, body):
        before = server.api("/v1/job/moved")["Version"]
        said = host.run(BINARY, "operator", "api", "-X", "PUT", path, given=json.dumps(body).encode(), code=None).stdout
        return "no node has it any more" in said and server.api("/v1/job/moved")["Version"] == before

    remove(ids[0])
    assert refused("/v1/job/moved/revert", {"JobID": "moved", "JobVersion": 0})
    job = server.api("/v1/job/moved")
    server.cli("job", "scale", "moved", "0")
    remove(ids[1])
    assert refused("/v1/job/moved/scale", {"Target": {"Group": "web"}, "Count": 1})
    server.cli("job", "stop", "moved")
    assert refused("/v1/jobs", {"Job": job})
    assert refused("/v1/job/moved/revert", {"JobID": "moved", "JobVersion": 1})


def test_a_new_database_names_its_debian_release(world, tmp_path):
    server, host = world
    # The image is not a database, so the deployment fails after it has written the job file.
    host.make_image("postgres:17-trixie", "trixie", 'CMD ["no-such-program"]')
    host.docker("tag", "postgres:17-trixie", "postgres:17")
    (project := tmp_path / "blog").mkdir()
    command = [*host.machine.before, BINARY, "deploy", "-image", "local/app:1", "-port", "8080", "-with", "postgres"]
    with subprocess.Popen(command, cwd=project, env=host.machine.environment, stderr=subprocess.DEVNULL) as deploy:
        job = until("the database's job", lambda: server.api("/v1/job/blog-postgres"))
        deploy.kill()
    server.cli("job", "stop", "-detach", "blog-postgres")
    assert job["TaskGroups"][0]["Tasks"][0]["Config"]["image"] == "postgres:17-trixie"


@long_test
def test_the_advised_count_leaves_room_for_a_canary(world, tmp_path):
    server, host = world
    web = {"image": "local/app:1", "mem_reservation": "6000m", "ports": ["8080"]}
    host.deploy(project := compose(tmp_path / "full", **web), "-host", "full.example.org")
    server.cli("job", "scale", "-detach", "full", "5")
    until("the third instance", lambda: sum(one["ClientStatus"] == "running" for one in server.api("/v1/job/full/allocations")) == 3)
    assert "job scale full web 2`" in host.deploy(compose(project, **web | {"image": "local/app:2"}), code=2).stderr
    server.cli("job", "stop", "full")
