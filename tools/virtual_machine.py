"""Runs a virtual machine with Debian's cloud kernel, for kernel and systemd tests. Its root is in memory, or on a disk that survives reboots."""
import glob
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
WORK = os.path.join(ROOT, "build", "machine")
# Maps each required program to its Debian package.
NEEDED = {"qemu-system-x86_64": "qemu-system-x86", "busybox": "busybox-static", "cpio": "cpio"}
# runc needs pivot_root, which does not work from the initramfs, so all files move to a tmpfs.
INIT = """#!/busybox sh
/busybox mkdir -p /new
/busybox mount -t tmpfs -o size=90%%,mode=0755 tmpfs /new
for name in /*; do
  case $name in /new|/proc|/sys|/dev|/init|/busybox) ;; *) /busybox mv $name /new/;; esac
done
/busybox mkdir -p /new/proc /new/sys /new/dev /new/tmp /new/run /new/var/tmp
exec /busybox switch_root /new %s
"""
DISK_DRIVERS = ("virtio_ring", "virtio", "virtio_pci_legacy_dev", "virtio_pci_modern_dev", "virtio_pci", "virtio_blk")
INIT_FROM_DISK = """#!/busybox sh
/busybox mount -t devtmpfs dev /dev
for driver in %s; do /busybox insmod /$driver.ko; done
until /busybox mount -t ext4 /dev/vda /new 2> /dev/null; do /busybox sleep 0.1; done
exec /busybox switch_root /new %s
"""


def need(programs: dict[str, str]) -> None:
    """Exits with an error if a required program is missing."""
    missing = [package for program, package in (NEEDED | programs).items() if shutil.which(program) is None]
    if missing:
        sys.exit(f"{os.path.basename(sys.argv[0])}: install first: apt install {' '.join(missing)}")


def find_kernel() -> str:
    """Returns the path of Debian's cloud kernel, which is downloaded but not installed."""
    found = glob.glob(WORK + "/kernel/boot/vmlinuz-*")
    if found:
        return found[0]
    os.makedirs(WORK, exist_ok=True)
    said = subprocess.run(["apt-cache", "depends", "linux-image-cloud-amd64"], capture_output=True, text=True, check=True).stdout
    depends = re.search(r"Depends: (\S+)", said)
    if depends is None:
        sys.exit("apt-cache cannot find linux-image-cloud-amd64")
    package = depends.group(1)
    subprocess.run(["apt-get", "download", "-q", package], cwd=WORK, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    subprocess.run(["dpkg-deb", "-x", glob.glob(f"{WORK}/{package}_*.deb")[0], WORK + "/kernel"], check=True)
    return glob.glob(WORK + "/kernel/boot/vmlinuz-*")[0]


def run(tree: str, first: str, options: str, *, kernel: str | None = None, kvm: bool = False) -> int:
    """Boots `tree` with `first` as init and prints the console output. Returns N when the console shows "machine-ended N".

    Returns 1 if the machine stops without that line. `options` are extra kernel parameters.
    """
    return start(tree, INIT % first, options, ["-no-reboot"], kernel=kernel, kvm=kvm)


def make_disk(tree: str, size_gb: int) -> str:
    disk = tree + ".disk"
    with open(disk, "wb") as f:
        f.truncate(size_gb << 30)
    subprocess.run(["mkfs.ext4", "-q", "-F", "-d", tree, disk], check=True)
    return disk


def make_debian13(packages: tuple[str, ...], name: str = "debian13") -> str:
    """Returns the cached root directory of a Debian 13 with systemd, its own kernel and these packages."""
    tree = f"{WORK}/{name}"
    included = ",".join(("systemd-sysv", "udev", "dbus", "linux-image-cloud-amd64", *packages))
    made = Path(tree, "made")
    if not made.exists() or made.read_text() != included:
        shutil.rmtree(tree, ignore_errors=True)
        os.makedirs(WORK, exist_ok=True)
        subprocess.run(["mmdebstrap", "--quiet", "--variant=minbase", f"--include={included}", "trixie", tree], check=True)
        made.write_text(included)
    return tree


def run_system(tree: str) -> int:
    """Boots a tree of make_debian13() from a disk, with its own kernel. Returns as run() does."""
    disk = make_disk(tree, 16)
    (kernel,), (initrd,) = glob.glob(tree + "/boot/vmlinuz-*"), glob.glob(tree + "/boot/initrd.img-*")
    # With -icount, the guest's clock follows its instructions, so its timeouts do not expire on a busy host.
    hardware = ["-accel", "tcg", "-icount", "shift=0", "-cpu", "Nehalem", "-drive", f"file={disk},if=virtio,format=raw,cache=unsafe"]
    try:
        return run_qemu(hardware, kernel, initrd, "root=/dev/vda rw mitigations=off systemd.show_status=false")
    finally:
        os.unlink(disk)


def run_from_disk(tree: str, first: str, options: str, *, disk_gb: int = 8) -> int:
    """Boots the system from a disk, so that its files survive a reboot."""
    kernel = find_kernel()
    modules = glob.glob(WORK + "/kernel/lib/modules/*")[0]
    shutil.copytree(modules, f"{tree}/lib/modules/{os.path.basename(modules)}", dirs_exist_ok=True)
    subprocess.run(["depmod", "-b", tree, os.path.basename(modules)], check=True)
    disk = make_disk(tree, disk_gb)
    small = tree + ".start"
    shutil.rmtree(small, ignore_errors=True)
    for folder in ("dev", "new"):
        os.makedirs(f"{small}/{folder}")
    for driver in DISK_DRIVERS:
        shutil.copy(glob.glob(f"{modules}/kernel/**/{driver}.ko", recursive=True)[0], small)
    try:
        return start(small, INIT_FROM_DISK % (" ".join(DISK_DRIVERS), first), options, ["-drive", f"file={disk},if=virtio,format=raw,cache=unsafe"], kernel=kernel)
    finally:
        os.unlink(disk)


def start(tree: str, init: str, options: str, more: list[str], *, kernel: str | None = None, kvm: bool = False) -> int:
    """Runs QEMU with `tree` as the initramfs and `more` as extra arguments."""
    with open(tree + "/init", "w", encoding="utf-8") as f:
        f.write(init)
    os.chmod(tree + "/init", 0o755)
    shutil.copy("/bin/busybox", tree + "/busybox")
    os.makedirs(WORK, exist_ok=True)
    archive = f"{WORK}/{os.path.basename(tree)}.cpio.gz"
    subprocess.run(f"find . | cpio -o -H newc --quiet | gzip -1 > {archive}", shell=True, cwd=tree, check=True)
    # In some virtual machines, /dev/kvm exists but Debian's kernel does not boot with it.
    accelerator = ["-enable-kvm", "-cpu", "host"] if kvm else ["-accel", "tcg,thread=multi", "-cpu", "max"]
    return run_qemu([*accelerator, "-smp", "2", *more], kernel or find_kernel(), archive, options)


def run_qemu(hardware: list[str], kernel: str, initrd: str, options: str) -> int:
    with subprocess.Popen(
        ["qemu-system-x86_64", *hardware, "-m", "4096", "-nographic", "-nic", "none", "-kernel", kernel,
         "-initrd", initrd, "-append", f"console=ttyS0 panic=-1 quiet {options}"],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace",
    ) as machine:
        result = 1
        for line in machine.stdout or ():
            ended = re.search(r"machine-ended (\d+)", line)
            if ended:
                result = int(ended.group(1))
            else:
                print(line, end="", flush=True)
    return result
