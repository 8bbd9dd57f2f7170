"""The data of compose projects and Dockerfiles, on three nodes that each have their own dockerd.

With NL_OLD_BINARY (see test_upgrade.py), the project whose data is in a Docker volume is started by that release's agents.
"""

import contextlib
import itertools
import os
import re
import shutil
import subprocess
import tempfile
import threading
import types

import official_images
import pytest
from backup_support import shell, static_volumes
from deploy_support import deploy, edit, write
from engines import IMAGE, RealEngine, usable
from harness import BINARY, DEADLINE, Cluster, earlier_release, unmount_leftovers, until

OLD = earlier_release("3e21768")
# Under `user:`, the image cannot change the owner of its data directory.
BLOG = """services:
  db:
    image: postgres:17
    restart: always
    user: "999:999"
    environment: {VERSION: edition 0, POSTGRES_HOST_AUTH_METHOD: trust, POSTGRES_INITDB_ARGS: --wal-segsize=1}
    volumes: ["pgdata:/var/lib/postgresql/data"]
volumes:
  pgdata:
"""
COUNTER = "echo started >> /data/log; echo ready; trap 'exit 0' TERM; sleep 1000 & wait"
NOTES = f"""services:
  db:
    image: {IMAGE}
    restart: always
    command: [sh, -c, "{COUNTER}"]
    volumes: ["data:/data"]
volumes:
  data:
"""
# The job that earlier releases generated from NOTES.
OLD_NOTES = f"""job "notes" {{
  group "notes" {{
    constraint {{
      attribute = "${{attr.driver.docker.volumes.enabled}}"
      value     = "true"
    }}
    task "db" {{
      driver = "docker"
      config {{
        image = "{IMAGE}"
        args  = ["sh", "-c", "{COUNTER}"]
        mount {{
          type   = "volume"
          source = "notes_data"
          target = "/data"
        }}
      }}
    }}
  }}
}}
"""

pytestmark = pytest.mark.skipif(bool(usable("docker")), reason=usable("docker"))


@contextlib.contextmanager
def machines(count, plugin="", binary=None):
    with contextlib.ExitStack() as stack:
        folder = tempfile.mkdtemp(prefix="nomad-lite-engines-")
        stack.callback(shutil.rmtree, folder, ignore_errors=True)
        stack.callback(unmount_leftovers, folder)
        engines = {}
        for number in range(1, count + 1):
            os.makedirs(f"{folder}/{number}")
            engine = engines[f"client{number}"] = RealEngine("docker", f"{folder}/{number}")
            stack.callback(engine.stop)
            engine.load_image()
        cluster = stack.enter_context(Cluster(binary))
        server = cluster.start_servers(1)[0]
        for engine in engines.values():
            settings = f'plugin "docker" {{\n config {{\n endpoint = "unix://{engine.socket}"\n{plugin}}}\n}}\n'
            cluster.start_clients(1, settings, static_volumes(shared=f"{folder}/shared"))
        server.api().wait("nodes with docker", "/v1/nodes", lambda nodes: sum(n["Drivers"].get("docker", {}).get("Healthy", False) for n in nodes) == count)
        yield types.SimpleNamespace(server=server, engines=engines, agents={client.name: client for client in cluster.clients})


def running(server, job, after=None):
    """The allocation of the job's newest version, once it runs and is not `after`."""
    version = server.api().get(f"/v1/job/{job}")["Version"]

    def look(allocs):
        current = (a for a in allocs if (a["ClientStatus"], a["DesiredStatus"], a["JobVersion"]) == ("running", "run", version))
        return next((a for a in current if not after or a["ID"] != after["ID"]), None)

    return server.api().wait_allocs(job, look, 3 * DEADLINE)


def waits(server, job):
    server.api().wait("the job to wait", f"/v1/job/{job}/evaluations", lambda evals: any(one["Status"] == "blocked" for one in evals))
    version = server.api().get(f"/v1/job/{job}")["Version"]
    assert not [a for a in server.api().get(f"/v1/job/{job}/allocations") if (a["DesiredStatus"], a["JobVersion"]) == ("run", version)]


def data_log(server, alloc, task):
    """Returns the contents of /data/log after the task has added its line."""
    until("the task's output", lambda: server.api().logs(alloc["ID"], task))
    return server.cli("alloc", "exec", "-i=false", "-t=false", alloc["ID"], "cat", "/data/log").stdout


class Orders:
    """Inserts rows and remembers those that PostgreSQL has confirmed."""

    def __init__(self, server):
        self.server, self.numbers, self.confirmed = server, itertools.count(1), set()

    def sql(self, statement):
        """Runs a statement, and returns None if it fails."""
        done = self.server.cli("alloc", "exec", "-i=false", "-t=false", "-job", "blog", "psql", "-h127.0.0.1", "-Upostgres", "-Atc", statement, check=False)
        return done.stdout if done.returncode == 0 else None

    def add(self):
        number = next(self.numbers)
        if self.sql(f"create table if not exists orders (id int); insert into orders values ({number})"):
            self.confirmed.add(number)
            return True
        return False

    def stored(self):
        until("the database to accept a row", self.add, 3 * DEADLINE)
        return set(map(int, self.sql("table orders").split()))

    @contextlib.contextmanager
    def arriving(self):
        """Rows keep arriving during the block, and none that was confirmed is missing afterwards."""
        enough = threading.Event()

        def work():
            while not enough.wait(0.1):
                self.add()

        thread = threading.Thread(target=work)
        thread.start()
        try:
            yield
        finally:
            enough.set()
            thread.join()
        assert self.stored() >= self.confirmed


@pytest.mark.skipif(not official_images.POSTGRES_PROGRAMS or not shutil.which("restic"), reason="needs PostgreSQL and restic")
def test_postgresql_in_a_compose_project_loses_no_confirmed_row(tmp_path):
    with machines(3) as world:
        server, orders = world.server, Orders(world.server)
        for engine in world.engines.values():
            engine.load(official_images.postgres())
        blog = write(tmp_path / "blog", {"compose.yaml": BLOG})
        deploy(server, blog, "-detach")
        first = running(server, "blog")
        assert orders.stored() == orders.confirmed

        with orders.arriving():
            server.cli("job", "stop", "-detach", "blog")
            server.cli("job", "start", "-detach", "blog")
            running(server, "blog", after=first)
        with orders.arriving():
            for version in (1, 2):
                edit(blog / "blog.nomad.hcl", f'"edition {version - 1}"', f'"edition {version}"')
                deploy(server, blog, "-detach")
            alloc = running(server, "blog")
        assert alloc["NodeName"] == first["NodeName"]

        second, third = (name for name in world.agents if name != first["NodeName"])
        server.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})
        shell(server, "nomad-lite volume backup -schedule '0 3 1 1 *' blog_pgdata")
        with orders.arriving():
            assert "volume move blog_pgdata NODE" in server.cli("node", "drain", "-enable", "-yes", "-detach", first["NodeID"]).stderr
            shell(server, f"nomad-lite volume move blog_pgdata {second}")
            alloc = running(server, "blog", after=alloc)
        assert alloc["NodeName"] == second
        server.api().wait("the drain to end", f"/v1/node/{first['NodeID']}", lambda node: not node["Drain"])

        # After a checkpoint the idle database changes no file while it is read.
        orders.sql("checkpoint")
        shell(server, "nomad-lite volume backup blog_pgdata")
        backed_up = set(orders.confirmed)
        later = orders.stored() - backed_up
        (dead,) = server.api().get("/v1/volumes?type=host")
        world.agents[second].kill()
        for container in world.engines[second].containers():
            world.engines[second].call("POST", f"/containers/{container['Id']}/kill")
        said = shell(server, f"nomad-lite volume restore -create -node {third} blog_pgdata")
        assert re.search(r"Restored backup \w+ of 20.* Data written after that time is not included", said), said
        assert f"with the ID {dead['ID']}" in said and 'is backed up on the schedule "0 3 1 1 *"' in said, said
        server.api().wait("the node to be down", f"/v1/node/{dead['NodeID']}", lambda node: node["Status"] == "down", 3 * DEADLINE)
        server.api().wait_allocs("blog", lambda allocs: any(a["ClientStatus"] == "lost" for a in allocs))
        server.cli("volume", "delete", "-type", "host", "-force", dead["ID"])
        assert running(server, "blog", after=alloc)["NodeName"] == third
        stored = orders.stored()
        assert stored >= backed_up and later and not stored & later
        assert len([job for job in server.api().get("/v1/jobs?prefix=backup.") if job["Periodic"]]) == 1


def test_a_dockerfiles_volume_is_filled_from_the_image_and_outlives_a_version(tmp_path):
    dockerfile = f"""FROM {IMAGE}
COPY --chown=1000:1000 seed /data
USER 1000
VOLUME /data
CMD ["sh", "-c", "{COUNTER}"]
"""
    with machines(1) as world:
        server, builder = world.server, {"DOCKER_HOST": "unix://" + world.engines["client1"].socket}
        app = write(tmp_path / "app", {"Dockerfile": dockerfile, "seed/log": "from the image\n"})
        assert "main stores data in the volume app_data" in deploy(server, app, "-port", "0", **builder).stderr
        edit(app / "app.nomad.hcl", "# Written", "# Edited, but written")
        said = deploy(server, write(app, {"Dockerfile": dockerfile + "VOLUME /later\n"}), **builder).stderr
        assert '"app_later"' in said and "mounts nothing" not in said
        assert data_log(server, running(server, "app"), "main") == "from the image\nstarted\nstarted\n"
        deploy(server, app, "-preview=try", "-no-build")
        assert data_log(server, running(server, "app-try"), "main") == "from the image\nstarted\n"


def test_a_project_of_an_earlier_release_keeps_its_data(tmp_path):
    with machines(2, "volumes {\n enabled = true\n}\n", OLD or None) as world:
        server = world.server
        notes = write(tmp_path / "notes", {"compose.yaml": NOTES, "notes.nomad.hcl": OLD_NOTES})
        if OLD:
            (notes / "notes.nomad.hcl").unlink()
            environment = dict(os.environ, NOMAD_ADDR="http://" + server.addresses()["http"])
            subprocess.run([OLD, "deploy"], cwd=notes, env=environment, capture_output=True, check=True)
        deploy(server, notes, "-detach")
        alloc = running(server, "notes")
        home, home_id = alloc["NodeName"], alloc["NodeID"]
        (other,) = (name for name in world.agents if name != home)
        assert data_log(server, alloc, "db") == "started\n"
        # The other node has a stale volume of the same name.
        world.engines[other].call("POST", "/volumes/create", '{"Name": "notes_data"}')
        for agent in (server, *world.agents.values()):
            agent.terminate()
            agent.arguments[0] = BINARY
            agent.start()
        server.api().finalize_upgrade()
        until("the node to report its volumes", lambda: server.api().get(f"/v1/node/{home_id}")["Attributes"].get("unique.driver.docker.volumes") == "notes_data")

        # The existing job file waits for its node.
        assert 'in the Docker volume "notes_data"' in server.cli("node", "drain", "-enable", "-yes", "-force", home_id).stderr
        waits(server, "notes")
        server.cli("job", "stop", "-detach", "notes")
        deploy(server, notes, "-detach")
        server.cli("node", "eligibility", "-enable", home_id)
        alloc = running(server, "notes", after=alloc)
        assert (alloc["NodeName"], data_log(server, alloc, "db")) == (home, "started\n" * 2)

        # A regenerated one takes the data over, and can move.
        (notes / "notes.nomad.hcl").unlink()
        assert f"uses the data of Docker's volume of that name on node \"{home}\"" in deploy(server, notes).stderr
        alloc = running(server, "notes", after=alloc)
        assert (alloc["NodeName"], data_log(server, alloc, "db")) == (home, "started\n" * 3)
        assert "in use" in world.engines[home].call("DELETE", "/volumes/notes_data")["message"]
        assert "The old files remain in" in server.cli("volume", "move", "notes_data", other).stderr
        alloc = running(server, "notes", after=alloc)
        assert (alloc["NodeName"], data_log(server, alloc, "db")) == (other, "started\n" * 4)

        # Both Docker volumes are out of date now.
        server.cli("job", "run", "-detach", "-", input=OLD_NOTES)
        waits(server, "notes")
