#!/usr/bin/env python3
"""Installs, starts, reloads, upgrades and removes the Debian package in a minimal Debian 12 system.

usage: sudo check_package.py PACKAGE.deb [PROGRAM]

PROGRAM is an earlier release (tools/build_release). Its package is rebuilt with the files in 4eca195/, and upgraded while a task runs. debootstrap creates the
system in build/debian12, where it is cached. systemd cannot run there, so this script emulates `systemctl` and the notification protocol. check_systemd.py is
the slower test with real systemd.
"""
import ctypes
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
SYSTEM = ROOT / "build" / "debian12"
PATIENCE_S = 60.0
CLONE_NEWNET = 0x40000000
INSIDE = "NL_PACKAGE_ROOT"
EARLIER = Path(__file__).resolve().parent / "4eca195"
SYSTEMCTL = '#!/bin/sh\necho "$*" > /run/systemctl.asked\nexit "$(cat /run/systemctl.answer)"\n'
JOB = """job "lives" {
  group "g" {
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "echo started; exec sleep 100000"]
      }
    }
  }
}
"""
EXTRA = """plugin "raw_exec" {
  config {
    enabled = true
  }
}
client {
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
  }
}
"""


def run(*command, root=None, check=True):
    inside = ["chroot", str(root)] if root else []
    done = subprocess.run([*inside, *command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          env={"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C.UTF-8"})
    if check and done.returncode != 0:
        sys.exit(f"{' '.join(command)} ended with {done.returncode}:\n{done.stdout[-3000:]}")
    return done.stdout


def until(what, look):
    end = time.monotonic() + PATIENCE_S
    while not (found := look()):
        if time.monotonic() > end:
            sys.exit(f"waited {PATIENCE_S:.0f} s in vain for {what}")
        time.sleep(0.05)
    return found


class Systemd:
    """Emulates `systemctl` for nomad-lite.service, a Type=notify unit."""

    def __init__(self, root):
        self.root = root
        self.process = None
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(root / "run/notify"))
        self.socket.settimeout(PATIENCE_S)
        (root / "run/notify").chmod(0o666)
        (root / "run/systemd/system").mkdir(parents=True)
        for name in ("asked", "answer"):
            os.mkfifo(root / f"run/systemctl.{name}")
        (root / "usr/bin/systemctl").write_text(SYSTEMCTL)
        (root / "usr/bin/systemctl").chmod(0o755)
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            words = (self.root / "run/systemctl.asked").read_text().split()
            try:
                code = self.answer(next(word for word in words if not word.startswith("-")), words[-1])
            except (OSError, AssertionError, subprocess.TimeoutExpired):
                traceback.print_exc()
                code = 1
            (self.root / "run/systemctl.answer").write_text(str(code))

    def answer(self, verb, name):
        assert verb in ("daemon-reload", "is-active", "is-failed", "start", "stop", "disable", "restart", "try-restart"), verb
        ran = self.runs() and name.removesuffix(".service") == "nomad-lite"
        if ran and verb in ("stop", "disable", "restart", "try-restart"):
            self.process.terminate()
            assert self.process.wait(PATIENCE_S) == 0
        if verb in ("start", "restart") or (ran and verb == "try-restart"):
            self.start()
        if verb == "is-failed":
            return 1
        return 3 if verb == "is-active" and not ran else 0

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def unit(self):
        files = [path for folder in ("etc", "usr/lib") if (path := self.root / folder / "systemd/system/nomad-lite.service").exists()]
        return "".join(path.read_text() for path in [files[0], *self.root.glob("etc/systemd/system/nomad-lite.service.d/*.conf")])

    def start(self):
        text = self.unit()
        assert "Type=notify" in text and "KillMode=process" in text
        user = [f"--userspec={name}:{name}" for name in re.findall(r"^User=(.*)$", text, re.M)]
        with open(self.root / "var/log/agent.log", "ab") as log:
            self.process = subprocess.Popen(["chroot", *user, str(self.root), *re.search(r"^ExecStart=(.*)$", text, re.M)[1].split()], stdout=log, stderr=log,
                                            stdin=subprocess.DEVNULL, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "NOTIFY_SOCKET": "/run/notify"})
        self.told("READY=1")

    def told(self, state):
        while state not in self.socket.recv(4096).decode().split("\n"):
            pass

    def reload(self):
        assert "kill -HUP $MAINPID" in self.unit()
        self.process.send_signal(signal.SIGHUP)
        self.told("RELOADING=1")
        self.told("READY=1")

    def program(self):
        """Identifies the running agent's executable."""
        return os.readlink(f"{self.root}/proc/{self.process.pid}/exe").removeprefix(str(self.root))


def older(program, folder):
    """Builds the package of commit 4eca195 with the given binary, as version 0.0.1 and without the manual."""
    tree = folder / "older"
    places = {program: "usr/bin/nomad-lite", EARLIER / "nomad.hcl": "usr/share/nomad-lite/nomad.hcl",
              EARLIER / "nomad-lite.service": "usr/lib/systemd/system/nomad-lite.service",
              **{EARLIER / name: f"DEBIAN/{name}" for name in ("postinst", "prerm", "postrm")}}
    for source, place in places.items():
        (tree / place).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, tree / place)
    (tree / "etc/nomad.d").mkdir(parents=True)
    (folder / "debian").mkdir()
    (folder / "debian/control").touch()
    # The machine's loader may prefer the libraries of a newer compiler, which belong to no package.
    found = run("env", "-C", str(folder), "dpkg-shlibdeps", f"-l/usr/lib/{os.uname().machine}-linux-gnu", "-O", "older/usr/bin/nomad-lite")
    depends = re.search(r"^shlibs:Depends=(.*)$", found, re.M)[1]
    (tree / "DEBIAN/control").write_text(f"Package: nomad-lite\nVersion: 0.0.1\nArchitecture: {run('dpkg', '--print-architecture').strip()}\n"
                                         f"Maintainer: nobody <nobody@localhost>\nDepends: {depends}\nDescription: as it was released\n")
    run("dpkg-deb", "-Znone", "--build", str(tree), str(folder / "older.deb"))
    return folder / "older.deb"


def tasks(root):
    """Finds the PID of the job's sleep process."""
    found = set()
    for entry in (root / "proc").iterdir():
        try:
            if entry.name.isdigit() and (entry / "cmdline").read_bytes() == b"sleep\x00100000\x00":
                found.add(entry.name)
        except OSError:
            pass  # it has just ended
    return found


def make_system():
    if not (SYSTEM / "made").exists():
        shutil.rmtree(SYSTEM, ignore_errors=True)
        run("debootstrap", "--variant=minbase", "bookworm", str(SYSTEM))
        (SYSTEM / "made").touch()


def main():
    make_system()
    with tempfile.TemporaryDirectory(prefix="nomad-lite-package.") as folder:
        run("cp", "-a", "--reflink=auto", str(SYSTEM), f"{folder}/root")
        # Private namespaces ensure that processes and mounts are cleaned up on exit.
        sys.exit(subprocess.run(["unshare", "--mount", "--pid", "--fork", "--kill-child", sys.executable, __file__, *sys.argv[1:]],
                                env=os.environ | {INSIDE: folder}, check=False).returncode)


def inside(folder):
    root = folder / "root"
    shutil.copy("/etc/resolv.conf", root / "etc/resolv.conf")
    for kind, place in (("proc", "proc"), ("sysfs", "sys"), ("tmpfs", "run")):
        run("mount", "-t", kind, kind, str(root / place))
    check(Path(sys.argv[1]).resolve(), root, folder)


def ready(root):
    until("the node to be ready", lambda: " ready" in run("nomad-lite", "node", "status", root=root, check=False))


def start_task(root):
    ready(root)
    run("nomad", "job", "run", "-detach", "/tmp/lives.hcl", root=root)
    mine = until("the task", lambda: tasks(root))
    assert len(mine) == 1
    return mine


def end_task(root):
    run("nomad-lite", "job", "stop", "-detach", "lives", root=root)
    until("the task's end", lambda: not tasks(root))


def check_upgrade(root, systemd):
    run("dpkg", "-i", "/tmp/older.deb", root=root)
    (root / "etc/nomad.d/tasks.hcl").write_text(EXTRA)
    run("systemctl", "start", "nomad-lite", root=root)
    mine = start_task(root)

    def goes_on_under(program, *command):
        agent = systemd.process.pid
        said = run(*command, root=root)
        assert systemd.runs() and systemd.process.pid != agent and systemd.program() == program, (command, said)
        ready(root)
        until("the agent to show the task", lambda: " running " in run("nomad", "job", "allocs", "lives", root=root))
        assert tasks(root) == mine, f"{command} started the task anew"

    def backs_out():
        run("nomad-lite", "uninstall", root=root)
        assert not systemd.runs() and tasks(root) == mine and (root / "var/lib/nomad-lite/server").is_dir()
        assert not list(root.glob("usr/local/bin/nomad*")) and not list(root.glob("etc/systemd/system/**/nomad*"))

    # That release is too old for a rolling upgrade.
    goes_on_under("/usr/bin/nomad-lite", "sh", "-ec", "systemctl stop nomad-lite; dpkg -i /tmp/new.deb; systemctl start nomad-lite")
    assert (root / "etc/nomad.d/nomad.hcl").read_text() == (EARLIER / "nomad.hcl").read_text() and not (root / "var/lib/nomad-lite/cluster").exists()
    backs_out()
    # Use a downloaded binary alongside the package, then switch back to the package.
    shutil.copy(root / "usr/bin/nomad-lite", root / "tmp/download")
    goes_on_under("/usr/local/bin/nomad-lite", "/tmp/download", "install")
    backs_out()
    goes_on_under("/usr/local/bin/nomad-lite", "/tmp/download", "install")
    goes_on_under("/usr/bin/nomad-lite", "dpkg", "-i", "/tmp/new.deb")
    assert os.readlink(root / "etc/systemd/system/multi-user.target.wants/nomad-lite.service") == "/usr/lib/systemd/system/nomad-lite.service"
    end_task(root)
    run("nomad-lite", "uninstall", "-purge", root=root)
    run("dpkg", "--purge", "nomad-lite", root=root)
    assert not (root / "var/lib/nomad-lite").exists() and (root / "etc/nomad.d/nomad.hcl").exists()
    shutil.rmtree(root / "etc/nomad.d")
    print("upgraded from the earlier package, backed out by uninstall and taken up again: the task kept its process")


def check_first_installation(root, systemd):
    for user in ("ann", "bob"):
        run("useradd", user, root=root)
    run("env", "SUDO_USER=ann", "dpkg", "-i", "/tmp/new.deb", root=root)
    assert not systemd.runs() and not (root / "var/lib/nomad-lite/cluster/ca.pem").exists(), "an image of this machine would share its keys"
    assert "nomad-lite" in os.readlink(root / "etc/alternatives/nomad") and (root / "usr/share/man/man1/nomad-lite.1.gz").exists()
    (root / "etc/nomad.d/tasks.hcl").write_text(EXTRA)
    assert "Started the agent" in run("nomad-lite", "install", root=root)
    mine = start_task(root)
    assert "lives" in run("runuser", "-u", "ann", "--", "nomad", "job", "status", root=root)
    assert "use sudo, or join the group" in run("runuser", "-u", "bob", "--", "nomad", "job", "status", root=root, check=False)
    assert "run it as root" in run("runuser", "-u", "bob", "--", "nomad", "uninstall", root=root, check=False)
    run("usermod", "-aG", "nomad-lite", "bob", root=root)
    run("runuser", "-u", "bob", "--", "nomad", "job", "status", root=root)
    version = run("nomad", "version", root=root)
    assert re.search(r"^nomad-lite v\d", version, re.M), version
    systemd.reload()
    run("nomad-lite", "job", "run", "/usr/share/doc/nomad-lite/examples/hello.nomad.hcl", root=root)
    until("the example's output", lambda: run("nomad-lite", "alloc", "logs", "-job", "hello", root=root, check=False))
    assert "running and up to date" in run("nomad-lite", "install", root=root)
    run("apt-get", "purge", "-y", "nomad-lite", root=root)
    assert not systemd.runs() and tasks(root) == mine
    assert not (root / "usr/bin/nomad-lite").exists() and not os.path.lexists(root / "usr/bin/nomad")
    assert (root / "etc/nomad.d/nomad.hcl").exists() and (root / "var/lib/nomad-lite/server").is_dir()
    run("dpkg", "-i", "/tmp/new.deb", root=root)
    run("nomad-lite", "install", root=root)
    end_task(root)
    until("the purge", lambda: "Deleted the data" in run("nomad-lite", "uninstall", "-purge", root=root, check=False))
    assert "nomad-lite:" not in (root / "etc/passwd").read_text()
    print("installed, started, reloaded and removed; the task ran on, the data stayed until it was purged")


def check_server_without_root(root, systemd):
    shutil.rmtree(root / "etc/nomad.d")
    run("nomad-lite", "install", "-no-node", root=root)
    assert os.stat(f"{root}/proc/{systemd.process.pid}").st_uid != 0
    run("nomad-lite", "var", "put", "kept", "a=b", root=root)
    (root / "etc/nomad.d/node.hcl").write_text(EXTRA.replace("client {", "client {\n  enabled = true"))
    run("nomad-lite", "install", root=root)
    assert os.stat(f"{root}/proc/{systemd.process.pid}").st_uid == 0
    ready(root)
    run("nomad-lite", "var", "get", "kept", root=root)
    run("systemctl", "stop", "nomad-lite", root=root)
    print("a server without a node ran as its own user, and as root once it had one")


def check(package, root, folder):
    packages = {"new": package} | ({"older": older(sys.argv[2], folder)} if len(sys.argv) > 2 else {})
    run("apt-get", "update", root=root)
    for name, one in packages.items():
        shutil.copy(one, root / f"tmp/{name}.deb")
        if depends := run("dpkg-deb", "--field", str(one), "Depends").strip():
            run("apt-get", "satisfy", "-y", "--no-install-recommends", depends, root=root)
    # Continue in a private network namespace, where the default ports are free.
    assert ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
    run("ip", "link", "set", "lo", "up")
    (root / "tmp/lives.hcl").write_text(JOB)
    systemd = Systemd(root)
    try:
        if "older" in packages:
            check_upgrade(root, systemd)
        check_first_installation(root, systemd)
        check_server_without_root(root, systemd)
    except (AssertionError, SystemExit):
        print(run("tail", "-n", "30", str(root / "var/log/agent.log"), check=False))
        raise
    print(f"{package.name}: all is well")


if __name__ == "__main__":
    if INSIDE in os.environ:
        inside(Path(os.environ[INSIDE]))
    else:
        main()
