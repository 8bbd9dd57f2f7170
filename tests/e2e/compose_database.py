"""A Compose project with a stand-in for the official image of PostgreSQL, on machines that each have a Docker engine and a small disk."""

import contextlib
import glob
import json
import os
import re
import shutil
import time
from pathlib import Path

import netns
import official_images
from backup_support import TIMEOUT, static_volumes
from deploy_support import write
from engines import dockerd_command
from harness import BINARY, until
from installed import Machine

VOLUME = "shop_data"
STORE = 'volume {\n  name = "shared"\n}\n'
AMPLE_MEGABYTES = 2000
CONFIGURATION = """client {
  cpu_total_compute = 8000
%s}
server {
  min_heartbeat_ttl = "2s"
}
plugin "docker" {
  config {
    gc {
      image = false
    }
  }
}
"""
# A prepared transaction cannot be recovered without this setting, so a check that lacks it fails.
SETTING = "max_prepared_transactions=3"
# Each of these adds keys to the service.
LAYOUTS = {
    "root": {"volumes": ["data:/var/lib/postgresql/data"]},
    "subdirectory": {"volumes": ["data:/var/lib/postgresql/data"], "environment": ["PGDATA=/var/lib/postgresql/data/pgdata"]},
    "version 18": {"volumes": ["data:/var/lib/postgresql"], "image": "postgres:18"},
}
ROLES = {
    "literal": {"environment": ["POSTGRES_USER=app"]},
    ".env": {"environment": ["POSTGRES_USER=${DB_USER}"]},
    "secret": {"environment": ["POSTGRES_USER_FILE=/run/secrets/role"], "secrets": ["role"]},
}
SETTINGS = {
    "arguments": {"command": ["-c", SETTING]},
    "script": {"command": ["sh", "-c", f"exec docker-entrypoint.sh postgres -c {SETTING}"]},
    "config_file": {"command": "postgres -c config_file=/etc/shop.conf", "volumes": ["./shop.conf:/etc/shop.conf"]},
    "include": {"volumes": ["./shop.conf:/etc/shop.conf:ro", "./include.sh:/docker-entrypoint-initdb.d/include.sh:ro"]},
    "alter system": {"volumes": ["./alter.sql:/docker-entrypoint-initdb.d/alter.sql:ro"]},
}
FILES = {
    ".env": "DB_USER=app\n",
    "role": "app",
    # A primary ignores the settings for recovery, and so must a restore.
    "shop.conf": f"{SETTING}\nlisten_addresses = '*'\nrecovery_target = immediate\nrecovery_min_apply_delay = 1h\n",
    "include.sh": "echo \"include '/etc/shop.conf'\" >> $PGDATA/postgresql.conf\n",
    "alter.sql": f"alter system set {SETTING};\n",
}


class Shop(netns.NetCluster):
    """The project, whose service has the keys of all `parts`, and a network without a way out."""

    def __init__(self, *parts):
        super().__init__()
        service = {"image": "postgres:17", "restart": "always", "stop_signal": "SIGINT", "environment": ["POSTGRES_PASSWORD=sesame"]}
        for part in parts:
            for key, value in part.items():
                service[key] = service.get(key, []) + value if isinstance(value, list) else value
        compose = {"services": {"db": service}, "volumes": {"data": {}}, "secrets": {"role": {"file": "role"}}}
        self.project = write(Path(self.folder, "shop"), FILES | {"compose.yaml": json.dumps(compose)})
        self.image = official_images.postgres(int(service["image"].split(":")[1]))
        self.store = Path(self.folder, "store")
        self.store.mkdir()
        netns.run("mount", "-t", "tmpfs", "-o", f"size={AMPLE_MEGABYTES}m,mode=755", "none", str(self.store))
        self.make_namespaces(2)

    def empty_store(self):
        """An archiver may write while its files are deleted."""

        def is_emptied():
            for entry in self.store.iterdir():
                shutil.rmtree(entry, ignore_errors=True) if entry.is_dir() else entry.unlink()
            return not list(self.store.iterdir())

        until("an empty store", is_emptied)

    @contextlib.contextmanager
    def full_store(self):
        netns.run("mount", "-o", f"remount,size={shutil.disk_usage(self.store).used + (8 << 20)}", str(self.store))
        with contextlib.suppress(OSError):
            (self.store / "filler").write_bytes(bytes(32 << 20))
        yield
        (self.store / "filler").unlink()
        netns.run("mount", "-o", f"remount,size={AMPLE_MEGABYTES}m", str(self.store))

    def __exit__(self, kind, value, trace):
        for machine in self.servers:
            machine.halt()
        own = Path(self.folder).name + "/**/"
        for group in sorted((one for top in ("", "*/") for one in glob.glob(f"/sys/fs/cgroup/{top}{own}", recursive=True)), reverse=True):
            with contextlib.suppress(OSError):
                os.rmdir(group)
        super().__exit__(kind, value, trace)


class DatabaseMachine(Machine):
    def __init__(self, shop, program=BINARY):
        number = len(shop.servers) + 1
        super().__init__(shop, f"m{number}", CONFIGURATION % static_volumes(shared=shop.store))
        self.program, self.disk = program, self.root / "var/lib"
        self.environment = {key: value for key, value in self.environment.items() if "proxy" not in key.lower() and not key.startswith("DOCKER_")}
        self.environment["HOME"] = str(self.root)
        self.disk.mkdir(parents=True)
        netns.run("mount", "-t", "tmpfs", "-o", f"size={AMPLE_MEGABYTES}m,mode=755", "none", str(self.disk))
        dockerd = " ".join(dockerd_command(self.root / "docker", f"--cgroup-parent=/{Path(shop.folder).name}", storage=None))
        set_up = "mount -t tmpfs -o mode=755 none /run; ip route add default dev eth0"
        self.boot(set_up, f"{dockerd} > docker.log 2>&1 &", network=shop.namespaces[number], directory=shop.project)
        until("Docker", lambda: "Server:" in self.run("docker", "version", code=None))
        self.run("docker", "load", "-qi", shop.image)

    def cli(self, *words, **options):
        return super().cli(*words, program=self.program, **options)

    def nomad(self, *words, code=0):
        """Unlike `cli`, this allows the time of a backup, and returns both outputs."""
        return self.run(self.program, *words, code=code)

    def start(self):
        arguments = re.search(r"^ExecStart=\S+ (.*)$", (self.root / "etc/systemd/system/nomad-lite.service").read_text(), re.M)[1]
        self.run("sh", "-c", f"{self.program} {arguments} >> {self.log_path} 2>&1 & echo $! > /run/agent.pid")
        until(f"the agent of {self.name}", (self.files / "address").exists)
        return self

    def install_server(self):
        until("the node", self.install().ready_nodes)
        self.cli("operator", "store", "apply", "-", given=STORE)
        return self

    def upgrade(self):
        self.run("sh", "-c", "kill $(cat /run/agent.pid); tail --pid=$(cat /run/agent.pid) -f /dev/null")
        (self.files / "address").unlink(missing_ok=True)
        self.program = BINARY
        self.start()
        until("the node", lambda: "driver.volume_backup.streams" in self.cli("node", "status", "-self", "-json", check=False).stdout)
        until("the new feature level", lambda: self.cli("cluster", "upgrade", "-finalize", check=False).returncode == 0)

    def leave_free(self, megabytes):
        netns.run("mount", "-o", f"remount,size={shutil.disk_usage(self.disk).used + (megabytes << 20)}", str(self.disk))

    @contextlib.contextmanager
    def unmounted_store(self):
        """Shows this machine an empty directory in place of the store, and checks that it stays empty."""
        empty = self.root / "mount point"
        empty.mkdir(exist_ok=True)
        self.run("mount", "--bind", empty, self.cluster.store)
        yield
        self.run("umount", "-l", self.cluster.store)
        assert not list(empty.iterdir()), "backups or WAL went to the machine's own disk"

    @contextlib.contextmanager
    def spoiled_copies(self):
        """Keeps the database writing, and leaves no room for a consistent copy of its files."""
        copies = self.disk / "nomad-lite/client/backups/copies"
        self.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=1m", "none", copies)
        self.run("docker", "exec", "-d", self.container(), "sh", "-c", "echo 'insert into orders default values \\watch 0.05' | psql -h 127.0.0.1 -U app")
        yield
        self.sql("select pg_terminate_backend(pid) from pg_stat_activity where query like 'insert%'")
        self.run("umount", copies)

    def wait_stopped(self):
        until("all tasks to end", lambda: all(one["ClientStatus"] != "running" for one in self.get("/v1/allocations")), TIMEOUT)

    def container(self):
        return self.run("docker", "ps", "-qf", "name=^db-").strip()

    def sql(self, *statements, code=0):
        psql = ("psql", "-XqAtw", "-h", "127.0.0.1", "-U", "app", "-v", "ON_ERROR_STOP=1", *(f"--command={one}" for one in statements))
        return self.run("docker", "exec", self.container(), *psql, code=code).strip()

    def wait_database(self):
        until("PostgreSQL", lambda: self.sql("select 1", code=None) == "1", TIMEOUT)

    def status(self):
        return self.get(f"/v1/volume/backup/{VOLUME}")

    def deploy(self, host=None):
        """`host` is the machine on which the database will run, if it is not this server."""
        self.nomad("deploy", "-detach", "-port", "0")
        (host or self).wait_database()
        (host or self).sql("create table orders (id serial, note text)", "begin", "prepare transaction 'open'")
        return self

    def archive(self):
        last = self.status()["LastBackupID"]
        old_problem = self.status()["Problem"]
        self.nomad("volume", "backup", "-schedule", "0 3 1 1 *", "-database", "postgres", VOLUME)

        def has_ended(now):
            return (now["Problem"] not in ("", old_problem) or (now["LastBackupID"] != last and not now["RunningJobID"])) and now

        status = until("a base backup", lambda: has_ended(self.status()), TIMEOUT)
        assert not status["Problem"]
        return self

    def wait_archived(self):
        since = time.time_ns()
        until("the restorable point to advance", lambda: self.status()["RestorableTime"] > since, TIMEOUT)

    def restore_in_place(self, *flags, code=0, host=None):
        """Runs the manual's three commands, and returns the output of the restore."""
        self.nomad("job", "stop", "-detach", "shop")
        said = self.nomad("volume", "restore", "-replace", *flags, VOLUME, code=code)
        self.nomad("job", "start", "-detach", "shop")
        (host or self).wait_database()
        return said
