"""A PostgreSQL with the job that `deploy -with postgres` generates, but under the exec driver, so that machines need no Docker."""

import glob
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from backup_support import backup_agent, wait_status  # type: ignore[import-not-found]
from harness import DEADLINE, free_port, processes_in, until  # type: ignore[import-not-found]

# tools/install_postgresql provides the version that `deploy` names. The system's is the fallback.
PROGRAMS = os.environ.get("NL_POSTGRESQL") or next(iter(glob.glob("/usr/lib/postgresql/*/bin")), "")
IS_USABLE = bool(os.geteuid() == 0 and PROGRAMS and shutil.which("restic"))
# The default schedule takes a base backup at 03:00 UTC. A test run is shorter than a day.
NEXT_NIGHTLY_BACKUP = time.time() + (3 * 3600 - time.time()) % (24 * 3600)
JOB = """job "%(name)s-postgres" {
  meta {
    database_of = "%(name)s"
  }
  group "db" {
    update {
      min_healthy_time = "2s"
    }
    volume "data" {
      type        = "host"
      source      = "%(name)s-postgres_data"
      create      = true
      sticky      = true
      access_mode = "single-node-writer"
    }
    task "db" {
      run = <<-END
        if [ ! -s $PGDATA/PG_VERSION ]; then
          initdb --no-sync --wal-segsize=%(segment_mb)d -U app
          echo 'create database app' | postgres --single -F postgres
        fi
        exec postgres -h 127.0.0.1 -k /tmp -c jit=off %(options)s
      END
      kill_signal  = "SIGINT"
      kill_timeout = "30s"
      env {
        POSTGRES_USER = "app"
        PGDATA        = "/var/lib/postgresql/data/pgdata"
        PATH          = "%(programs)s:/usr/bin:/bin"
        PGHOST        = "/tmp"
        PGPORT        = "%(port)d"
      }
      resources {
        memory = 512
      }
      volume_mount {
        volume      = "data"
        destination = "/var/lib/postgresql/data"
      }
    }
  }
}
"""
TOTALS = """select count(*) = 100000 * (select count(*) from pgbench_branches) and sum(abalance) = (select sum(bbalance) from pgbench_branches)
and sum(abalance) = (select coalesce(sum(delta), 0) from pgbench_history) from pgbench_accounts"""


class Database:
    """The job of the application `name`, and a client outside the cluster."""

    def __init__(self, name: str = "shop", options: str = "", segment_mb: int = 1) -> None:
        self.port = free_port()
        self.id, self.volume = f"{name}-postgres", f"{name}-postgres_data"
        self.job = JOB % {"name": name, "programs": PROGRAMS, "port": self.port, "options": options, "segment_mb": segment_mb}
        self.environment = dict(os.environ, PGHOST="127.0.0.1", PGPORT=str(self.port), PGUSER="app", PGDATABASE="app", PATH=f"{PROGRAMS}:{os.environ['PATH']}")

    def run(self, *command: str, check: bool = True, timeout: float = 10 * DEADLINE) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=timeout, check=False)
        assert not check or done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done

    def sql(self, *statements: str) -> str:
        return self.run("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", *(f"--command={one}" for one in statements)).stdout.strip()

    def wait_ready(self, timeout: float = 4 * DEADLINE) -> None:
        until("PostgreSQL", lambda: self.run("pg_isready", check=False).returncode == 0, timeout)

    def transfers(self) -> int:
        return int(self.sql("select count(*) from pgbench_history"))

    @contextmanager
    def under_load(self) -> Iterator[None]:
        """Frequent checkpoints stand for a backup that is long enough to overlap with one."""
        before = self.transfers()
        checkpoints = "echo 'checkpoint \\watch 0.3' | exec psql -Xq"
        clients = [
            subprocess.Popen(command, env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)
            for command in (["pgbench", "-n", "-R", "30", "-T", "3600"], ["sh", "-c", checkpoints])
        ]
        try:
            until("transfers", lambda: self.transfers() > before)
            yield
        finally:
            for client in clients:
                os.killpg(client.pid, 9)
                client.wait()

    @staticmethod
    def pause_archiver(folder: str) -> Callable[[], None]:
        """Pauses the only archiver that works in `folder`, and returns the function that resumes it."""
        (pid,) = [one for one in processes_in(folder) if os.readlink(f"/proc/{one}/cwd").endswith("/archive")]
        os.kill(pid, signal.SIGSTOP)
        return lambda: os.kill(pid, signal.SIGCONT)

    def assert_intact(self) -> None:
        self.wait_ready()
        assert self.sql(TOTALS, "select pg_is_in_recovery()") == "t\nf"
        assert self.run("pg_amcheck", "--install-missing", "--heapallindexed", "app").stdout == ""


def started(cluster: Any, folder: Path, database: Database, fill: bool = True) -> Any:
    """Returns an agent on which the database has its first base backup."""
    agent = backup_agent(cluster, shared=folder / "shared")
    agent.cli("job", "run", "-detach", "-", input=database.job)
    database.wait_ready()
    assert database.sql("select split_part(pg_read_file('postmaster.pid'), E'\\n', 1)") == "1", "PostgreSQL is not process 1"
    if fill:
        database.run("pgbench", "-iq")
    wait_status(agent, database.volume, "the first base backup", lambda status: status["LastBackupID"])
    return agent


def has_backups(status: Any, count: int) -> bool:
    """Returns whether the volume has `count` backups, apart from the nightly one if the tests have run past its time."""
    nightly = 1 if time.time() >= NEXT_NIGHTLY_BACKUP else 0
    return count <= len(status["Backups"]) <= count + nightly


def data_directory(agent: Any, name: str) -> Path:
    (stub,) = [one for one in agent.api().get("/v1/volumes?type=host") if one["Name"] == name]
    return Path(agent.api().get(f"/v1/volume/host/{stub['ID']}")["HostPath"], "pgdata")
