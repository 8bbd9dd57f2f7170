"""Checks that tests/coverage.md has a row for every known fault and attack, and that the tests it names exist."""
import glob
import os
import re
import sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
ROWS = 67
TENANT_CASES = [*range(1, 45)]


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as f:
        return f.read()


def section(heading):
    return read("tests", "coverage.md").split(f"\n## {heading}\n")[1].split("\n## ")[0]


def names_of_files(folder, pattern):
    out = set()
    for _, _, files in os.walk(os.path.join(ROOT, folder)):
        out.update(m.group(1) for m in (re.fullmatch(pattern, name) for name in files) if m)
    return out


def unit_tests():
    """"Suite.Test" of every unit test."""
    out = set()
    for folder, _, files in os.walk(os.path.join(ROOT, "src")):
        for name in files:
            if name.endswith("_test.cc"):
                out.update(".".join(found) for found in re.findall(r"^TEST(?:_F|_P)?\((\w+), (\w+)\)", read(folder, name), re.M))
    return out


def wrong_tenant_rows(text):
    """Each case of a hostile tenant names tests that have its number or are named themselves."""
    wrong = []
    seen = []
    units = unit_tests()
    for number, covered in re.findall(r"^\| (\d+) \| .*? \| (.*) \|$", text, re.M):
        seen.append(int(number))
        named = re.findall(r"`(\w+\.\w+)`", covered)
        wrong += [f"case {number}: there is no unit test {name}" for name in named if name not in units]
        if not named and "test_" not in covered:
            wrong.append(f"case {number}: no test is named")
        for module, function in re.findall(r"\b(test_\w+)(?: `(\w+)`)?", covered):
            if function == "" and module in re.findall(r"`(\w+)`", covered):
                continue
            code = "".join(read(path) for path in glob.glob(os.path.join(ROOT, "tests", "e2e", "*", module + ".py")))
            if not re.search(rf"def {function}\(" if function else rf"def test_(\d+_)*{number}_", code):
                wrong.append(f"case {number}: {module} has no test {function or 'with that number'}")
    if seen != TENANT_CASES:
        wrong.append(f"cases of hostile tenants are {seen}, not {TENANT_CASES}")
    return wrong


def main():
    planted = set(re.findall(r"X\((\w+),", read("src", "raft", "planted.h")))
    scenarios = names_of_files("src/raft/testdata", r"(\w+\.txt)")
    units = names_of_files("src", r"(\w+_test)\.cc")
    whole = names_of_files("tests/e2e", r"(test_\w+)\.py")
    faults = read("tests", "e2e", "cluster", "test_faults.py")
    wrong = []
    seen = []
    for line in section("Known faults").splitlines():
        if not re.match(r"\| \d+ \|", line):
            continue
        number, _, simulated, covered, bugs = (cell.strip() for cell in line.strip("|").split("|"))
        seen.append(int(number))
        if not simulated and not covered:
            wrong.append(f"row {number} names no test")
        for name in re.findall(r"\b\w+\.txt\b", covered):
            if name not in scenarios:
                wrong.append(f"row {number}: there is no scenario {name}")
        for name in re.findall(r"\b[a-z0-9_]+_test\b", covered):
            if name not in units:
                wrong.append(f"row {number}: there is no {name}.cc")
        for name in re.findall(r"\btest_[a-z0-9_]+\b", covered):
            if name not in whole:
                wrong.append(f"row {number}: there is no {name}.py in tests/e2e")
        for name in re.findall(r"\w+", bugs):
            if name not in planted:
                wrong.append(f"row {number}: there is no planted bug {name}")
        for quoted in re.findall(r'"([a-z ]+)"', covered) if "test_faults" in covered else []:
            if quoted not in faults and quoted.replace(" ", "_") not in faults:
                wrong.append(f"row {number}: test_faults.py knows no {quoted}")
    if seen != list(range(1, ROWS + 1)):
        wrong.append(f"rows are {seen}, not 1 to {ROWS}")
    wrong += wrong_tenant_rows(section("Hostile tenants"))
    for line in wrong:
        print(line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
