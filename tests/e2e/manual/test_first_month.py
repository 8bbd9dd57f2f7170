"""A team's first month on installed machines in network namespaces, with a check of its sites from outside after each step.

The commands that remove, recover, back up and restore are read from the manual. No service manager runs, so the tests start agents themselves.
The drill (tests/e2e/drill) adds Docker, the private network, PostgreSQL and machine faults.
"""

import contextlib
import os
import re
import shlex
import shutil
import ssl
import subprocess
import threading
from pathlib import Path

import netns
import pytest
from deploy_support import visit, write
from harness import ROOT, Cluster, free_port, stop_leftovers, until
from installed import ON_LOOPBACK, Machine
from manual_pages import blocks
from private_network import Host, Site
from s3_server import KEY, SECRET, S3Server

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces and volume mounts need root")

QUICK_PROMOTION = 'autopilot {\n  server_stabilization_time = "1s"\n}\n'
PUBLISH = 'client {\n  publish {\n    https = "0.0.0.0:443"\n  }\n}\n'
STORE_VOLUME = 'client {\n  host_volume "shared" {\n    path = "%s"\n  }\n}\n'
VOLUME = 'type = "host"\nname = "%s"\nplugin_id = "mkdir"\nnode_id = "%s"\nparameters {\n  uid = "65534"\n  mode = "0755"\n}\n'
ORDERS = """job "orders" {
  update {
    min_healthy_time = "0s"
  }
  group "orders" {
    network {
      port "http" {}
    }
    volume "data" {
      type   = "host"
      source = "orders"
    }
    service {
      port = "http"
      publish {
        hosts = ["orders.example.org"]
      }
    }
    task "serve" {
      driver = "exec"
      config {
        command = "/bin/busybox"
        args    = ["httpd", "-f", "-p", "${NOMAD_PORT_http}", "-h", "/data"]
      }
      kill_signal = "SIGKILL"
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
"""


def page(name):
    """Returns the arguments of each command on a page of the manual."""
    lines = [line for kind, text in blocks(Path(ROOT, "docs", "guides", name).read_text()) if kind == "commands" for line in text.splitlines()]
    return [shlex.split(line.split("nomad-lite ", 1)[1].split(" > ")[0]) for line in lines if "nomad-lite " in line]


def filled(command, values):
    return [values.get(word, word) for word in command]


PRINT_KEY, BACK_UP, BACKUP_STATUS, SCHEDULE = (command for command in page("backups.md") if command[:2] == ["cluster", "backup"])
REMOVE, REMOVE_MOVING = (command for command in page("operating.md") if command[:2] == ["node", "remove"])
(REMOVE_RESTORING,) = page("recovery.md")
RESTORE, MEMBERS, RECOVER = page("lost-servers.md")
ROTATE, ROTATION_STATUS, FORCE_ROTATION = page("ca-rotation.md")


def confirmed(machine, command):
    done = machine.cli(*command, given="y\n")
    print(f"{machine.name}$ {shlex.join(command)}\n{done.stdout}{done.stderr}")
    return done.stdout + done.stderr


def voters(server):
    return sorted(one["Node"].split(".")[0] for one in server.get("/v1/operator/raft/configuration")["Servers"] if one["Voter"])


def power_off(machine):
    machine.kill()
    stop_leftovers(f"{machine.root}/")


def take_over_address(new, old):
    """Also moves the MAC address, which the other machines have cached."""
    mac = subprocess.check_output(["ip", "-n", old.namespace, "-brief", "link", "show", "eth0"], text=True).split()[2]
    netns.run("ip", "-n", old.namespace, "link", "set", "eth0", "down")
    netns.run("ip", "-n", new.namespace, "link", "set", "eth0", "address", mac)
    netns.run("ip", "-n", new.namespace, "address", "del", f"{new.address}/24", "dev", "eth0")
    netns.run("ip", "-n", new.namespace, "address", "add", f"{old.address}/24", "dev", "eth0")
    new.address = old.address
    return new


def create_volume(server, name, node):
    (node_id,) = [one["ID"] for one in server.get("/v1/nodes") if one["Name"] == node]
    server.cli("volume", "create", "-", given=VOLUME % (name, node_id))


class Team:
    """The machines and the laptop. `front` is the server to which the sites' names resolve."""

    def __init__(self, network, work):
        self.network, self.work = network, work
        self.store = work / "store"
        self.store.mkdir()
        self.laptop = self.machine("laptop", 6, "")
        self.front = None
        self.expected = {}
        self.login = {}
        subprocess.run(
            shlex.split(
                "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj /CN=example.org "
                "-addext subjectAltName=DNS:www.example.org,DNS:orders.example.org -keyout www.key -out www.crt"
            ),
            cwd=work,
            check=True,
            capture_output=True,
        )
        self.trust = ssl.create_default_context(cafile=work / "www.crt")

    def machine(self, name, number, settings):
        machine = Host(self.network, name, f"nl{self.network.tag}-{number}", f"{self.network.subnet}.{number}", settings)
        self.network.hosts.append(machine)
        return machine

    def sites(self):
        def fetch():
            return {name: visit(f"https://{name}.example.org:443/", self.front.address, self.trust)[1].decode() for name in self.expected}

        return self.network.in_namespace(self.laptop, fetch)

    def check(self, step):
        until(f"the sites after {step}", lambda: self.sites() == self.expected)
        print(f"The sites work after {step}.")

    def from_laptop(self, *args, **options):
        return self.laptop.cli(*args, NOMAD_ADDR=f"https://{self.front.address}:4646", **self.login, **options)

    def deploy(self, text):
        with contextlib.chdir(write(self.work / "site", {"index.html": text})):
            self.from_laptop("deploy", "-detach", "-host", "www.example.org")
        until("the deployment", lambda: {one["Status"] for one in self.front.get("/v1/job/site/deployments")} == {"successful"})
        self.expected["www"] = text

    def add_order(self, order):
        self.front.cli("alloc", "exec", "-job", "orders", "/bin/sh", "-c", f"echo {order} >> /data/index.html")
        self.expected["orders"] = self.expected.get("orders", "") + order + "\n"

    @contextlib.contextmanager
    def without_downtime(self):
        results, done = [], threading.Event()

        def watch():
            while not done.wait(0.3):
                results.append((self.sites(), self.from_laptop("var", "get", "-item", "key", "app/secret", check=False).stdout.strip()))

        watcher = threading.Thread(target=watch)
        watcher.start()
        try:
            yield
        finally:
            done.set()
            watcher.join()
        assert results and [one for one in results if one != (self.expected, "second")] == []


def set_up_cluster(team):
    store = STORE_VOLUME % team.store
    s1, s2, s3 = (team.machine(f"s{number}", number, QUICK_PROMOTION + PUBLISH + store) for number in (1, 2, 3))
    db1, db2 = team.machine("db1", 4, store), team.machine("db2", 5, store)
    team.front = s1.install()
    for server in (s2, s3):
        server.install(*s1.invite("-server"))
    for node in (db1, db2):
        node.install(*s1.invite())
    until("five nodes and three voters", lambda: len(s1.ready_nodes()) == 5 and len(voters(s1)) == 3)
    token = s1.cli("acl", "token", "create", "-type", "management", "-t", "{{.SecretID}}").stdout.strip()
    team.login = {"NOMAD_TOKEN": token, "NOMAD_CACERT": shutil.copy(s1.files / "ca.pem", team.work)}
    return s1, s2, s3, db1, db2


def launch_sites(team):
    team.from_laptop("var", "put", "certificates/www", f"certificate=@{team.work}/www.crt", f"key=@{team.work}/www.key")
    team.from_laptop("var", "put", "app/secret", "key=first")
    team.deploy("version 1")
    team.check("the first deployment")
    create_volume(team.front, "orders", "db1")
    team.from_laptop("job", "run", "-detach", "-", given=ORDERS)
    until("the orders service", lambda: team.front.running("orders"))
    team.add_order("apples")
    team.check("the first order")
    team.deploy("version 2")
    team.from_laptop("var", "set", "app/secret", "key=second")
    team.check("an update")
    until("the old version to stop", lambda: [one["ClientStatus"] for one in team.front.get("/v1/job/site/allocations")].count("running") == 1)


def set_up_backups(team):
    """The site's image is older than the store, so only the cluster backup puts it there."""
    assert "operator store apply" in team.front.refused(*BACK_UP)
    write(team.work, {"store.hcl": 'volume {\n  name = "shared"\n}\n', "recovery.key": team.from_laptop(*PRINT_KEY).stdout})
    team.from_laptop("operator", "store", "apply", str(team.work / "store.hcl"))
    team.from_laptop(*SCHEDULE)


def retire_node(team, node, successor):
    for command in (filled(REMOVE, {"web3": node.name}), REMOVE_RESTORING):
        assert re.search(r"is up and has volumes \(.*orders", team.front.refused(*command))
    confirmed(team.front, filled(REMOVE_MOVING, {"db2": successor.name}))
    until("the node to stop its work", lambda: "takes no further part" in node.log())
    assert node.terminate() == 0
    assert "was removed from the cluster" in node.refused(*team.front.invite())
    # Even under a new ID, the node is recognized by its certificate.
    (node.files.parent / "client/client-id").unlink()
    (node.files / "rejected").unlink()
    logged = len(node.log())
    node.start()
    until("the node to be rejected", lambda: "was removed from the cluster" in node.log()[logged:])
    assert node.name not in team.front.ready_nodes()
    power_off(node)


def lose_majority(team, survivor, database, other):
    assert "nothing to recover" in confirmed(survivor, RECOVER)
    power_off(database)
    power_off(other)
    until("the loss of quorum", lambda: "1 of 3 servers is up, and it needs 2" in survivor.cli(*MEMBERS).stderr)
    error = team.from_laptop("job", "status", check=False).stderr
    assert f"{database.name}.global ({database.address}:4647)" in error and "server recover" in error
    confirmed(survivor, RECOVER)
    survivor.popen.wait()
    survivor.start()
    until("a leader", lambda: voters(survivor) == [survivor.name])
    until("the lost nodes to be down", lambda: survivor.ready_nodes() == ["db2", survivor.name])
    confirmed(survivor, filled(REMOVE_RESTORING, {"db1": database.name, "db2": survivor.name}))
    assert "trusts only the new CA" in confirmed(survivor, filled(REMOVE, {"web3": other.name}))
    assert " and 0 volumes" not in survivor.log()


def lose_last_server(team, node):
    team.front.run_sleeper("worker", "system")
    worker = until("a task on the node", lambda: team.front.running("worker")[node.name])
    process = team.front.process_of(worker)
    confirmed(team.front, BACK_UP)
    power_off(team.front)
    # The new machine has the old one's address, so the node finds it before the state is loaded.
    team.front = take_over_address(team.machine("new", 7, PUBLISH), team.front)
    restore = filled(RESTORE, {"s3.hcl": str(team.store), "recovery.key": str(team.work / "recovery.key")})
    assert "run this command again" in team.front.install(*restore).said
    assert "The cluster is restored" in confirmed(team.front, restore)
    assert team.front.process_of(worker) == process
    assert team.front.ready_nodes() == [node.name, "new"]
    assert team.from_laptop("var", "get", "-item", "key", "app/secret").stdout.strip() == "second"
    assert team.front.get("/v1/cluster/backup")["Schedule"] == "0 3 * * *"
    assert "already belongs to a cluster" in team.front.refused(*restore)


def test_the_first_month(tmp_path):
    with Site(7) as network:
        team = Team(network, tmp_path)
        s1, s2, s3, db1, db2 = set_up_cluster(team)
        launch_sites(team)
        set_up_backups(team)

        with team.without_downtime():
            assert "trusts only the new CA" in confirmed(s2, ROTATE)
        until("every machine to drop the old CA", lambda: len({(one.files / "ca.pem").read_text() for one in (s1, s2, s3, db1, db2)}) == 1)
        assert (tmp_path / "ca.pem").read_text() not in (db1.files / "ca.pem").read_text()

        retire_node(team, db1, s2)
        team.check("the removal of a node")
        team.add_order("pears")
        assert "2 images and 1 volume" in confirmed(s3, BACK_UP)
        team.check("a backup")

        # The restart in `server recover` applies this, so that the lost nodes are noticed in seconds.
        (s1.config.parent / "failover.hcl").write_text('server {\n  failover_heartbeat_ttl = "5s"\n}\n')
        lose_majority(team, s1, s2, s3)
        team.check("the recovery of quorum")
        team.add_order("plums")

        lose_last_server(team, db2)
        team.check("the restore")
        # The first version's image now has to come from the backup.
        team.from_laptop("node", "eligibility", "-disable", "db2")
        team.from_laptop("job", "revert", "-detach", "site", "0")
        team.expected["www"] = "version 1"
        team.check("a rollback in the restored cluster")


def loopback_server(cluster, name):
    ports = f"ports {{\n  http = {free_port()}\n  rpc = {free_port()}\n  serf = 0\n}}\n"
    return Machine(cluster, name, 'bind_addr = "127.0.0.1"\n' + ports + QUICK_PROMOTION)


def test_removing_the_leader_and_recovering_with_two_survivors():
    with Cluster() as cluster:
        first = loopback_server(cluster, "first").install("install", "-no-node")
        a, b, c, web3 = (loopback_server(cluster, name).install(*first.invite("-server"), "-no-node") for name in ("a", "b", "c", "web3"))
        until("five voters", lambda: len(voters(a)) == 5)
        leader = (web3.files.parent / "server/id").read_text().strip()
        until("web3 to lead", lambda: a.cli("operator", "raft", "transfer-leadership", "-peer-id", leader, check=False).returncode == 0)
        assert "a server that stays" in web3.refused(*REMOVE)
        assert "trusts only the new CA" in confirmed(a, REMOVE)
        assert voters(a) == ["a", "b", "c", "first"]
        assert "403" in a.refused("job", "status", NOMAD_TOKEN=(web3.files / "admin.token").read_text().strip())
        assert (web3.files / "ca-key.pem").read_text() != (a.files / "ca-key.pem").read_text()

        first.kill()
        c.kill()
        until("the loss of quorum", lambda: "2 of 4 servers are up" in a.cli(*MEMBERS).stderr)
        statuses = {one["Name"]: one["Status"] for one in a.get("/v1/agent/members")["Members"]}
        assert statuses == {"a.global": "alive", "b.global": "alive", "c.global": "failed", "first.global": "failed"}
        assert a.cli(*RECOVER, given="n\n", check=False).returncode == 1 and a.alive()
        confirmed(a, RECOVER)
        a.popen.wait()
        a.start()
        # The first survivor can win an election alone only if its log is at least as long as the other's.
        if "Stopped the agent" in b.cli(*RECOVER, given="y\n", check=False).stdout:
            b.popen.wait()
            b.start()
        until("the survivors to agree", lambda: voters(b) == ["a", "b"])
        assert "nothing to recover" in confirmed(b, RECOVER)


def test_invited_servers_restart_without_the_server_that_invited_them():
    with Cluster() as cluster:
        first = loopback_server(cluster, "first").install("install", "-no-node")
        a, b = (loopback_server(cluster, name).install(*first.invite("-server"), "-no-node") for name in "ab")
        until("three voters", lambda: len(voters(first)) == 3)
        first.kill()
        until("a new leader", lambda: a.cli("namespace", "apply", "kept", check=False).returncode == 0)
        for server in (a, b):
            server.kill()
        for server in (a, b):
            server.start()
        until("the two servers to elect a leader", lambda: b.get("/v1/namespace/kept"))


def test_scheduled_backups_to_s3_and_a_node_that_missed_everything(tmp_path):
    with Cluster() as cluster, S3Server(cluster.folder) as s3, contextlib.chdir(tmp_path):
        hook = f'notify "ops" {{\n  type = "command"\n  command = ["/usr/bin/tee", "-a", "{tmp_path}/notified"]\n}}\n'
        quick = 'server {\n  min_heartbeat_ttl = "2s"\n  heartbeat_grace = "2s"\n}\n'
        old = Machine(cluster, "old", ON_LOOPBACK + hook + quick).install("install", "-no-node")
        node = Machine(cluster, "node").install(*old.invite())
        until("the node", old.ready_nodes)
        create_volume(old, "cache", "node")
        assert node.terminate() == 0
        until("the node to be down", lambda: old.get("/v1/nodes")[0]["Status"] == "down")
        waiting = old.cli(*ROTATE, check=False)
        assert waiting.returncode == 2 and "node (down)" in waiting.stderr and "node (down)" in old.cli(*ROTATION_STATUS).stdout
        assert "trusts only the new CA" in confirmed(old, FORCE_ROTATION)
        node.start()

        fields = {"endpoint": s3.address, "bucket": "tests", "region": "us-east-1", "prefix": "team/", "access_key_id": KEY, "secret_access_key": SECRET}
        store = "s3 {\n" + "".join(f'  {key} = "{value}"\n' for key, value in fields.items()) + "}\n"
        write(tmp_path, {"s3.hcl": store, "recovery.key": old.cli(*PRINT_KEY).stdout, "other.key": "recovery-00"})
        assert "cannot write an object" in old.refused("operator", "store", "apply", "-", given=store.replace(SECRET, "wrong"))
        old.cli("operator", "store", "apply", "-force", "-", given=store.replace(SECRET, "wrong"))
        assert "Error (store)" in old.cli("doctor", check=False).stdout
        old.cli("operator", "store", "apply", "-", given=store.replace('"team/"', '"/team"'))
        assert old.get("/v1/operator/store")["Prefix"] == "team"
        assert "wrote, listed, read and deleted" in old.cli("operator", "store", "apply", "s3.hcl").stdout
        until("the node to be locked out", lambda: "retired or unknown CA" in node.log())
        assert 'volume "cache": node "node" is down' in old.refused(*BACK_UP)
        until("a notification", lambda: (tmp_path / "notified").exists() and "backup is incomplete" in (tmp_path / "notified").read_text())
        manual = old.get("/v1/cluster/backup")["Backups"][-1]

        old.cli("acl", "policy", "apply", "reader", "-", given='namespace "*" {\n variables {\n path "*" {\n capabilities = ["read"]\n}\n}\n}\n')
        reader = old.cli("acl", "token", "create", "-policy", "reader", "-t", "{{.SecretID}}").stdout.strip()
        assert "403" in old.refused("var", "get", "nomad/private/backup", NOMAD_TOKEN=reader)
        old.cli("var", "put", "app/secret", "key=value")
        assert "invalid schedule" in old.refused("cluster", "backup", "-schedule", "nightly")
        old.cli("cluster", "backup", "-schedule", "* * * * * * *", "-keep", "2", "-exclude", "cache")
        until("the manual backup to be pruned", lambda: len(ids := old.get("/v1/cluster/backup")["Backups"]) == 2 and manual not in ids)
        confirmed(old, BACKUP_STATUS)
        old.kill()

        new = Machine(cluster, "new")
        # This store drops the slash from the names of objects, but not from the prefix of a listing.
        write(tmp_path, {"slash.hcl": store.replace('"team/"', '"/team"')})
        assert f'no backup "{manual}"' in new.refused(*filled(RESTORE, {"s3.hcl": "slash.hcl"}), "-backup", manual)
        assert "no backup for this key" in new.refused(*filled(RESTORE, {"recovery.key": "other.key"}))
        assert f'no backup "{manual}"' in new.refused(*RESTORE, "-backup", manual)
        confirmed(new.install(*RESTORE, "-no-node"), RESTORE)
        assert new.cli("var", "get", "-item", "key", "app/secret", NOMAD_TOKEN=reader).stdout.strip() == "value"
        assert node.terminate() == 0
        node.install(*new.invite())
        until("the node to return with its volume", lambda: new.ready_nodes() == ["node"] and "cache" in new.get("/v1/nodes")[0]["HostVolumes"])
