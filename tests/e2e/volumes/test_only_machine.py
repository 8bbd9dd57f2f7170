"""The only machine's application comes back from the bucket and one key, and a rehearsal does not stop the original."""

import shlex
import time

import pytest
from backup_support import TIMEOUT
from harness import Cluster, stop_leftovers, until
from installed import Machine
from manual_pages import block_of
from postgres_support import IS_USABLE, PROGRAMS, Database
from private_network import long_test
from s3_server import S3Server
from volumes.test_postgres_recovery import store_file, wait_restorable

pytestmark = [long_test, pytest.mark.skipif(not IS_USABLE, reason="needs root, restic and PostgreSQL")]

APPLICATION = """job "shop" {
  task "web" {
    run = "while sleep 1; do %s/psql -XqAtw -h 127.0.0.1 -p %d -U app -c 'table orders'; done"
    template {
      destination = "secrets/env"
      env         = true
      data        = "PGPASSWORD={{ with nomadVar \\"nomad/jobs/shop\\" }}{{ .password }}{{ end }}"
    }
  }
}
"""


def deploy(cluster, s3, folder, database):
    """Returns the machine, and the manual's command that restores it. Nobody asks for a backup."""
    machine = Machine(cluster, "only").install()
    until("the node", machine.ready_nodes)
    (folder / "s3.hcl").write_text(store_file(s3))
    machine.cli("operator", "store", "apply", str(folder / "s3.hcl"))
    (folder / "recovery.key").write_text(machine.cli("cluster", "backup", "-key").stdout)
    for job in ("shop", database.id):
        machine.cli("var", "put", f"nomad/jobs/{job}", "password=only-in-the-cluster")
    machine.cli("job", "run", "-detach", "-", given=database.job)
    machine.cli("job", "run", "-detach", "-", given=APPLICATION % (PROGRAMS, database.port))
    # A cluster backup's ID is its time, and the first one may be older than the jobs.
    submitted = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    database.wait_ready()
    database.environment["PGPASSWORD"] = "only-in-the-cluster"
    database.sql("alter role app password 'only-in-the-cluster'", "create table orders as select 'first' as name",
                 "copy (values ('local all all trust'), ('local replication all trust'), ('host all all all md5')) to program 'cat > pg_hba.conf'",
                 "select pg_reload_conf()")
    until("the automatic cluster backup", lambda: any(one > submitted for one in machine.get("/v1/cluster/backup")["Backups"]), TIMEOUT)
    database.sql("insert into orders values ('after the cluster backup')")
    wait_restorable(lambda: machine.get(f"/v1/volume/backup/{database.volume}"))
    words = shlex.split(block_of("lost-servers.md", "sudo ./nomad-lite install -restore"))[2:]
    return machine, [str(folder / word) if (folder / word).is_file() else word for word in words]


def test_the_application_serves_its_rows_again(tmp_path):
    with Cluster() as cluster, S3Server(cluster.folder) as s3:
        database = Database(options="-c autovacuum=off")
        old, restore = deploy(cluster, s3, tmp_path, database)
        new, started = Machine(cluster, "new"), database.sql("select pg_postmaster_start_time()")
        assert "the original cluster is still running" in new.refused(*restore)
        assert not new.config.exists() and database.sql("select pg_postmaster_start_time()") == started

        old.kill()
        stop_leftovers(f"{old.root}/")
        assert "The cluster is restored" in new.install(*restore).cli(*restore).stdout
        until("the rows", lambda: "first\nafter the cluster backup" in new.cli("alloc", "logs", new.running("shop")["new"]).stdout, TIMEOUT)


def test_a_forced_restore_stops_the_original_database(tmp_path):
    with Cluster() as cluster, S3Server(cluster.folder) as s3:
        database = Database(options="-c autovacuum=off")
        old, restore = deploy(cluster, s3, tmp_path, database)
        assert "The cluster is restored" in Machine(cluster, "new").install(*restore, "-force").cli(*restore, "-force").stdout
        until("the report", lambda: "restored on another node" in old.get(f"/v1/volume/backup/{database.volume}")["Problem"], TIMEOUT)
