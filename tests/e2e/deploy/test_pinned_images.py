"""Which pinned images a node keeps, and who may use them without their registry. Docker uses the containerd image store."""

import json
import shutil

import pytest
from compose_site import application_layer, docker_site
from deploy_support import write
from driver_support import Image, ImageRegistry
from engines import current_docker
from harness import until
from private_network import long_test

CONTAINERD = "/var/lib/containerd"

pytestmark = [long_test, pytest.mark.skipif(not shutil.which("docker-registry"), reason="docker-registry is not installed")]


@pytest.fixture(scope="module")
def world():
    if not current_docker():
        pytest.skip("the current Docker could not be fetched")
    with docker_site("a", containerd_store=True) as (site, (host,)):
        yield site.server, host


def start_registry(host, directory, request, login=None):
    with host.machine.entered():
        registry = ImageRegistry(str(directory), login)
    request.addfinalizer(registry.stop)
    return registry


def push(host, registry, edition, command="serve"):
    image = Image(application_layer(edition), Cmd=["sh", "-c", command], Env=["PATH=/bin"])
    with host.machine.entered():
        return registry.push(image, "team/app", "stable"), image.manifest


def test_a_collection_removes_only_images_that_no_job_needs_and_a_registry_has(world, tmp_path, request):
    server, host = world
    registry, ids = start_registry(host, tmp_path, request), {}
    name = f"{registry.address}/team/app:stable"
    project = write(tmp_path / "shop", {"compose.yaml": json.dumps({"services": {"web": {"image": name, "restart": "always"}}})})
    for edition in ("built", "old", "release", "tagged", "previous", "current", "broken"):
        if edition == "built":
            host.make_image(name, edition)
        else:
            push(host, registry, edition, "true" if edition == "broken" else "exec serve")
            host.docker("pull", name)
        ids[edition] = host.docker("inspect", "-f", "{{.Id}}", name).strip()
        host.deploy(project, code=int(edition == "broken"))
        if edition == "release":
            server.cli("job", "tag", "apply", "-name", "release", "shop")
    host.docker("tag", ids["tagged"], f"{registry.address}/mine:1")
    until("the revert", lambda: server.api("/v1/job/shop/deployment")["Status"] == "successful")
    server.cli("job", "stop", "shop")
    until("the containers to go", lambda: not host.docker("ps", "-aq"))
    server.cli("system", "gc")
    tags = host.docker("images", "--format", "{{.Repository}}:{{.Tag}}")
    assert {edition for edition, image in ids.items() if image[7:19] in tags} == {"built", "release", "previous", "current"}
    assert "mine:1" in tags and name in tags


def test_a_low_disk_alone_removes_only_images_that_a_registry_has(world, tmp_path, request):
    server, host = world
    registry, ids = start_registry(host, tmp_path, request), {}
    name = f"{registry.address}/team/app:stable"
    project = write(tmp_path / "low", {"compose.yaml": json.dumps({"services": {"web": {"image": name, "restart": "always"}}})})
    for edition in ("built here", "pushed", "one", "two", "three"):
        if edition == "built here":
            host.make_image(name, edition)
        else:
            push(host, registry, edition, "exec serve")
            host.docker("pull", name)
        ids[edition] = host.docker("inspect", "-f", "{{.Id}}", name).strip()[7:19]
        host.deploy(project)
    # The node also watches the system containerd's directory, which this engine does not use.
    host.machine.run("sh", "-c", f"mkdir -p {CONTAINERD} && mount -t tmpfs -o size=1M none {CONTAINERD} && fallocate -l 1M {CONTAINERD}/ballast")
    request.addfinalizer(lambda: host.machine.run("umount", CONTAINERD))
    until("the pushed image to go", lambda: ids["pushed"] not in host.docker("images", "--format", "{{.Tag}}"), 90)
    assert ids["built here"] in host.docker("images", "--format", "{{.Tag}}")


def test_only_the_job_whose_login_pulled_an_image_starts_without_the_registry(world, tmp_path, request):
    server, host = world
    registry = start_registry(host, tmp_path, request, ("reader", "secret"))
    name, digest = push(host, registry, "private", "exec serve")

    def outcome(job, **config):
        task = {"Name": "t", "Driver": "docker", "Config": {"image": f"{name}@{digest}", "force_pull": True, **config}}
        server.api("/v1/jobs", "PUT", {"Job": {"ID": job, "TaskGroups": [{"Name": "g", "Tasks": [task]}]}})
        return until("the start", lambda: {"Started", "Driver Failure"} & {
            event["Type"] for event in server.api(f"/v1/job/{job}/allocations")[0]["TaskStates"]["t"]["Events"]})

    assert outcome("owner", auth=[{"username": "reader", "password": "secret"}]) == {"Started"}
    assert outcome("other") == {"Driver Failure"}
    until("the deployment", lambda: server.api("/v1/job/owner/deployment")["Status"] == "successful")
    registry.stop()
    server.cli("job", "restart", "-reschedule", "owner")
    assert outcome("later") == {"Driver Failure"}


def test_a_later_launch_of_a_job_with_a_login_starts_without_the_registry(world, tmp_path, request):
    server, host = world
    registry = start_registry(host, tmp_path, request, ("reader", "secret"))
    name, digest = push(host, registry, "nightly", "true")
    config = {"image": f"{name}@{digest}", "force_pull": True, "auth": [{"username": "reader", "password": "secret"}]}
    groups = [{"Name": "g", "Tasks": [{"Name": "t", "Driver": "docker", "Config": config}]}]
    server.api("/v1/jobs", "PUT", {"Job": {"ID": "nightly", "Type": "batch", "ParameterizedJob": {"Payload": "optional"}, "TaskGroups": groups}})

    def launch():
        child = server.api("/v1/job/nightly/dispatch", "PUT", {"JobID": "nightly"})["DispatchedJobID"]
        return until("the start", lambda: {"Started", "Driver Failure"} & {
            event["Type"] for event in server.api(f"/v1/job/{child}/allocations")[0]["TaskStates"]["t"]["Events"]})

    assert launch() == {"Started"}
    registry.stop()
    assert launch() == {"Started"}
