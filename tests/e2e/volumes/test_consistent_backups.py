"""Backups of volumes that are being written to, without any backup settings."""

import os
import re
import shutil
import subprocess

import pytest
from backup_support import TIMEOUT, backup_agent, shell
from harness import BINARY, Cluster, earlier_release, until
from marks import needs_exec

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("restic"), reason="needs root and restic")

# Frequent checkpoints stand for a backup that is long enough to overlap with one.
POSTGRES = """job "db" {
  update {
    min_healthy_time = "10ms"
  }
  group "db" {
    volume "data" {
      type   = "host"
      source = "db"
    }
    task "postgres" {
      run = <<-END
        PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
        [ -d /data/pg ] || initdb --no-sync --wal-segsize=1 -D /data/pg -U postgres
        exec postgres -D /data/pg -h "" -k /tmp -c jit=off
      END
      kill_signal = "SIGQUIT"
      env {
        PGHOST = "/tmp"
        PGUSER = "postgres"
      }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
"""
LOAD = "pgbench -n -R 50 -T 600 & while psql -qc checkpoint; do sleep 0.1; done"
TOTALS = """select count(*), sum(abalance), (select sum(bbalance) from pgbench_branches), sum_delta, transfers
from pgbench_accounts, (select sum(delta) sum_delta, count(*) transfers from pgbench_history) h group by sum_delta, transfers"""


def in_database(agent, script):
    script = f"PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; {script}"
    return agent.cli("alloc", "exec", "-i=false", "-t=false", "-job", "db", "/bin/sh", "-c", script, check=False)


def transfers(agent):
    return int(in_database(agent, "psql -Atc 'select count(*) from pgbench_history'").stdout.strip() or 0)


@needs_exec
@pytest.mark.skipif(not os.path.isdir("/usr/lib/postgresql"), reason="needs PostgreSQL")
def test_postgresql_under_writes_is_restored_intact(tmp_path):
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared", db=tmp_path / "db")
        (tmp_path / "db").chmod(0o777)
        agent.cli("job", "run", "-detach", "-", input=POSTGRES)
        until("the tables", lambda: in_database(agent, "pg_isready && pgbench -iq").returncode == 0, TIMEOUT)
        assert in_database(agent, f"({LOAD}) > /dev/null 2>&1 < /dev/null &").returncode == 0
        confirmed = until("transfers", lambda: transfers(agent), TIMEOUT)

        # Busy test machines need more time than the default.
        said = shell(agent, "nomad-lite volume backup -max-pause 2m db; nomad-lite volume backup -list db")
        after = transfers(agent)
        until("the database to continue", lambda: transfers(agent) > after)
        restore = shell(agent, "nomad-lite job stop db; nomad-lite volume restore -replace db; nomad-lite job start -detach db")
        totals = until("the restored database", lambda: in_database(agent, f"psql -At -c '{TOTALS}'").stdout.strip(), TIMEOUT)
        rows, accounts, branches, history, count = map(int, totals.split("|"))
        assert (rows, branches, history) == (100_000, accounts, accounts) and count >= confirmed
        checked = in_database(agent, "pg_amcheck --install-missing --heapallindexed postgres")
        assert (checked.returncode, checked.stdout) == (0, ""), checked.stderr
        assert "Paused the volume's writers" in said and re.search(r" consistent$", said, re.M), said
        assert "Warning" not in said + restore
        assert os.listdir(os.path.join(agent.data_dir, "client/backups/copies")) == []


@pytest.mark.skipif(not earlier_release("c9a159a"), reason="NL_OLD_BINARY does not name c9a159a")
def test_an_unchecked_backup_of_an_earlier_release_is_restored_with_a_warning(tmp_path):
    with Cluster(earlier_release("c9a159a")) as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared", db=tmp_path / "db")
        (dump := tmp_path / "db/dump.sql").write_text("saved")
        shell(agent, "nomad-lite volume backup -schedule '0 3 1 1 *' db; nomad-lite volume backup db")
        agent.terminate()
        agent.arguments[0] = BINARY
        agent.start()
        agent.api().wait_leader()
        dump.write_text("lost")
        until("the node", lambda: agent.cli("volume", "backup", "-detach", "-list", "db", check=False).returncode == 0)
        said = shell(agent, "nomad-lite volume restore -replace db")
        assert dump.read_text() == "saved" and re.search(r"Warning: backup \w+ was not checked.* Load the restored dump.sql", said), said
        shell(agent, "nomad-lite volume backup db")
        assert [one["Consistency"] for one in agent.api().get("/v1/volume/backup/db")["Backups"]] == ["", "consistent"]


def test_a_writer_that_cannot_be_paused_is_reported_everywhere(tmp_path):
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared", db=tmp_path / "db")
        (tmp_path / "db/log").touch()
        with subprocess.Popen(["sh", "-c", "while :; do echo line >> log; sleep 0.002; done"], cwd=tmp_path / "db") as writer:
            try:
                said = shell(agent, "nomad-lite volume backup db")
            finally:
                writer.kill()
        assert re.search(r"Warning: the backup is inconsistent: .*outside this node's allocations", said), said
        said = shell(agent, "nomad-lite volume status db; nomad-lite volume restore -replace db")
        assert "the last backup is inconsistent" in said and re.search(r"Warning: backup \w+ is inconsistent", said), said
        assert "max_pause must be between" in shell(agent, "nomad-lite volume backup -max-pause 1h db", fails=True)

        # A large volume that nothing writes to is read in place, and labeled afterwards.
        subprocess.run(["fallocate", "-l", "257M", tmp_path / "db/large"], check=True)
        said = shell(agent, "nomad-lite volume backup db; nomad-lite volume backup -list db")
        assert re.findall(r"^(\w{8}) .* (\w*consistent)$", said, re.M)[1:] == [(re.search(r" as (\w+):", said)[1], "consistent")], said
        assert " inconsistent\n" in said and agent.api().get("/v1/volume/backup/db")["Warning"] == ""
