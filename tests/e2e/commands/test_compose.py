"""Imports and runs typical compose files. Their containers must reach each other by the names and ports in the file."""
import shutil
import subprocess
import tempfile
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from compose_stacks import IMAGES, STACKS, image_root
from driver_support import start_agent, wait_driver
from engines import RealEngine, usable
from harness import Cluster, free_port, until


def start_of(image, port):
    if image.startswith("example/"):
        # Its programs are named by the file's commands.
        return 'CMD ["/bin/stand-in"]'
    if image.startswith("elasticsearch"):
        # A shell would lose the variables that have a dot in their names.
        return f'ENTRYPOINT ["/bin/httpd", "-f", "-p", "{port}", "-h", "/www"]'
    return 'ENTRYPOINT ["/bin/stand-in"]'


def load(engine, image):
    port, peers, programs = IMAGES[image]
    name, _, tag = image.partition(":")
    query = urllib.parse.urlencode({"fromSrc": "-", "repo": name, "tag": tag or "latest", "changes": start_of(image, port)})
    said = engine.call("POST", "/images/create?" + query, image_root(image, port, peers, programs), "application/x-tar")
    assert "error" not in str(said), said


@pytest.fixture(scope="module")
def place():
    """(engine, agent)"""
    if why := usable("docker"):
        pytest.skip(why)
    folder = tempfile.mkdtemp(prefix="nomad-lite-compose-")
    engine = None
    try:
        engine = RealEngine("docker", folder)
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda image: load(engine, image), IMAGES))
        with Cluster() as cluster:
            agent = start_agent(cluster, f'plugin "docker" {{\n  config {{\n    endpoint = "unix://{engine.socket}"\n    volumes {{\n      enabled = true\n    }}\n'
                                "  }\n}\n", client="  network_interface = \"lo\"\n  memory_total_mb = 64000\n  cpu_total_compute = 100000\n")
            wait_driver(agent, "docker")
            yield engine, agent
    finally:
        if engine:
            with ThreadPoolExecutor(8) as pool:
                list(pool.map(lambda one: engine.call("DELETE", f"/containers/{one['Id']}?force=true"), engine.containers() or []))
            # Otherwise the network interfaces would remain, with addresses that the next engine needs.
            for network in engine.call("GET", "/networks"):
                engine.call("DELETE", "/networks/" + network["Id"])
            engine.stop()
        subprocess.run(f"grep {folder} /proc/self/mounts | cut -d' ' -f2 | sort -r | xargs -r -n1 umount -l", shell=True, check=False)
        shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture(scope="module")
def stacks(place, tmp_path_factory):
    """Submits all stacks together, and provides their ports by name."""
    _, agent = place
    ports = {}
    for stack in STACKS:
        folder = tmp_path_factory.mktemp("stacks") / stack.name
        folder.mkdir()
        ports[stack.name] = free_port()
        stack.write(folder, {stack.port: ports[stack.name], **({"ADMIN_PORT": free_port()} if stack.name == "blog" else {})})
        if stack.name == "proxy":
            # The import stores the secret in the job's variable.
            agent.cli("job", "import", "compose", "-run", "-detach", cwd=folder)
            continue
        agent.cli("job", "import", "compose", "-output", "job.nomad.hcl", cwd=folder)
        agent.cli("job", "run", "-detach", "job.nomad.hcl", cwd=folder)
    return ports


@pytest.mark.parametrize("stack", STACKS, ids=lambda s: s.name)
def test_the_stack_runs(place, stacks, stack):
    _, agent = place

    def answer():
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{stacks[stack.name]}/cgi-bin/ask", timeout=10) as reply:
                return reply.read().decode()
        except OSError:
            return ""
    try:
        until(f"{stack.name} to answer", lambda: answer() == stack.answer, 60)
    except AssertionError:
        status = agent.cli("job", "status", stack.name, check=False).stdout
        allocs = agent.api().get(f"/v1/job/{stack.name}/allocations")
        raise AssertionError(f"{stack.name} says:\n{answer()}\n{status}\n{agent.cli('alloc', 'status', allocs[0]['ID'], check=False).stdout if allocs else ''}") from None


def states(agent, job):
    alloc = agent.api().get(f"/v1/job/{job}/allocations")[0]
    return alloc["ID"], agent.api().get(f"/v1/allocation/{alloc['ID']}").get("TaskStates") or {}


def test_what_runs_to_its_end_does_so_once(place, stacks):
    _, agent = place
    for job, task, said in (("booking", "migrate", "migrated"), ("files", "createbuckets", "made s3/files")):
        until(f"{task} to end", lambda j=job, t=task: states(agent, j)[1][t]["State"] == "dead")
        alloc, all_tasks = states(agent, job)
        assert not all_tasks[task]["Failed"], all_tasks[task]
        assert said in agent.api().logs(alloc, task)
        assert [name for name, state in all_tasks.items() if state["State"] != "running"] == [task]


def test_a_container_that_comes_back_is_found_again(place, stacks):
    engine, agent = place
    alloc, before = states(agent, "counter")
    redis = next(c for c in engine.containers() if c["Names"] == [f"/redis-{alloc}"])
    engine.call("DELETE", f"/containers/{redis['Id']}?force=true")
    until("redis to come back", lambda: states(agent, "counter")[1]["redis"]["Restarts"] > before["redis"]["Restarts"] and
          states(agent, "counter")[1]["redis"]["State"] == "running")
    test_the_stack_runs(place, stacks, next(s for s in STACKS if s.name == "counter"))


def imported(agent, folder, name, text):
    (folder / "compose.yaml").write_text(f"name: {name}\n{text}")
    agent.cli("job", "import", "compose", "-run", "-detach", cwd=folder)
    until(f"{name} to be placed", lambda: agent.api().get(f"/v1/job/{name}/allocations"))


def test_a_container_that_succeeded_is_not_started_again(place, tmp_path):
    _, agent = place
    imported(agent, tmp_path, "seeded", """services:
  web: { image: "example/worker:2", restart: always }
  seed: { image: "example/worker:2", command: [echo, done], restart: on-failure }
  setup: { image: "example/worker:2", command: ["true"], deploy: { restart_policy: { condition: none } } }
  after: { image: "example/worker:2", restart: always, depends_on: [seed, setup] }
""")
    until("the others to run", lambda: states(agent, "seeded")[1].get("after", {}).get("State") == "running")
    _, tasks = states(agent, "seeded")
    assert {name: (task["State"], task["Failed"], task["Restarts"]) for name, task in tasks.items()} == {
        "web": ("running", False, 0), "after": ("running", False, 0), "seed": ("dead", False, 0), "setup": ("dead", False, 0)}


def test_a_namespace_of_another_service_is_shared_also_with_its_next_container(place, tmp_path):
    engine, agent = place
    imported(agent, tmp_path, "watched", """services:
  blog: { image: "example/worker:2", command: [sh, -c, "sleep 100000; : the-blog"] }
  watch: { image: "example/worker:2", pid: "service:blog", ipc: "service:blog", command: [sh, -c, "cat /proc/1/cmdline; echo; exec sleep 100000"] }
""")

    def seen():
        alloc, tasks = states(agent, "watched")
        return agent.api().logs(alloc, "watch").count(": the-blog") if tasks.get("watch", {}).get("State") == "running" else 0
    until("the other's process to be seen", lambda: seen() == 1)
    alloc, _ = states(agent, "watched")
    blog = next(c for c in engine.containers() if c["Names"] == [f"/blog-{alloc}"])
    engine.call("DELETE", f"/containers/{blog['Id']}?force=true")
    until("its next container to be joined", lambda: seen() == 2, 60)


def test_a_container_has_its_files_and_its_command_as_written(place, tmp_path):
    _, agent = place
    (tmp_path / "key.txt").write_text("open sesame")
    look = "grep ' /scratch ' /proc/mounts; busybox ls -ln /run/secrets/key; cat /run/secrets/key"
    imported(agent, tmp_path, "owner", f"""secrets: {{ key: {{ file: key.txt }} }}
services:
  who:
    image: rabbitmq:3
    entrypoint: []
    command: [sh, -c, "{look}"]
    restart: "no"
    user: "103"
    tmpfs: ["/scratch:size=4M,exec,uid=103"]
    secrets: [{{ source: key, uid: "103", gid: "104", mode: 0400 }}]
""")
    until("it to end", lambda: states(agent, "owner")[1].get("who", {}).get("State") == "dead")
    alloc, _ = states(agent, "owner")
    mount, file, secret = agent.api().logs(alloc, "who").splitlines()
    options = mount.split()[3].split(",")
    assert "noexec" not in options and {"size=4096k", "uid=103"} <= set(options), mount
    assert file.split()[:4] == ["-r--------", "1", "103", "104"] and secret == "open sesame"


def test_nothing_stays_of_a_stopped_stack(place, stacks):
    engine, agent = place
    alloc, _ = states(agent, "events")
    assert [n for n in engine.call("GET", "/networks") if alloc in n["Name"]]
    agent.cli("job", "stop", "-purge", "-detach", "events")
    agent.api().put("/v1/system/gc")
    until("the containers to go", lambda: not [c for c in engine.containers() if alloc in str(c)])
    until("the network to go", lambda: not [n for n in engine.call("GET", "/networks") if alloc in n["Name"]])
