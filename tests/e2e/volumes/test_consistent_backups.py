"""Backups of volumes that are being written to, without any backup settings."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from backup_support import TIMEOUT, backup_agent, shell
from harness import BINARY, Cluster, earlier_release, until
from marks import needs_exec
from private_network import long_test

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


SERVICE = """job "%(name)s" {
  meta {
    database_of = "shop"
  }
  group "db" {
    volume "data" {
      type   = "host"
      source = "%(name)s_data"
    }
    task "db" {
      run          = %(run)s
      kill_signal  = "SIGKILL"
      resources {
        memory = 512
      }
      volume_mount {
        volume      = "data"
        destination = "/data"
      }
    }
  }
}
"""
MARIADB = "mariadb --no-defaults -S /tmp/socket -u root -N"
SMALL = "--no-defaults --datadir=/data/db --innodb-log-file-size=4M --innodb-buffer-pool-size=8M"
# Debian's redis-tools has the server under this name, and starts no service.
REDIS = "ln -sf /usr/bin/redis-check-rdb /tmp/redis-server; exec /tmp/redis-server --port 0 --unixsocket /tmp/socket --dir /data --appendonly yes"
REDIS_CLI = "redis-cli -s /tmp/socket"
# Each has a server, a setup, a write that keeps a sum at zero, a count of writes, and checks that print "ok" and that sum.
DATABASES = {
    "mariadb": (
        f"[ -d /data/db ] || mariadb-install-db {SMALL} --auth-root-authentication-method=normal; "
        f"exec /usr/sbin/mariadbd {SMALL} --skip-networking --socket=/tmp/socket",
        f"{MARIADB} test -e 'create table t (id serial, n int, pad text, key (n))'",
        f"yes \"begin; insert into t (n, pad) values (1, repeat('x', 99)); insert into t (n) values (-1); commit; do sleep(0.005);\" | {MARIADB} test",
        f"{MARIADB} test -e 'select count(*) from t'",
        f"{MARIADB} test -e 'check table t extended' | cut -f 4 | tr OK ok; {MARIADB} test -e 'select sum(n) from t'",
    ),
    "sqlite": (
        "exec sleep 1000",
        "sqlite3 /data/db 'pragma journal_mode = wal; create table t (n, pad); create index i on t (pad)'",
        "while echo 'begin; insert into t values (1, randomblob(99)); insert into t values (-1, 0); commit; pragma wal_checkpoint;'; "
        "do sleep 0.005; done | sqlite3 -cmd '.timeout 9000' /data/db",
        "sqlite3 -cmd '.timeout 9000' /data/db 'select count(*) from t'",
        "sqlite3 /data/db 'pragma integrity_check; select sum(n) from t'",
    ),
    "redis": (
        REDIS,
        f"{REDIS_CLI} ping",
        f"while printf 'multi\\nincr a\\ndecr b\\nexec\\n'; do sleep 0.005; done | {REDIS_CLI} & {REDIS_CLI} -r -1 -i 0.3 bgrewriteaof",
        f"{REDIS_CLI} get a",
        f"redis-check-aof /data/appendonlydir/*.manifest > /dev/null && echo ok $(($({REDIS_CLI} get a) + $({REDIS_CLI} get b)))",
    ),
}
needs_databases = pytest.mark.skipif(not all(map(shutil.which, ("mariadbd", "sqlite3", "redis-cli"))), reason="needs MariaDB, SQLite and Redis")


def run_service(agent, name, command):
    """Returns a function that runs a script in the job's task, and returns its output if it succeeds."""
    agent.cli("job", "run", "-detach", "-", input=SERVICE % {"name": name, "run": json.dumps(command)})

    def inside(script):
        done = agent.cli("alloc", "exec", "-i=false", "-t=false", "-job", name, "/bin/sh", "-c", script, check=False)
        return done.returncode == 0 and (done.stdout.split() or ["done"])

    return inside


@needs_exec
@needs_databases
@pytest.mark.parametrize("name", [pytest.param("mariadb", marks=long_test), "sqlite", pytest.param("redis", marks=long_test)])
def test_other_databases_under_writes_pass_their_own_checks(tmp_path, name):
    server, setup, write, count, check = DATABASES[name]
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared", **{f"{name}_data": tmp_path / "db"})
        (tmp_path / "db").chmod(0o777)
        inside = run_service(agent, name, server)
        until("the database", lambda: inside(setup), TIMEOUT)
        assert inside(f"({write}) > /dev/null 2>&1 < /dev/null &")
        confirmed = until("writes", lambda: int(inside(count)[0]))
        said = shell(agent, f"nomad-lite volume backup {name}_data")
        after = int(inside(count)[0])
        until("the writes to continue", lambda: int(inside(count)[0]) > after)
        said += shell(agent, f"nomad-lite job stop -detach {name}; nomad-lite volume restore -replace {name}_data; nomad-lite job start -detach {name}")
        assert until("the restored database", lambda: int(inside(count)[0]), TIMEOUT) >= confirmed
        assert inside(check) == ["ok", "0"] and "Warning" not in said, said
        if name == "sqlite":
            test = "nomad-lite volume backup -test -check \"sqlite3 db 'select * from %s limit 1'\" sqlite_data"
            assert "The test passed" in shell(agent, test % "t")
            # The check runs the user's programs, which must not be able to request the backup key.
            shell(agent, "nomad-lite volume backup -test -check '! grep -rqs ^eyJ /secrets && ! env | grep -q =[e]yJ' sqlite_data")
            assert "no such table" in shell(agent, test % "absent", fails=True)
            status = agent.api().get("/v1/volume/backup/sqlite_data")
            assert status["LastTestTime"] and "the last restore test failed" in status["Problem"]
            assert not list(Path(agent.data_dir).glob("alloc/*/**/restored"))


@needs_exec
@needs_databases
@long_test
@pytest.mark.skipif(not earlier_release("c9a159a"), reason="NL_OLD_BINARY does not name c9a159a")
def test_redis_of_an_earlier_release_is_restored_from_its_dump(tmp_path):
    with Cluster(earlier_release("c9a159a")) as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared", **{"shop-redis_data": tmp_path / "db"})
        (tmp_path / "db").chmod(0o777)
        inside = run_service(agent, "shop-redis", REDIS)
        until("Redis", lambda: inside(f"{REDIS_CLI} set a dumped"))
        shell(agent, f"nomad-lite volume backup -before '{REDIS_CLI} save; {REDIS_CLI} set a later' shop-redis_data; nomad-lite job stop -detach shop-redis")
        agent.terminate()
        agent.arguments[0] = BINARY
        agent.start()
        agent.api().finalize_upgrade()
        until("the node", lambda: agent.api().get("/v1/nodes") and agent.api().get("/v1/volume/backup/shop-redis_data")["Database"] == "redis")
        said = shell(agent, "nomad-lite volume restore -replace shop-redis_data; nomad-lite job start -detach shop-redis")
        assert "restored from its dump.rdb" in said and until("Redis", lambda: inside(f"{REDIS_CLI} get a")) == ["dumped"]
        assert "The test passed" in shell(agent, "nomad-lite volume backup -test shop-redis_data")


@pytest.mark.skipif(not earlier_release("c9a159a"), reason="NL_OLD_BINARY does not name c9a159a")
def test_an_unchecked_backup_of_an_earlier_release_is_restored_with_a_warning(tmp_path):
    with Cluster(earlier_release("c9a159a")) as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared", db=tmp_path / "db")
        (dump := tmp_path / "db/dump.sql").write_text("saved")
        shell(agent, "nomad-lite volume backup -schedule '0 3 1 1 *' db; nomad-lite volume backup db")
        agent.terminate()
        agent.arguments[0] = BINARY
        agent.start()
        agent.api().finalize_upgrade()
        dump.write_text("lost")
        until("the node", lambda: agent.cli("volume", "backup", "-detach", "-list", "db", check=False).returncode == 0)
        said = shell(agent, "nomad-lite volume restore -replace db")
        assert dump.read_text() == "saved" and re.search(r"Warning: backup \w+ was not checked.* load its dump", said), said
        shell(agent, "nomad-lite volume backup db")
        assert [one["Consistency"] for one in agent.api().get("/v1/volume/backup/db")["Backups"]] == ["", "consistent"]


def test_a_writer_that_cannot_be_paused_is_reported_everywhere(tmp_path):
    with Cluster() as cluster:
        agent = backup_agent(cluster, shared=tmp_path / "shared", db=tmp_path / "db")
        # A copy that no write interrupts is consistent, so it must take longer than a busy machine holds the writer up.
        (tmp_path / "db/log").write_bytes(os.urandom(32 << 20))
        program = "import time\nwith open('log', 'ab', 0) as log:\n  while log.write(b'line'): time.sleep(0.001)"
        with subprocess.Popen(["nice", "-n", "-20", sys.executable, "-c", program], cwd=tmp_path / "db") as writer:
            try:
                said = shell(agent, "nomad-lite volume backup db", fails=True)
            finally:
                writer.kill()
        assert re.search(r"the stored backup is inconsistent: .*outside this node's allocations", said), said
        said = shell(agent, "nomad-lite volume status db; nomad-lite volume restore -replace db")
        assert "the last backup is inconsistent" in said and re.search(r"Warning: backup \w+ is inconsistent", said), said
        assert "max_pause must be between" in shell(agent, "nomad-lite volume backup -max-pause 1h db", fails=True)

        # A large volume that nothing writes to is read in place, and labeled afterwards.
        subprocess.run(["fallocate", "-l", "257M", tmp_path / "db/large"], check=True)
        said = shell(agent, "nomad-lite volume backup db; nomad-lite volume backup -list db")
        assert re.findall(r"^(\w{8}) .* (\w*consistent)$", said, re.M)[1:] == [(re.search(r" as (\w+):", said)[1], "consistent")], said
        assert " inconsistent\n" in said and agent.api().get("/v1/volume/backup/db")["Warning"] == ""
