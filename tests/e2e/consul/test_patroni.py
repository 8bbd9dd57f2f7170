"""Patroni with its default timing loses no confirmed write when the primary is cut off from the cluster and from its peer's API.

Runs on request, in about two minutes: NL_PATRONI names the program of `pip install 'patroni[consul,psycopg2-binary]'`, in a place that the user
`postgres` can read. PostgreSQL is Debian's. Replication stays connected, because asynchronous replication loses writes without it in any case.
"""
import glob
import itertools
import json
import os
import shutil
import subprocess
import tempfile

import netns
import pytest
from harness import DEADLINE, until

PATRONI = os.environ.get("NL_PATRONI")
pytestmark = pytest.mark.skipif(not PATRONI, reason="runs on request: set NL_PATRONI")
CONSUL_PORT, API_PORT = 8500, 8008
WRITES_AFTER_FAILOVER = 40


class Member:
    """Patroni and its PostgreSQL in a network namespace. Clients use the Unix socket, which no partition affects."""

    def __init__(self, network, number, folder):
        self.namespace, self.folder = f"nl{network.tag}-{number}", f"{folder}/pg{number}"
        self.programs = max(glob.glob("/usr/lib/postgresql/*/bin"))
        address = f"{network.subnet}.{number}"
        os.mkdir(self.folder)
        shutil.chown(self.folder, "postgres")
        with open(f"{self.folder}/patroni.yml", "w", encoding="utf-8") as f:
            json.dump({
                "scope": "db", "name": f"pg{number}", "consul": {"host": f"{network.subnet}.1:{CONSUL_PORT}"}, "bootstrap": {"dcs": {}},
                "restapi": {"listen": f"{address}:{API_PORT}", "connect_address": f"{address}:{API_PORT}"},
                "postgresql": {
                    "listen": f"{address}:5432", "connect_address": f"{address}:5432", "data_dir": f"{self.folder}/data", "bin_dir": self.programs,
                    "pgpass": f"{self.folder}/pgpass", "parameters": {"unix_socket_directories": self.folder},
                    "pg_hba": ["local all all trust", "host all all all trust", "host replication all all trust"],
                    "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}}}}, f)
        with open(f"{self.folder}/patroni.log", "wb") as log:
            self.process = subprocess.Popen(
                ["ip", "netns", "exec", self.namespace, "setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", PATRONI, "patroni.yml"],
                cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def sql(self, statement):
        """The rows of the result, or None if the statement failed."""
        done = subprocess.run([f"{self.programs}/psql", "-XqAt", "-h", self.folder, "-U", "postgres", "-c", statement],
                              capture_output=True, text=True, timeout=DEADLINE, check=False)
        return done.stdout.split() if done.returncode == 0 else None

    def cut_off(self):
        for chain, port in itertools.product(("INPUT", "OUTPUT"), (CONSUL_PORT, API_PORT)):
            netns.run("ip", "netns", "exec", self.namespace, "iptables", "-A", chain, "-p", "tcp", "--dport", str(port), "-j", "DROP")
        netns.run("ip", "netns", "exec", self.namespace, "iptables", "-A", "INPUT", "-p", "tcp", "--sport", str(CONSUL_PORT), "-j", "DROP")

    def stop(self):
        self.process.kill()
        self.process.wait()
        subprocess.run(["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", f"{self.programs}/pg_ctl", "stop", "-m", "immediate", "-D", "data"],
                       cwd=self.folder, capture_output=True, check=False)
        with open(f"{self.folder}/patroni.log", encoding="utf-8") as log:
            print(log.read()[-4000:])


@pytest.fixture(name="start_member")
def members():
    if why := netns.why_not():
        pytest.skip(why)
    started = []
    with netns.NetCluster() as network, tempfile.TemporaryDirectory(prefix="nomad-lite-patroni-") as folder:
        os.chmod(folder, 0o755)
        network.make_namespaces(3)
        network.start_servers(1, f'acl {{\n  enabled = false\n}}\nconsul_api {{\n  http = "{network.subnet}.1:{CONSUL_PORT}"\n}}\n')

        def start():
            started.append(Member(network, len(started) + 2, folder))
            return started[-1]
        yield start
        for member in started:
            member.stop()


def test_no_confirmed_write_is_lost(start_member):
    primary = start_member()
    until("a primary", lambda: primary.sql("create table writes (n int)") is not None, 120)
    replica = start_member()
    until("replication", lambda: primary.sql("select state from pg_stat_replication where application_name = 'pg3'") == ["streaming"], 120)
    primary.cut_off()
    confirmed, numbers = {primary: [], replica: []}, itertools.count()

    def write_to_both():
        for member, accepted in confirmed.items():
            number = next(numbers)
            if member.sql(f"insert into writes values ({number}); select pg_sleep(0.1)") is not None:
                accepted.append(number)
        return len(confirmed[replica]) >= WRITES_AFTER_FAILOVER
    until("writes on the new primary", write_to_both, 120)
    stored = {int(number) for number in replica.sql("select n from writes")}
    print(f"confirmed by the old primary: {len(confirmed[primary])}, by the new one: {len(confirmed[replica])}")
    assert sorted({*confirmed[primary], *confirmed[replica]} - stored) == []
    assert max(confirmed[primary]) < min(confirmed[replica]), "both were primaries at once"
