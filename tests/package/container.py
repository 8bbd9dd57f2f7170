"""A system with its own init in namespaces: as tools/virtual_machine.py, but in seconds, and with this machine's kernel.

It sees only a subtree of the cgroups, has a private network and private devices, and cannot change the kernel's settings.
"""
import os
import re
import subprocess
import tempfile
import threading
from pathlib import Path

from check_package import run, until

# $0 is the root, $1 the console, $2 mounts the cgroups, and the rest is init.
ENTER = """mount --bind "$0" "$0"; cd "$0"; mkdir -p old
mount -t proc proc proc; mount -t sysfs -o ro sysfs sys; mount -t tmpfs -o mode=755 tmpfs run; mount -t tmpfs -o mode=755 tmpfs dev
mount --bind proc/sys proc/sys; mount --bind proc/sys/net proc/sys/net; mount -o remount,bind,ro proc/sys
for device in null zero full random urandom tty; do cp -a /dev/$device dev/; done
mkdir dev/pts dev/shm; mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts; ln -s pts/ptmx dev/ptmx; ln -s /proc/self/fd dev/fd
touch dev/console; mount --bind "$1" dev/console; eval "$2"; shift 2
ip link set lo up; ip link add eth0 type veth peer name other; ip address add 10.0.0.5/24 dev eth0; ip link set other up; ip link set eth0 up
ip route add default dev eth0
pivot_root . old; umount -l /old; exec env -i container=lxc PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@" """


def hierarchies():
    """Place, type and controllers of each mounted hierarchy of cgroups, and this process's group in it."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    for line in Path("/proc/self/mounts").read_text().splitlines():
        _, place, kind, options = line.split()[:4]
        if kind in ("cgroup", "cgroup2") and place.startswith("/sys/fs/cgroup"):
            controllers = "" if kind == "cgroup2" else next(one for one in own if one and set(one.split(",")) <= set(options.split(",")))
            # In cgroups v2, a cgroup that contains processes cannot delegate controllers.
            yield place, kind, controllers, Path(place + (own[controllers] if controllers else ""))


def remove_groups(group):
    try:
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)
    except OSError:
        return False
    return True


def boot(tree, *init, on_line=lambda line: print(line, end="", flush=True)):
    """Boots a copy of `tree` and passes on its console. Returns N when it prints "machine-ended N", or 1 if it exits without doing so."""
    with tempfile.TemporaryDirectory(prefix="nomad-lite-container.") as folder:
        root, console = Path(folder) / "root", Path(folder) / "console"
        run("cp", "-a", "--reflink=auto", str(tree), str(root))
        os.mkfifo(console)
        groups, mounts = [], ["mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup"]
        for place, kind, controllers, own in hierarchies():
            groups.append(own / Path(folder).name)
            groups[-1].mkdir()
            for name in ("cpuset.cpus", "cpuset.mems") if "cpuset" in controllers else ():
                (groups[-1] / name).write_text((own / name).read_text())
            mounts.append(f"mkdir -p .{place}; mount -t {kind} -o rw,{controllers} {kind} .{place}")
        join = "".join(f"echo $$ > {group}/cgroup.procs; " for group in groups) + 'exec "$@"'
        alone = ["unshare", "--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child"]
        said = os.open(console, os.O_RDWR)
        system = subprocess.Popen(["sh", "-ec", join, "-", *alone, "sh", "-ec", ENTER, root, console, "; ".join(mounts), *init],
                                  stdin=subprocess.DEVNULL, stdout=said, stderr=said)
        threading.Thread(target=lambda: (system.wait(), os.write(said, b"\nmachine-ended 1\n")), daemon=True).start()
        try:
            with open(said, errors="replace", closefd=False) as lines:
                while not (ended := re.match(r"machine-ended (\d+)", line := lines.readline())):
                    on_line(line)
            return int(ended[1])
        finally:
            system.kill()
            until("the container's processes to end", lambda: all(map(remove_groups, groups)))
