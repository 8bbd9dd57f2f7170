"""Every option and format field in the manual and the help of the real Slurm in NL_SLURM is classified in our help."""
import gzip
import os
import re
import subprocess

import pytest
from harness import BINARY

pytestmark = pytest.mark.skipif("NL_SLURM" not in os.environ, reason="runs on request: NL_SLURM=$(tools/install_slurm)")

COMMANDS = ["sbatch", "srun", "salloc", "squeue", "sacct", "scancel", "sinfo", "scontrol"]
# Slurm takes these, but its manual does not list them.
UNDOCUMENTED = {"squeue": {"%b"}}


def manual(command):
    with gzip.open(f"{os.environ['NL_SLURM']}/usr/share/man/man1/{command}.1.gz", "rt") as page:
        return page.read()


def headings(text):
    return [re.sub(r"\\f.|\\", "", line).strip() for line in re.findall(r"^\.TP.*\n(.*)", text, re.M)]


def real_help(command, directory):
    """The commands print their help without a cluster, except sacct, which needs accounting."""
    libraries = f"{os.environ['NL_SLURM']}/usr/lib/x86_64-linux-gnu"
    (directory / "slurm.conf").write_text(f"ClusterName=lab\nSlurmctldHost=localhost\nAuthType=auth/none\nPluginDir={libraries}/slurm-wlm\n")
    variables = {"SLURM_CONF": str(directory / "slurm.conf"), "LD_LIBRARY_PATH": f"{libraries}/slurm-wlm:{libraries}"}
    return subprocess.run([f"{os.environ['NL_SLURM']}/usr/bin/{command}", "--help"], env=variables, capture_output=True, text=True, check=False).stdout


def our_help(command):
    return subprocess.run([BINARY, "slurm", command, "--help"], capture_output=True, text=True, check=True).stdout


def real_fields(command):
    if command == "sacct":
        listed = manual(command).partition("Fields available:")[2].partition(".fi")[0]
        return set(re.findall(r"(?<![.\\\w])[A-Z]\w+", listed))
    names = headings(manual(command))
    first = next(place for place, name in enumerate(names) if name.startswith("-O, --Format"))
    last = next(place for place, name in enumerate(names) if place > first and name.startswith("-"))
    named = {word.lower() for name in names[first + 1:last] for word in name.split(" or ") if word not in ("size", ".", "suffix", "sufix")}
    return named | {name for name in names[:first] if re.fullmatch(r"%\w+", name)}


@pytest.mark.parametrize("command", COMMANDS)
def test_the_options_are_those_of_slurm(command, tmp_path):
    documented = [name for name in headings(manual(command)) if name.startswith("-")]
    real = set(re.findall(r"--(\w[\w-]*)", " ".join(documented))) | set(re.findall(r"^ {1,8}(?:-\w,? *)?--(\w[\w-]*)", real_help(command, tmp_path), re.M))
    lines = re.findall(r"^  (?:-(\w),|   ) (--.*)", our_help(command), re.M)
    ours = [(letter, set(re.findall(r"--([\w-]+)", names))) for letter, names in lines]
    assert len(real) > 10 and real - {name for _, names in ours for name in names} == set()
    assert [names for _, names in ours if not names & real] == []
    for letter, name in re.findall(r"^-(\w) ?, --([\w-]+)", "\n".join(documented), re.M):
        assert any(letter == own and name in names for own, names in ours), f"-{letter} is --{name}"


@pytest.mark.parametrize("command", ["squeue", "sacct", "sinfo"])
def test_the_format_fields_are_those_of_slurm(command):
    ours = " ".join(re.findall(r"format fields:\n((?:  .*\n)+)", our_help(command))).split()
    assert len(ours) == len(set(ours)) and set(ours) == real_fields(command) | UNDOCUMENTED.get(command, set())
