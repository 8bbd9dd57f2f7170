"""Runs the linters on the files that were added after commit SINCE. tools/lint installs the linters and calls this script.

clang-tidy takes several seconds per file, so it checks only the files that changed since the commit NL_LINT_BASE. Without that variable, it checks
the most recently changed files. It takes each module's compiler flags from build/fast, or from the tree that NL_LINT_TREE names.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import check_requests
import check_terms
import unity_groups

ROOT = Path(__file__).resolve().parent.parent
SINCE = "369ca91"
BUILD = ROOT / "build" / os.environ.get("NL_LINT_TREE", "fast")
BIN = Path(sys.executable).parent
CPP = (".cc", ".h")
# Clang does not know all of GCC's options, and .clang-tidy decides which warnings are errors.
TIDY_FLAGS = ["-Wall", "-Wextra", "-Qunused-arguments", "-Wno-unknown-warning-option", "-Wno-error"]
# The build defines these paths for single files.
TIDY_FLAGS += [f'-D{name}=""' for name in ("NL_SOURCE_DIR", "NL_HTTP_FILE", "NL_NVML_FILE")]
# The first limit keeps clang-tidy within ten minutes on two cores.
TIDY_CHANGED_FILES_MAX = 50
TIDY_RECENT_FILES_MAX = 16
TIDY_GROUP_LINES_MAX = 15000
TEXT = (*CPP, ".def", ".py", ".ts", ".tsx", ".md", ".cmake")


def lines_of(*command: str) -> list[str]:
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    return done.stdout.splitlines()


def has_commit(name: str) -> bool:
    return subprocess.run(["git", "cat-file", "-e", f"{name}^{{commit}}"], cwd=ROOT, capture_output=True, check=False).returncode == 0


def new_files() -> list[str]:
    """Returns the tracked files that SINCE did not have."""
    if not has_commit(SINCE):
        sys.exit(f"lint: this clone lacks commit {SINCE}, which determines the files to check; run `git fetch --unshallow`")
    old = set(lines_of("git", "ls-tree", "-r", "--name-only", SINCE))
    # Moving a file does not make it new.
    for move in lines_of("git", "log", "--reverse", "--format=", "--name-status", "--find-renames", "--diff-filter=R", f"{SINCE}..HEAD"):
        if move and move.split("\t")[1] in old:
            old.add(move.split("\t")[2])
    return [name for name in lines_of("git", "ls-files") if name not in old and (ROOT / name).is_file()]


def changed_sources(sources: list[str]) -> list[str]:
    """Returns the changed files among `sources`, latest first. A changed header counts as a change to its source file."""
    base = os.environ.get("NL_LINT_BASE", "")
    base, limit = (base, TIDY_CHANGED_FILES_MAX) if has_commit(base) else (SINCE, TIDY_RECENT_FILES_MAX)
    names = lines_of("git", "diff", "--name-only", "HEAD") + lines_of("git", "log", "--format=", "--name-only", f"{base}..HEAD")
    changed = [name for name in dict.fromkeys(re.sub(r"\.h$", ".cc", name) for name in names) if name in sources]
    if len(changed) > limit:
        print(f"lint: clang-tidy checks the latest {limit} of the {len(changed)} files that changed since {base}; --tidy-all checks all files")
    return changed[:limit]


def terms(new: set[str], names: list[str]) -> bool:
    """Checks the wording of new files, of all documentation, and of the strings in the product's older files."""
    good = True
    for name in names:
        entire = name in new or name.endswith(".md")
        is_product = name.startswith("src/") and not name.endswith("_test.cc")
        if name.endswith(TEXT) and (entire or is_product) and name != "tools/check_terms.py" and (ROOT / name).is_file():
            scope = check_terms.STRING if not entire else check_terms.STRING_OR_COMMENT if name.endswith((*CPP, ".def")) else check_terms.EVERYTHING
            for number, finding in check_terms.findings((ROOT / name).read_text(), scope):
                print(f"{name}:{number}: {finding}")
                good = False
    return good


def requests(names: list[str]) -> bool:
    """Checks the error handling of all commands, because a finding is a bug and not a matter of style."""
    found = [f"{name}:{number}: {finding}\n" for name in names if name.startswith("src/cli/") and name.endswith(CPP) and (ROOT / name).is_file()
             for number, finding in check_requests.findings((ROOT / name).read_text())]
    print(*found, sep="", end="")
    return not found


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
    # clang-tidy would take the standard library of Debian's older GCC.
    gcc = Path(lines_of("g++", "-print-libgcc-file-name")[0]).parent
    for entry in json.loads((BUILD / "compile_commands.json").read_text()):
        # clang-tidy needs the compiler's warnings, and cannot read another version's precompiled headers.
        arguments = shlex.split(re.sub(r" -Xclang \S+| -w(?= )| -x c\+\+-header", "", entry["command"]))
        compiler = next(i for i, word in enumerate(arguments) if "++" in word)
        output = arguments.index("-o")
        target = arguments[output + 1].split(".dir/")[0] + ".dir"
        flags.setdefault(target, [*arguments[compiler + 1 : output], f"--gcc-install-dir={gcc}"])
    return flags


def tidy_groups(sources: list[str]) -> list[list[str]]:
    """Groups the files of each library and test program, because clang-tidy spends most of its time in the headers that they share."""
    targets: dict[tuple[str, bool], list[unity_groups.Group]] = {}
    for name in sorted(sources):
        is_separate = not name.startswith("src/") or re.search(r"_(main|fuzz)\.cc$|/(programs?|static_link)/", name)
        targets.setdefault((name if is_separate else name.split("/")[1], name.endswith("_test.cc")), []).append([unity_groups.read(name)])
    return [[source.path for source in group] for files in targets.values() for group in unity_groups.joined(files, TIDY_GROUP_LINES_MAX)]


def tidy(group: list[str], headers: list[str], flags: dict[str, list[str]]) -> bool:
    """Checks `group` as one translation unit. Findings in `headers` count too."""
    *earlier, last = group
    module = last.split("/")[1]
    # Benchmarks, fuzzers and modules without a library use the flags of the top module, which cover all dependencies.
    arguments = flags.get(f"src/{module}/CMakeFiles/nl_{module}.dir") or flags["src/cli/CMakeFiles/nl_cli.dir"]
    return run(
        f"clang-tidy {module}",
        [BIN / "clang-tidy", "--quiet", f"--header-filter=({'|'.join(group + headers)})$", last, "--", *arguments, *TIDY_FLAGS,
         f"-I{BUILD}", f"-I{ROOT}", *(f"--include={name}" for name in earlier)],
    )


def main() -> int:
    parser = argparse.ArgumentParser(description="runs the linters on new files")
    parser.add_argument("--no-tidy", action="store_true", help="skip clang-tidy")
    parser.add_argument("--tidy-all", action="store_true", help="run clang-tidy on all new files, not only on changed ones")
    parser.add_argument("files", nargs="*")
    options = parser.parse_args()
    new = new_files()
    names = options.files or new
    cpp = [name for name in names if name.endswith(CPP)]
    python = [name for name in names if is_python(name)]
    typed = [name for name in python if not name.startswith("tests/")]
    good = terms(set(new), options.files or lines_of("git", "ls-files"))
    good &= requests(options.files or lines_of("git", "ls-files"))
    if cpp:
        good &= run("clang-format", [BIN / "clang-format", "--dry-run", "--Werror", *cpp])
    if python:
        good &= run("ruff", [BIN / "ruff", "check", "--quiet", *python])
    if typed:
        good &= run("mypy", [BIN / "mypy", "--strict", "--scripts-are-modules", "--no-error-summary", *typed])
    sources = [name for name in cpp if name.endswith(".cc")]
    if sources and not options.no_tidy:
        if not options.files and not options.tidy_all:
            sources = changed_sources(sources)
        flags = module_flags()
        headers = [name for name in cpp if name.endswith(".h")]
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            good &= all(list(pool.map(lambda group: tidy(group, headers, flags), tidy_groups(sources))))
    print(f"lint: {len(cpp)} C++ and {len(python)} Python files that are new: {'clean' if good else 'see above'}")
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
