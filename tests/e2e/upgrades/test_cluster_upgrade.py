"""Three machines of the last release, with a site and its database, are upgraded and rolled back over ssh under continuous requests."""
import contextlib
import json
import os
import subprocess
import time
from pathlib import Path

import netns
import pytest
from drill.observers import HOST, Client
from drill.workloads import SHOP
from harness import BINARY, until
from installed import CRASHES, SSHD, ManagedMachine, variant
from postgres_support import PROGRAMS
from private_network import Place, Site, long_test
from releases import LAST_RELEASE, needs_last_release

PUBLISH = 'client {\n  cpu_total_compute = 8000\n  publish {\n    http = "0.0.0.0:80"\n  }\n}\n'
CHECK = 'check {\n  type = "tcp"\n  interval = "1s"\n  timeout = "5s"\n}'
DATABASE = f"""job "db" {{
  constraint {{
    attribute = "${{node.unique.name}}"
    value     = "b"
  }}
  group "db" {{
    network {{ mode = "bridge" }}
    service {{
      name = "db"
      port = 5432
      {CHECK}
    }}
    update {{ min_healthy_time = "1s" }}
    task "postgres" {{
      run = <<-END
        PATH={PROGRAMS}:$PATH
        initdb --no-sync --wal-segsize=1 -U app
        echo "host all all all trust" >> $PGDATA/pg_hba.conf
        echo "create table orders (id int primary key)" | postgres --single postgres
        exec postgres -h '*' -k /tmp -c shared_buffers=8MB
      END
      env {{ PGDATA = "/local/data" }}
      resources {{ cpu = 2000 }}
    }}
  }}
}}
"""
# Each order looks the database up by its name, and opens a new connection.
SITE = f"""job "shop" {{
  meta {{ release = "RELEASE" }}
  group "web" {{
    count = 2
    network {{ mode = "bridge" }}
    service {{
      port = 8080
      publish {{ hosts = ["{HOST}"] }}
      {CHECK}
    }}
    update {{ min_healthy_time = "1s" }}
    migrate {{ min_healthy_time = "1s" }}
    task "httpd" {{
      run = "PATH={PROGRAMS}:$PATH exec busybox httpd -f -p 8080 -h /local"
      env {{ DATABASE_URL = "postgres://app@db/postgres" }}
      resources {{ cpu = 2000 }}
      template {{
        destination = "local/cgi-bin/orders"
        perms       = "755"
        data        = {json.dumps(SHOP["shop/cgi-bin/orders"])}
      }}
    }}
  }}
}}
"""
SECONDS_BETWEEN_ORDERS = 0.3


class Shop:
    """The cluster's jobs, and visitors who place orders through every machine."""

    def __init__(self, machines, client):
        self.machines, self.client, self.cli = machines, client, machines[0].installed_cli
        self.cli("job", "run", "-", given=DATABASE)
        self.deploy("1")
        for machine in machines:
            until(f"the site at {machine.name}", lambda machine=machine: client.stored(machine) == [])
        for machine in machines:
            client.use(machine)

    def deploy(self, release):
        self.cli("job", "run", "-", given=SITE.replace("RELEASE", release))

    def running(self):
        allocations = json.loads(self.cli("operator", "api", "-X", "GET", "/v1/allocations"))
        return [one for one in allocations if one["ClientStatus"] == "running"]

    @contextlib.contextmanager
    def step(self, name, replaces_tasks=False):
        """Checks that the block loses no row, and restarts no task and fails no request unless it may."""
        def starts():
            return {one["ID"]: [(task["StartedAt"], task["Restarts"]) for task in one["TaskStates"].values()] for one in self.running()}

        before, began = starts(), time.time()
        yield
        ended = time.time()
        until(f"orders after {name}", lambda: all(self.client.works(ended, one) for one in self.machines))
        failed = self.client.failures(began, self.machines)
        print(f"{name}: {len(failed)} of {sum(one.began >= began for one in self.client.attempts)} requests failed in {ended - began:.0f} s")
        assert not failed, f"{name}: {[(one.machine.name, round(one.began - began), one.error) for one in failed]}"
        confirmed = set(self.client.confirmed)
        assert confirmed <= set(self.client.stored(self.machines[0])), f"{name} lost rows"
        after = starts()
        assert len(after) == 3 and (after != before) == replaces_tasks, f"{name}: {before} became {after}"


def install_the_last_release(first, *others):
    first.run(os.path.abspath(LAST_RELEASE), "install")
    until("the first node", lambda: "ready" in first.installed_cli("node", "status", code=None))
    for other in others:
        (line,) = [line for line in first.installed_cli("cluster", "invite", "-server").splitlines() if line.startswith("nomad-lite install")]
        other.run(os.path.abspath(LAST_RELEASE), *line.split()[1:])
    until("three voters", lambda: first.installed_cli("operator", "raft", "list-peers", code=None).count("true") == 3, 90)
    until("the links", lambda: first.installed_cli("network", "status", code=None).count("2 direct") == 3, 90)


@long_test
@needs_last_release
@pytest.mark.skipif(bool(netns.why_not()) or not (PROGRAMS and os.path.exists(SSHD)), reason="needs root and sshd (NL_SSHD names another one), and PostgreSQL")
def test_three_machines_of_the_last_release_are_upgraded_over_ssh():
    with Site(3) as site, contextlib.ExitStack() as stack:
        key, outside = Path(site.folder, "key"), Place(site.namespaces[0])
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        outside.sh(f"ip address add {site.subnet}.254/24 dev br0")
        machines = a, b, c = [ManagedMachine(site, name, f"nl{site.tag}-{n}", key, PUBLISH) for n, name in enumerate("abc", 1)]
        for number, machine in enumerate(machines, 1):
            machine.number, machine.address = number, f"{site.subnet}.{number}"
        options = (f"IdentityFile={key}", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=ERROR")
        upgrade = ["cluster", "upgrade", *(f"-ssh-option={option}" for option in options)]
        install_the_last_release(*machines)
        shop = Shop(machines, stack.enter_context(Client(outside, SECONDS_BETWEEN_ORDERS)))

        def all_run(program):
            return all(one.runs(program) for one in machines)

        with shop.step("the upgrade"):
            print(said := a.run(BINARY, *upgrade))
            assert "Every machine runs this program" in said and all_run(BINARY)
        with shop.step("a deployment", replaces_tasks=True):
            shop.deploy("2")
        with shop.step("a drain", replaces_tasks=True):
            node = next(one["NodeID"] for one in shop.running() if one["NodeName"] != b.name)
            a.installed_cli("node", "drain", "-enable", "-yes", node)
            until("the replacement", lambda: sum(one["NodeID"] != node for one in shop.running()) == 3)
            a.installed_cli("node", "eligibility", "-enable", node)
        with shop.step("the rollback"):
            a.installed_cli(*upgrade, "-rollback")
            assert all_run(LAST_RELEASE)
        with shop.step("a program that crashes"):
            assert "which is running again" in a.run(variant(site.folder, CRASHES), *upgrade, code=1) and all_run(LAST_RELEASE)
        with shop.step("the second upgrade"):
            a.run(BINARY, *upgrade)
            assert all_run(BINARY)
        with shop.step("an upgrade between two new builds"):
            newer = variant(site.folder, b"newer")
            a.run(newer, *upgrade)
            assert all_run(newer)
        with shop.step("a refused restart"):
            c.run("systemctl", "stop", "nomad-lite")
            until("the leader to miss it", lambda: "server c.global" in a.installed_cli("top", "-once", code=None), 60)
            assert "these servers are down: c.global" in a.run(BINARY, "install", code=1) and a.runs(newer)
            c.run("systemctl", "restart", "nomad-lite")
        print(f"all {len(shop.client.confirmed)} confirmed rows are there")
