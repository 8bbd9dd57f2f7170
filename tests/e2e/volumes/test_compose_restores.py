"""The good backups of a Compose project's PostgreSQL restore, and checking them harms nothing."""

import concurrent.futures
import contextlib
import os
import random
import re
import shutil
import threading
import time
from pathlib import Path

import pytest
from backup_support import TIMEOUT
from compose_database import AMPLE_MEGABYTES, LAYOUTS, ROLES, SETTING, SETTINGS, STORE, VOLUME, DatabaseMachine, Shop
from harness import BINARY, POLL, earlier_release, until
from postgres_support import IS_USABLE
from private_network import long_test

pytestmark = pytest.mark.skipif(not (IS_USABLE and shutil.which("dockerd")), reason="needs root, restic, Docker and PostgreSQL")

CHECKED = "logged in to the restored database"
CONTENTS = "select count(*), md5(string_agg(t::text, '' order by id)) from orders t"
ORDINARY = (LAYOUTS["root"], ROLES[".env"], SETTINGS["arguments"], {"user": "999:999"})


@pytest.mark.parametrize(("commit", "settings"), [("6f2c3d3", "include"), ("fa9d3bb", "config_file")])
def test_the_backup_and_archive_of_an_earlier_release(commit, settings):
    if not earlier_release(commit):
        pytest.skip(f"NL_OLD_BINARY does not name {commit}")
    with Shop(LAYOUTS["root"], ROLES[".env"], SETTINGS[settings], {"user": "999:999"}) as shop:
        machine = DatabaseMachine(shop, earlier_release(commit)).install_server().deploy().archive()
        machine.sql("alter system set work_mem = '5MB'", "insert into orders (note) values ('only in the archive')")
        machine.nomad("job", "stop", "-detach", "shop")
        machine.wait_stopped()
        machine.upgrade()
        said = machine.restore_in_place()
        assert CHECKED in said and "takes them back: work_mem." in said and "are kept" not in said, said
        assert machine.sql("select note from orders", "select gid from pg_prepared_xacts") == "only in the archive\nopen"


@contextlib.contextmanager
def repeating(action):
    """Calls `action` again and again during the block, and passes on its exception."""
    done = threading.Event()

    def repeat():
        while not done.wait(POLL):
            action()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        repeated = pool.submit(repeat)
        try:
            yield
        finally:
            done.set()
            repeated.result()


def on_second_machine(shop):
    """Returns the server, and the node that has the database."""
    server = DatabaseMachine(shop).install_server()
    node = DatabaseMachine(shop).install(*server.invite())
    until("the nodes", lambda: len(server.ready_nodes()) == 2)
    server.nomad("node", "eligibility", "-disable", "-self")
    server.deploy(node).nomad("node", "eligibility", "-enable", "-self")
    return server, node


class RandomHistory:
    """Changes, backs up and restores a database, and remembers what it held after each step.

    Every confirmed row must stay recoverable, unless the user has agreed to lose it with -keep, -force or a file copy's restore.
    """

    def __init__(self, rng, server, host):
        self.rng, self.server, self.host, self.moments = rng, server, host, []

    def run(self, count):
        steps = [self.write, self.back_up, self.go_back, self.restore_from_full_store, self.lose_the_share, self.replace_the_store]
        for step in [self.write, *self.rng.choices(steps, [6, 1, 2, 2, 1, 1], k=count)]:
            print(step.__name__)
            step()
            self.remember()

    def remember(self):
        self.moments.append({"contents": self.host.sql(CONTENTS), "time": self.host.sql("select now()"), "may_be_gone": False})
        return self.moments[-1]

    def copy_files(self, before, restores):
        """Before the database has base backups, a full disk spoils a file copy. The copy before it is then restored, perhaps repeatedly."""
        backup = ("volume", "backup", "-keep", 1, *(["-before", "psql -U app -c checkpoint"] if before else []), VOLUME)
        contents = self.host.sql("insert into orders default values", CONTENTS)
        self.server.nomad(*backup)
        good = self.server.status()["LastBackupID"]
        with self.host.spoiled_copies():
            assert "is inconsistent" in self.server.nomad(*backup, code=int(not before))
        self.server.nomad("job", "stop", "-detach", "shop")
        said = "".join(self.server.nomad("volume", "restore", "-replace", "-backup", good, VOLUME) for _ in range(restores))
        self.server.nomad("job", "start", "-detach", "shop")
        self.host.wait_database()
        kept = re.findall(r"rm -r '(.*)'", said)
        assert self.host.sql(CONTENTS) == contents and len(kept) == 1, said
        assert kept[0] in self.host.nomad("doctor", code=None)
        shutil.rmtree(kept[0])

    def restore_from_full_store(self):
        """Each restore has rows that only the volume holds. The rows that the last one leaves out come back once the store has room."""
        with self.host.cluster.full_store():
            for _ in range(self.rng.choice([1, 2])):
                self.write()
                earlier = self.remember()
                self.write()
                latest = self.remember()
                wanted, flags = self.rng.choice([(earlier, ["-time", earlier["time"]]), (latest, [])])
                said = self.server.restore_in_place(*flags, host=self.host)
                assert self.host.sql(CONTENTS) == wanted["contents"], said
        self.server.wait_archived()
        assert not list(self.host.disk.glob("*/host_volumes/*/pgsql_tmp.before-restore/*"))
        if wanted is not latest:
            self.go_back(latest)

    def lose_the_share(self):
        with self.host.unmounted_store():
            self.write()
            assert "operator store apply" in self.server.nomad("volume", "backup", VOLUME, code=1)
            until("the archiver's report", lambda: "WAL archiving fails" in self.server.status()["Problem"])
        self.server.wait_archived()
        self.server.nomad("volume", "backup", VOLUME)

    def replace_the_store(self):
        """The backup disk dies with all earlier moments. The step ends once the status reports a backup on the new one."""
        last, since = self.server.status()["LastBackupID"], time.time_ns()
        self.host.cluster.empty_store()
        self.moments.clear()
        self.server.cli("operator", "store", "apply", "-", given=STORE)

        def is_backed_up(status):
            return status["LastBackupID"] != last and status["RestorableTime"] > since and not status["Problem"] and not status["RunningJobID"]

        until("a base backup in the new store", lambda: is_backed_up(self.server.status()), TIMEOUT)

    def write(self):
        self.host.sql(self.rng.choice([
            f"insert into orders (note) select md5(random()::text) from generate_series(1, {self.rng.choice([1, 100, 30_000])})",
            "delete from orders where id % 3 = 0", "update orders set note = note || 'x' where id % 7 = 0", "truncate orders",
            "select pg_switch_wal()", "checkpoint", "vacuum full orders", f"alter system set max_connections = {self.rng.randrange(20, 200)}",
        ]), "insert into orders default values")

    def back_up(self):
        keep = self.rng.choice([0, 0, 2])
        self.server.nomad("volume", "backup", "-keep", keep, VOLUME)
        for moment in self.moments if keep else []:
            moment["may_be_gone"] = True

    def go_back(self, moment=None):
        moment, before = moment or self.rng.choice(self.moments), self.host.sql(CONTENTS)
        said = self.server.restore_in_place("-time", moment["time"], code=None, host=self.host)
        assert CHECKED in said or moment["may_be_gone"], said
        assert self.host.sql(CONTENTS) == (moment["contents"] if CHECKED in said else before), said
        self.server.wait_archived()


def replace_machine(shop, server, host, command):
    """Loses `host`. Returns the machine that has the database afterwards, and the command's output."""
    if command == "install -restore":
        (shop.project / "key").write_text(server.cli("cluster", "backup", "-key").stdout)
        host.halt()
        new, words = DatabaseMachine(shop), ("install", "-restore", str(shop.store), "-key", "key")
        return new, new.install(*words).nomad(*words)
    host.halt()
    until("the node to be down", lambda: server.ready_nodes() == [server.name])
    names = [host.name] if command.startswith("node") else [one["Name"] for one in server.get("/v1/volumes?type=host")]
    return server, "".join(server.nomad(*command.split(), server.name, name) for name in names)


@long_test
@pytest.mark.parametrize("seed", os.environ.get("NL_SEED", str(random.randrange(1 << 32))).split())
def test_every_restore_gives_what_the_database_held_at_its_time(seed):
    """NL_SEED repeats runs, and NL_RESTORE_STEPS sets their length."""
    rng = random.Random(int(seed))
    layout, role, settings = (rng.choice(list(table)) for table in (LAYOUTS, ROLES, SETTINGS))
    keys = rng.choice([{}, {"user": "999:999"}]) | rng.choice([{}, {}, {"mem_reservation": "16m"}])
    is_tight = rng.random() < 0.4
    command = rng.choice(["volume restore -replace", "volume restore -to", "node remove -yes -restore-to", *["install -restore"] * 3])
    copies = rng.choice([None, {"before": rng.random() < 0.6, "restores": rng.choice([1, 2])}])
    print(f"{seed=} {layout=} {role=} {settings=} {keys=} {is_tight=} {command=} {copies=}")
    with Shop(LAYOUTS[layout], ROLES[role], SETTINGS[settings], keys) as shop:
        server, host = on_second_machine(shop) if command.endswith("-to") else [DatabaseMachine(shop).install_server().deploy()] * 2
        history = RandomHistory(rng, server, host)
        if copies:
            history.copy_files(**copies)
        server.archive()
        steps = int(os.environ.get("NL_RESTORE_STEPS", "20"))
        # The whole machine is lost after any step, and nobody has asked for a cluster backup.
        history.run(rng.randrange(steps + 1) if command == "install -restore" else steps)
        # A file that is mounted writable is a second volume, which only the cluster's backup has.
        if settings == "config_file":
            server.nomad("cluster", "backup")
        if is_tight:
            # 30 MB of WAL become 320 MB of pages.
            host.sql("create table wide with (fillfactor = 10) as select repeat('x', 700) from generate_series(1, 40000)")
            host.leave_free(320)
        contents = host.sql("alter system set work_mem = '5MB'", "insert into orders default values", CONTENTS)
        server.wait_archived()

        def check_disk():
            assert shutil.disk_usage(host.disk).free > 32 << 20, "the restore test fills the database's disk"

        with repeating(check_disk):
            said = server.nomad("volume", "backup", "-test", VOLUME, code=int(is_tight))
        assert re.search("could not run: .*disk" if is_tight else "The test passed", said), said
        if command != "volume restore -replace":
            host, said = replace_machine(shop, server, host, command)
            assert CHECKED in said, said
        elif is_tight:
            assert "-force, which deletes the old files" in server.restore_in_place(code=1) and host.sql(CONTENTS) == contents
            said = server.restore_in_place("-force")
        else:
            assert CHECKED in (said := server.restore_in_place()), said
        host.wait_database()
        assert host.sql(CONTENTS) == contents and "work_mem" in said, said


@long_test
def test_a_check_that_cannot_run_blocks_nothing_and_keeps_the_old_files():
    with Shop(LAYOUTS["root"], ROLES[".env"], {"command": ["-c", SETTING, "-c", "restore_command=false"], "user": "999:999"}) as shop:
        machine = DatabaseMachine(shop).install_server().deploy().archive()
        machine.sql("insert into orders default values")
        report_low_memory(machine)
        assert "of memory left" in machine.nomad("volume", "backup", "-test", VOLUME, code=1)
        until("the condition", lambda: "the last restore test could not run" in machine.nomad("top", code=None))
        said = machine.restore_in_place()
        machine.run("umount", "/proc/meminfo")
        kept = Path(re.search(r"was not checked.*of memory left.*rm -r '(.*)'", said, re.S)[1])
        assert (kept / "PG_VERSION").exists() and machine.sql("select count(*) from orders") == "1"

        # The old files are in no backup, and a user's command sees no secret.
        machine.wait_archived()
        machine.nomad("volume", "backup", VOLUME)
        check = f'test ! -e {kept.parent.name} && test "$POSTGRES_USER" = app && ! env | grep s[e]same && ! grep -rs s[e]same /secrets /local'
        machine.nomad("volume", "backup", "-test", "-check", check, VOLUME)
        until("the condition to end", lambda: "PROBLEMS" not in machine.nomad("top", code=None))

        machine.nomad("job", "stop", "-detach", "shop")
        until("the database to stop", lambda: not machine.container())
        break_image(machine)
        said = machine.nomad("volume", "restore", "-replace", VOLUME)
        assert "the helper task did not start" in said and len(list(kept.parent.iterdir())) == 2, said


@long_test
def test_the_check_ignores_the_jobs_timeouts_but_not_a_broken_setting_of_the_backup():
    with Shop(LAYOUTS["root"], ROLES[".env"], {"command": ["-c", SETTING, "-c", "transaction_timeout=1h"]}) as shop:
        machine = DatabaseMachine(shop).install_server().deploy().archive()
        machine.sql("alter database app set statement_timeout = 1", "alter database app set default_transaction_read_only = on")
        machine.wait_archived()
        machine.nomad("volume", "backup", "-test", "-check", 'test "$(psql -XAt -d postgres -c "show transaction_timeout")" = 0', VOLUME)
        machine.run("docker", "exec", machine.container(), "psql", "-U", "app", "postgres", "-c", "alter database app reset all")
        machine.sql("alter system set shared_preload_libraries = 'a,b'")
        machine.nomad("volume", "backup", VOLUME)
        machine.sql("alter system reset shared_preload_libraries", "insert into orders default values")
        assert "could not access file" in machine.restore_in_place(code=1) and machine.sql("select count(*) from orders") == "1"


def report_low_memory(machine):
    (machine.root / "meminfo").write_text(re.sub(r"(MemAvailable: *)\d+", r"\g<1>1000", Path("/proc/meminfo").read_text()))
    machine.run("mount", "--bind", machine.root / "meminfo", "/proc/meminfo")


def break_image(machine):
    machine.run("sh", "-ec", "docker rmi -f $(docker images -q); tar -c role | docker import - postgres:17")


@long_test
@pytest.mark.parametrize("can_start", [True, False])
def test_an_unchecked_restore_succeeds_only_if_its_job_starts(can_start):
    with Shop(*ORDINARY) as shop:
        server, node = on_second_machine(shop)
        server.archive()
        node.halt()
        until("the node to be down", lambda: server.ready_nodes() == [server.name])
        if can_start:
            report_low_memory(server)
        else:
            break_image(server)
        said = server.nomad("node", "remove", "-yes", "-restore-to", server.name, node.name, code=int(not can_start))
        assert "was not checked" in said and (server.sql("select 1") == "1" if can_start else 'job "shop" has not started' in said), said


@long_test
def test_a_backup_that_a_restore_would_refuse_fails_and_the_advice_ends_that():
    with Shop(*ORDINARY) as shop:
        machine = DatabaseMachine(shop).install_server().deploy()
        # A consistent copy would need twice the volume's size.
        machine.sql("create table wide with (fillfactor = 10) as select repeat('x', 700) from generate_series(1, 15000)", "checkpoint")
        machine.leave_free(250)
        with repeating(lambda: machine.sql("insert into orders default values")):
            assert "a restore would refuse this backup" in machine.nomad("cluster", "backup", code=1)
            assert not machine.status()["RestorableTime"] and not machine.status()["Archives"]
            advice = until("the advice", lambda: re.search(r"nomad-lite volume backup -database.*", machine.nomad("top", code=None)))[0]
            machine.run("sh", "-c", advice.replace("nomad-lite", BINARY))
        machine.leave_free(AMPLE_MEGABYTES)
        until("the problem to end", lambda: "PROBLEMS" not in machine.nomad("top", code=None))
        assert CHECKED in machine.restore_in_place()
