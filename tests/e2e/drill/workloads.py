"""The workloads of examples/workloads: the commands with which their users run them, and what a visitor can see of them."""

import itertools
import re
import shutil
from pathlib import Path

import official_images
from deploy_support import write
from drill.observers import Client, request
from harness import ROOT

EXAMPLES = Path(ROOT, "examples", "workloads")
SHOP = {str(path.relative_to(EXAMPLES)): path.read_text() for path in sorted(EXAMPLES.glob("shop/**/*")) if path.is_file()}


class Workload:
    name = example = ""
    # What it adds to the memory of each machine, so that the machines are nearly full with any choice of workloads.
    memory_mb = 32
    # The tasks whose logs and shell a user asks for, and a text in the output of each.
    tasks = {"web": "web is starting"}
    # The job, the volume and the superuser of its PostgreSQL.
    database = volume = role = None
    # The command that backs up all its volumes.
    first_backup = ()
    # The name of a workload that it calls.
    calls = None
    # A port on the machine of that task.
    fixed_port = fixed_port_task = None
    is_service, is_published, can_scale, has_sticky_disk = True, True, False, False
    # Its successors start first, so planned work on it fails no request.
    has_canaries = False

    def __init__(self, drill):
        self.drill, self.job, self.releases = drill, self.name, itertools.count(2)
        self.directory = Path(drill.room.folder, self.name)
        shutil.copytree(EXAMPLES / (self.example or self.name), self.directory, dirs_exist_ok=True)
        self.client = Client(drill.room.outside, host=f"{self.name}.example.org") if self.is_published else None

    def __str__(self):
        return self.name

    @property
    def jobs(self):
        return sorted({self.job, self.database or self.job})

    def images(self):
        return []

    def set_up(self):
        self.drill.must(*self.release(1), cwd=self.directory)

    def release(self, number):
        """Prepares a release as its developer would, and returns the command that deploys it."""
        raise NotImplementedError

    def signs_of(self, release):
        """Returns what the responses say once that release is deployed."""
        return {"release": release}

    def responses(self, repeat=1):
        """Returns what the service says about itself at each of its addresses. A request that fails yields its error."""
        addresses = [(one, 80) for one in self.drill.working() if self.is_published] * repeat
        addresses += [(one, self.fixed_port) for one in self.drill.machines_of(self, self.fixed_port_task)] if self.fixed_port else []
        with self.drill.room.outside.entered():
            results = [request(machine.address, f"{self.name}.example.org", "GET", "about", port) for machine, port in addresses]
        return [{"error": error} if error else dict(word.split("=") for word in words) for words, error in results]

    def before_step(self):
        """Starts work that runs during the step."""

    def after_step(self):
        """Checks the results of that work."""


class Shop(Workload):
    """An application with `-with postgres`."""

    name, memory_mb, can_scale, has_canaries = "shop", 0, True, True
    database, volume, role = "shop-postgres", "shop-postgres_data", "app"
    first_backup = ("volume", "backup", volume)

    def images(self):
        return [official_images.postgres(), official_images.busybox("shop:broken")]

    def set_up(self):
        super().set_up()
        self.drill.must("alloc", "exec", "-i=false", "-job", self.database, "psql", "-U", self.role, "-c", "create table orders (id int primary key)")

    def release(self, number):
        self.drill.room.add_image(shop_image(number))
        return self.deploy(f"shop:{number}")

    def deploy(self, image):
        return "deploy", "-with", "postgres", "-host", self.client.host, "-command", "sh /shop/start", "-image", image


class Cafe(Workload):
    """A Compose project. Each release has a new image and a migration."""

    name, memory_mb, can_scale = "cafe", 288, True
    database, volume, role = "cafe", "cafe_data", "barista"
    first_backup = ("cluster", "backup")
    tasks = {"web": "web is starting", "worker": "worker is starting", "redis": "Ready to accept", "nginx": "/cgi-bin/orders"}
    fixed_port, fixed_port_task = 8088, "nginx"

    def images(self):
        return [official_images.postgres(), official_images.redis(), official_images.nginx(), official_images.application("psql:17")]

    def set_up(self):
        super().set_up()
        self.drill.must("volume", "backup", "-schedule", "0 3 * * *", "-database", "postgres", self.volume)

    def release(self, number):
        self.drill.room.add_image(shop_image(number))
        if number > 1:
            project = re.sub(r"shop:\d+", f"shop:{number}", (self.directory / "compose.yaml").read_text())
            migration = f"insert into migrations values ({number}) on conflict do nothing;\n"
            write(self.directory, {"compose.yaml": project, f"migrations/{number:03}.sql": migration})
        return "deploy", "-host", self.client.host

    def signs_of(self, release):
        return {"release": release, "worker": release, "schema": release}


class JobFile(Workload):
    example = "jobs"

    def set_up(self):
        self.drill.must("var", "put", f"nomad/jobs/{self.job}", "API_KEY=1")
        super().set_up()

    def release(self, number):
        return "job", "run", "-var", f"release={number}", f"{self.job}.nomad.hcl"


class Ledger(JobFile):
    name, has_sticky_disk = "ledger", True


class Till(JobFile):
    name, calls, can_scale = "till", "ledger", True


class Monitor(JobFile):
    name, is_published, fixed_port, fixed_port_task = "monitor", False, 9100, "web"


class WordCount(Workload):
    """An array. It is submitted with new inputs before every step, so that the step meets running items."""

    name, memory_mb, is_service, is_published = "wordcount", 64, False, False

    def set_up(self):
        """Nothing runs between the steps."""

    def texts(self):
        return sorted(self.directory.glob("texts/*"))

    def before_step(self):
        for text in self.texts():
            text.write_text(text.read_text() + "more\n")
        flags = ("-upload", ".", "-each", "texts/*", "-collect", "out/*", "-memory", "32M", "-retries", "2")
        self.job = re.search(r"\bcount-[0-9a-f]+", self.drill.must("job", "submit", *flags, "--", "./count", "{}", cwd=self.directory))[0]

    def after_step(self):
        self.drill.must("job", "submit", "-attach", self.job, cwd=self.directory)
        results = {one.name: one.read_text().strip() for one in self.directory.glob("out/*")}
        assert results == {one.name: str(len(one.read_text().split())) for one in self.texts()}, f"the array succeeded with wrong results: {results}"


def shop_image(release):
    return official_images.application(f"shop:{release}", SHOP, RELEASE=release)


WORKLOADS = {kind.name: kind for kind in (Shop, Cafe, Ledger, Till, Monitor, WordCount)}
