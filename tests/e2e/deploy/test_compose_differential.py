"""Applies the same random project and edits with `docker compose up -d` and with `deploy`, and compares the containers from inside.

NL_COMPOSE_SEEDS lists the seeds, and NL_COMPOSE_STEPS is the number of deployments after the first. With such a list, a seed
also draws a second node and the image store.
"""

import contextlib
import json
import os
import random

import pytest
from compose_site import compose_program, docker_site, without_free_memory
from deploy_support import git, write
from harness import until

SEEDS = [int(seed) for seed in os.environ.get("NL_COMPOSE_SEEDS", "1").split()]
STEPS = int(os.environ.get("NL_COMPOSE_STEPS", "6" if "NL_COMPOSE_SEEDS" in os.environ else "2"))
MOUNTS = "/html /conf /data /rows /cache /shared /schema"
PROBES = {
    "image": "cat /www/index.html",
    "environment": r"tr '\0' '\n' < /proc/1/environ | sort",
    "files": f"find {MOUNTS} -type f 2> /dev/null | sort | while read -r f; do echo $(stat -c '%u:%g %a' $f) $(md5sum $f); done",
}


@pytest.fixture
def world(seed, tmp_path):
    compose_program()
    rng, is_drawn = random.Random(f"machines {seed}"), "NL_COMPOSE_SEEDS" in os.environ
    names = "ab" if is_drawn and rng.random() < 0.4 else "a"
    with docker_site(names, allows_volumes=True, containerd_store=is_drawn and rng.random() < 0.4) as (site, hosts):
        for number in "12":
            hosts[0].make_image(f"local/app:{number}", f"app {number}")
        hosts[0].make_image("local/db:1", "db", "VOLUME /cache")
        for other in hosts[1:]:
            hosts[0].docker("save", "-o", tmp_path / "images.tar", "local/app:1", "local/app:2", "local/db:1")
            other.docker("load", "-i", tmp_path / "images.tar")
        yield site, hosts


class Project:
    """A project, the flags and variables that it is deployed with, and the edits that a seed can draw."""

    def __init__(self, rng, host, name):
        self.rng, self.host, self.tag = rng, host, f"local/{name}:latest"
        self.serial, self.edition, self.flags, self.shell = 0, 1, [], {}
        # `deploy` restarts a service for its changed files, whereas Compose leaves that to the user.
        self.may_restart = set()
        web = {"image": "local/app:${TAG}", "ports": ["8080"], "env_file": "web.env", "volumes": ["./html:/html"], "environment": {"API_KEY_URL": "first"}}
        worker = {"image": self.tag, "environment": {"GREETING": "${GREETING}", "MODE": "${MODE:-calm}"}, "volumes": ["./conf:/conf:ro"]}
        db = {"image": "local/db:1", "environment": {"PASSWORD": "${PASSWORD}", "WORKERS": "10"}, "volumes": [rng.choice(["./data:/data", "rows:/rows"])]}
        if rng.random() < 0.5:
            web["volumes"].append("shared:/shared")
            worker["volumes"].append("shared:/shared")
        if rng.random() < 0.3:
            web["depends_on"] = ["db"]
        if rng.random() < 0.5:
            db["healthcheck"] = {"test": "wget -qO- http://db:8080/", "interval": "1s"}
        self.services = {"web": web, "worker": worker, "db": db, "tools": {"image": "local/app:1", "profiles": ["tools"]}}
        for service in self.services.values():
            service["restart"] = rng.choice(["always", "unless-stopped", "on-failure"])
        if rng.random() < 0.5:
            worker["depends_on"] = {"db": {"condition": "service_started", "restart": True}}
        if rng.random() < 0.5:
            self.services["admin"] = {"image": "local/app:${TAG}", "ports": ["127.0.0.1:FIXED:9001"], "restart": "always"}
        if rng.random() < 0.4:
            # Only a service without volumes starts before its old version stops.
            web["volumes"] = []
        if rng.random() < 0.6:
            mounts = ["./migrations:/migrations:ro", "schema:/schema"]
            self.services["migrate"] = {"image": "local/app:1", "command": "sh -c 'cat /migrations/* > /schema/tables'", "volumes": mounts}
            db["volumes"].append("schema:/schema")
            web["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
        self.env = {"TAG": "1", "GREETING": "hello", "PASSWORD": "secret"}
        self.web_env = {"COLOR": "red", "OLD_TOKEN": "abc"}
        self.files = {"html/index.html": "one", "html/old.html": "old", "conf/app.ini": "one", ".gitignore": ".env\nweb.env\ndata\n"}
        self.files |= {"migrations/.gitkeep": "", "migrations/0": "users"}
        host.docker("tag", "local/app:1", self.tag)

    def create(self, directory):
        write(directory, {"data/state.json": "{}", "data/pages/.git/HEAD": "history"})
        (directory / "data/state.json").chmod(0o600)
        for path in (directory / "data", *(directory / "data").rglob("*")):
            os.chown(path, 1000, 1000)
        git(directory, "init", "-q")

    def write(self, directory):
        files = {name: "".join(f"{key}={value}\n" for key, value in values.items()) for name, values in ((".env", self.env), ("web.env", self.web_env))}
        files["compose.yaml"] = json.dumps({"services": self.services, "volumes": {"rows": {}, "shared": {}, "schema": {}}}, indent=1)
        files["compose.yaml"] = files["compose.yaml"].replace("FIXED", "3001" if directory.name.startswith("shop") else "3002")
        for name, text in (files | self.files).items():
            if text is None:
                (directory / name).unlink(missing_ok=True)
            else:
                write(directory, {name: text})

    def word(self):
        self.serial += 1
        return self.rng.choice(["plain{}", "two words {}", "a=b/{}"]).format(self.serial)

    def edit_tag_in_env(self):
        self.env["TAG"] = "2" if self.env["TAG"] == "1" else "1"

    def edit_value_in_env(self):
        self.env[self.rng.choice(["GREETING", "PASSWORD"])] = self.word()

    def edit_env_file(self):
        name = self.rng.choice(["OLD_TOKEN", "SIGNUPS", "SIZE"])
        if name in self.web_env and self.rng.random() < 0.6:
            del self.web_env[name]
        else:
            self.web_env[name] = self.word()

    def edit_shell(self):
        name, value = self.rng.choice([("MODE", self.word()), ("TAG", "2")])
        if not self.shell.pop(name, None):
            self.shell[name] = value

    def edit_literal(self):
        service, name = self.rng.choice([("web", "API_KEY_URL"), ("db", "WORKERS")])
        self.services[service]["environment"][name] = self.word()

    def edit_override(self):
        override = json.dumps({"services": {"worker": {"environment": {"EXTRA": self.word()}}}})
        self.files["compose.override.yaml"] = None if self.files.get("compose.override.yaml") else override

    def edit_profile(self):
        self.flags = ["--profile", "tools"]

    def edit_moved_tag(self):
        self.edition = 3 - self.edition
        self.host.docker("tag", f"local/app:{self.edition}", self.tag)

    def edit_mounted_file(self):
        name, service = self.rng.choice([("html/index.html", "web"), ("html/old.html", "web"), ("html/new/page.html", "web"), ("conf/app.ini", "worker")])
        self.files[name] = None if name == "html/old.html" and self.files[name] else self.word()
        self.may_restart.add(service)

    def edit_migrations(self):
        self.files[f"migrations/{self.serial}"] = self.word()

    def edit_services(self):
        if not self.services.pop("cron", None):
            self.services["cron"] = {"image": "local/app:2", "restart": "always"}

    def draw_edits(self, committed_only):
        """A fresh checkout has only the edits that are committed."""
        names = sorted(name for name in dir(self) if name.startswith("edit_") and not (committed_only and "env" in name))
        drawn = self.rng.sample(names, self.rng.randint(1, 3))
        for name in drawn:
            getattr(self, name)()
        return drawn


class Side:
    """The containers of one of the two programs."""

    def __init__(self, hosts, containers_on):
        self.hosts, self.containers_on, self.containers = hosts, containers_on, {}

    def list_containers(self):
        """Returns the machine, the ID and the start time of each service's container."""
        return {service: (host, container, host.docker("inspect", "-f", "{{.State.StartedAt}}", container))
                for host in self.hosts for service, container in self.containers_on(host).items()}

    def inside(self, service, script):
        host, container, _ = self.containers[service]
        return host.inside(container, script)

    def observe(self, may_restart):
        earlier, self.containers = self.containers, self.list_containers()
        seen = {"services": sorted(self.containers)}
        for service, container in self.containers.items():
            outputs = self.inside(service, "; echo @@; ".join(PROBES.values())).split("@@\n")
            for what, output in zip(PROBES, outputs, strict=True):
                seen[f"{what} of {service}"] = [line for line in output.splitlines() if not line.startswith(("NOMAD_", "HOSTNAME="))]
            if service not in may_restart:
                seen[f"restart of {service}"] = earlier.get(service) != container
        if "admin" in earlier:
            seen["move of the fixed port"] = earlier["admin"][0] is not self.containers["admin"][0]
        return seen

    def write_rows(self, step):
        for service, places in (("db", "/data /rows /cache"), ("web", "/html /shared")):
            self.inside(service, f"for d in {places}; do [ ! -d $d ] || echo {step} >> $d/written; done")


@pytest.mark.parametrize("seed", SEEDS)
def test_deploy_does_what_compose_does(world, tmp_path, seed):
    site, hosts = world
    host = hosts[0]
    rng, job, reference = random.Random(seed), f"shop{seed}", f"reference{seed}"
    project = Project(rng, host, job)
    ours = Side(hosts, lambda one: one.job_containers(site.server.api(f"/v1/job/{job}/allocations")))
    theirs = Side([host], lambda one: one.compose_containers(reference))
    history, differences = [], []
    for name in (job, reference):
        project.create(tmp_path / name)
    try:
        for step in range(STEPS + 1):
            is_fresh = step > 0 and rng.random() < 0.3
            history.append(f"{step}: {project.draw_edits(is_fresh) if step else 'the project'}{' in a fresh checkout' * is_fresh}")
            for name in (job, reference):
                project.write(tmp_path / name)
            checkout = tmp_path / job
            if is_fresh:
                git(checkout, "add", "-A")
                git(checkout, "commit", "-q", "--allow-empty", "-m", "edits")
                checkout = tmp_path / f"checkout{step}"
                git(tmp_path, "clone", "-q", job, checkout.name)
            host.compose(tmp_path / reference, *project.flags, "up", "-d", "--remove-orphans", "--pull", "never", **project.shell)
            # A new service needs room of its own.
            is_full = rng.random() < 0.3 and len(hosts) == 1 and set(host.compose_containers(reference)) <= set(ours.containers)
            history[-1] += " on a full node" * is_full
            with without_free_memory(site) if is_full else contextlib.nullcontext():
                done = host.deploy(checkout, *project.flags, code=None, **project.shell)
            if done.returncode != 0:
                differences.append(f"{history[-1]}: deploy failed:\n{done.stderr}")
                break
            wanted, seen = theirs.observe(project.may_restart), ours.observe(project.may_restart)
            differences += [f"{history[-1]}: {key}: {seen.get(key)}, with Compose {wanted[key]}" for key in wanted if seen.get(key) != wanted[key]]
            project.may_restart.clear()
            for side in (ours, theirs):
                side.write_rows(step)
        if "NL_COMPOSE_SEEDS" in os.environ and not differences:
            # A crash after the tag has moved brings the deployed image back.
            host.make_image(project.tag, "not deployed")
            host.docker("kill", ours.containers["worker"][1])
            until("the worker to return", lambda: "worker" in ours.containers_on(host), 60)
            assert ours.observe(set())["image of worker"] == [f"app {project.edition}"]
    finally:
        host.compose(tmp_path / reference, "--profile", "tools", "down", "-v", "-t", "0", code=None)
        site.server.cli("job", "stop", "-detach", job, check=False)
    assert not differences, "\n".join([f"seed {seed}", *history, *differences])
