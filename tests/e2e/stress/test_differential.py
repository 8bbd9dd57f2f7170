"""The same random jobs and operations on nomad-lite and on the Nomad that NL_NOMAD names.

NL_DIFFERENTIAL_SEEDS lists other seeds, which then run for longer. differential.py also runs by itself.
"""
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from differential_rules import RULES
from harness import BINARY, ROOT, SLOWDOWN
from test_stress import missing

NOMAD = os.environ.get("NL_NOMAD")
SEEDS = os.environ.get("NL_DIFFERENTIAL_SEEDS", "").split()


def test_the_manual_lists_every_accepted_difference():
    page = Path(ROOT, "docs/reference/differences.md").read_text(encoding="utf-8")
    assert [phrase for phrase in RULES if phrase not in page] == []


@pytest.mark.skipif(not NOMAD, reason="NL_NOMAD names no nomad")
@pytest.mark.parametrize("seed", SEEDS or ["8"])
def test_nomad_behaves_the_same(seed):
    compare("differential.py", seed, [] if SEEDS else ["--jobs", "6", "--rounds", "3"])


@pytest.mark.skipif(not NOMAD, reason="NL_NOMAD names no nomad")
@pytest.mark.parametrize("seed", SEEDS or ["1"])
def test_commands_end_as_on_nomad_when_the_nodes_are_full(seed):
    compare("differential_commands.py", seed, [] if SEEDS else ["--rounds", "1"])


def compare(script, seed, size):
    if reason := missing():
        pytest.skip(reason)
    work = tempfile.mkdtemp(prefix="nomad-lite-differential-")
    done = subprocess.run([sys.executable, Path(__file__).with_name(script), "--bin", os.path.abspath(BINARY), "--nomad", NOMAD,
                           "--work", work, "--seed", seed, *size], capture_output=True, text=True, timeout=900 * SLOWDOWN, check=False)
    assert done.returncode == 0, f"{done.stdout}{done.stderr}\nthe logs are in {work}"
    assert done.stdout.splitlines()[-1].startswith("PASS")
    shutil.rmtree(work, ignore_errors=True)
