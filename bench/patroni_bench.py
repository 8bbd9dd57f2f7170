#!/usr/bin/env python3
"""Measures for how long a client of the Patroni example cannot write, when the primary loses power, is cut off, or is updated.

usage: NL_PATRONI=PROGRAM patroni_bench.py [BINARY] [--rounds N]
Three machines in namespaces are all servers. The client runs on the one without a member, and writes five rows a second. It needs root,
Docker, socat, PostgreSQL, and Patroni as tests/e2e/consul/test_patroni.py describes.
"""

import argparse
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "tests", "e2e"))
parser = argparse.ArgumentParser()
parser.add_argument("binary", nargs="?", default=os.path.join(HERE, "..", "build", "release", "bin", "nomad-lite"))
parser.add_argument("--rounds", type=int, default=3, help="how often each fault happens")
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The imports below read it.
from drill.machines import Room  # type: ignore[import-not-found]  # noqa: E402
from patroni_support import PATRONI, ReplicatedDatabase  # type: ignore[import-not-found]  # noqa: E402


def main() -> None:
    if not PATRONI:
        parser.error("NL_PATRONI must name Patroni's program")
    with Room() as room:
        database = ReplicatedDatabase(room)
        for fault in [database.power_cut, database.partition, database.update] * args.rounds:
            pause = database.longest_pause(fault)
            print(f"{fault.__name__}: no write for {pause:.1f} s; {len(database.lost_rows())} of {len(database.confirmed())} rows lost", flush=True)


if __name__ == "__main__":
    main()
