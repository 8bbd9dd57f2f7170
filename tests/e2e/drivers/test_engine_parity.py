"""A task gets what the engine's own `run` command gives the same image: its user, capabilities, volume contents and name resolution."""
import io
import os
import shutil
import subprocess
import tarfile
import tempfile

import pytest
from driver_support import Image, busybox_layer, finished, job, output, purge, run, start_agent, wait_driver
from engines import RealEngine, usable
from harness import DEADLINE, Cluster
from test_driver_containerd import Containerd

PROBE = """id -u; id -g; grep -E 'Cap(Eff|Prm|Amb)' /proc/self/status
ls -ln /data | busybox awk 'NR > 1 { print $1, $3, $4, $NF }'; cat /data/seed; echo > /data/new && echo written
grep -E '^(nameserver|search)' /etc/resolv.conf; grep -c '^127.0.0.1.*localhost' /etc/hosts"""
USERS = {"root": "", "user": "1000:1000"}


def image_of(user):
    """Busybox with a directory /data that belongs to user 1000 and has one file."""
    layer = io.BytesIO(busybox_layer())
    with tarfile.open(fileobj=layer, mode="a") as tar:
        for name, content in (("data", None), ("data/seed", b"from the image\n")):
            entry = tarfile.TarInfo(name)
            entry.uid = entry.gid = 1000
            entry.type, entry.mode, entry.size = (tarfile.REGTYPE, 0o640, len(content)) if content else (tarfile.DIRTYPE, 0o755, 0)
            tar.addfile(entry, io.BytesIO(content or b""))
    return Image(layer.getvalue(), User=user, Env=["PATH=/bin"])


def succeed(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE, check=False)
    assert done.returncode == 0, (command, done.stdout, done.stderr)
    return done.stdout


class Engine:
    """Runs the probe with the engine's own command, on the host's network."""

    def __init__(self, name, folder):
        self.name, self.folder = name, folder
        self.daemon = Containerd(folder) if name == "containerd" else RealEngine(name, folder)
        self.driver = "containerd-driver" if name == "containerd" else name
        self.endpoint = f'socket_path = "{self.daemon.socket}"' if name == "containerd" else f'endpoint = "unix://{self.daemon.socket}"'
        # podman's default limits may exceed what the machine allows.
        self.options = {"docker": {"network_mode": "host"}, "containerd": {"host_network": True},
                        "podman": {"network_mode": "host", "ulimit": {"nofile": "1024:4096", "nproc": "4096:4096"}}}[name]

    def probe(self, image, reference):
        archive = f"{self.folder}/image.tar"
        image.write_archive(archive, reference)
        if self.name == "containerd":
            self.daemon.ctr("images", "import", archive)
            # ctr has only bind mounts, so this one is populated as Docker and podman populate a volume.
            directory = tempfile.mkdtemp(dir=self.folder)
            with open(f"{directory}/seed", "w") as seed:
                seed.write("from the image\n")
            os.chmod(seed.name, 0o640)
            for path in (directory, seed.name):
                os.chown(path, 1000, 1000)
            mount = f"type=bind,src={directory},dst=/data,options=rbind"
            # ctr can exit before it has relayed the end of the output, so that goes to a file.
            with tempfile.NamedTemporaryFile("r", dir=self.folder) as result:
                os.chmod(result.name, 0o666)
                mounts = ("--mount", mount, "--mount", f"type=bind,src={result.name},dst=/result,options=rbind")
                self.daemon.ctr("run", "--rm", "--net-host", "--cap-drop=CAP_NET_RAW", *mounts, reference, "probe", "/bin/sh", "-c", f"exec > /result; {PROBE}")
                return result.read()
        program = ["docker", "-H"] if self.name == "docker" else ["podman", "--url"]
        program.append(f"unix://{self.daemon.socket}")
        if self.name == "docker":
            with open(f"{self.folder}/layer.tar.gz", "wb") as layer:
                layer.write(next(iter(image.blobs.values())))
            user = USERS[reference.rsplit(":", 1)[1]]
            succeed(*program, "import", *(["-c", f"USER {user}"] if user else []), layer.name, reference)
        else:
            succeed(*program, "tag", succeed(*program, "load", "-q", "-i", archive).split()[-1], reference)
        limits = ["--ulimit", "nofile=1024:4096", "--ulimit", "nproc=4096:4096"]
        # Like Nomad's, the driver withholds this capability, with which a task could spoof packets.
        limits += ["--cap-drop", "NET_RAW"]
        return succeed(*program, "run", "--rm", "--pull=never", "--network=host", *limits, "-v", "/data", reference, "/bin/sh", "-c", PROBE)


@pytest.mark.parametrize("name", ["docker", "podman", "containerd"])
def test_a_task_gets_what_the_engines_run_command_gives(name):
    if why := usable("docker" if name == "containerd" else name):
        pytest.skip(why)
    folder = tempfile.mkdtemp(prefix="nomad-lite-parity-")
    engine = Engine(name, folder)
    try:
        with Cluster() as cluster:
            agent = start_agent(cluster, f'plugin "{engine.driver}" {{\n config {{\n {engine.endpoint}\n }}\n}}\n')
            wait_driver(agent, engine.driver)
            for tag, user in USERS.items():
                reference = f"localhost/parity:{tag}"
                expected = engine.probe(image_of(user), reference)
                assert "written\n" in expected and "from the image" in expected
                volume = {"data": {"Name": "data", "Type": "host", "Source": f"data-{tag}", "Create": True}}
                alloc, state = finished(agent, run(agent, job(
                    tag, engine.driver, {"image": reference, "command": "/bin/sh", "args": ["-c", PROBE], **engine.options},
                    group={"Volumes": volume}, VolumeMounts=[{"Volume": "data", "Destination": "/data"}])))
                assert output(agent, alloc["ID"]) == expected, (tag, output(agent, alloc["ID"], "stderr"), state["Events"][-2:])
                purge(agent, tag)
    finally:
        engine.daemon.stop()
        subprocess.run(f"grep {folder} /proc/self/mounts | cut -d' ' -f2 | sort -r | xargs -r -n1 umount -l", shell=True, check=False)
        shutil.rmtree(folder, ignore_errors=True)
