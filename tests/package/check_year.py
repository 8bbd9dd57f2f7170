#!/usr/bin/env python3
"""A year on one server: follows the manual on an emulated Debian 13, and then runs the routine events of such a machine.

usage: sudo check_year.py [--network systemd-networkd] [--events NAME,...] [--earlier PROGRAM] PACKAGE.deb | STATIC_PROGRAM

After each event, the site answers, no confirmed row is lost, nothing runs twice, and `top` agrees with a visitor. It prints each fault, and exits
with 1 if there was one. With --earlier, the year begins on that release's static program, and its first event is the upgrade.
"""
import argparse
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from check_package import ROOT

sys.path.insert(0, str(ROOT / "tools"))
from rented_server import ADDRESS, NEIGHBOR, NETWORKS, RentedServer  # noqa: E402  # needs the path above

# Emulation is many times slower than a real machine.
PATIENCE_S = 300
NO_CLOUD = 'client { options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" } }'
NEIGHBOR_SERVER = f"""import http.server, socketserver
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        print(self.path, flush=True)
        self.send_response(204)
        self.end_headers()
socketserver.ThreadingTCPServer(("{NEIGHBOR}", 9000), Handler).serve_forever()
"""
LEDGER = r"""set -e
mkdir -p box/bin box/www/cgi-bin ledger
cp /bin/busybox box/bin && sudo chroot box /bin/busybox --install -s /bin
printf '#!/bin/sh\necho $QUERY_STRING >> /data/rows; sync /data/rows /data; echo; cat /data/rows\n' > box/www/cgi-bin/add
chmod +x box/www/cgi-bin/add; echo ledger > box/www/index.html
tar -C box -c . | docker import -c 'ENV PATH=/bin' - box:1
cat > ledger/compose.yaml << 'END'
services:
  web: {image: "box:1", restart: always, init: true, command: httpd -f -p 80 -h /www, ports: ["8080:80"], volumes: ["data:/data"]}
volumes: {data: {}}
END
nomad-lite deploy ledger
"""
ARRAY = """set -e
sudo nomad-lite install -users admin
until nomad-lite job submit -here -wait -memory 50M -- true; do sleep 3; done
mkdir items; cd items
nomad-lite job submit -here -name items -memory 50M -max-parallel 1 -each-line <(seq 4) -- \\
  'echo {} >> starts; until [ -e go ]; do sleep 3; done; echo {} >> ends'
"""
# Each takes a moment to save its work to the neighbor. The manual once promised that for the second.
WORKERS = f"""job "workers" {{
  dynamic "group" {{
    for_each = {{ plain = "", explicit = "SIGTERM" }}
    labels   = [group.key]
    content {{
      network {{
        port "http" {{ static = group.key == "plain" ? 8081 : 8082 }}
      }}
      task "worker" {{
        kill_signal  = group.value
        kill_timeout = "30s"
        run          = "trap 'trap : TERM; sleep 3; busybox wget -qO- {NEIGHBOR}:9000/saved-${{group.key}}; exit' TERM; sleep 99999 & wait"
      }}
    }}
  }}
}}
"""


class Year:
    def __init__(self, server, package, heard):
        self.server, self.package, self.heard, self.run = server, package, heard, server.run
        self.rows, self.faults, self.began = [], [], time.monotonic()

    def attempt(self, step, *arguments):
        print(f"== [{time.monotonic() - self.began:.0f} s] {step.__name__}", flush=True)
        try:
            step(*arguments)
        except AssertionError as error:
            print(f"FAULT: {error}", flush=True)
            self.faults.append(step.__name__)

    def until(self, what, probe):
        deadline = time.monotonic() + PATIENCE_S
        while not (found := probe()):
            assert time.monotonic() < deadline, f"timed out waiting for {what}:\n{self.top()}"
            time.sleep(3)
        return found

    def top(self):
        return self.run("nomad-lite top -once", check=False)

    def visit(self, url):
        return subprocess.run([*self.server.outside, "curl", "-sf", "-m", "30", "--noproxy", "*", url], capture_output=True, text=True, check=False).stdout

    def workers(self):
        return self.run("pgrep -xf 'sleep 99999'", check=False).split()

    def install_package(self):
        is_deb = self.package.suffix == ".deb"
        self.run("cat > program; chmod +x program; " + ("sudo dpkg -i program && sudo nomad-lite install" if is_deb else "sudo ./program install"),
                 self.package.read_bytes())

    def follow_tutorials(self):
        self.run(f"sudo mkdir -p /etc/nomad.d; echo '{NO_CLOUD}' | sudo tee /etc/nomad.d/check.hcl")
        self.install_package()
        self.until("the node", lambda: " ready" in self.run("nomad-lite node status", check=False))
        for page in ("installing", "first-day"):
            for kind, text in re.findall(r"```(sh|hcl)\n(.*?)```", (ROOT / f"docs/tutorials/{page}.md").read_text(), re.S):
                if kind == "hcl":
                    self.run(f"mkdir -p day; cat > day/{text.split()[1]}", text.encode())
                else:
                    lines = [line for line in text.splitlines() if "./nomad-lite install" not in line and not line.startswith("journalctl")]
                    self.run("set -e; mkdir -p day; cd day\n" + "\n".join(lines))

    def readme_commands(self):
        """Returns those of the site, and those of the array. Two lines are about the agent of `./run`."""
        lines = [line for line in re.findall(r"^    \$ (.*)", (ROOT / "README.md").read_text(), re.M) if "PATH=" not in line and "logs hello" not in line]
        middle = next(number for number, line in enumerate(lines) if "count" in line)
        return "\n".join(["set -e", *lines[:middle]]), "\n".join(["set -e; rm -rf count; cd site", *lines[middle:]])

    def deploy_site(self):
        self.run(self.readme_commands()[0])
        self.run(LEDGER)
        self.run("nomad-lite job run -detach -", WORKERS.encode())
        self.check()

    def run_array(self):
        said = self.run(self.readme_commands()[1], check=False)
        if "install -users" in said:
            self.run("sudo nomad-lite install -users admin")
            said = self.run(self.readme_commands()[1], check=False)
        assert "100 1.txt\n200 2.txt\n300 3.txt\n" in said, f"the README's array printed:\n{said}"

    def check(self):
        self.until("the site", lambda: any(self.visit(url) == "Hello\n" for url in re.findall(r"http://\S+", self.run("cd site; nomad-lite ps", check=False))))
        row = f"row{len(self.rows)}"
        stored = self.until("the ledger", lambda: self.visit(f"http://{ADDRESS}:8080/cgi-bin/add?{row}")).split()
        self.rows.append(row)
        assert set(self.rows) <= set(stored), f"confirmed rows are lost: {stored}"
        self.until("the workers", lambda: len(self.workers()) >= 2)
        assert len(self.workers()) == 2 and len(self.run("docker ps -qf name=^web-").split()) == 1, "something runs twice"
        self.until("`top` to agree with the visitor", lambda: "Nothing needs attention" in self.top())

    def keeps_processes(self, line):
        before = self.workers()
        self.run(line)
        self.check()
        assert self.workers() == before, f"`{line}` has stopped a process"

    def upgrade_release(self, program):
        """Upgrades, returns and upgrades again, while an array has running and waiting items."""
        self.run(ARRAY)
        self.until("an item", lambda: self.run("cat items/starts", check=False).split()[:1] == ["1"])

        def tasks():
            return self.workers(), self.run("docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -q | sort); cat items/starts")

        def versions():
            return set(re.findall(r" (\d+\.\d+\.\d+) ", self.run("nomad-lite cluster status")))
        before, earlier = tasks(), versions()
        self.package = program
        self.run("cat > program; chmod +x program", program.read_bytes())
        for flags, is_back in (("", False), ("-rollback", True), ("", False)):
            self.run(f"sudo ./program cluster upgrade {flags}")
            self.check()
            assert len(now := versions()) == 1 and (now == earlier) == is_back, f"`cluster upgrade {flags}` has left the versions {now}"
            assert tasks() == before, f"`cluster upgrade {flags}` has restarted a task"
        self.run("nomad-lite cluster upgrade -finalize && touch items/go && nomad-lite job wait items")
        for name in ("starts", "ends"):
            assert sorted(self.run(f"cat items/{name}").split()) == list("1234"), f"not every item is once in {name}"

    def reload_systemd(self):
        self.keeps_processes("sudo systemctl daemon-reload && sudo systemctl daemon-reexec")

    def restart_units(self):
        self.keeps_processes("for unit in $(systemctl list-units -q --plain 'nomad-lite*' | cut -d ' ' -f 1); do sudo systemctl restart $unit || exit; done")

    def upgrade_packages(self):
        before = self.workers()
        self.install_package()
        assert self.workers() == before, "the package has stopped a process"
        self.keeps_processes("sudo DEBIAN_FRONTEND=noninteractive dpkg-reconfigure libc6 containerd && sudo needrestart -r a")

    def flush_firewall(self):
        self.run("sudo systemctl restart nftables")
        self.until("`top` to blame Docker's rules", lambda: "Docker's firewall rules" in self.top())
        assert "systemctl restart docker" in self.run("sudo nomad-lite doctor", check=False)
        self.keeps_processes("sudo systemctl restart docker")
        assert "failing for" not in self.top()

    def enable_ufw(self):
        self.run("sudo ufw allow 22 && sudo ufw --force enable")
        said = self.run("sudo nomad-lite doctor", check=False)
        shown = self.top()
        # The later events need the open ports, so the assertions come last.
        self.run("\n".join(["set -e", *re.findall(r"^ +(sudo ufw .*)", said, re.M)]))
        self.check()
        assert "Nothing needs attention" in shown, f"a closed port has caused an alert:\n{shown}"
        assert "ufw allow 8081/tcp" in said, f"doctor does not name the static port:\n{said}"

    def move_data(self):
        section = (ROOT / "docs/guides/full-disk.md").read_text().split("## Move the data directory")[1].split("##")[0]
        self.run("sudo mkdir /mnt/big && nomad-lite node drain -self -enable -deadline 1h")
        self.run("\n".join(["set -e", *re.findall(r"^    (.*)", section, re.M)]))
        self.run("nomad-lite node eligibility -self -enable")
        self.check()
        self.run("sudo rm -r /var/lib/nomad-lite.old")

    def log_out(self):
        self.server.log_out()
        self.keeps_processes("true")

    def reboot(self):
        self.heard.write_text("")
        self.server.reboot()
        saved = set(self.heard.read_text().split())
        self.check()
        assert saved == {"/saved-plain", "/saved-explicit"}, f"only these processes could save their work at the shutdown: {saved}"

    def cut_power(self):
        self.run("nomad-lite var put -force year/last value=kept")
        self.server.cut_power()
        self.server.boot()
        self.check()
        assert "kept" in self.run("nomad-lite var get -item value year/last")


EVENTS = ("reload_systemd", "restart_units", "upgrade_packages", "flush_firewall", "enable_ufw", "move_data", "log_out", "reboot", "cut_power")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("package", type=Path)
    parser.add_argument("--network", choices=list(NETWORKS), default="ifupdown")
    parser.add_argument("--events", default=",".join(EVENTS))
    parser.add_argument("--earlier", type=Path)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="nomad-lite-year.") as directory, RentedServer(Path(directory), options.network) as server:
        heard = Path(directory, "heard")
        with heard.open("a") as log, subprocess.Popen([*server.outside, "python3", "-c", NEIGHBOR_SERVER], stdout=log, stderr=subprocess.DEVNULL) as neighbor:
            try:
                year = Year(server, options.earlier or options.package, heard)
                server.boot()
                year.attempt(year.follow_tutorials)
                year.attempt(year.deploy_site)
                if options.earlier:
                    year.attempt(year.upgrade_release, options.package)
                for name in ("run_array", *options.events.split(","), "run_array", "check"):
                    year.attempt(getattr(year, name))
            finally:
                neighbor.kill()
    print(f"Faults in: {', '.join(year.faults)}" if year.faults else "No faults")
    return int(bool(year.faults))


if __name__ == "__main__":
    sys.exit(main())
