"""Runs the linters on the files that are newer than the linters; called by tools/lint, which installs them.

usage: lint_files.py [--no-tidy] [FILE...]

Without FILE every tracked file counts that commit SINCE did not have. clang-tidy takes its flags from the compile commands of
build/release: files of a module are compiled in groups there, so a file borrows the flags of its module.
"""

import argparse
import json
import os
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SINCE = "369ca91"
BUILD = ROOT / "build" / "release"
BIN = Path(sys.executable).parent
CPP = (".cc", ".h")
# Options of GCC that clang does not know, and a compiler launcher that would only be in the way.
TIDY_FLAGS = ["-Qunused-arguments", "-Wno-unknown-warning-option", "-Wno-everything"]


def lines_of(*command: str) -> list[str]:
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    return done.stdout.splitlines()


def new_files() -> list[str]:
    """Tracked files that SINCE did not have. A clone without that commit cannot tell, and says so."""
    known = subprocess.run(["git", "cat-file", "-e", SINCE], cwd=ROOT, capture_output=True, check=False)
    if known.returncode != 0:
        print(f"lint: commit {SINCE} is not in this clone, so new files cannot be told from old ones: nothing checked")
        return []
    old = set(lines_of("git", "ls-tree", "-r", "--name-only", SINCE))
    # A file that was moved is no new one.
    for move in lines_of("git", "log", "--reverse", "--format=", "--name-status", "--find-renames", "--diff-filter=R", f"{SINCE}..HEAD"):
        if move and move.split("\t")[1] in old:
            old.add(move.split("\t")[2])
    return [name for name in lines_of("git", "ls-files") if name not in old and (ROOT / name).is_file()]


def is_python(name: str) -> bool:
    if name.endswith(".py"):
        return True
    with open(ROOT / name, "rb") as file:
        return file.readline(80).startswith((b"#!/usr/bin/env python3", b"#!/usr/bin/python3"))


def run(title: str, command: list[str | Path]) -> bool:
    done = subprocess.run([str(part) for part in command], cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"== {title}\n{done.stdout}{done.stderr}".rstrip())
    return done.returncode == 0


def module_flags() -> dict[str, list[str]]:
    """Compiler flags by target, as src/api/CMakeFiles/nl_api.dir."""
    flags: dict[str, list[str]] = {}
    for entry in json.loads((BUILD / "compile_commands.json").read_text()):
        arguments = shlex.split(entry["command"])
        compiler = next(i for i, word in enumerate(arguments) if word.endswith("c++"))
        output = arguments.index("-o")
        target = arguments[output + 1].split(".dir/")[0] + ".dir"
        flags.setdefault(target, arguments[compiler + 1 : output])
    return flags


def tidy(name: str, headers: str, flags: dict[str, list[str]]) -> bool:
    """`headers` is a pattern of those whose mistakes count as well."""
    folder = "/".join(name.split("/")[:2])
    module = folder.split("/")[-1]
    target = f"{module}_test" if name.endswith("_test.cc") else f"nl_{module}"
    arguments = flags.get(f"{folder}/CMakeFiles/{target}.dir")
    if arguments is None:
        print(f"lint: {name} belongs to no module that build/release compiles")
        return False
    return run(
        f"clang-tidy {name}",
        [BIN / "clang-tidy", "--quiet", f"--header-filter={headers}", name, "--", *arguments, *TIDY_FLAGS, f"-I{BUILD}"],
    )


def main() -> int:
    parser = argparse.ArgumentParser(description="runs the linters on new files")
    parser.add_argument("--no-tidy", action="store_true", help="leave out clang-tidy, which takes some 20 s a file")
    parser.add_argument("files", nargs="*")
    options = parser.parse_args()
    names = options.files or new_files()
    cpp = [name for name in names if name.endswith(CPP)]
    python = [name for name in names if is_python(name)]
    typed = [name for name in python if not name.startswith("tests/")]
    good = True
    if cpp:
        good &= run("clang-format", [BIN / "clang-format", "--dry-run", "--Werror", *cpp])
    if python:
        good &= run("ruff", [BIN / "ruff", "check", "--quiet", *python])
    if typed:
        good &= run("mypy", [BIN / "mypy", "--strict", "--scripts-are-modules", "--no-error-summary", *typed])
    sources = [name for name in cpp if name.endswith(".cc")]
    if sources and not options.no_tidy:
        flags = module_flags()
        headers = "(" + "|".join(name for name in cpp if name.endswith(".h")) + ")$"
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            good &= all(list(pool.map(lambda name: tidy(name, headers, flags), sources)))
    print(f"lint: {len(cpp)} C++ and {len(python)} Python files that are new: {'clean' if good else 'see above'}")
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
