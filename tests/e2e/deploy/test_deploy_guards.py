"""`deploy` reports no false success, leaks no secret and replaces no other project. No test here needs a container engine."""

import os
import sys

import pytest
from deploy_support import commit, deploy, edit, git, last_line, visit, write
from driver_support import wait_driver
from harness import Cluster, free_port, until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver requires root")


# Pushes like Docker's containerd image store, which skips what the registry already has.
CONTAINERD_STORE = """import hashlib, http.client, json, sys
if sys.argv[1] == "push":
    host, name = sys.argv[2].split("/", 1)
    def status(method, path, body=None):
        connection = http.client.HTTPConnection(host)
        connection.request(method, f"/v2/{name}/{path}", body)
        return connection.getresponse().status
    config, kind = b'{"os": "linux"}', "application/vnd.oci.image."
    digest = "sha256:" + hashlib.sha256(config).hexdigest()
    assert status("POST", "blobs/uploads/?digest=" + digest, config) == 201
    manifest = {"schemaVersion": 2, "mediaType": kind + "manifest.v1+json", "layers": [],
                "config": {"mediaType": kind + "config.v1+json", "digest": digest, "size": len(config)}}
    assert status("HEAD", "manifests/latest") == 200 or status("PUT", "manifests/latest", json.dumps(manifest)) == 201
"""


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        publish = f'publish {{\n http = "127.0.0.1:{free_port()}"\n}}\n'
        one = cluster.ready(client='network_interface = "lo"\ncpu_total_compute = 20000\nmemory_total_mb = 20000\n' + publish)
        one.api().put("/v1/operator/publishing", {"Domain": "apps.test"})
        wait_driver(one, "exec")
        yield one


def server(response):
    """Returns a program. `response` is an expression for the status, and the text of both body and Location."""
    return f"""import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        status, text = {response}
        self.send_response(status); self.send_header("Location", text); self.end_headers(); self.wfile.write(text.encode())
http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"""


def body(url):
    return visit(url, "127.0.0.1")[1].decode()


def test_another_project_keeps_its_job_and_host_names(agent, tmp_path):
    shop, blog = (write(tmp_path / name / "site", {"index.html": name}) for name in ("shop", "blog"))
    url = deploy(agent, shop, "-host", "site.apps.test", "-host", "second.test").stdout
    assert body(url.replace("site.apps", "second")) == "shop"
    for flags in ([], ["-host", "blog.test"]):
        assert "deployed from another project" in deploy(agent, blog, *flags, code=1).stderr
    assert "already published by job site" in deploy(agent, blog, "-name", "blog", "-host", "second.test", code=1).stderr
    assert os.listdir(blog) == ["index.html"] and body(url) == "shop"
    (shop / "site.nomad.hcl").unlink()
    deploy(agent, shop, "-detach")
    deploy(agent, blog, "-replace", "-detach")
    assert "deployed from another project" in deploy(agent, shop, code=1).stderr


def test_a_port_for_an_address_that_no_node_has_is_refused(agent, tmp_path):
    app = write(tmp_path / "vpn", {"compose.yaml": 'services:\n  db:\n    image: db:1\n    ports: ["10.8.0.1:5432:5432"]\n'})
    assert 'cidr = "10.8.0.1/32"' in deploy(agent, app, code=1).stderr
    assert os.listdir(app) == ["compose.yaml"] and not agent.api().get("/v1/jobs?prefix=vpn")


def test_local_secrets_and_unfetched_files_are_not_uploaded(agent, tmp_path):
    git(write(tmp_path, {".gitignore": "\ufeff*.sqlite3\r\n*.json\r\n.env*\r\n"}), "init", "-q")
    key = '{"type": "service_account", "private_key": "-----BEGIN PRIVATE KEY-----"}'
    files = dict.fromkeys([".env.local", ".env.production", ".env.build", "db.sqlite3", "built.json"], "A=1") | {"project-1.json": key}
    app = write(tmp_path / "files", files | {".dockerignore": "!.env.build", "app.py": server('200, " ".join(sorted(os.listdir()))')})
    done = deploy(agent, app)
    assert body(done.stdout) == ".dockerignore .env.build app.py built.json"
    assert "secret: .env.local, .env.production, db.sqlite3, project-1.json." in done.stderr and "ignores them: built.json." in done.stderr
    (write(app, {".gitmodules": '[submodule "theme"]\n\tpath = theme\n'}) / "theme").mkdir()
    assert "submodule theme is empty" in deploy(agent, app, code=1).stderr
    write(app, {"theme/logo.png": "version https://git-lfs.github.com/spec/v1\n"})
    assert "theme/logo.png is a Git LFS pointer" in deploy(agent, app, code=1).stderr


def test_the_check_looks_like_a_visitor_and_follows_redirects_on_the_instance(agent, tmp_path):
    response = """((400, "") if self.headers["Host"].split(":")[0] != "strict.localhost" else
        (200, "ok") if (self.path, self.headers["X-Forwarded-Proto"]) == ("/login", "https") else (302, "https://strict.localhost/login"))"""
    app = write(tmp_path / "strict", {"app.py": server(response)})
    assert "works only once that name has a certificate" in deploy(agent, app, "-host", "strict.localhost").stderr
    edit(app / "app.py", '"https")', '"never")')
    assert "keeps redirecting to https://strict.localhost/login" in last_line(deploy(agent, app, code=1))


def test_an_open_port_is_not_enough_if_the_source_expects_a_local_database(agent, tmp_path):
    files = {"app.py": server('(200 if self.path == "/up" else 404), "up"'), "store.py": 'URL = "redis://127.0.0.1:6379"'}
    app = write(tmp_path / "cached", files)
    assert "expects redis on localhost" in last_line(deploy(agent, app, code=1))
    assert "expects redis on localhost" in deploy(agent, app, "-health", "/up").stderr


def test_a_scheduled_command_that_fails_runs_once(agent, tmp_path):
    app = write(tmp_path / "mailer", {"app.py": "raise SystemExit(1)"})
    deploy(agent, app, "-schedule", "0 3 1 1 *", "-command", "python3 app.py")
    agent.cli("job", "periodic", "force", "-detach", "mailer")
    (run,) = until("the run's end", lambda: [one for one in agent.api().get("/v1/jobs?prefix=mailer/") if one["Status"] == "dead"])
    (alloc,) = agent.api().get(f"/v1/job/{run['ID']}/allocations")
    assert alloc["TaskStates"]["main"]["Restarts"] == 0 and not alloc["FollowupEvalID"]


def test_a_site_in_a_repository_publishes_only_the_built_files_that_git_ignores(agent, tmp_path):
    files = {"index.html": "", "backup.sql": "rows", "built/site.css": "", "built/index.html": "", "built/search.json": "", "wanted.pdf": ""}
    site = write(tmp_path / "blog", files | {".gitignore": "*.sql\n*.pdf\nbuilt/\n", ".dockerignore": "!wanted.pdf\n"})
    git(site, "init", "-q")
    done = deploy(agent, site, "-static", ".")
    statuses = [visit(done.stdout.strip() + path, "127.0.0.1")[0] for path in ("backup.sql", "built/search.json", "built/site.css", "wanted.pdf")]
    assert statuses == [404, 404, 200, 200] and "backup.sql" in done.stderr
    write(site, {".dockerignore": "!*.pdf\n!built\n"})
    url = deploy(agent, site, "-static", ".").stdout.strip()
    assert [visit(url + path, "127.0.0.1")[0] for path in ("backup.sql", "built/search.json", "wanted.pdf")] == [404, 200, 200]
    # An exception that only undoes the rule before it says nothing about what git ignores.
    write(site, {".dockerignore": "*\n!index.html\n!built\n!built/*.csv\n", "built/table.csv": ""})
    url = deploy(agent, site, "-static", ".").stdout.strip()
    assert [visit(url + path, "127.0.0.1")[0] for path in ("built/search.json", "built/table.csv", "built/site.css")] == [404, 200, 200]
    assert visit(deploy(agent, site / "built").stdout.strip() + "search.json", "127.0.0.1")[0] == 200


def test_an_api_needs_no_front_page(agent, tmp_path):
    app = write(tmp_path / "items", {"app.py": server('(200 if self.path == "/items" else 404), "items"')})
    done = deploy(agent, app)
    assert body(done.stdout.strip() + "items") == "items" and "now checks only its port" in done.stderr
    assert "Nothing has changed" in deploy(agent, app).stderr


def test_a_preview_takes_no_name_of_its_site(agent, tmp_path):
    site = write(tmp_path / "aliased", {"index.html": "one"})
    write(site, {"aliased.nomad.hcl": deploy(agent, site, "-output").stdout.replace("publish {", 'publish {\nredirect_from = ["old.test"]')})
    deploy(agent, site, "-preview=draft", "-detach")
    assert not agent.api().get("/v1/job/aliased-draft")["TaskGroups"][0]["Services"][0]["Publish"][0].get("RedirectFrom")


def test_a_new_job_file_keeps_the_data_where_the_registered_job_has_it(agent, tmp_path):
    compose = 'services:\n  db:\n    image: db:1\n    volumes: ["./data:/data", "./keys:/keys", "./new:/new", "./moved:/moved"]\n'
    app = write(tmp_path / "kept", {"compose.yaml": compose, "data/rows": "1", "keys/.env": "A=1", "moved/.env": "A=1"})
    volumes = {"moved": {"Name": "moved", "Type": "host", "Source": "kept_dir-moved"}}
    task = {"Name": "db", "Driver": "docker", "Config": {"image": "db:1", "volumes": [f"{app}/data:/data"]}}
    agent.api().put("/v1/jobs", {"Job": {"ID": "kept", "TaskGroups": [{"Name": "kept", "Count": 0, "Volumes": volumes, "Tasks": [task]}]}})
    text = deploy(agent, app, "-output").stdout
    assert f"{app}/data:/data" in text and f"{app}/keys:/keys" in text and '"kept_dir-new"' in text and '"kept_dir-moved"' in text


def test_an_unchanged_image_is_found_although_the_builder_skips_its_manifest(agent, tmp_path):
    docker = write(tmp_path / "bin", {"docker": f"#!{sys.executable}\n{CONTAINERD_STORE}"}) / "docker"
    docker.chmod(0o755)
    app = write(tmp_path / "same", {"Dockerfile": "FROM scratch\n"})
    deploy(agent, app, "-schedule", "@yearly", PATH=str(docker.parent))
    assert "Nothing has changed" in deploy(agent, app, PATH=str(docker.parent)).stderr


def test_an_old_client_builds_although_buildx_is_installed(agent, tmp_path):
    script = f"#!{sys.executable}\nimport sys\nassert '--load' not in sys.argv\n{CONTAINERD_STORE}"
    docker = write(tmp_path / "bin", {"docker": script}) / "docker"
    docker.chmod(0o755)
    app = write(tmp_path / "older", {"Dockerfile": "FROM scratch\n"})
    assert "version 0: runs at" in deploy(agent, app, "-schedule", "@yearly", PATH=str(docker.parent)).stderr


@pytest.mark.parametrize(
    ("name", "program", "cause"),
    [("large", 'data = bytearray(b"x") * (200 << 20)', "ran out of memory"), ("brief", "app = None", "exited with code 0")],
)
def test_the_cause_of_a_failure_is_named(agent, tmp_path, name, program, cause):
    app = write(tmp_path / name, {"app.py": program})
    write(app, {f"{name}.nomad.hcl": deploy(agent, app, "-output").stdout.replace("memory = 300", "memory = 64")})
    assert cause in last_line(deploy(agent, app, code=1))
    agent.cli("job", "stop", "-detach", name)


def test_a_missing_setting_is_named(agent, tmp_path):
    app = write(tmp_path / "needy", {"app.py": 'import os; os.environ["MAIL_HOST"]'})
    job = deploy(agent, app, "-output").stdout.replace("update {", 'restart {\nattempts = 0\nmode = "fail"\n}\nupdate {')
    write(app, {"needy.nomad.hcl": job})
    assert "var set nomad/jobs/needy MAIL_HOST=VALUE" in last_line(deploy(agent, app, code=1))
    agent.cli("job", "stop", "-detach", "needy")


def test_a_release_command_runs_once_per_version_with_the_volume(agent, tmp_path):
    procfile = "release: sh migrate\nweb: python3 app.py\nmail: sleep 1000\n"
    program = server('(500 if os.path.exists("/data/broken") else 200), " ".join(open("/data/log").read().split())')
    app = write(tmp_path / "notes", {"Procfile": procfile, "migrate": "echo one >> /data/log; echo migrated", "app.py": program})
    git(app, "init", "-q")
    commit(app)
    done = deploy(agent, app, "-volume", "/data")
    assert "migrated\n" in done.stderr and body(done.stdout) == "one"
    assert git(app, "rev-parse", "HEAD").stdout[:12] + "\n" in agent.cli("job", "history", "notes").stdout
    commit(app)
    assert "Nothing has changed" in deploy(agent, app, "-volume", "/data").stderr
    failed = deploy(agent, write(app, {"migrate": "echo no such column >&2; exit 3"}), code=1)
    assert "no such column\n" in failed.stderr and "exit code 3" in last_line(failed) and agent.api().get("/v1/job/notes")["Version"] == 0
    edit(app / "notes.nomad.hcl", "# Written", "# Edited, but written")
    done = deploy(agent, write(app, {"migrate": "echo two >> /data/log", "Procfile": procfile + "clock: sleep 600\n"}))
    assert body(done.stdout) == "one two" and 'task "clock": + ' in done.stderr

    agent.cli("job", "run-once", "notes", "touch", "/data/broken")
    until("the check to fail", lambda: all(one.get("Unhealthy") for one in agent.api().get("/v1/job/notes/services")))
    assert "has no healthy instance" in last_line(deploy(agent, app, code=1))
    agent.cli("job", "stop", "-detach", "notes")
    agent.cli("var", "set", "nomad/jobs/notes", "WORD=secret")
    once = agent.cli("job", "run-once", "-task", "mail", "notes", "cat /data/log; echo ${WORD}; exit 4", check=False)
    assert (once.returncode, once.stdout) == (4, "one\ntwo\nsecret\n"), once.stderr
    assert agent.cli("job", "run-once", "notes", "echo", "-h", "db").stdout == "-h db\n"


@pytest.mark.parametrize("is_dynamic", [False, True])
def test_a_one_off_command_gets_the_jobs_volume_and_not_another_of_that_name(tmp_path, is_dynamic):
    with Cluster() as cluster:
        server = cluster.start_servers(1)[0]
        for name, memory in (("small", 1000), ("large", 20000)):
            volume = "" if is_dynamic else f'host_volume "data" {{\n path = "{write(tmp_path / name, {"file": ""})}"\n}}\n'
            cluster.start_clients(1, client=f'node_class = "{name}"\nmemory_total_mb = {memory}\n{volume}')
        api = server.api()
        api.wait("both nodes", "/v1/nodes", lambda found: [one["Status"] for one in found] == ["ready"] * 2)
        nodes = api.get("/v1/nodes")
        if is_dynamic:
            for node in nodes:
                api.put("/v1/volume/host/create", {"Volume": {"Name": "data", "PluginID": "mkdir", "NodeID": node["ID"]}})
            api.wait("both volumes", "/v1/volumes?type=host", lambda found: [one["State"] for one in found] == ["ready"] * 2)
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["1000"]}}
        group = {"Name": "g", "Tasks": [task], "Volumes": {"data": {"Name": "data", "Type": "host", "Source": "data"}}}
        # Without the affinity, bin packing prefers the small node.
        affinity = {"LTarget": "${node.class}", "Operand": "=", "RTarget": "large", "Weight": 100}
        api.put("/v1/jobs", {"Job": {"ID": "db", "Affinities": [affinity], "TaskGroups": [group]}})
        api.wait_allocs("db", lambda allocs: allocs[0]["ClientStatus"] == "running")
        server.cli("job", "stop", "-detach", "db")
        api.wait_allocs("db", lambda allocs: allocs[0]["ClientStatus"] == "complete")
        server.cli("job", "run-once", "db", "/bin/true")
        assert [one["NodeID"] for one in api.get("/v1/allocations")] == [one["ID"] for one in nodes if one["NodeClass"] == "large"] * 2


def test_a_step_that_nothing_depends_on_is_awaited(agent, tmp_path):
    def project(seed):
        task = 'task "%s" {\ndriver = "raw_exec"\nconfig {\ncommand = "/bin/sh"\nargs = ["-c", "%s"]\n}\n}\n'
        return write(tmp_path / "seeded", {"seeded.nomad.hcl": (
            'job "seeded" {\ngroup "app" {\nupdate {\nmin_healthy_time = "1s"\n}\n' + task % ("app", "exec sleep 600") + "}\n"
            'group "seed" {\ntype = "batch"\nafter = ["app"]\nrestart {\nattempts = 0\nmode = "fail"\n}\n' + task % ("seed", seed) + "}\n}\n")})

    deploy(agent, project(f"sleep 1; touch {tmp_path}/done"))
    assert (tmp_path / "done").exists()
    failed = deploy(agent, project("echo no bucket; exit 3"), code=1)
    assert "no bucket" in failed.stderr and "task seed failed" in failed.stderr
    agent.cli("job", "stop", "-purge", "-detach", "seeded")
