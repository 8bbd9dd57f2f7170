"""The drill's machines. Each has its own network, processes, /run, disk and Docker engine, so it can lose any of them."""

import contextlib
import glob
import os
import shutil
import signal
import subprocess
import threading
from pathlib import Path

import netns
from deploy_support import write
from engines import CONTAINERD_STORE, dockerd_command
from harness import until
from installed import Machine
from private_network import Place

SUBNET = "10.9.0"
# The client, the webhook and the store are at this address. It is the machines' gateway, and has no route to anywhere else.
OUTSIDE = f"{SUBNET}.254"
DISK_BYTES = 20 * 2**30
# The disk is 83% full. At 85%, the node would ask for attention.
FREE_BYTES = DISK_BYTES * 17 // 100
# The memory has room for a database, its backup and one instance of a site.
MEMORY_MB = 890
SETTINGS = """client {
  cpu_total_compute = 8000
  memory_total_mb   = %d
  cgroup_parent     = "%s"
  publish {
    http = "0.0.0.0:80"
  }
}
autopilot {
  server_stabilization_time = "1s"
}
plugin "docker" {
  config {
    gc {
      image = %s
    }
    volumes {
      enabled = true
    }
  }
}
"""
SET_UP = """mount -t tmpfs -o mode=755 none /run
resolver=$(readlink -m /etc/resolv.conf)
[ -e "$resolver" ] || install -D /dev/null "$resolver"
mount --bind resolv.conf "$resolver"
mkdir -p /var/lib/cni var/lib/cni
mount --bind var/lib/cni /var/lib/cni
cat /proc/sys/kernel/random/uuid > /run/boot_id
mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
# Docker sets the FORWARD policy only if it has to enable forwarding.
sysctl -qw net.ipv4.ip_forward=0
"""
# Like systemd, this restarts a service that exits, unless the service was stopped. On SIGUSR1, it ends all processes.
SERVICES = """trap "kill -STOP -1; kill -TERM -1; kill -CONT -1" USR1
wait_for() { until [ -e "$1" ]; do sleep 0.3; done; }
serve() {
  while wait_for "$1.enabled"; do
    sh -c "exec $2" >> "$3" 2>&1 &
    echo $! > "/run/$1.service"
    wait $!
    rm "/run/$1.service"
    sleep 2
  done
}
wait_for /run/network
serve docker "%s" docker.log &
until docker version > /dev/null 2>&1; do sleep 0.5; done
wait_for agent.enabled
serve agent "$(sed -n 's/^ExecStart=//p' etc/systemd/system/nomad-lite.service)" "../$(hostname).log" &
"""


class Computer(Machine):
    """`faults` maps each part that is broken to the function that repairs it. Nothing repairs a machine that `is_lost`."""

    def __init__(self, room, number, is_server):
        settings = SETTINGS % (room.memory_mb, f"{Path(room.folder).name}-m{number}.slice", str(room.collects_images).lower())
        super().__init__(room, f"m{number}", settings + room.settings)
        self.room, self.number, self.is_server = room, number, is_server
        self.address, self.cable = f"{SUBNET}.{number}", f"v{number}"
        self.faults, self.is_lost = {}, False
        self.environment = {key: value for key, value in self.environment.items() if "proxy" not in key.lower() and not key.startswith("DOCKER_")}
        self.environment |= {"HOME": str(self.root), "TZ": "UTC"}
        if room.current_docker:
            self.environment["PATH"] = f"{room.current_docker}:{os.environ['PATH']}"
        self.disk = self.root / "var/lib"
        self.disk.mkdir(parents=True)
        # The image is sparse, so the space that leave_free() takes costs nothing.
        image = str(self.root / "disk.img")
        netns.run("truncate", f"--size={room.disk_bytes}", image)
        netns.run("mkfs.ext4", "-q", "-m", "0", "-O", "^has_journal", image)
        netns.run("mount", "-o", "loop,nobarrier,noinit_itable", image, str(self.disk))
        self.leave_free(room.free_bytes)
        write(self.root, {"resolv.conf": f"nameserver {OUTSIDE}\n", "docker.enabled": ""})
        self.power_on()
        until(f"Docker on {self.name}", lambda: self.sh("docker version", check=False).returncode == 0)
        for archive in room.images:
            self.sh(f"docker load -i {archive}")

    def __str__(self):
        return self.name

    def sh(self, script, check=True, **options):
        done = subprocess.run([*self.before, "sh", "-ec", script], env=self.environment, capture_output=True, check=False, **options)
        assert not check or done.returncode == 0, f"{self.name}: {script}: {done.stderr.decode()}"
        return done

    def power_on(self):
        directory = (self.disk if self.room.has_docker_on_disk else self.root) / "docker"
        dockerd = dockerd_command(directory, f"--cgroup-parent=/{Path(self.room.folder).name}-{self.name}", "--shutdown-timeout=1", storage=None)
        dockerd += [CONTAINERD_STORE] if self.room.current_docker else []
        self.boot(SET_UP, SERVICES % " ".join(dockerd), directory=self.room.project)
        peer = f"peer name eth0 address 02:00:00:00:00:{self.number:02x} netns {self.init}"
        self.room.outside.sh(f"ip link add {self.cable} up {'' if 'cable' in self.faults else 'master br0'} type veth {peer}")
        self.sh("ip link set lo up; ip link set eth0 up")
        self.set_address(self.address)
        self.sh("touch /run/network")

    def power_off(self):
        """The cable goes first, so that the other machines see no connection close. Unlike a real power cut, this loses no cached write."""
        if self.init:
            self.room.outside.sh(f"ip link delete {self.cable}")
            self.halt()

    def begin_shutdown(self):
        """Stops the services in systemd's order, and signals the remaining processes. Returns a function that lists those that have not ended."""
        for service in ("agent", "docker"):
            self.disable(service)
        before = set(self.run("ps", "-o", "pid=,comm=", "--ppid", "1").splitlines())
        # A sender inside the machine could be stopped with the others, which stops its nsenter for good.
        os.kill(int(self.init), signal.SIGUSR1)
        return lambda: before & set(self.run("ps", "-o", "pid=,comm=", "--ppid", "1", code=None).splitlines())

    def set_address(self, address):
        self.sh(f"ip -4 address flush dev eth0; ip address add {address}/24 dev eth0; ip route replace default via {OUTSIDE}")
        self.address = address

    def plug(self, is_plugged):
        if self.init:
            self.room.outside.sh(f"ip link set {self.cable} {'master br0' if is_plugged else 'nomaster'}")

    def leave_free(self, size):
        """Grows or shrinks a file of other data, so that this many bytes of the disk are free."""
        with open(self.disk / "other-data", "ab") as file:
            wanted = file.tell() + shutil.disk_usage(self.disk).free - size
            file.truncate(min(file.tell(), wanted))
            # A task may have taken the last blocks meanwhile.
            with contextlib.suppress(OSError):
                os.posix_fallocate(file.fileno(), 0, wanted)

    def signal(self, service, name):
        """Sends a signal to a service that is running, and waits for its end."""
        self.sh(f"pid=$(cat /run/{service}.service) || exit 0; kill -{name} $pid || true; while [ -d /proc/$pid ]; do sleep 0.1; done")

    def enable(self, service):
        (self.root / f"{service}.enabled").touch()

    def disable(self, service):
        (self.root / f"{service}.enabled").unlink(missing_ok=True)
        self.signal(service, "TERM")

    def start(self):
        (self.files / "address").unlink(missing_ok=True)
        self.enable("agent")
        until(f"the agent of {self.name}", (self.files / "address").exists)
        return self

    def repair(self, *parts):
        """Repairs those of the parts that are broken, and returns their names."""
        broken = [part for part in parts if part in self.faults and not self.is_lost]
        for part in broken:
            self.faults.pop(part)()
        return broken


class Room(netns.NetCluster):
    """A switch with the machines on it. They share the directory `project`, in which commands run."""

    def __init__(self):
        super().__init__()
        self.make_namespaces(0)
        self.outside = Place(self.namespaces[0])
        self.outside.sh(f"ip link set lo up; ip address add {OUTSIDE}/24 dev br0")
        self.project = write(Path(self.folder, "shop"), {"README": ""})
        self.images, self.settings, self.memory_mb = [], "", MEMORY_MB
        self.disk_bytes, self.free_bytes, self.collects_images = DISK_BYTES, FREE_BYTES, False
        self.has_docker_on_disk = False
        # The directory of engines.current_docker(). Without it, the machines run the system's Docker.
        self.current_docker = ""
        self.machine_numbers, self.lock = iter(range(1, 100)), threading.Lock()

    def computer(self, is_server):
        with self.lock:
            number = next(self.machine_numbers)
        return Computer(self, number, is_server)

    def add_image(self, archive):
        """Gives the image to the machines that are on, and to later ones. There is no registry from which they could pull it."""
        with self.lock:
            if archive not in self.images:
                self.images.append(archive)
                for machine in [one for one in self.servers if one.init]:
                    machine.sh(f"docker load -i {archive}")

    def __exit__(self, kind, value, trace):
        for machine in self.servers:
            machine.power_off()
        own = Path(self.folder).name + "-*/**"
        for group in sorted(glob.glob(f"/sys/fs/cgroup/{own}/", recursive=True) + glob.glob(f"/sys/fs/cgroup/*/{own}/", recursive=True), reverse=True):
            with contextlib.suppress(OSError):
                os.rmdir(group)
        super().__exit__(kind, value, trace)
