"""Starts the container engines of the tests, each with its own directories."""

import http.client
import json
import os
import shutil
import socket
import subprocess
import tarfile
import tempfile

from driver_support import kill_process
from harness import DEADLINE, ROOT, until

IMAGE = "nomad-lite-test/busybox:1"
# An engine in the machine's own network namespace must leave its bridges and its firewall alone.
WITHOUT_NETWORK = ("--bridge=none", "--iptables=false")
CONTAINERD_STORE = "--feature=containerd-snapshotter=true"


def dockerd_command(directory, *flags, storage="vfs"):
    """For a test that has a private /run, and so can use the default socket. Others use RealEngine. The storage vfs works on any file system."""
    return ["dockerd", f"--data-root={directory}/data", *([f"--storage-driver={storage}"] if storage else []), *flags]


def current_docker():
    """Returns the directory with the programs of a Docker that accepts CONTAINERD_STORE, or "" if it cannot be fetched."""
    return subprocess.run([os.path.join(ROOT, "tools/install_docker")], stdout=subprocess.PIPE, text=True, check=False).stdout.strip()


class UnixConnection(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("engine")
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(60)
        self.sock.connect(self.path)


class RealEngine:
    """A dockerd or a podman service on a socket in `folder`. dockerd gets the `flags`, and `before` is prefixed to its command."""

    def __init__(self, name, folder, flags=WITHOUT_NETWORK, before=()):
        self.name, self.flags, self.before = name, flags, before
        self.folder = folder
        self.socket = os.path.join(folder, name + ".sock")
        self.process = None
        self.start()

    def start(self):
        if self.name == "docker":
            places = (f"--exec-root={self.folder}/exec", f"--pidfile={self.folder}/pid", f"--host=unix://{self.socket}")
            command = [*self.before, *dockerd_command(self.folder, *places, *self.flags)]
        else:
            command = ["podman", "--root", self.folder + "/data", "--runroot", self.folder + "/run", "--cgroup-manager", "cgroupfs",
                       "--runtime", "runc", "system", "service", "--time=0", "unix://" + self.socket]
        # podman's monitor writes a file where the service runs.
        with open(os.path.join(self.folder, self.name + ".log"), "ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL, cwd=self.folder)
        until(f"{self.name} to answer", self.answers, 60)

    def answers(self):
        if self.process.poll() is not None:
            with open(os.path.join(self.folder, self.name + ".log"), encoding="utf-8", errors="replace") as f:
                raise AssertionError(f"{self.name} ended with {self.process.returncode}:\n{f.read()[-2000:]}")
        try:
            return self.call("GET", "/version")
        except OSError:
            return None

    def call(self, method, path, body=None, content="application/json"):
        connection = UnixConnection(self.socket)
        try:
            connection.request(method, path, body=body, headers={"Content-Type": content})
            text = connection.getresponse().read()
        finally:
            connection.close()
        try:
            return json.loads(text) if text else None
        except ValueError:
            return text.decode(errors="replace")

    def load_image(self):
        with tempfile.TemporaryDirectory() as folder:
            tar = os.path.join(folder, "image.tar")
            root = os.path.join(folder, "root")
            os.makedirs(root + "/bin")
            os.makedirs(root + "/tmp")
            shutil.copy(shutil.which("busybox"), root + "/bin/busybox")
            for tool in ("sh", "sleep", "cat", "echo", "id", "grep", "ls", "hostname", "wget", "nc", "httpd", "true", "mount", "touch", "tail"):
                os.symlink("busybox", f"{root}/bin/{tool}")
            with tarfile.open(tar, "w") as t:
                t.add(root, arcname=".")
            if self.name == "docker":
                with open(tar, "rb") as f:
                    self.call("POST", "/images/create?fromSrc=-&repo=nomad-lite-test/busybox&tag=1", f.read(), "application/x-tar")
            else:
                subprocess.run(["podman", "--root", self.folder + "/data", "--runroot", self.folder + "/run", "--cgroup-manager", "cgroupfs",
                                "import", tar, IMAGE], check=True, capture_output=True)

    def load(self, archive):
        """Loads an image of official_images.py."""
        subprocess.run(["docker", f"--host=unix://{self.socket}", "load", "-qi", archive], check=True, stdout=subprocess.DEVNULL)

    def containers(self):
        return self.call("GET", "/containers/json?all=1")

    def stop(self):
        for one in self.containers() or []:
            self.call("DELETE", f"/containers/{one['Id']}?force=true")
        kill_process(self.process)


class Containerd:
    def __init__(self, folder):
        self.folder = folder
        self.socket = folder + "/containerd.sock"
        with open(folder + "/config.toml", "w", encoding="utf-8") as f:
            f.write(f'version = 2\nroot = "{folder}/root"\nstate = "{folder}/state"\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n'
                    f'[grpc]\n  address = "{self.socket}"\n')
        self.start()

    def start(self):
        with open(self.folder + "/containerd.log", "ab") as log:
            self.process = subprocess.Popen(["containerd", "--config", self.folder + "/config.toml"], stdout=log, stderr=log, stdin=subprocess.DEVNULL)

        def answers():
            if self.process.poll() is not None:
                with open(self.folder + "/containerd.log", encoding="utf-8", errors="replace") as f:
                    raise AssertionError(f"containerd ended with {self.process.returncode}:\n{f.read()[-2000:]}")
            return self.ctr("version", check=False).returncode == 0
        until("containerd to answer", answers, 60)

    def ctr(self, *words, check=True):
        done = subprocess.run(["ctr", "-a", self.socket, "-n", "nomad", *words], capture_output=True, text=True, check=False, timeout=DEADLINE)
        assert done.returncode == 0 or not check, (words, done.stderr)
        return done

    def names(self, what):
        return self.ctr(what, "ls", "-q").stdout.split()

    def stop(self):
        for name in self.names("containers"):
            self.ctr("tasks", "kill", "-s", "9", name, check=False)
            self.ctr("tasks", "rm", "-f", name, check=False)
            self.ctr("containers", "rm", name, check=False)
        kill_process(self.process)


def usable(name):
    """Why the engine cannot be tested here, or ''."""
    program = "dockerd" if name == "docker" else "podman"
    if os.geteuid() != 0:
        return "engines are started by root"
    if not shutil.which(program):
        return f"{program} is not installed"
    if not shutil.which("busybox"):
        return "busybox-static is not installed"
    return ""


class BridgedEngine(RealEngine):
    """A dockerd with a dedicated bridge and address pool."""

    def __init__(self, folder, number):
        self.bridge, self.subnet = f"nldep{number}x{os.getpid() % 100000}", f"172.30.{210 + 2 * number}"
        self.pool = f"172.30.{211 + 2 * number}.0/24"
        for line in (f"link add {self.bridge} type bridge", f"addr add {self.subnet}.1/24 dev {self.bridge}", f"link set {self.bridge} up"):
            subprocess.run(["ip", *line.split()], check=True)
        super().__init__("docker", folder, (f"--bridge={self.bridge}", "--iptables=false", f"--default-address-pool=base={self.pool},size=27"))

    def stop(self):
        for one in self.containers():
            self.call("DELETE", f"/containers/{one['Id']}?force=true")
        self.call("POST", "/networks/prune")
        super().stop()
        subprocess.run(["ip", "link", "del", self.bridge], check=False)
