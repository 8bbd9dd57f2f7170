"""The Patroni example on three installed machines with Docker, set up with the commands of its guide. The test and the benchmark share it."""

import concurrent.futures
import json
import os
import shutil
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import official_images  # type: ignore[import-not-found]
from backup_support import TIMEOUT, static_volumes  # type: ignore[import-not-found]
from drill.machines import Room  # type: ignore[import-not-found]
from harness import BINARY, ROOT, until  # type: ignore[import-not-found]
from manual_pages import block_of  # type: ignore[import-not-found]

PATRONI = os.environ.get("NL_PATRONI", "")
# A stand-in for the example's Dockerfile, from this machine's programs.
IMAGE = """venv=%s
python=$(readlink -f $venv/bin/python3)
library=$($python -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')
tar -c --exclude={pip,setuptools,test,'config-3*'} $venv $python /usr/bin/python3 $library 2> /dev/null | tar -x --keep-directory-symlink
add_libraries_of $python $library/lib-dynload/*.so
add_programs /usr/bin/socat
ln -s $venv/bin/patroni{,ctl} usr/local/bin
printf '#!/bin/sh\\nexec %%s "$@"\\n' $venv/bin/python3 | install /dev/stdin usr/local/bin/python3
"""
# It prints each row that the database has confirmed, and when.
WRITER = """job "shop" {
  type = "system"
  group "writer" {
    network { mode = "bridge" }
    task "writer" {
      driver = "docker"
      config {
        image   = "patroni:17"
        command = "python3"
        args    = ["-u", "/local/writer.py"]
        init    = true
      }
      env { PGPASSWORD = "%s" }
      resources { memory = 64 }
      template {
        destination = "local/writer.py"
        data        = <<-END
          import contextlib, time, uuid, psycopg2
          # Without keepalives, it would wait for hours if the primary died between a request and its answer.
          SETTINGS = "host=pg user=postgres connect_timeout=2 tcp_user_timeout=3000 keepalives_idle=1 keepalives_interval=1"
          while True:
              time.sleep(0.2)
              with contextlib.suppress(psycopg2.Error), contextlib.closing(psycopg2.connect(SETTINGS)) as link:
                  link.autocommit = True
                  while True:
                      row = uuid.uuid4().hex
                      link.cursor().execute("insert into orders values (%%s)", [row])
                      print(row, time.time())
                      time.sleep(0.2)
        END
      }
    }
  }
}
"""


class ReplicatedDatabase:
    """All three machines are servers, and each has a client. Only the first has no member."""

    def __init__(self, room: Room) -> None:
        self.room = room
        folder, venv = Path(room.folder), Path(PATRONI).parents[1]
        shutil.copytree(Path(ROOT, "examples", "patroni"), room.project, dirs_exist_ok=True)
        room.images = [official_images.postgres(name="patroni:17", script=IMAGE % venv)]
        room.settings = f"client {{\n{static_volumes(shared=folder / 'store')}}}\n"
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.machines = sorted(pool.map(room.computer, [True] * 3), key=lambda one: one.number)
        self.terminal, *self.members = self.machines
        self.terminal.install_first()
        for machine in self.members:
            machine.install(*self.terminal.invite("-server"))
        until("three voters", lambda: [one["Voter"] for one in self.terminal.get("/v1/operator/raft/configuration")["Servers"]] == [True] * 3)
        until("the nodes", lambda: len(self.terminal.ready_nodes()) == 3)
        self.follow_guide('for node in db1 db2; do sed')
        self.settle()
        self.sql("create table orders (id text primary key)")
        self.terminal.cli("job", "run", "-detach", "-", given=WRITER % self.terminal.get("/v1/var/nomad/jobs/pg")["Items"]["password"])
        self.await_write(time.time())

    def shell(self, script: str) -> str:
        done = self.terminal.sh(f"PATH={Path(BINARY).parent}:$PATH; exec 2>&1\n{script}", check=False, timeout=TIMEOUT)
        assert done.returncode == 0, f"{script}\n{done.stdout.decode()}"
        return str(done.stdout.decode())

    def follow_guide(self, beginning: str, replacements: dict[str, str] | None = None) -> str:
        script = block_of("patroni.md", beginning)
        for old, new in {"db1": self.members[0].name, "db2": self.members[1].name, **(replacements or {})}.items():
            script = script.replace(old, new)
        return self.shell(script)

    def key(self, name: str) -> str:
        return str(self.terminal.get(f"/v1/var/consul/kv/service/pg/{name}")["Items"]["value"])

    def primary(self) -> Any:
        name = self.key("leader")
        return next(one for one in self.members if one.name == name)

    def sql(self, statement: str, machine: Any = None) -> str:
        alloc = self.terminal.running("pg")[(machine or self.primary()).name]
        return str(self.terminal.cli("alloc", "exec", "-i=false", "-task", "patroni", alloc, "psql", "-XqAtc", statement).stdout.strip())

    def settle(self) -> None:
        """Waits until the standby could take over."""
        until("a synchronous standby", lambda: json.loads(self.key("sync"))["sync_standby"], TIMEOUT)
        until("replication", lambda: self.sql("select sync_state from pg_stat_replication where usename = 'replicator'") == "sync", TIMEOUT)

    def confirmed(self, *machines: Any) -> dict[str, float]:
        """Returns the rows that the machines' clients have written, with their times."""
        logs = [log for one in machines or self.machines for log in one.root.glob("var/lib/nomad-lite/alloc/*/alloc/logs/writer.stdout.*")]
        lines = [line.split() for log in logs for line in log.read_text().splitlines(keepends=True) if line.endswith("\n")]
        return {row: float(when) for row, when in lines}

    def await_write(self, since: float) -> None:
        until("a write", lambda: max(self.confirmed(self.terminal).values()) > since, TIMEOUT)

    def lost_rows(self) -> set[str]:
        return set(self.confirmed()) - set(self.sql("table orders").split())

    def longest_pause(self, fault: Callable[[], None]) -> float:
        """Returns the longest time, in seconds, for which the first machine's client could not write during the fault and its repair."""
        began = time.time()
        fault()
        self.settle()
        self.await_write(time.time())
        times = [began, *sorted(when for when in self.confirmed(self.terminal).values() if when > began)]
        return max(later - earlier for earlier, later in zip(times, times[1:], strict=False))

    def fail_over(self, old: Any) -> None:
        until("the promotion", lambda: self.primary() is not old, TIMEOUT)
        self.await_write(time.time())

    def power_cut(self) -> None:
        old = self.primary()
        old.power_off()
        self.fail_over(old)
        old.power_on()

    def partition(self) -> None:
        old = self.primary()
        old.plug(False)
        self.fail_over(old)
        old.plug(True)

    def update(self) -> None:
        job = Path(self.room.project, "pg.nomad.hcl")
        job.write_text(job.read_text().replace('"-c", "', '"-c", "true; ', 1))
        self.shell("nomad-lite job run pg.nomad.hcl")

    def logs(self) -> str:
        files = [log for one in self.members for log in one.root.glob("var/lib/nomad-lite/alloc/*/alloc/logs/patroni.stderr.*")]
        return "\n".join(f"{log}:\n{log.read_text()[-3000:]}" for log in files)
