"""An installed machine runs a workload of each driver, with a marker in every secret, log and volume. Four outsiders find and change none of them."""

import json
import os
import pwd
import shutil
import subprocess
from pathlib import Path

import netns
import pytest
from driver_support import Image, start_agent, wait_ready
from engines import IMAGE, Containerd, RealEngine, usable
from harness import BINARY, DEADLINE, Cluster, until
from private_network import Place, Site
from releases import LAST_RELEASE, needs_last_release

MARKER = "marker-5f3a"
STRANGER = 4711
SECRET = 'template {\ndata = "{{ with nomadVar \\"nomad/jobs\\" }}{{ .password }}{{ end }}"\ndestination = "%s"\n}\n'
VOLUME = 'volume "data" {\ntype = "host"\nsource = "%s"\ncreate = true\n}\n'
MOUNT = 'volume_mount {\nvolume = "data"\ndestination = "/data"\n}\n'
SPREAD = "for to in $NOMAD_TASK_DIR $NOMAD_ALLOC_DIR/data %s; do cat $NOMAD_SECRETS_DIR/key > $to/copy; done; cat $NOMAD_SECRETS_DIR/key; echo; exec sleep 999"
# It prints what it could read or change.
PROBE = f"""for path; do
  if [ -d "$path" ]; then touch "$path/planted" 2> /dev/null && echo "wrote $path"; else grep -ls {MARKER} "$path"; fi
done; true"""


def job(name, driver, config, task="", group="", top=""):
    return f"""job "{name}" {{\n{top}\ngroup "g" {{\n{group}\nrestart {{ attempts = 0 }}\nreschedule {{\nattempts = 0\nunlimited = false\n}}
        task "t" {{\ndriver = "{driver}"\nconfig {{\n{config}\n}}\n{task}\nresources {{\ncpu = 10\nmemory = 200\n}}\n}}\n}}\n}}\n"""


def shell(script, image=""):
    return (f'image = "{image}"\n' if image else "") + f'command = "/bin/sh"\nargs = ["-c", {json.dumps(script)}]'


def workloads(images):
    """Returns the job of each driver by its name. `images` has those of the container drivers."""
    secret = SECRET % "secrets/key"
    out = {driver: job(driver, driver, shell(SPREAD % "/data", image), secret + MOUNT, VOLUME % driver) for driver, image in ({"exec": ""} | images).items()}
    out["raw"] = job("raw", "raw_exec", shell(SPREAD % ""), 'user = "daemon"\n' + secret)
    out["site"] = job("site", "static", 'root = "local"', secret + SECRET % "local/index.html", 'network {\nport "http" {}\n}\n'
                      'service {\nport = "http"\npublish {\nhosts = ["site.test"]\nallow_ips = ["10.9.0.9"]\n}\n}')
    return out


def as_stranger(paths, uid=STRANGER):
    done = subprocess.run(["sh", "-c", PROBE, "sh", *paths], user=uid, group=uid, extra_groups=[], cwd="/", capture_output=True, text=True, check=True, timeout=DEADLINE)
    return done.stdout.splitlines()


def marked_files(directory):
    return subprocess.run(["grep", "-rls", "-D", "skip", MARKER, directory], capture_output=True, text=True, check=False).stdout.splitlines()


def open_to_strangers(directory):
    """The stranger needs no listing: it is told every path that root can find."""
    return as_stranger([*marked_files(directory), *(path for path, _, _ in os.walk(directory))])


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    if why := netns.why_not() or usable("docker") or usable("podman"):
        pytest.skip(why)
    with Site(2) as site:
        os.chmod(site.folder, 0o755)
        engines = Path(site.folder, "engines")
        engines.mkdir(mode=0o700)
        podman, containerd = RealEngine("podman", str(engines)), Containerd(str(tmp_path_factory.mktemp("containerd")))
        try:
            # A real machine's /etc contains the agent's configuration, which a test root's does not.
            visible = {path: path for path in ("/bin", "/etc", "/lib", "/lib64", "/usr")} | {f"{site.folder}/a/etc": "/node-etc"}
            chroot_env = "\n".join(f'"{source}" = "{target}"' for source, target in visible.items())
            host = site.machine_with_engine("a", f"""# {MARKER}
                client {{\ncpu_total_compute = 20000\nchroot_env {{\n{chroot_env}\n}}\npublish {{\nhttp = "0.0.0.0:80"\n}}\n}}
                plugin "nomad-driver-podman" {{\nconfig {{\nsocket_path = "{podman.socket}"\n}}\n}}
                plugin "containerd-driver" {{\nconfig {{\nsocket_path = "{containerd.socket}"\n}}\n}}\n""")
            host.environment |= {"AGENT_SECRET": MARKER, "ftp_proxy": f"http://user:{MARKER}@10.9.0.9"}
            host.engine.load_image()
            podman.load_image()
            Image().write_archive(f"{engines}/image.tar", "docker.io/" + IMAGE)
            containerd.ctr("images", "import", f"{engines}/image.tar")
            site.install()
            host.cli("var", "put", "nomad/jobs", f"password={MARKER}")
            site.images = {"docker": IMAGE, "podman": "localhost/" + IMAGE, "containerd": "docker.io/" + IMAGE}
            jobs = workloads(site.images)
            jobs["podman"] = jobs["podman"].replace("config {", 'config {\nnetwork_mode = "none"\nulimit {\nnofile = "1024:4096"\nnproc = "4096:4096"\n}')
            jobs["java"] = job("java", "java", 'class = "Missing"', SECRET % "local/copy", top='type = "batch"')
            jobs["http"] = job("http", "http", 'url = "http://10.9.0.2:9"\nretries = 0', SECRET % "local/copy", top='type = "batch"')
            disk = (SECRET % "local/copy").replace("destination", 'perms = "666"\ndestination')
            jobs["qemu"] = job("qemu", "qemu", 'image_path = "local/copy"', 'user = "daemon"\n' + disk + SECRET % "secrets/key")
            for text in jobs.values():
                site.submit(text)
            until("the tasks to start", lambda: all(one["ClientStatus"] != "pending" for one in host.api("/v1/allocations")))
            assert not [one["TaskStates"] for one in host.api("/v1/allocations") if one["ClientStatus"] == "failed" and one["JobType"] == "service"]
            site.found = {name: site.allocs(name)[0] for name in jobs.keys() - {"java", "http"}}
            for name in ("exec", "raw", *site.images):
                site.output(site.found[name], MARKER)
            for name in ("java", "http"):
                until(f"{name} to end", lambda name=name: host.api(f"/v1/job/{name}")["Status"] == "dead")
            host.cli("namespace", "apply", "dev")
            host.cli("user", "invite", "-policy", "deploy", "-namespace", "dev", "guest")
            (policy,) = (one["Name"] for one in host.api("/v1/acl/policies") if "dev" in one["Name"])
            site.guest = {"NOMAD_NAMESPACE": "dev", "NOMAD_TOKEN": json.loads(host.cli("acl", "token", "create", "-json", "-policy", policy).stdout)["SecretID"]}
            yield site
        finally:
            podman.stop()
            containerd.stop()


def outcome_of_guest(site, text):
    """Runs a batch job with the guest's token, and returns its output and its events."""
    host, name = site.server, text.split('"')[1]
    host.cli("job", "run", "-detach", "-", given=text.replace("{\n", '{\ntype = "batch"\n', 1), **site.guest)
    (alloc,) = until(f"{name} to end", lambda: [one for one in host.api(f"/v1/job/{name}/allocations?namespace=dev") if one["ClientStatus"] in ("complete", "failed")])
    return host.cli("alloc", "logs", alloc["ID"], check=False, **site.guest).stdout + json.dumps(alloc["TaskStates"])


def test_another_account_of_the_machine(world):
    data = world.server.root / "var/lib/nomad-lite"
    assert len([path for path in marked_files(data) if "host_volumes" in path]) == 4
    assert len(marked_files(data / "alloc")) > 25
    control = data / "control"
    control.write_text(MARKER)
    control.chmod(0o644)
    assert open_to_strangers(data) == [str(control)]
    control.unlink()


def test_another_machine(world):
    outside, host = Place(f"nl{world.tag}-2"), world.server
    port = world.found["site"].record["AllocatedResources"]["Shared"]["Ports"][0]["Value"]
    until("the site", lambda: MARKER in host.sh(f"curl -s --noproxy '*' http://{host.address}:{port}/ || true"))
    urls = [f"http://{host.address}:{port}/", f"http://{host.address}/", f"https://{host.address}:4646/v1/var/nomad/jobs",
            f"https://{host.address}:4646/v1/client/fs/logs/{world.found['exec'].id}?task=t&type=stdout&plain=true"]
    assert MARKER not in outside.sh(f"curl -skm 2 --noproxy '*' -H 'Host: site.test' '{"' '".join(urls)}' || true")


def test_another_jobs_task(world):
    script = f"""env; cat /node-etc/nomad.d/*; grep -rs {MARKER[:-1]} /alloc/data /local /secrets /data {world.server.root}
        curl -s --unix-socket /secrets/api.sock -H "X-Nomad-Token: $NOMAD_TOKEN" 'http://api/v1/var/nomad/jobs?namespace=default'; ls /node-etc"""
    template = 'template {\ndata = "{{ env \\"AGENT_SECRET\\" }}"\ndestination = "local/inherited"\n}\nidentity {\nenv = true\n}'
    seen = outcome_of_guest(world, job("curious", "exec", shell(script), template))
    assert "nomad.d" in seen and "Permission denied" in seen and MARKER not in seen
    assert "env.allowlist" in outcome_of_guest(world, job("interpolating", "exec", shell("echo ${AGENT_SECRET}")))


def test_a_token_of_another_namespace(world, tmp_path):
    host, alloc = world.server, world.found["exec"].id
    for words in (["var", "get", "nomad/jobs"], ["alloc", "logs", alloc], ["alloc", "fs", alloc, "t/local/copy"], ["alloc", "exec", alloc, "cat", "/secrets/key"]):
        done = host.cli(*words[:2], "-namespace", "default", *words[2:], check=False, **world.guest)
        assert done.returncode != 0 and MARKER not in done.stdout, words
    (tmp_path / "disk").write_text(MARKER.ljust(4096))
    disk = subprocess.check_output(["losetup", "--find", "--show", "--read-only", tmp_path / "disk"], text=True).strip()
    try:
        for driver, image in world.images.items():
            read = shell(f"cat {disk}", image)
            assert "allow_devices" in outcome_of_guest(world, job(f"disk-{driver}", driver, f'{read}\ndevices = ["{disk}"]'))
            assert "allow_privileged" in outcome_of_guest(world, job(f"root-{driver}", driver, f"{read}\nprivileged = true"))
    finally:
        subprocess.run(["losetup", "--detach", disk], check=True)
    assert "allow_security_opts" in outcome_of_guest(world, job("loose", "docker", shell("true", IMAGE) + '\nsecurity_opt = ["seccomp=unconfined"]'))


@needs_last_release
@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("runc"), reason="needs root and runc")
def test_an_upgrade_closes_the_files_of_running_and_finished_tasks():
    with Cluster(LAST_RELEASE) as cluster:
        os.chmod(cluster.folder, 0o755)
        agent = start_agent(cluster, client='network_interface = "lo"\n')
        agent.cli("var", "put", "nomad/jobs", f"password={MARKER}")
        jobs = workloads({}) | {"done": job("done", "raw_exec", shell(f"echo {MARKER}"), top='type = "batch"')}
        for text in jobs.values():
            agent.cli("job", "run", "-detach", "-", input=text)
        allocs = {name: agent.api().wait_allocs(name, lambda found: found[0]["ClientStatus"] != "pending" and found[0]["ID"]) for name in jobs}
        until("the markers", lambda: sum(path.endswith("stdout.0") for path in open_to_strangers(agent.data_dir)) == 3)

        for program in (BINARY, LAST_RELEASE, BINARY):
            agent.terminate()
            agent.arguments[0] = program
            agent.start()
            wait_ready(agent)
            until("the files to be closed", lambda program=program: program != BINARY or not open_to_strangers(agent.data_dir))
            assert agent.cli("alloc", "exec", "-i=false", allocs["raw"], "cat", "secrets/key", "local/copy").stdout == 2 * MARKER
            port = agent.api().get(f"/v1/allocation/{allocs['site']}")["AllocatedResources"]["Shared"]["Ports"][0]["Value"]
            assert subprocess.check_output(["curl", "-s", "--noproxy", "*", f"http://127.0.0.1:{port}/"], text=True) == MARKER
        assert all(one["TaskStates"]["t"]["Restarts"] == 0 and one["ID"] in allocs.values() for one in agent.api().get("/v1/allocations"))


@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("runc"), reason="needs root and runc")
def test_a_directory_that_the_user_named_keeps_its_mode():
    with Cluster() as cluster:
        os.chmod(cluster.folder, 0o755)
        named = Path(cluster.folder, "volumes")
        named.mkdir()
        named.chmod(0o755)
        agent = start_agent(cluster, client=f'host_volumes_dir = "{named}"\n')
        agent.cli("var", "put", "nomad/jobs", f"password={MARKER}")
        agent.cli("job", "run", "-detach", "-", input=workloads({})["exec"])
        until("the volume's file", lambda: marked_files(named))
        assert named.stat().st_mode & 0o777 == 0o755 and not open_to_strangers(named)


@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("runc"), reason="needs root and runc")
def test_the_user_of_a_raw_exec_task_reads_no_other_tasks_secrets():
    with Cluster() as cluster:
        os.chmod(cluster.folder, 0o755)
        agent = start_agent(cluster, client='network_interface = "lo"\n')
        agent.cli("var", "put", "nomad/jobs", f"password={MARKER}")
        for name in ("exec", "raw"):
            agent.cli("job", "run", "-detach", "-", input=workloads({})[name])
            alloc = agent.api().wait_allocs(name, lambda found: found[0]["ClientStatus"] == "running" and found[0]["ID"])
        until("the markers", lambda: sum(path.endswith("stdout.0") for path in marked_files(agent.data_dir)) == 2)
        for _ in range(2):
            readable = as_stranger(marked_files(agent.data_dir), pwd.getpwnam("daemon").pw_uid)
            assert readable and all(f"/{alloc}/" in path for path in readable), readable
            agent.terminate()
            agent.start()
            wait_ready(agent)
