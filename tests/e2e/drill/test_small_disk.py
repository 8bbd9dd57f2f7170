"""Repeats daily work on one of the drill's machines, whose disk has room for only a few versions of an image or an upload."""

import concurrent.futures
import hashlib
import json
import os
import shutil
import threading

import netns
import pytest
from compose_site import application_layer
from deploy_support import write
from drill.machines import Room
from engines import current_docker, usable
from harness import until
from private_network import long_test

MB = 2**20
REPEATS = 10
DISK_BYTES, FREE_BYTES = 2048 * MB, 640 * MB
# Below this, the node calls its disk full, and takes no more work.
FULL_BYTES = DISK_BYTES // 20
# Docker stores each image twice, packed and unpacked. The server keeps one copy of each upload with its job.
IMAGE_BYTES, UPLOAD_BYTES = 32 * MB, 20 * MB
IMAGE = "127.0.0.1:5000/shop:latest"


def page(machine):
    return machine.sh("docker exec $(docker ps -qf name=^web-) cat /www/index.html").stdout.decode()


def deploy(machine, number):
    (machine.root / "layer.tar").write_bytes(application_layer(f"release {number}"))
    (machine.root / "library").write_bytes(os.urandom(IMAGE_BYTES))
    machine.sh(f"cd {machine.root}; tar -rf layer.tar library; docker import -c 'CMD [\"/bin/serve\"]' layer.tar {IMAGE}")
    machine.cli("deploy")
    assert page(machine) == f"release {number}"
    machine.sh("docker image prune -f")


def submit(machine, directory):
    data = os.urandom(UPLOAD_BYTES)
    (directory / "input").write_bytes(data)
    output = machine.cli("job", "submit", "-wait", "-upload", ".", "-memory", "64M", "--", "md5sum", "input").stdout
    assert hashlib.md5(data).hexdigest() in output


def least_free_space(disk, has_ended):
    least = FREE_BYTES
    while not has_ended.wait(0.1):
        least = min(least, shutil.disk_usage(disk).free)
    return least


@long_test
def test_repeated_deployments_and_submissions_never_fill_the_disk():
    if reason := netns.why_not() or usable("docker"):
        pytest.skip(reason)
    if not (docker := current_docker()):
        pytest.skip("the current Docker could not be fetched")
    with Room() as room, concurrent.futures.ThreadPoolExecutor() as pool:
        room.current_docker, room.collects_images, room.disk_bytes, room.free_bytes = docker, True, DISK_BYTES, DISK_BYTES * 3 // 4
        room.has_docker_on_disk = True
        machine = room.computer(True).install_first()
        until("Docker on the node", lambda: machine.get("/v1/nodes")[0]["Drivers"]["docker"]["Healthy"])
        machine.leave_free(FREE_BYTES)
        write(room.project, {"compose.yaml": json.dumps({"services": {"web": {"image": IMAGE, "restart": "always"}}})})
        has_ended = threading.Event()
        least = pool.submit(least_free_space, machine.disk, has_ended)
        try:
            for number in range(1, REPEATS + 1):
                deploy(machine, number)
                submit(machine, room.project)
                print(f"round {number}: {shutil.disk_usage(machine.disk).free // MB} MB are free", flush=True)
        finally:
            has_ended.set()
        assert least.result() > FULL_BYTES
        machine.cli("job", "rollback", "shop")
        assert page(machine) == f"release {REPEATS - 1}"
