#!/usr/bin/env python3
"""Installs, uses and uninstalls the static binary in a virtual machine with ufw and SELinux in enforcing mode, and then with firewalld.

The machine has systemd and cgroups v2. This script is its only neighbor on the network, and visits its ports from outside. It needs root.
"""
import argparse
import ctypes
import http.client
import json
import shlex
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from check_package import CLONE_NEWNET, run
from platform_machine import ADDRESS, OUTSIDE, boot, make_disk, virtual_machine

WAIT_S = 420
VOLUME = 'type = "host"\nname = "%s"\nplugin_id = "mkdir"\nparameters {\n  mode = "0777"\n}\n'
# The page passes through every directory that a task may write. `dns` appears once the task has resolved its own service.
SERVE = ("set -e; cd $NOMAD_TASK_DIR; cat page > $NOMAD_SECRETS_DIR/page; cat $NOMAD_SECRETS_DIR/page > $NOMAD_ALLOC_DIR/page; "
         "cat $NOMAD_ALLOC_DIR/page > /data/index.html; cat /etc/hosts; httpd -p 8000 -h /data; "
         "until nslookup -type=a $NOMAD_JOB_NAME.service.nomad; do sleep 2; done; cat page > /data/dns; exec sleep 3600")
JOB = """job "%(driver)s" {
  group "web" {
    network {
      mode = "bridge"
      port "http" {
        static = %(port)d
        to     = 8000
      }
    }
    volume "data" {
      type   = "host"
      source = "%(driver)s"
    }
    service {
      name = "%(driver)s"
      port = "http"
      publish {
        hosts = ["%(driver)s.example.org"]
      }
    }
    task "web" {
      driver      = "%(driver)s"
      kill_signal = "SIGKILL"
      config {
        %(image)s
        command = "/bin/busybox"
        args    = ["sh", "-c", "%(serve)s"]
      }
      template {
        data        = "hello"
        destination = "local/page"
      }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
"""


def visit(port, name="www", path="/"):
    """Returns the page, or None if the connection fails."""
    link = http.client.HTTPConnection(ADDRESS, port, timeout=30)
    try:
        link.request("GET", path, headers={"Host": f"{name}.example.org"})
        return link.getresponse().read().decode().strip()
    except (OSError, http.client.HTTPException):
        return None
    finally:
        link.close()


def wait_for_page(*where):
    """Polls slowly, because requests are expensive under emulation."""
    end = time.monotonic() + WAIT_S
    while (page := visit(*where)) != "hello":
        assert time.monotonic() < end, f"{where} returns {page}"
        time.sleep(3)


def problems(guest):
    return {one["Name"]: one["Fix"] for one in json.loads(guest.sh("nomad-lite doctor -json"))["Problems"] or []}


def start_job(guest, driver, port, image=""):
    guest.sh(f"echo {shlex.quote(VOLUME % driver)} | nomad-lite volume create -")
    job = JOB % {"driver": driver, "port": port, "image": image, "serve": SERVE}
    guest.sh(f"echo {shlex.quote(job)} | nomad-lite job run -detach -")
    wait_for_page(port)
    wait_for_page(port, driver, "/dns")


def restart_without_downtime(guest, name):
    wait_for_page(80, name)
    pages = []
    with ThreadPoolExecutor() as pool:
        restart = pool.submit(guest.sh, f"systemctl restart nomad-lite; nomad-lite alloc exec -job {name} /bin/busybox true")
        while wait([restart], 1).not_done:
            pages.append(visit(80, name))
    restart.result()
    assert set(pages) == {"hello"}, pages
    print(f"All {len(pages)} requests during the restart succeeded.")


def uninstall(guest):
    guest.sh("nomad-lite node drain -self -enable -force -yes")
    guest.sh("nomad-lite uninstall -purge -yes; test ! -e /var/lib/nomad-lite")
    # The rules for nomad-net are the administrator's.
    left = guest.sh("sleep 5; { nft list ruleset | grep -v nomad-net; ip link; ip netns; ps -eo args; cat /proc/mounts; } | grep -i '[n]omad' || true")
    assert not left


def install(guest):
    # The policy for containers would deny crun access to the data directory. See docs/reference/platforms.md.
    guest.sh("chcon -t bin_t /usr/bin/crun")
    guest.sh("test -e /sys/fs/cgroup/cgroup.controllers; setenforce 1; ufw --force enable")
    assert "sudo ufw allow 80/tcp" in guest.sh("./nomad-lite install")
    guest.sh("nomad-lite cluster settings set publish.http=:80")


def open_ports(guest):
    """The published site is blocked until doctor's commands have run. The bridge's port works throughout."""
    wait_for_page(8080)
    assert visit(80, "exec") is None
    guest.sh(problems(guest)["firewall-ports"].replace("sudo ", ""))
    assert "firewall-ports" not in problems(guest)
    wait_for_page(8080)
    wait_for_page(80, "exec")


def check_ufw(guest):
    start_job(guest, "exec", 8080)
    open_ports(guest)


def check_podman(guest):
    guest.sh("systemctl start podman.socket; tar -C /usr -c bin/busybox | podman import - localhost/busybox:1; restorecon -R /var/lib/containers")
    restart_without_downtime(guest, "exec")
    start_job(guest, "podman", 8081, 'image = "localhost/busybox:1"')
    output = guest.sh("getenforce; ps -eo label,comm")
    assert "Enforcing" in output and ":container_t:" in output


def check_firewalld(guest):
    # Debian 12's policy denies firewalld's replies to firewall-cmd.
    guest.sh("setenforce 0; ufw disable; systemctl start firewalld; firewall-cmd --get-default-zone")
    open_ports(guest)
    lookup = "nomad-lite alloc exec -job exec /bin/busybox nslookup -type=a exec.service.nomad"
    guest.sh(f"timeout 90 sh -c 'until {lookup}; do sleep 5; done'")


def isolate_network():
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        sys.exit("cannot create a network namespace")
    run("ip", "tuntap", "add", "tap0", "mode", "tap")
    run("ip", "address", "add", f"{OUTSIDE}/24", "dev", "tap0")
    run("ip", "link", "set", "tap0", "up")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--work", type=Path, default=Path(virtual_machine.WORK, "platforms"), help="the directory that caches the system")
    args = parser.parse_args()
    virtual_machine.need({"debootstrap": "debootstrap"})
    kernel = Path(virtual_machine.find_kernel()).parents[1]
    args.work.mkdir(parents=True, exist_ok=True)
    make_disk(args.work, kernel, args.program)
    isolate_network()
    with boot(args.work, kernel, "security=selinux") as guest:
        for step in (install, check_ufw, check_podman, check_firewalld, uninstall):
            try:
                step(guest)
            except AssertionError:
                guest.sh("journalctl -n 60 --no-pager")
                raise
    print("All checks passed.")


if __name__ == "__main__":
    main()
