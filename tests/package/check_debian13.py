#!/usr/bin/env python3
"""Upgrades and reboots a Debian 13 virtual machine with systemd, cgroups v2, ufw and its own Docker.

usage: sudo check_debian13.py PROGRAM EARLIER_PROGRAM

Both programs must be static. debian13.sh has the steps, and runs in the machine, which has no network device.
"""
import shutil
import sys
from pathlib import Path

from check_package import ROOT, run

sys.path.insert(0, str(ROOT / "tools"))
import virtual_machine  # noqa: E402  # needs the path above

PACKAGES = ("docker.io", "docker-cli", "apparmor", "ufw", "nftables", "iproute2", "procps", "curl", "jq", "busybox-static", "nfs-kernel-server")
UNIT = """[Unit]
After=docker.service
[Service]
WorkingDirectory=/root
Environment=HOME=/root
ExecStart=/bin/bash /root/debian13.sh
StandardOutput=tty
TTYPath=/dev/ttyS0
[Install]
WantedBy=multi-user.target
"""
FILES = {
    "etc/hostname": "debian\n",
    "etc/hosts": "127.0.0.1 localhost debian\n",
    "etc/resolv.conf": "",
    "etc/systemd/network/lan.netdev": "[NetDev]\nName=lan\nKind=dummy\n",
    "etc/systemd/network/lan.network": "[Match]\nName=lan\n[Network]\nAddress=192.0.2.10/24\nGateway=192.0.2.1\n",
    "etc/systemd/system/check.service": UNIT,
}


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    virtual_machine.need({"mmdebstrap": "mmdebstrap", "mkfs.ext4": "e2fsprogs"})
    tree = Path(virtual_machine.make_debian13(PACKAGES))
    for path, text in FILES.items():
        (tree / path).write_text(text)
    for source, name in zip((*sys.argv[1:], Path(__file__).with_name("debian13.sh")), ("new", "old", "debian13.sh"), strict=True):
        shutil.copy(source, tree / "root" / name)
    run("systemctl", "enable", "check.service", "systemd-networkd.service", root=tree)
    run("systemctl", "mask", "getty.target", "timers.target", root=tree)
    return virtual_machine.run_system(str(tree))


if __name__ == "__main__":
    sys.exit(main())
