#!/usr/bin/env python3
"""Measures what backups cost a PostgreSQL, and how long its restore takes.

usage: postgres_backup_bench.py [BINARY] [--mib N] [--seconds N] [--rounds N]
pgbench runs with four clients, with WAL archiving, and without it before and after. The store is an S3 server on the same machine, so its work counts too.
The restore is timed from the command until the database accepts connections. The pause is that of a copy of the files, which a volume gets
if it is not declared to hold PostgreSQL. It needs root, restic, PostgreSQL and the Python of build/release/venv, which has the S3 server.
"""

import argparse
import os
import re
import statistics
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "tests", "e2e"))
parser = argparse.ArgumentParser()
parser.add_argument("binary", nargs="?", default=os.path.join(HERE, "..", "build", "release", "bin", "nomad-lite"))
parser.add_argument("--mib", type=int, default=1024, help="the size of the database")
parser.add_argument("--seconds", type=int, default=30, help="the length of each pgbench run; WAL is uploaded every 10")
parser.add_argument("--rounds", type=int, default=2, help="the number of runs before archiving and after it; twice as many have it")
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The imports below read it.
from backup_support import backup_agent, shell, wait_status  # type: ignore[import-not-found]  # noqa: E402
from harness import Agent, Cluster, until  # type: ignore[import-not-found]  # noqa: E402
from postgres_support import Database  # type: ignore[import-not-found]  # noqa: E402
from s3_server import KEY, SECRET, S3Server  # type: ignore[import-not-found]  # noqa: E402

MIB_PER_SCALE = 14.95
HOUR = 3600


def transactions_per_second(database: Database) -> float:
    database.sql("checkpoint")
    os.sync()
    output = database.run("pgbench", "-n", "-c", "4", "-T", str(args.seconds), timeout=HOUR).stdout
    return float(re.findall(r"^tps = ([\d.]+)", output, re.M)[0])


def measure_restore(agent: Agent, database: Database) -> None:
    size = int(database.sql("select pg_database_size('app')")) / 2**20
    shell(agent, f"nomad-lite job stop {database.id}")
    began = time.monotonic()
    shell(agent, f"nomad-lite volume restore -replace {database.volume}", timeout=HOUR)
    filled = time.monotonic()
    shell(agent, f"nomad-lite job start -detach {database.id}")
    database.wait_ready(HOUR)
    print(f"restore of {size:.0f} MiB and the WAL of those runs: {filled - began:.1f} s to fill the volume, {time.monotonic() - filled:.1f} s to recover")


def measure_pause(agent: Agent, database: Database) -> None:
    with database.under_load():
        output = shell(agent, f"nomad-lite volume backup -database none -max-pause 10m {database.volume}", timeout=HOUR)
    print("pause of a base backup: none; of a copy of the files:", re.findall(r"writers for (\d+ ms)", output)[0])


def main() -> None:
    with Cluster() as cluster, S3Server(cluster.folder) as s3:
        database = Database(segment_mb=16)
        agent = backup_agent(cluster)
        agent.cli("job", "run", "-detach", "-", input=database.job)
        database.wait_ready()
        database.run("pgbench", "-iq", "-I", "dtGvp", "-s", str(max(1, round(args.mib / MIB_PER_SCALE))), timeout=HOUR)
        plain = [transactions_per_second(database) for _ in range(args.rounds)]
        began = time.monotonic()
        store = {"Kind": "s3", "Endpoint": s3.address, "Bucket": "tests", "Region": "us-east-1", "AccessKeyID": KEY, "SecretAccessKey": SECRET}
        agent.api().put("/v1/operator/store", store)
        wait_status(agent, database.volume, "the base backup", lambda status: status["LastBackupID"] and not status["RunningJobID"])
        print(f"first base backup: {time.monotonic() - began:.0f} s", flush=True)
        archived = [transactions_per_second(database) for _ in range(2 * args.rounds)]
        measure_restore(agent, database)
        shell(agent, f"nomad-lite volume backup -schedule off {database.volume}")
        until("archiving to end", lambda: not database.sql("table pg_replication_slots"))
        plain += [transactions_per_second(database) for _ in range(args.rounds)]
        for name, rates in (("without", plain), ("with", archived)):
            print(f"pgbench {name} archiving: {statistics.mean(rates):.0f} tps ({min(rates):.0f} to {max(rates):.0f})")
        print(f"cost of archiving: {100 - 100 * statistics.mean(archived) / statistics.mean(plain):.1f} %", flush=True)
        measure_pause(agent, database)


main()
