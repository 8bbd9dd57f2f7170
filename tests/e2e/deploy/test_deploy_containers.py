"""`deploy` with real PostgreSQL, compose secrets and built sites, on one node with Docker."""

import contextlib
import shutil
import subprocess
import tempfile
import types

import official_images
import pytest
from backup_support import shell, wait_status
from deploy.test_deploy_docker import SERVE
from deploy_support import commit, deploy, edit, git, last_line, visit, write
from engines import IMAGE, BridgedEngine, usable
from harness import Cluster, unmount_leftovers, until

# The application's image is on the node, which saves a slow upload.
ORDERS = [
    *("-image", "orders:1", "-with", "postgres"),
    *("-release", "psql $DATABASE_URL -c 'create table if not exists t (); insert into t default values'"),
    *("-command", "psql $DATABASE_URL -Atc 'select count(*) from t' > /tmp/index.html; trap exit TERM; busybox httpd -f -p $PORT -h /tmp & wait"),
]

pytestmark = pytest.mark.skipif(bool(usable("docker")) or not official_images.POSTGRES_PROGRAMS, reason="needs docker and PostgreSQL")


def load_images_of_orders(engine):
    engine.load(official_images.postgres())
    engine.load(official_images.application("orders:1"))


@pytest.fixture(scope="module")
def world():
    with contextlib.ExitStack() as stack:
        directory = tempfile.mkdtemp(prefix="nomad-lite-engines-")
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        stack.callback(unmount_leftovers, directory)
        engine = BridgedEngine(directory, 4)
        stack.callback(engine.stop)
        engine.load_image()
        host = "unix://" + engine.socket
        cluster = stack.enter_context(Cluster())
        server = cluster.start_servers(1)[0]
        client = f'network_interface = "{engine.bridge}"\ncpu_total_compute = 20000\nmemory_total_mb = 20000\n'
        client += f'host_volume "shared" {{\n path = "{tempfile.mkdtemp(dir=directory)}"\n}}\n'
        cluster.start_clients(1, f'plugin "docker" {{\n config {{\n endpoint = "{host}"\n}}\n}}\n', client)
        server.api().wait("docker", "/v1/nodes", lambda nodes: any(n["Drivers"].get("docker", {}).get("Healthy") for n in nodes))
        yield types.SimpleNamespace(
            server=server,
            engine=engine,
            docker=lambda *words: subprocess.run(["docker", "-H", host, *words], check=True, capture_output=True),
            deploy=lambda where, *flags, **more: deploy(server, where, *flags, DOCKER_HOST=host, **more),
        )


def test_a_database_keeps_its_data_and_password(world, tmp_path):
    load_images_of_orders(world.engine)
    server, api, shop = world.server, world.server.api(), write(tmp_path / "shop", {"README": ""})
    done = world.deploy(shop, *ORDERS)
    password = api.get("/v1/var/nomad/jobs/shop-postgres")["Items"]["password"]
    assert visit(done.stdout)[1] == b"1\n" and "backups start by themselves" in done.stderr
    assert password not in done.stderr + "".join(path.read_text() for path in shop.iterdir())

    api.put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})
    wait_status(server, "shop-postgres_data", "the first base backup", lambda status: status["Backups"][-1]["Archive"])
    (shop / "shop-postgres.nomad.hcl").unlink()
    edit(shop / "shop.nomad.hcl", "memory = 300", "memory = 200")
    done = world.deploy(shop, *ORDERS)
    assert visit(done.stdout)[1] == b"2\n"
    assert api.get("/v1/job/shop-postgres")["Version"] == 0 and len(api.get("/v1/job/shop-postgres/allocations")) == 1
    assert "pg_amcheck found no damage" in shell(server, "nomad-lite volume backup -test shop-postgres_data")

    assert visit(world.deploy(shop, "-preview=try", "-no-build").stdout)[1] == b"1\n"
    world.deploy(shop, "-preview=try", "-ttl=0")
    assert api.get("/v1/job/shop-try-postgres")["Stop"] and not api.get("/v1/volume/backup/shop-try-postgres_data")["Schedule"]

    assert not (shop / "shop-postgres.nomad.hcl").exists(), "a preview writes no job file"
    (shop / "shop.nomad.hcl").unlink()
    for job in ("shop", "shop-postgres"):
        server.cli("job", "stop", "-detach", "-purge", job)
        server.cli("var", "purge", f"nomad/jobs/{job}")
    assert "has data, but its password was deleted" in last_line(world.deploy(shop, *ORDERS, code=1))
    server.cli("var", "set", "nomad/jobs/shop-postgres", "password=a-new-one")
    # The second row was written after the base backup, so only the WAL has it. The restored role has the old password.
    assert "and its WAL" in shell(server, "nomad-lite volume restore -replace shop-postgres_data")
    assert visit(world.deploy(shop, *ORDERS).stdout)[1] == b"3\n"


def test_the_values_of_env_files_reach_the_container_but_not_the_job_file(world, tmp_path):
    compose = f"""services:
  db:
    image: {IMAGE}
    env_file: db.env
    stop_signal: SIGKILL
    environment: {{URL: "db://${{ACCOUNT}}", MODE: plain}}
    command: [sh, -c, 'echo "$$STRIPE $$URL $$MODE ${{PASSWORD}}"; exec sleep 1000']
    healthcheck: {{test: [CMD, sh, -c, "echo '${{PASSWORD}}' | grep -q ^hunter"], interval: 1s}}
"""
    blog = write(tmp_path / "blog", {"compose.yaml": compose, ".env": "PASSWORD=hunter2\nACCOUNT=account-7\n", "db.env": "STRIPE='sk \"live\" <$1>'\n"})
    assert "Stored PASSWORD, STRIPE, URL in the variable nomad/jobs/blog." in world.deploy(blog).stderr
    text, api = (blog / "blog.nomad.hcl").read_text(), world.server.api()
    assert [word for word in ("hunter2", "account-7", "live", "plain") if word in text] == ["plain"]
    (alloc,) = api.get("/v1/job/blog/allocations")
    assert until("the output", lambda: api.logs(alloc["ID"], "db")) == 'sk "live" <$1> db://account-7 plain hunter2\n'


def test_what_a_pushed_compose_project_writes_survives_the_next_push(world, tmp_path):
    compose = f"""services:
  web:
    image: {IMAGE}
    user: "1000"
    stop_signal: SIGKILL
    command: [sh, -c, "echo one >> /data/inner/log && echo >> /empty/log && exec httpd -f -p 8080 -h /data"]
    ports: ["8080"]
    volumes: ["./state/data:/data", "./missing:/empty"]
"""
    notes = write(tmp_path / "notes", {"compose.yaml": compose, "state/data/index.html": "first", "state/data/inner/log": "zero\n"})
    git(tmp_path, "init", "-q", "--bare", "notes.git")
    world.deploy(tmp_path, "-hook", "notes.git")
    git(notes, "init", "-q")

    def push(files):
        commit(write(notes, files))
        return git(notes, "push", str(tmp_path / "notes.git"), "main").stderr

    assert "state/data becomes the volume notes_dir-state-data" in push({})
    output = push({"compose.yaml": compose.replace("one", "two"), "state/data/index.html": "second"})
    url = output.split("remote: http")[-1].split()[0]
    assert [visit("http" + url + path)[1] for path in ("", "inner/log")] == [b"second", b"zero\none\ntwo\n"]
    assert "state/data/inner/log has changed in the project, but a container has changed its copy too" in push({"state/data/inner/log": ""})
    assert "the pushed files are deleted" in push({"compose.yaml": compose.replace("./missing:/empty", "./missing:/empty:ro")})


def test_a_mounted_file_keeps_what_the_container_wrote_and_otherwise_follows_the_project(world, tmp_path):
    compose = f"""services:
  web:
    image: {IMAGE}
    user: "1000"
    stop_signal: SIGKILL
    command: [sh, -c, "echo started >> /www/log && exec httpd -f -p 8080 -h /www"]
    ports: ["8080"]
    volumes: ["./log:/www/log", "./index.html:/www/index.html"]
"""
    app = write(tmp_path / "single", {"compose.yaml": compose, "log": "first\n", "index.html": "first"})
    assert "log becomes the volume single_file-log" in world.deploy(app).stderr
    assert "log has changed in the project, but a container" in world.deploy(write(app, {"log": "second\n", "index.html": "second"}), code=1).stderr
    url = world.deploy(write(app, {"log": "first\n"})).stdout.strip()
    assert [visit(url + path)[1] for path in ("", "log")] == [b"second", b"first\nstarted\nstarted\n"]


def test_a_site_is_built_with_its_arguments_and_only_the_output_is_served(world, tmp_path):
    dockerfile = f"""FROM {IMAGE}
ARG TITLE
ARG VITE_API
RUN mkdir /out && echo $TITLE $VITE_API > /out/index.html
FROM scratch AS site
COPY --from=0 /out /
"""
    site = write(tmp_path / "built", {"web/Dockerfile": dockerfile, ".env": "VITE_API=/api\n", "index.html": "source"})
    assert visit(world.deploy(site, "-dockerfile", "web/Dockerfile", "-build-arg", "TITLE=Shop").stdout)[1] == b"Shop /api\n"
    assert "Nothing has changed" in world.deploy(site).stderr
    (site / "web/Dockerfile").unlink()
    assert "web/Dockerfile does not exist" in last_line(world.deploy(site, code=1))


def test_the_port_of_the_base_image_is_used_and_workers_run(world, tmp_path):
    base = f'FROM {IMAGE}\nCOPY serve /\nEXPOSE 81\nENV LISTEN=81\nCMD ["sh", "/serve"]\n'
    world.docker("build", "-t", "server:1", write(tmp_path / "base", {"Dockerfile": base, "serve": SERVE}))
    app = write(tmp_path / "child", {"Dockerfile": "FROM server:1\nCOPY index.html /www/\n", "index.html": "one", "Procfile": "mail: sh /serve\n"})
    assert visit(world.deploy(app).stdout)[1] == b"one"
    done = world.deploy(write(app, {"index.html": "two"}))
    assert "2 of 2 healthy" in done.stderr and visit(done.stdout)[1] == b"two"


def test_an_image_of_the_local_engine_is_uploaded(world, tmp_path):
    def build(page):
        dockerfile = f'FROM {IMAGE}\nCOPY serve /\nCOPY index.html /www/\nEXPOSE 81\nENV LISTEN=81\nCMD ["sh", "/serve"]\n'
        world.docker("build", "-t", "packed", write(tmp_path / "builder", {"Dockerfile": dockerfile, "serve": SERVE, "index.html": page}))

    app = write(tmp_path / "packed", {"requirements.txt": "flask"})
    assert "has no image packed" in world.deploy(app, "-local-image", "packed", code=1).stderr
    for page in ("one", "two"):
        build(page)
        assert visit(world.deploy(app, "-local-image", "packed").stdout)[1] == page.encode()
    assert not (app / "Dockerfile").exists()


def test_a_build_with_two_stages_leaves_no_dangling_image(world, tmp_path):
    site = write(tmp_path / "staged", {"Dockerfile": f"FROM {IMAGE}\nCOPY page /out/index.html\nFROM scratch AS site\nCOPY --from=0 /out /\n"})
    before = world.docker("images", "-q", "-f", "dangling=true").stdout
    for page in ("one", "two"):
        world.deploy(write(site, {"page": page}), "-detach", DOCKER_BUILDKIT="0")
    assert world.docker("images", "-q", "-f", "dangling=true").stdout == before
    assert world.docker("images", "localhost/nomad-lite/staged").stdout.count(b"stage-") == 1


def test_a_build_secret_is_readable_during_the_build_only(world, tmp_path):
    dockerfile = f"""FROM {IMAGE}
COPY . /src
RUN --mount=type=secret,id=a --mount=type=secret,id=b mkdir /out && cat /run/secrets/a /run/secrets/b > /out/index.html
RUN cat /run/secrets/a /src/token >> /out/index.html || true
FROM scratch AS site
COPY --from=0 /out /
"""
    site = write(tmp_path / "private", {"Dockerfile": dockerfile, "token": "hunter"})
    # Debian's client includes BuildKit.
    done = world.deploy(site, "-build-secret", "id=a,src=token", "-build-secret", "id=b,env=WORD", WORD="2", PATH="/usr/bin")
    assert visit(done.stdout)[1] == b"hunter2" and "hunter" not in done.stderr + (site / "private.nomad.hcl").read_text()


def test_a_stack_trace_does_not_hide_why_a_build_failed(world, tmp_path):
    trace = "gyp ERR! not found: make\n" + "\tfrom /lib/a.rb:1:in `require'\n    at load (/lib/a.js:1:1)\n" * 50
    app = write(tmp_path / "broken", {"Dockerfile": f"FROM {IMAGE}\nCOPY trace /\nRUN cat /trace; exit 1\n", "trace": trace})
    output = world.deploy(app, code=1).stderr
    assert "not found: make" in output and "remove -slim" in output
