"""A project keeps its kind and its released images, and a one-off command gets its input. Docker uses the classic image store."""

import hashlib
import json
import os
import pty
import select
import signal
import subprocess
import termios

import pytest
from compose_site import docker_site
from deploy_support import write
from harness import BINARY, DEADLINE, Cluster, until
from private_network import long_test

IMAGE = "registry.invalid/app:1"


@pytest.fixture(scope="module")
def world():
    with docker_site("a") as (site, (host,)):
        yield site.server, host


def test_a_start_runs_the_released_image_or_fails_and_a_purge_frees_it(world, tmp_path):
    def stop():
        server.cli("job", "stop", "shop")
        until("the containers to go", lambda: not host.docker("ps", "-aq"))

    def page():
        return host.inside(host.docker("ps", "-qf", "name=^web-").strip(), "cat /www/index.html")

    def tags():
        return host.docker("images", "--format", "{{.Repository}}:{{.Tag}}")

    server, host = world
    project = write(tmp_path / "shop", {"compose.yaml": json.dumps({"services": {"web": {"image": IMAGE, "restart": "always"}}})})
    host.make_image(IMAGE, "released")
    host.deploy(project)
    stop()
    until("the private tag", lambda: "nomad-lite.invalid" in tags())
    host.make_image(IMAGE, "unreleased")
    host.docker("system", "prune", "-f")
    server.cli("job", "start", "shop")
    assert page() == "released"

    dump = "".join(f"row {number}\n" for number in range(50_000))
    assert host.run(BINARY, "job", "run-once", "-i", "shop", "busybox", "wc", "-l", given=dump.encode()).stdout.strip() == "50000"
    # The command ends while its input is still open.
    silent, held = os.pipe()
    subprocess.run([*server.before, BINARY, "job", "run-once", "-i", "shop", "busybox", "sleep", "2"], env=server.environment, stdin=silent, timeout=DEADLINE, check=True)
    os.close(silent)
    os.close(held)
    # The data exceeds the task's logs, and is neither text nor lines.
    data = os.urandom(1 << 20) * 120
    once = [*server.before, BINARY, "job", "run-once", "shop", "busybox"]
    assert hashlib.sha256(subprocess.check_output([*once, "cat"], input=data, env=server.environment, timeout=5 * DEADLINE)).digest() == hashlib.sha256(data).digest()
    short = subprocess.run([*once, "sh", "-c", "printf 'a\\351b'; printf '\\377' >&2; exit 3"],
                           env=server.environment, capture_output=True, timeout=DEADLINE, check=False)
    assert (short.returncode, short.stdout, short.stderr[-1:]) == (3, b"a\351b", b"\377")

    stop()
    host.docker("image", "prune", "-af")
    host.make_image(IMAGE, "unreleased")
    stopped = server.api("/v1/job/shop")
    refused = host.run(BINARY, "job", "start", "shop", code=1).stderr
    assert "no node has it any more" in refused and "`deploy`" in refused
    assert server.api("/v1/job/shop")["JobModifyIndex"] == stopped["JobModifyIndex"]

    # Only a start is checked. After an update, the node falls back to the tag, as it does for a reschedule.
    for count in (0, 1):
        server.api("/v1/jobs", "PUT", {"Job": stopped | {"Stop": False, "TaskGroups": [group | {"Count": count} for group in stopped["TaskGroups"]]}})
    until("the deployment", lambda: server.api("/v1/job/shop")["Stable"])
    assert page() == "unreleased" and server.api("/v1/job/shop/verdict")["Cause"] == "image-replaced"
    assert "`deploy`" in host.run(BINARY, "job", "scale", "shop", "web", "2", code=1).stderr

    host.deploy(project)
    until("the verdict", lambda: not server.api("/v1/job/shop/verdict")["Problem"])
    stop()
    until("the private tag", lambda: "nomad-lite.invalid" in tags())
    server.cli("job", "stop", "-purge", "shop")
    assert "nomad-lite.invalid" not in tags() and IMAGE in tags()


@long_test
def test_the_first_deployment_chooses_between_a_dockerfile_and_its_compose_file(world, tmp_path):
    def groups(job):
        return sorted(group["Name"] for group in server.api(f"/v1/job/{job}")["TaskGroups"])

    def project(name):
        services = {"web": {"build": ".", "restart": "always"}, "db": {"image": IMAGE, "restart": "always"}}
        return write(tmp_path / name, {"compose.yaml": json.dumps({"services": services}), "Dockerfile": f"FROM {IMAGE}\nLABEL project={name}\n"})

    server, host = world
    host.make_image(IMAGE, "base")
    blog = project("blog")
    assert "deploy -compose" in host.deploy(blog, "-port", "0", code=1).stderr and not server.api("/v1/jobs?prefix=blog")
    host.deploy(blog, "-port", "0", "-compose=false")
    host.deploy(blog, "-compose")
    assert groups("blog") == ["db", "web"]
    # As in a fresh checkout, only the cluster knows the job's kind.
    (blog / "blog.nomad.hcl").unlink()
    assert "-compose" not in host.deploy(blog).stderr and groups("blog") == ["db", "web"]

    # Another worktree has the same `name` in its Compose file, and must not replace that job unasked.
    feature = project("feature")
    (feature / "compose.yaml").write_text(json.dumps({"name": "blog"} | json.loads((feature / "compose.yaml").read_text())))
    assert 'job "feature"' in host.deploy(feature, "-port", "0", "-output").stdout

    keyboard, terminal = pty.openpty()
    words = [*server.before, BINARY, "deploy", str(project("wiki"))]
    with subprocess.Popen(words, env=server.environment, stdin=terminal, stderr=terminal) as asking:
        until("the question", lambda: select.select([keyboard], [], [], 0)[0] and b"[Y/n]" in os.read(keyboard, 1 << 16))
        os.write(keyboard, b"what?\n\n")
        assert asking.wait(3 * DEADLINE) == 0 and groups("wiki") == ["db", "web"]

    os.write(keyboard, b"the script's next line\n")
    words = [*server.before, BINARY, "deploy", "-port", "0", str(project("script"))]
    assert subprocess.run(words, env=server.environment, stdin=terminal, stderr=terminal, timeout=3 * DEADLINE, check=False).returncode == 1
    assert select.select([terminal], [], [], 0)[0] and os.read(terminal, 99) == b"the script's next line\n"
    termios.tcflush(keyboard, termios.TCIFLUSH)

    words = [*server.before, BINARY, "deploy", "-port", "0", str(project("forum"))]
    assert subprocess.run(words, env=server.environment, stdin=terminal, stderr=terminal, timeout=30 + 3 * DEADLINE, check=False).returncode == 1
    assert b"deploy -compose" in os.read(keyboard, 1 << 16) and not server.api("/v1/jobs?prefix=forum")


def test_a_one_off_command_does_not_drop_its_input(tmp_path):
    with Cluster() as cluster:
        agent = cluster.ready()
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["600"]}}
        agent.api().put("/v1/jobs", {"Job": {"ID": "db", "TaskGroups": [{"Name": "g", "Count": 0, "Tasks": [task]}]}})
        (dump := tmp_path / "dump").write_text("row\n" * 300_000)
        with dump.open("rb", buffering=0) as rows:
            assert agent.cli("job", "run-once", "-i=false", "db", "wc -l", stdin=rows).stdout.strip() == "0"
            done = agent.cli("job", "run-once", "db", "wc -l; exit 3", stdin=rows, check=False)
            assert (done.returncode, done.stdout.strip()) == (3, "300000"), done.stderr
            rows.seek(0)
            assert agent.cli("job", "run-once", "-i", "db", "head", "-n", "1", stdin=rows).stdout == "row\n"
            # A shell loop has read the first line of its list.
            rows.seek(4)
            assert agent.cli("job", "run-once", "db", "cat", stdin=rows).stdout == "" and rows.tell() == 4
        for piped in ("row\n", ""):
            assert agent.cli("job", "run-once", "db", "cat", input=piped).stdout == piped

        # Ctrl-C ends the producer too, and the command must not take that for the end of its input.
        line = [BINARY, "job", "run-once", "-i", "-address", "http://" + agent.addresses()["http"], "db", f"cd {tmp_path}; cat > new && mv new rows"]
        with subprocess.Popen(["env", "--default-signal=INT", *line], stdin=subprocess.PIPE, bufsize=0) as client:
            client.stdin.write(b"first half\n")
            until("the first half", lambda: (tmp_path / "new").exists() and (tmp_path / "new").read_text())
            client.send_signal(signal.SIGINT)
            client.stdin.close()
            assert client.wait(DEADLINE) == -signal.SIGINT
        until("the command's end", lambda: all(one["ClientStatus"] != "running" for one in agent.api().get("/v1/allocations")))
        assert (tmp_path / "new").exists() and not (tmp_path / "rows").exists()
