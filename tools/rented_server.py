"""An emulated Debian 13 server with systemd, cgroups v2 and Docker, which is used over SSH, as a rented one is.

Its only neighbor is this process's machine, in a network namespace that has no other link.
"""
import glob
import os
import shutil
import subprocess
import time
from pathlib import Path

import virtual_machine

# With an address for documentation, the agent would advertise Docker's bridge instead.
ADDRESS, NEIGHBOR = "192.168.77.2", "192.168.77.1"
PACKAGES = ("libpam-systemd", "kmod", "procps", "ifupdown", "iproute2", "netbase", "apparmor", "sudo", "openssh-server", "needrestart", "nftables",
            "iptables", "ufw", "docker.io", "docker-cli", "busybox-static", "ca-certificates", "curl", "python3")
NETWORKS = {
    "ifupdown": ("etc/network/interfaces", f"auto lo eth0\niface lo inet loopback\niface eth0 inet static\n  address {ADDRESS}/24\n  gateway {NEIGHBOR}\n"),
    "systemd-networkd": ("etc/systemd/network/eth0.network", f"[Match]\nName=eth0\n[Network]\nAddress={ADDRESS}/24\nGateway={NEIGHBOR}\n"),
}
BOOT_SECONDS_MAX = 900


def configure(tree: Path, network: str, key: Path) -> None:
    """Leaves the tree as Debian's installer would, with the user `admin`, who has sudo."""
    def in_tree(*command: str) -> None:
        subprocess.run(["chroot", tree, *command], check=True)

    for path, _ in NETWORKS.values():
        (tree / path).unlink(missing_ok=True)
    files = {"etc/hostname": "server\n", "etc/hosts": "127.0.0.1 localhost server\n", "etc/resolv.conf": f"nameserver {NEIGHBOR}\n",
             "etc/fstab": "/dev/vda / ext4 errors=remount-ro 0 1\n", "etc/sudoers.d/admin": "admin ALL=(ALL) NOPASSWD: ALL\n", "etc/apt/sources.list": "",
             NETWORKS[network][0]: NETWORKS[network][1]}
    for path, text in files.items():
        (tree / path).unlink(missing_ok=True)
        (tree / path).write_text(text)
    if not (tree / "home/admin").exists():
        in_tree("useradd", "--create-home", "--shell", "/bin/bash", "--groups", "sudo,docker", "admin")
    (tree / "home/admin/.ssh").mkdir(exist_ok=True)
    shutil.copy(f"{key}.pub", tree / "home/admin/.ssh/authorized_keys")
    # Compiling the profiles of a hundred programs that are not installed would slow down the first boot.
    for profile in (tree / "etc/apparmor.d").iterdir():
        if profile.is_file() and profile.name not in ("runc", "crun"):
            profile.unlink()
    in_tree("systemctl", "--quiet", "mask", "timers.target", "getty.target")
    in_tree("systemctl", "--quiet", "enable" if network == "systemd-networkd" else "disable", "systemd-networkd.service")


class RentedServer:
    """`network` is a key of NETWORKS. Use it in a `with` statement."""

    def __init__(self, directory: Path, network: str) -> None:
        virtual_machine.need({"mmdebstrap": "mmdebstrap", "mkfs.ext4": "e2fsprogs", "ssh": "openssh-client", "ip": "iproute2"})
        self.directory, self.key = directory, directory / "key"
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.key], check=True)
        self.tree = virtual_machine.make_debian13(PACKAGES, "rented")
        configure(Path(self.tree), network, self.key)
        self.disk = shutil.move(virtual_machine.make_disk(self.tree, 16), directory / "disk")
        self.qemu: subprocess.Popen[bytes] | None = None
        # This process keeps the namespace across a power cut.
        links = f"ip link set lo up; ip tuntap add tap0 mode tap; ip address add {NEIGHBOR}/24 dev tap0; ip link set tap0 up; echo; exec cat"
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-ec", links], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout is not None and self.holder.stdout.readline()
        self.outside = ["nsenter", f"--target={self.holder.pid}", "--net"]

    def __enter__(self) -> RentedServer:
        return self

    def __exit__(self, *_: object) -> None:
        self.cut_power()
        self.holder.communicate()

    def ssh(self, *options: str) -> list[str]:
        settings = ("BatchMode=yes", "LogLevel=ERROR", "ConnectTimeout=60", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null",
                    "ServerAliveInterval=30", "ControlMaster=auto", "ControlPersist=600", f"ControlPath={self.directory}/ssh")
        return [*self.outside, "ssh", "-F", "/dev/null", "-i", str(self.key), *options, *(f"-o{one}" for one in settings), f"admin@{ADDRESS}"]

    def run(self, line: str, given: bytes = b"", *, check: bool = True) -> str:
        """Runs a line of Bash as `admin`, and returns its output and errors. Commands share one login, because each takes seconds."""
        with (self.directory / "output").open("w+b") as output:
            code = subprocess.run([*self.ssh(), line], input=given, stdout=output, stderr=output, timeout=BOOT_SECONDS_MAX, check=False).returncode
            output.seek(0)
            text = output.read().decode(errors="replace")
        if check and code != 0:
            raise AssertionError(f"`{line}` exited with {code}:\n{text}")
        return text

    def log_out(self) -> None:
        subprocess.run(self.ssh("-O", "exit"), capture_output=True, check=False)

    def boot_id(self) -> str:
        """Returns "" while SSH does not work."""
        text = self.run("echo id $(cat /proc/sys/kernel/random/boot_id)", check=False)
        return text if text.startswith("id ") else ""

    def wait_for_boot(self, earlier: str = "") -> None:
        deadline = time.monotonic() + BOOT_SECONDS_MAX
        while self.boot_id() in ("", earlier):
            assert time.monotonic() < deadline and self.qemu is not None and self.qemu.poll() is None, f"no SSH; see {self.directory}/console"
            self.log_out()
            time.sleep(3)
        self.run("systemctl is-system-running --wait", check=False)

    def boot(self) -> None:
        (kernel,), (initrd,) = glob.glob(self.tree + "/boot/vmlinuz-*"), glob.glob(self.tree + "/boot/initrd.img-*")
        self.qemu = subprocess.Popen(
            [*self.outside, "qemu-system-x86_64", "-accel", "tcg,thread=multi", "-smp", "2", "-cpu", "Nehalem", "-m", "2048", "-nodefaults", "-display", "none",
             "-chardev", f"file,id=console,path={self.directory}/console,append=on", "-serial", "chardev:console", "-device", "virtio-rng-pci",
             "-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=net,romfile=",
             "-drive", f"file={os.fspath(self.disk)},if=virtio,format=raw,cache=unsafe", "-kernel", kernel, "-initrd", initrd,
             "-append", "root=/dev/vda ro console=ttyS0 quiet systemd.show_status=true net.ifnames=0 mitigations=off"], stdin=subprocess.DEVNULL)
        self.wait_for_boot()

    def reboot(self) -> None:
        earlier = self.boot_id()
        self.run("sudo systemctl reboot", check=False)
        self.log_out()
        self.wait_for_boot(earlier)

    def cut_power(self) -> None:
        """What the server has written to its disk survives, and its page cache does not."""
        if self.qemu is not None:
            self.qemu.kill()
            self.qemu.wait()
        self.log_out()
