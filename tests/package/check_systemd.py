#!/usr/bin/env python3
"""The program and its Debian package under systemd, in a bare Debian 12: the commands of the README and of docs/tutorials/installing.md are typed as they stand.

usage: sudo check_systemd.py PACKAGE.deb [--container]

In a virtual machine, which has cgroups v2; or, much faster, in namespaces of this machine.
An rpm beside PACKAGE.deb is installed, too.
The machine has no network: what the package depends on is installed before it starts. Ends with 0 where every command did.
"""
import re
import shutil
import sys
from pathlib import Path

import container
from check_package import ROOT, SYSTEM, make_system, run

sys.path[:0] = [str(ROOT / "tools"), str(ROOT / "tests" / "e2e")]
import virtual_machine  # noqa: E402  # it is found from here on
from manual_pages import block_of  # noqa: E402

BOOTABLE = Path(virtual_machine.WORK) / "systemd"
# Packages that a typical Debian 12 installation adds to the minimal system.
USUAL = ("systemd", "systemd-sysv", "dbus", "sudo", "python3", "curl", "procps", "iproute2", "rpm")
UNIT = """[Unit]
After=multi-user.target
[Service]
Type=oneshot
WorkingDirectory=/root
Environment=HOME=/root
ExecStart=/root/check
StandardOutput=append:/dev/console
[Install]
WantedBy=multi-user.target
"""
# A user who follows the README is not root.
README = """set -euo pipefail
cd
set -x
%(readme)s
curl -sf "http://$(nomad-lite service info site | grep -oE '[0-9.]+:[0-9]+')/" | grep Hello
nomad-lite job stop -purge site
nomad-lite node drain -self -enable -yes
"""
CHECK = r"""#!/bin/bash
trap 'result=$?; { set +x; } 2> /dev/null; [ $result = 0 ] || journalctl -u nomad-lite -n 40 --no-pager
  echo "machine-ended $result"; systemctl poweroff --force --force' EXIT
set -euo pipefail
wait_for() { for ((i = 0; i < 600; i++)); do if "$@" > /dev/null 2>&1; then return; fi; sleep 0.2; done; echo "waited in vain for: $*"; return 1; }
answers() { for a in $(nomad-lite service info web | grep -oE '[0-9.]+:[0-9]+'); do curl -sf "http://$a/" || return 1; done; }
servers() { pgrep -f 'http.server' | sort; }
mkdir -p /etc/nomad.d
echo 'client { options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" } }' > /etc/nomad.d/test.hcl
useradd --create-home reader
echo 'reader ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/reader
dpkg-deb --fsys-tarfile out/nomad-lite_*.deb | tar -xO ./usr/bin/nomad-lite | install -D /dev/stdin /home/reader/build/bin/nomad-lite
runuser --login reader -c 'bash -s' < readme
set -x
sudo nomad-lite uninstall -purge
[ ! -e /var/lib/nomad-lite ]
hash -r
sudo apt install ./out/nomad-lite_*.deb
sudo nomad-lite install
nomad-lite job run web.nomad.hcl
{ set +x; } 2> /dev/null
[ "$(systemctl is-enabled nomad-lite)" = enabled ]
[ "$(systemctl show -P ActiveState nomad-lite) $(systemctl show -P SubState nomad-lite)" = "active running" ]
wait_for answers
mine=$(servers)
[ "$(wc -w <<< "$mine")" -ge 2 ]
set -x
%(following)s
systemctl restart nomad
{ set +x; } 2> /dev/null
wait_for answers
[ "$(servers)" = "$mine" ] || { echo "the tasks were started anew"; exit 1; }
# An upgrade, as dpkg does it.
agent=$(systemctl show -P MainPID nomad-lite)
dpkg -i out/nomad-lite_*.deb
[ "$(systemctl show -P MainPID nomad-lite)" != "$agent" ]
wait_for answers
[ "$(servers)" = "$mine" ] || { echo "the upgrade started the tasks anew"; exit 1; }
# A killed agent is restarted and reattaches to its tasks.
kill -KILL "$(systemctl show -P MainPID nomad-lite)"
wait_for systemctl is-active nomad-lite
wait_for answers
[ "$(servers)" = "$mine" ] || { echo "the tasks ended with the agent"; exit 1; }
[ "$(systemctl show -P LogRateLimitIntervalUSec nomad-lite)" = 0 ]
if journalctl -b --no-pager | grep -E 'nomad(-lite)?\.service: .*(nknown|invalid|cycle|dropped|deprecated|left-over)'; then exit 1; fi
cp /usr/bin/nomad-lite nomad-lite
set -x
sudo apt remove nomad-lite
{ set +x; } 2> /dev/null
[ "$(servers)" = "$mine" ] || { echo "removing the package ended the tasks"; exit 1; }
[ -d /var/lib/nomad-lite/server ]
[ -f /etc/nomad.d/nomad.hcl ]
[ "$(systemctl show -P ActiveState nomad-lite)" = inactive ]
# Replace the package with the downloaded binary.
set -x
%(install)s
systemctl restart nomad
{ set +x; } 2> /dev/null
wait_for answers
[ "$(servers)" = "$mine" ] || { echo "install started the tasks anew"; exit 1; }
set -x
sudo nomad-lite uninstall
{ set +x; } 2> /dev/null
hash -r
[ "$(systemctl show -P LoadState nomad-lite)" = not-found ]
[ "$(servers)" = "$mine" ] || { echo "uninstall ended the tasks"; exit 1; }
# Simulate a machine that ran Nomad, whose guide puts the unit here.
printf '[Service]\nExecStart=/bin/sleep 1000\n[Install]\nWantedBy=multi-user.target\n' > /etc/systemd/system/nomad.service
dpkg -i out/nomad-lite_*.deb
set -x
sudo systemctl enable --now nomad-lite
{ set +x; } 2> /dev/null
wait_for answers
[ "$(servers)" = "$mine" ]
[ "$(systemctl show -P FragmentPath nomad)" = /etc/systemd/system/nomad.service ]
if compgen -G 'out/*.rpm' > /dev/null; then
  set -x
  dpkg --purge nomad-lite
  # Debian's rpm knows nothing of /bin/sh, which dpkg has installed.
  rpm --install --nodeps out/*.rpm
  rpm --verify --nodeps nomad-lite
  nomad-lite install
  agent=$(systemctl show -P MainPID nomad-lite)
  rpm --reinstall --nodeps out/*.rpm
  [ "$(systemctl show -P MainPID nomad-lite)" != "$agent" ]
  [ "$(systemctl is-enabled nomad-lite)" = enabled ]
  nomad node status
  rpm --erase nomad-lite
  [ "$(systemctl show -P LoadState nomad-lite)" = not-found ]
  [ ! -L /usr/bin/nomad ]
  { set +x; } 2> /dev/null
  [ "$(servers)" = "$mine" ] || { echo "the rpm ended the tasks"; exit 1; }
fi
echo "installed, started, reloaded, restarted, upgraded, removed and installed again; the tasks ran on"
"""


def commands(page, first, last):
    """Returns the page's indented commands, from the one that starts with `first` to the one that starts with `last`."""
    text = re.sub(r"^    (\$ )?", "", (ROOT / page).read_text(), flags=re.M)
    found = re.search(rf"^{re.escape(first)}.*?^{re.escape(last)}[^\n]*$", text, re.M | re.S)
    assert found, f"{page} has no commands from {first} to {last}"
    return found[0]


def make_bootable():
    tree = BOOTABLE
    if not (tree / "made").exists():
        make_system()
        shutil.rmtree(tree, ignore_errors=True)
        tree.parent.mkdir(parents=True, exist_ok=True)
        run("cp", "-a", str(SYSTEM), str(tree))
        shutil.copy("/etc/resolv.conf", tree / "etc/resolv.conf")
        run("apt-get", "update", root=tree)
        run("apt-get", "install", "-y", "--no-install-recommends", *USUAL, root=tree)
        (tree / "etc/apt/apt.conf.d/90yes").write_text('APT::Get::Assume-Yes "true";\n')
        (tree / "etc/hostname").write_text("debian\n")
        (tree / "etc/hosts").write_text("127.0.0.1 localhost debian\n")
        (tree / "made").touch()
    return tree


def forget_installation(tree):
    """Deletes the files that remain after the package is removed."""
    for folder in ("etc/nomad.d", "var/lib/nomad-lite"):
        shutil.rmtree(tree / folder, ignore_errors=True)


def make_root(package):
    tree = make_bootable()
    shutil.rmtree(tree / "root/out", ignore_errors=True)
    (tree / "root/out").mkdir()
    for file in (package, *package.parent.glob("*.x86_64.rpm")):
        shutil.copy(file, tree / "root/out")
    # Installing dependencies takes minutes under emulation, so do it here. The package itself is installed in the machine.
    run("apt-get", "install", "-y", f"/root/out/{package.name}", root=tree)
    run("apt-get", "purge", "-y", "nomad-lite", root=tree)
    forget_installation(tree)
    job = re.search(r"^# web.nomad.hcl\n.*?^}\n", (ROOT / "docs/tutorials/first-day.md").read_text(), re.M | re.S)[0]
    (tree / "root/web.nomad.hcl").write_text(job)
    check = tree / "root/check"
    # A command that follows the journal would never exit.
    following = block_of("installing.md", "nomad-lite node status").replace(" -f ", " -n 3 --no-pager ")
    assert "--no-pager" in following
    check.write_text(CHECK % {"following": following, "install": block_of("installing.md", "sudo ./nomad-lite install")})
    install = re.search(r"sudo build/bin.*", (ROOT / "README.md").read_text())[0]
    (tree / "root/readme").write_text(README % {"readme": install + "\n" + commands("README.md", "mkdir site", "nomad-lite deploy")})
    check.chmod(0o755)
    (tree / "etc/systemd/system/check.service").write_text(UNIT)
    run("systemctl", "enable", "check.service", root=tree)
    return tree


def main():
    if len(sys.argv) < 2 or sys.argv[1].startswith("-") or sys.argv[2:] not in ([], ["--container"]):
        sys.exit(__doc__)
    if sys.argv[2:]:
        return container.boot(make_root(Path(sys.argv[1]).resolve()), "/sbin/init", "--show-status=false")
    virtual_machine.need({"debootstrap": "debootstrap"})
    return virtual_machine.run(str(make_root(Path(sys.argv[1]).resolve())), "/sbin/init", "systemd.show_status=false systemd.unified_cgroup_hierarchy=1")


if __name__ == "__main__":
    sys.exit(main())
