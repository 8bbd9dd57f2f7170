"""Installed machines on the private network, each with its own Docker engine, on which both real Compose and `deploy` run projects."""

import contextlib
import functools
import io
import itertools
import json
import os
import shutil
import subprocess
import tarfile
import threading
from pathlib import Path

import netns
import pytest
from deploy_support import write
from engines import usable
from harness import BINARY, ROOT, slowdown, until
from private_network import Site

SERVE = '#!/bin/sh\ntrap "exit 0" TERM\nhttpd -f -p 8080 -h "${ROOT:-/www}" &\nwait\n'
COMMAND_SECONDS = 240


@functools.cache
def compose_program():
    if not os.environ.get("NL_COMPOSE") and not shutil.which("micromamba"):
        pytest.skip("needs Docker Compose: NL_COMPOSE, or micromamba to install it")
    return os.environ.get("NL_COMPOSE") or subprocess.run([Path(ROOT, "tools/install_compose")], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def application_layer(edition):
    """Returns a root file system whose program `serve` serves `edition` on port 8080."""
    busybox = shutil.which("busybox")
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:

        def add(name, kind=tarfile.REGTYPE, data=b"", mode=0o755):
            entry = tarfile.TarInfo(name)
            entry.type, entry.size, entry.mode, entry.linkname = kind, len(data), mode, "busybox" * (kind == tarfile.SYMTYPE)
            tar.addfile(entry, io.BytesIO(data))

        for name, mode in (("bin", 0o755), ("www", 0o755), ("tmp", 0o1777)):
            add(name, tarfile.DIRTYPE, mode=mode)
        add("bin/busybox", data=Path(busybox).read_bytes())
        for tool in ("sh", "cat", "echo", "env", "find", "httpd", "md5sum", "sleep", "sort", "stat", "tee", "tr", "true", "wget"):
            add("bin/" + tool, tarfile.SYMTYPE)
        add("bin/serve", data=SERVE.encode())
        add("www/index.html", data=edition.encode())
    return out.getvalue()


class DockerHost:
    """Runs the Docker client, Compose and `deploy` on an installed machine."""

    def __init__(self, machine):
        self.machine = machine

    def run(self, *words, code=0, cwd=None, given=None, **variables):
        done = subprocess.run(
            [*self.machine.before, *words],
            cwd=cwd,
            env=self.machine.environment | variables,
            input=given,
            capture_output=True,
            timeout=COMMAND_SECONDS * slowdown(),
            check=False,
        )
        done.stdout, done.stderr = done.stdout.decode(), done.stderr.decode()
        assert code in (None, done.returncode), f"{words} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
        return done

    def docker(self, *words, **more):
        return self.run("docker", *words, **more).stdout

    def compose(self, directory, *words, **more):
        return self.run(compose_program(), *words, cwd=directory, **more)

    def deploy(self, directory, *flags, **more):
        return self.run(BINARY, "deploy", *flags, cwd=directory, **more)

    def make_image(self, name, edition, *changes):
        changes = [word for change in ("ENV PATH=/bin", 'CMD ["serve"]', *changes) for word in ("-c", change)]
        self.docker("import", *changes, "-", name, given=application_layer(edition))

    def compose_containers(self, project):
        """Returns the IDs of a Compose project's running containers, by service."""
        listed = self.docker("ps", "-f", f"label=com.docker.compose.project={project}", "--format", '{{.Label "com.docker.compose.service"}} {{.ID}}')
        return dict(line.split() for line in listed.splitlines())

    def job_containers(self, allocations):
        """Returns the IDs of the containers that this machine runs for the wanted ones of `allocations`, by task."""
        running = dict(line.split() for line in self.docker("ps", "--format", "{{.Names}} {{.ID}}").splitlines())
        names = {f"{task}-{one['ID']}": task for one in allocations if one["DesiredStatus"] == "run" for task in one["TaskStates"] or {}}
        return {task: running[name] for name, task in names.items() if name in running}

    def inside(self, container, script):
        return self.docker("exec", container, "sh", "-c", script)


class Project:
    """A directory in `parent` with a name of its own, which is deployed on the one machine of `world`."""

    numbers = itertools.count()

    def __init__(self, world, parent):
        directory = parent / f"shop{next(self.numbers)}x"
        (self.site, self.host), self.directory, self.job = world, directory, directory.name
        self.api = self.site.server.api

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for job in self.jobs():
            self.api(f"/v1/job/{job}", "DELETE")

    def write(self, files=None, volumes=None, **services):
        compose = {"compose.yaml": json.dumps({"services": services, "volumes": volumes or {}})} if services else {}
        return write(self.directory, (files or {}) | compose)

    def run(self, *words, code=0, only_output=False, **variables):
        done = self.host.run(BINARY, *words, cwd=self.directory, code=code, given=b"", **variables)
        return done.stdout if only_output else done.stdout + done.stderr

    def inside(self, script):
        """Runs a script in the newest container of the job."""
        newest = max((one for one in self.api(f"/v1/job/{self.job}/allocations") if one["ClientStatus"] == "running"), key=lambda one: one["CreateIndex"])
        return self.host.inside(*self.host.job_containers([newest]).values(), script)

    def file(self, suffix=""):
        return self.directory / f"{self.job}{suffix}.nomad.hcl"

    def generate_quick_file(self, environment="production"):
        """Writes the job file, edited so that a release takes a second."""
        text = self.host.deploy(self.directory, "-output", "-environment", environment).stdout
        self.file("" if environment == "production" else "--" + environment).write_text(text.replace('"7s"', '"1s"'))

    def jobs(self):
        return {one["ID"]: one for one in self.api(f"/v1/jobs?prefix={self.job}")}

    def serving(self, job):
        """Returns the page and the value of each running container of the job."""
        wanted = [one for one in self.api(f"/v1/job/{job}/allocations") if one["ClientStatus"] == "running"]
        script = "echo $(cat /www/index.html) $VALUE"
        return {self.host.run("docker", "exec", f"web-{one['ID']}", "sh", "-c", script, code=None).stdout.strip() for one in wanted}

    def settled(self, job):
        def has_ended():
            deployment = self.api(f"/v1/job/{job}/deployment")
            return deployment["Status"] == "successful" and deployment["JobVersion"] == self.api(f"/v1/job/{job}")["Version"]
        until(f"the deployment of {job}", has_ended, 60)

    def value_sets(self):
        return [one["Path"] for one in self.api(f"/v1/vars?prefix=nomad/private/values/{self.job}/")]


@contextlib.contextmanager
def requests_to(host, name):
    """Requests the site's front page again and again on that machine. Yields the list of the pages, or of curl's errors."""
    answers, stop = [], threading.Event()

    def visit():
        while not stop.wait(0.1):
            done = host.run("curl", "-fsSm", "30", "-H", f"Host: {name}", "localhost", code=None)
            answers.append(done.stdout + done.stderr)
    visitor = threading.Thread(target=visit)
    visitor.start()
    try:
        yield answers
    finally:
        stop.set()
        visitor.join()


@contextlib.contextmanager
def without_free_memory(site):
    """Reserves all but 100 MB of the first node with a container of local/app:1."""
    server = site.server
    node = server.api("/v1/node/" + min(server.api("/v1/nodes"), key=lambda one: one["Name"])["ID"])

    def live():
        return [one for one in server.api(f"/v1/node/{node['ID']}/allocations") if one["ClientStatus"] in ("pending", "running")]
    until("replaced tasks to end", lambda: all(one["DesiredStatus"] == "run" for one in live()))
    used = sum(task["Memory"]["MemoryMB"] for one in live() for task in one["AllocatedResources"]["Tasks"].values())
    free = node["NodeResources"]["Memory"]["MemoryMB"] - node["ReservedResources"]["Memory"]["MemoryMB"] - used
    task = {"Name": "ballast", "Driver": "docker", "Config": {"image": "local/app:1"}, "Resources": {"MemoryMB": free - 100}}
    here = {"LTarget": "${node.unique.id}", "Operand": "=", "RTarget": node["ID"]}
    server.api("/v1/jobs", "PUT", {"Job": {"ID": "ballast", "Constraints": [here], "TaskGroups": [{"Name": "ballast", "Tasks": [task]}]}})
    until("the ballast", lambda: any(one["JobID"] == "ballast" for one in live()))
    try:
        yield
    finally:
        server.api("/v1/job/ballast", "DELETE")
        until("the ballast to end", lambda: all(one["JobID"] != "ballast" for one in live()))


@contextlib.contextmanager
def docker_site(names, network=True, allows_volumes=False, containerd_store=False, settings=""):
    """Yields the site and its machines. The first is the server, and all publish on port 80."""
    if why := netns.why_not() or usable("docker"):
        pytest.skip(why)
    with Site(len(names) + 1) as site:
        client = 'client {\ncpu_total_compute = 20000\nmemory_total_mb = 20000\npublish {\nhttp = "0.0.0.0:80"\n}\n}\n'
        hosts = [DockerHost(site.machine_with_engine(name, client + settings, "volumes {\nenabled = true\n}\n" * allows_volumes, containerd_store)) for name in names]
        site.install(network=network)
        if len(names) > 1 and network:
            site.wait_linked()
        until("docker on all nodes", lambda: all(node["Drivers"].get("docker", {}).get("Healthy") for node in site.server.api("/v1/nodes")))
        yield site, hosts
