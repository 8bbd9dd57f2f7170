"""Tests `deploy` without a container engine: sites, programs, schedules, previews, the git hook and invalid input."""

import os
import re
import shutil
import subprocess
import time

import pytest
from deploy_support import commit, deploy, edit, git, last_line, line_of, says, visit, write
from driver_support import wait_driver
from harness import BINARY, NO_CLOUD, Cluster, free_port, stop_leftovers, until

YOURS = "you can edit it, and your edits will be kept."
THREE_FILES = {"index.html": "<h1>one</h1>", "style.css": "h1 {}", "app.js": "1"}
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="the exec driver is root's")


@pytest.fixture(scope="module")
def agent():
    """An agent that publishes under apps.test, without certificates."""
    with Cluster() as cluster:
        port = free_port()
        publish = f'publish {{\n http = "127.0.0.1:{port}"\n https = "127.0.0.1:{free_port()}"\n}}\n'
        one = cluster.ready(client='network_interface = "lo"\ncpu_total_compute = 20000\n' + publish)
        one.port = port
        one.api().put("/v1/operator/publishing", {"Domain": "apps.test"})
        yield one


def page(url):
    return visit(url, "127.0.0.1")[:2]


def test_the_first_command_after_an_installation_ends_with_an_address(tmp_path):
    root = write(tmp_path / "root", {"etc/nomad.d/test.hcl": 'bind_addr = "127.0.0.1"\nports {\n http = 0\n rpc = 0\n serf = 0\n}\n' + NO_CLOUD})
    environment = {name: value for name, value in os.environ.items() if not name.startswith("NOMAD_")} | {"NOMAD_LITE_ROOT": str(root)}
    subprocess.run([BINARY, "install"], env=environment, check=True, capture_output=True)
    with open(tmp_path / "agent.log", "wb") as log:
        process = subprocess.Popen([BINARY, "agent", "-config", root / "etc/nomad.d"], env=environment, stdout=log, stderr=log)
    try:
        until("the agent", lambda: subprocess.run([BINARY, "job", "status"], env=environment, capture_output=True, check=False).returncode == 0)
        site = write(tmp_path / "site", THREE_FILES)
        begun = time.monotonic()
        done = subprocess.run([BINARY, "deploy", "-host", "www.example.org"], cwd=site, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0 and time.monotonic() - begun < 60, done.stderr
        says(
            done,
            f"A static site (index.html). Wrote site.nomad.hcl: {YOURS}",
            "Packed 3 files, 1 KiB; sent N KiB.",
            "site, version 0: 1 of 1 healthy after N s.",
            'no node publishes services: add client { publish { http = "0.0.0.0:80" https = "0.0.0.0:443" } } '
        "to a node's configuration. Until then: " + done.stdout.strip(),
        )
        assert visit(done.stdout)[:2] == (200, b"<h1>one</h1>")
    finally:
        process.kill()
        process.wait()
        stop_leftovers(str(root))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "latin-1"])
def test_the_first_ignore_rule_counts_in_any_encoding(agent, tmp_path, encoding):
    site = write(tmp_path / encoding, {"index.html": "one", "passwords.txt": "secret", ".dockerignore": "passwords.txt\r\n# café\r\n".encode(encoding)})
    assert "Packed 2 files" in deploy(agent, site, "-detach").stderr


def test_a_job_file_that_would_be_too_large_is_rejected(tmp_path):
    services = "".join(f"  {name}:\n    image: a\n    env_file: big.env\n" for name in "ab")
    project = write(tmp_path / "big", {"compose.yaml": "services:\n" + services, "big.env": "K=" + "x" * 9_000_000})
    assert "compose.yaml" in deploy(None, project, "-output", code=1, NOMAD_ADDR=f"unix://{tmp_path}/no-agent").stderr


def test_a_site_is_served_as_browsers_expect(agent, tmp_path):
    film = os.urandom(9 << 20)
    files = {"index.html": "top", "docs/index.html": "docs", "about.html": "about", "film.mp4": film, "ü ber.txt": "umlaut", ".hidden": "x", ".env": "A=1"}
    site = write(tmp_path / "Our Site", {"public/" + name: content for name, content in files.items()} | {"notes.txt": "not served"})
    done = deploy(agent, site)
    assert f"A static site (public/index.html). Wrote our-site.nomad.hcl: {YOURS}\n" in done.stderr and "Packed 6 files, 9 MiB" in done.stderr
    assert last_line(done) == "automatic certificates are not enabled; to enable them, run: nomad-lite operator publishing apply"
    url = done.stdout.strip()
    assert url == f"http://our-site.apps.test:{agent.port}/"
    for path, content in {"": b"top", "docs/": b"docs", "about": b"about", "film.mp4": film, "%C3%BC%20ber.txt": b"umlaut"}.items():
        assert page(url + path) == (200, content), path
    for path in (".hidden", ".env", "notes.txt", "missing"):
        assert page(url + path)[0] == 404, path
    assert visit(url + "docs", "127.0.0.1")[2]["Location"] == "./docs/"
    status, body, headers = visit(url + "film.mp4", "127.0.0.1", Range="bytes=5-9")
    assert (status, body, headers["Content-Type"]) == (206, film[5:10], "video/mp4")
    assert visit(url + "film.mp4", "127.0.0.1", If_None_Match=headers["ETag"])[0] == 304
    assert visit(url + "film.mp4", "127.0.0.1", method="HEAD")[2]["Content-Length"] == str(len(film))

    job = site / "our-site.nomad.hcl"
    os.utime(site / "public/about.html", (1, 1))
    assert "Nothing has changed since version 0.\n" in deploy(agent, site).stderr
    edit(job, 'hosts = [', 'hosts = ["mine.test", ')
    said = deploy(agent, site, "-host", "other.test", code=1).stderr
    assert 'yours:   hosts = ["mine.test"' in said and 'project: hosts = ["other.test"]' in said
    assert f'change "hosts" in our-site.nomad.hcl, line {line_of(job, "hosts")}' in deploy(agent, site, "-host", "other.test", "-keep-edits", code=1).stderr
    edit(job, '"mine.test", ', "")
    assert "Use nomad-lite deploy -no-build to run this file with the currently running image" in agent.cli("job", "run", str(job), check=False).stderr
    edit(job, "# fallback", "fallback")
    mine = job.read_text()
    write(site, {"public/index.html": "changed"})
    assert "our-site, version 1: 1 of 1 healthy" in deploy(agent, site, "-no-build").stderr
    assert page(url + "some/route") == (200, b"top")
    assert job.read_text() == mine == deploy(agent, site, "-output").stdout


@needs_root
def test_a_program_gets_its_port_and_its_secrets(agent, tmp_path):
    wait_driver(agent, "exec")
    server = """import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200); self.end_headers(); self.wfile.write(os.environ["WORD"].encode())
http.server.HTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
    app = write(tmp_path / "greeter", {"app.py": server})
    agent.cli("var", "put", "nomad/jobs/greeter", 'WORD=say "hello"')
    done = deploy(agent, app)
    assert done.stderr.startswith(f"A program (python3 app.py). Wrote greeter.nomad.hcl: {YOURS}\n")
    assert page(done.stdout) == (200, b'say "hello"')

    write(app, {"app.py": "raise SystemExit('no database')"})
    edit(app / "greeter.nomad.hcl", "    update {", '    restart {\n      attempts = 0\n      mode = "fail"\n    }\n    update {')
    failed = deploy(agent, app, code=1)
    assert "no database\n" in failed.stderr and last_line(failed).endswith(". Version 0 is still running.") and not failed.stdout
    assert page(done.stdout)[0] == 200


@needs_root
def test_a_schedule(agent, tmp_path):
    wait_driver(agent, "exec")
    report = write(tmp_path / "report", {"report.py": "import os; print(open('data').read(), os.environ['WORD'])", "data": "rows", "README": ""})
    agent.cli("var", "put", "nomad/jobs/report", "WORD=secret")
    done = deploy(agent, report, "-schedule", "30 3 * * *", "-command", "python3 report.py")
    says(
        done,
        f"A program (python3 report.py). Wrote report.nomad.hcl: {YOURS}",
        "Packed 3 files, 1 KiB; sent N KiB.",
        "report, version 0: runs at 30 3 * * *, next on N ANY 03:30 UTC. To run it now: nomad-lite job periodic force report",
    )
    assert not done.stdout
    agent.cli("job", "periodic", "force", "-detach", "report")
    ended = agent.api().wait("its run", "/v1/allocations", lambda all: [a for a in all if a["JobID"].startswith("report/") and a["ClientStatus"] == "complete"])
    assert agent.api().logs(ended[0]["ID"], "main") == "rows secret\n"


def test_pushes_deploy_and_previews_end(agent, tmp_path):
    git(tmp_path, "init", "-q", "--bare", "docs.git")
    deploy(agent, tmp_path, "-hook", "docs.git")
    work = write(tmp_path / "work", THREE_FILES)
    git(work, "init", "-q")
    git(work, "remote", "add", "cluster", str(tmp_path / "docs.git"))
    commit(work)
    url, preview = (f"http://{name}.apps.test:{agent.port}/" for name in ("docs", "docs-fix-cart"))
    assert f"remote: {url}" in git(work, "push", "cluster", "main").stderr
    git(work, "checkout", "-q", "-b", "fix/Cart")
    commit(write(work, {"index.html": "two"}))
    assert f"remote: {preview}" in git(work, "push", "cluster", "fix/Cart").stderr
    assert {page(url) for _ in range(6)} == {(200, b"<h1>one</h1>")} and {page(preview) for _ in range(6)} == {(200, b"two")}
    assert agent.api().get("/v1/job/docs-fix-cart")["TTL"] == 72 * 3600 * 10**9
    git(work, "push", "cluster", ":fix/Cart")
    assert agent.api().get("/v1/job/docs-fix-cart")["Stop"] and not agent.api().get("/v1/job/docs")["Stop"]

    assert deploy(agent, work, "-name", "docs", "-preview=short", "-ttl", "1s", "-detach").stdout == f"http://docs-short.apps.test:{agent.port}/\n"
    agent.api().wait("the preview to expire", "/v1/job/docs-short", lambda job: job["Stop"])
    deploy(agent, write(tmp_path / "docs-api", THREE_FILES), "-detach")
    assert "docs-api already exists and is not a preview" in deploy(agent, work, "-name", "docs", "-preview=api", code=1).stderr
    assert not list(work.glob("*.nomad.hcl"))
    write(tmp_path, {"docs.git/hooks/post-receive": "#!/bin/sh\n"})
    assert "was not written by this command" in deploy(agent, tmp_path, "-hook", "docs.git", code=1).stderr


def test_a_preview_shares_nothing_with_its_job(agent, tmp_path):
    job = """job "store" {
  group "g" {
    count = 3
    constraint {
      attribute = "${meta.nowhere}"
      value     = "set"
    }
    network {
      port "http" { static = 8080 }
    }
    service {
      name     = "store"
      port     = "http"
      provider = "nomad"
      tags     = ["urlprefix-old.example.org/"]
      publish { hosts = ["store.example.org", "www.store.example.org"] }
    }
    task "t" {
      driver = "docker"
      config {
        image = "store:1"
        ports = ["http"]
        mount {
          type   = "volume"
          source = "store_data"
          target = "/data"
        }
      }
      template {
        destination = "secrets/password"
        data        = "{{ with nomadVar \\"nomad/jobs/store\\" }}{{ .password }}{{ end }}"
      }
    }
  }
}
"""
    branch = "a-long-name-" * 7 + "end"
    deploy(agent, write(tmp_path, {"store.nomad.hcl": job}), f"-preview={branch}", "-detach")
    group = agent.api().get(f"/v1/job/store-{branch}")["TaskGroups"][0]
    service, task, network = group["Services"][0], group["Tasks"][0], group["Networks"][0]
    assert group["Count"] == 1 and not network.get("ReservedPorts") and network["DynamicPorts"][0]["To"] == 8080
    assert service["Name"] != "store" and not service.get("Tags")
    assert service["Publish"][0]["Hosts"] == [f"store-{branch}"[:63] + ".apps.test"]
    assert task["Config"]["mount"][0]["source"] == f"store-{branch}_store_data"
    assert f'"nomad/jobs/store-{branch}"' in task["Templates"][0]["EmbeddedTmpl"]


@pytest.mark.parametrize(
    ("files", "words"),
    [
        ({"Procfile": "worker: x\nweb: ./run --port $PORT\n", "app.py": ""}, '"exec ./run --port $PORT"'),
        ({"server.js": ""}, '"node"'),
        ({"tool": None}, '"local/tool"'),
        ({"main.py": "", "requirements.txt": "flask"}, "to = 8080"),
        ({"package.json": "{}", "index.html": "", "dist/index.html": ""}, '"local/dist"'),
        ({"Containerfile": "FROM a\nEXPOSE 1\nFROM b\nENV PORT=3000\nexpose 53/udp ${PORT}/tcp 9\n", "index.html": ""}, "to = 3000 # EXPOSE"),
        ({"Dockerfile": "\ufeffFROM a AS base\r\nENV HOME=/srv\r\nVOLUME $HOME/data\r\nFROM base\r\n"}, '"app_srv-data"'),
        ({"Dockerfile": 'FROM a\nVOLUME ["/a b", \\\n# a comment\n "/a-b/"]\n'}, 'destination = "/a-b"'),
        ({"Procfile": "web: ./run\r\n".encode("utf-16")}, '"local/run"'),
        ({"package.json": '\ufeff{"scripts": {"start": "x"}}'}, "to = 8080"),
    ],
)
def test_what_a_folder_is(agent, tmp_path, files, words):
    folder = write(tmp_path / "app", {name: content or "" for name, content in files.items()})
    if "tool" in files:
        shutil.copy("/bin/true", folder / "tool")
    before = sorted(folder.iterdir())
    text = deploy(agent, folder, "-output").stdout
    assert words in text and sorted(folder.iterdir()) == before
    write(folder, {"app.nomad.hcl": text})
    agent.cli("job", "validate", "-var", "image=images.nomad/default/app@sha256:" + "0" * 64, str(folder / "app.nomad.hcl"))
    agent.cli("fmt", "-check", str(folder / "app.nomad.hcl"))


@pytest.mark.parametrize(
    ("files", "flags", "others"),
    [
        (THREE_FILES, {"-host": "again.test", "-name": "again", "-health": "/style.css"}, {"-host": "again.tes", "-name": "agai", "-health": "/"}),
        ({"run": ""}, {"-command": "./run --fast", "-port": "8123"}, {"-command": "./run", "-port": "812"}),
        ({"run": ""}, {"-command": "./run > out", "-schedule": "@daily"}, {"-command": "./run", "-schedule": "@hourly"}),
        ({"run": ""}, {"-command": "./run", "-port": "0"}, {"-port": "80"}),
        ({"Dockerfile": "FROM a"}, {"-port": "3000"}, {"-port": "0"}),
        ({"requirements.txt": "flask"}, {"-command": "flask run"}, {"-command": "flask"}),
    ],
)
def test_the_first_command_can_be_repeated(agent, tmp_path, files, flags, others):
    """The command can also be repeated after a failure, here a missing image builder."""
    folder, words = write(tmp_path / "app", files), [word for pair in flags.items() for word in pair]
    if "Dockerfile" in files or "requirements.txt" in files:
        deploy(agent, folder, *words, code=1, PATH=str(tmp_path))
    else:
        write(folder, {"app.nomad.hcl": deploy(agent, folder, *words, "-output").stdout})
    assert deploy(agent, folder, *words, "-output").stdout == (folder / "app.nomad.hcl").read_text()
    text = (folder / "app.nomad.hcl").read_text()
    assert deploy(agent, folder, "-output").stdout == text
    for flag, value in others.items():
        assert flag == "-name" or deploy(agent, folder, flag, value, "-output").stdout != text
    write(folder, {"app.nomad.hcl": "# edited\n" + text})
    deploy(agent, folder, *words, "-output")
    for flag, value in others.items():
        merged = deploy(agent, folder, flag, value, "-output", code=int(flag == "-name"))
        assert "-name differs from the job file" in merged.stderr or (merged.stdout.startswith("# edited\n") and value in merged.stdout)
    write(folder, {"app.nomad.hcl": text[:text.index("# Generated from {")]})
    for flag, value in others.items():
        assert f"{flag} differs from the job file" in deploy(agent, folder, flag, value, "-output", code=1).stderr


def test_generated_files_follow_flags_and_source(agent, tmp_path):
    app = write(tmp_path / "grows", {"requirements.txt": "flask", "app.py": "app = Flask(__name__)"})
    job, dockerfile = app / "grows.nomad.hcl", app / "Dockerfile"

    def generate(*flags):
        """There is no image builder, so the command only writes its files."""
        return deploy(agent, app, *flags, code=1, PATH=str(tmp_path)).stderr

    generate("-host", "grows.test", "-command", "flask run")
    assert "Updated" not in generate()
    assert "Updated Dockerfile and grows.nomad.hcl." in generate("-volume", "/data")
    write(app, {".python-version": "3.11"})
    assert "Updated Dockerfile." in generate()
    assert all(word in job.read_text() + dockerfile.read_text() for word in ('["grows.test"]', '"grows_data"', "python:3.11", "exec flask run"))
    assert "-name differs" in generate("-name", "other")

    edit(job, "memory = 512", "memory = 600")
    mine = job.read_text()
    write(app, {".python-version": "3.12"})
    assert "Updated Dockerfile." in generate() and "python:3.12" in dockerfile.read_text()
    assert job.read_text() == mine
    # Earlier releases recorded no hashes for merging.
    job.write_text(re.sub(r'"merge":"\w+",', "", mine))
    assert "Merged" in generate("-with", "redis") and all(word in job.read_text() for word in ("memory = 600", "REDIS_URL"))
    job.unlink()
    generate()
    assert "exec flask run" in dockerfile.read_text()
    edit(dockerfile, "exec flask run", "exec flask run --debug")
    mine = dockerfile.read_text()
    assert "Updated grows.nomad.hcl." in generate("-health", "/up")
    assert dockerfile.read_text() == mine and "args" not in job.read_text()

    # Without its manifest, the directory looks like a site, which would publish the source.
    for name in ("Dockerfile", "requirements.txt", "app.py", "grows.nomad.hcl"):
        (app / name).unlink()
    write(app, {"Dockerfile": "FROM a", "index.html": ""})
    generate()
    dockerfile.unlink()
    assert "now looks like a site" in generate() and '"static"' not in job.read_text()


def test_a_compose_project_is_converted_in_every_checkout(agent, tmp_path):
    compose = "services:\n  web:\n    image: web:${TAG}\n    environment: {MODE: one}\n"
    app = write(tmp_path / "my_app", {"compose.yaml": compose})
    text = deploy(agent, app, "-output", TAG="1").stdout
    assert deploy(agent, write(app, {"my_app.nomad.hcl": text}), "-output", TAG="1").stdout == text
    write(app, {"compose.yaml": compose.replace("one", "two")})
    elsewhere = deploy(agent, shutil.copytree(app, tmp_path / "clone"), "-output", TAG="2").stdout
    assert '"two"' in elsewhere and '"web:2"' in elsewhere and 'job "my_app"' in elsewhere


def test_the_flags_of_compose_are_remembered(agent, tmp_path):
    files = {"base.yml": "services: {web: {image: 'web:${TAG}'}}", "more.yml": "services: {tool: {image: tool, profiles: [debug]}}", "prod.env": "TAG=7"}
    app = write(tmp_path / "flagged", files)
    text = deploy(agent, app, "-output", "-f", "base.yml", "-f", "more.yml", "-profile", "debug", "-env-file", "prod.env").stdout
    assert '"web:7"' in text and 'task "tool"' in text
    assert deploy(agent, write(app, {"flagged.nomad.hcl": text}), "-output").stdout == text


def test_an_edited_job_file_gets_the_changes_of_its_compose_project(agent, tmp_path):
    app = write(tmp_path / "edited", {"compose.yaml": "services: {web: {image: 'web:1'}}"})
    deploy(agent, app, "-detach")
    job = app / "edited.nomad.hcl"
    edit(job, "= 4096", "= 512")
    deploy(agent, app, "-detach")
    edit(app / "compose.yaml", "web:1", "web:2")
    # A change that the user has carried over by hand leaves the file as it is.
    edit(job, "web:1", "web:2")
    mine = job.read_text()
    deploy(agent, app, "-detach")
    assert job.read_text() == mine
    edit(app / "compose.yaml", "web:2", "web:1")
    said = deploy(agent, app, "-detach").stderr
    assert re.findall(r'task "web": ([-+]) (\w+) += (.*)', said) == [("-", "image", '"web:2"'), ("+", "image", '"web:1"')]
    config = agent.api().get("/v1/job/edited")["TaskGroups"][0]["Tasks"][0]["Config"]
    assert (config["image"], config["memory_hard_limit"]) == ("web:1", 512)
    agent.cli("job", "stop", "-detach", "edited")


def test_an_array_that_is_larger_than_the_cluster_waits_in_the_queue(agent, tmp_path):
    task = 'driver = "raw_exec"\nconfig {\ncommand = "/bin/sleep"\nargs = ["600"]\n}\nresources {\nmemory = %d\n}'
    memory = agent.api().get("/v1/nodes?resources=true")[0]["NodeResources"]["Memory"]["MemoryMB"]
    sweep = write(tmp_path / "sweep", {"sweep.nomad.hcl": 'job "sweep" {\ntype = "batch"\ngroup "g" {\ncount = 3\ntask "t" {\n%s\n}\n}\n}\n' % (task % (memory * 0.51))})
    try:
        assert "1 started, the others wait in the queue" in deploy(agent, sweep).stderr
    finally:
        agent.cli("job", "stop", "-detach", "sweep")


def test_what_is_refused(agent, tmp_path):
    says(
        deploy(agent, write(tmp_path / "notes", {"README": ""}), code=1),
        'cannot detect how to run this directory: found no Dockerfile, compose file, index.html or program. Specify a command: nomad-lite deploy -command "..."',
    )
    python = write(tmp_path / "api", {"app.py": "", "requirements.txt": "flask"})
    failed = deploy(agent, python, code=1, PATH=str(tmp_path))
    assert last_line(failed).startswith("building a Dockerfile requires docker, podman or buildah on this machine, but none is usable: docker is not installed")
    assert "pip install" in (python / "Dockerfile").read_text()

    site = write(tmp_path / "keys", {"index.html": "", "tls/server.key": "-----BEGIN EC PRIVATE KEY-----\n"})
    assert last_line(deploy(agent, site, code=1)).startswith("tls/server.key is a private key")
    write(site, {".dockerignore": "**/*.key\n"})
    os.symlink("../notes/README", site / "outside")
    assert last_line(deploy(agent, site, code=1)).startswith("outside is a symlink to ../notes/README")
    write(site, {".dockerignore": "*\n!index.html\n"})
    assert "Packed 1 file," in deploy(agent, site, "-detach").stderr

    write(site, {"second.nomad.hcl": ""})
    assert "choose one with -file" in deploy(agent, site, code=1).stderr
    for flags, words in {("-schedule", "daily at 3"): "-schedule", ("-host", 'a"b'): "-host must be", ("-name", "A_b"): '"a-b"'}.items():
        assert words in deploy(agent, tmp_path / "notes", "-command", "true", *flags, code=1).stderr
    assert os.listdir(tmp_path / "notes") == ["README"]
