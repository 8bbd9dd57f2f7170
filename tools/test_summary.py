#!/usr/bin/env python3
"""Counts the test cases of the last CTest run, and prints the slowest programs and the reason for each skip. CTest itself sees only one result for each test program.

RESULTS is the directory with ctest.xml and the JUnit reports of the test programs, which are named after their CTest entries.
"""
import argparse
import re
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

RETRIES_MAX = 2
SLOWEST_SHOWN = 15
FAILURE_LINES_SHOWN = 8
FAILURE_LINE_LENGTH = 300
RECORDED_SECONDS_MIN = 15
# How an agent, the test harness and a shell report a crash or an internal error.
BUG = re.compile(r"nomad-lite crashed|nomad-lite: assertion failed|internal error|ended by signal|Segmentation fault|core dumped|terminate called")


@dataclass
class Case:
    name: str
    failed: bool = False
    skip_reason: str | None = None
    failure_text: str = ""


def read_case(prefix: str, element: ElementTree.Element) -> Case:
    case = Case(prefix + element.get("name", ""), failed=element.find("failure") is not None or element.find("error") is not None)
    case.failure_text = "".join(one.text or "" for one in element if one.tag in ("failure", "error"))
    if (skipped := element.find("skipped")) is not None:
        # GoogleTest puts the source location in front of the reason. pytest reports a skipped module only in the element's text.
        message = skipped.get("message", "")
        lines = ((skipped.text or "") if message == "collection skipped" else message).strip().splitlines()
        case.skip_reason = lines[-1] if lines else "no reason given"
    return case


def read_cases(results: Path) -> list[Case]:
    cases = []
    for entry in ElementTree.parse(results / "ctest.xml").iter("testcase"):
        program = read_case("", entry)
        report = results / f"{program.name}.xml"
        inner = [read_case(f"{program.name}: ", case) for case in ElementTree.parse(report).iter("testcase")] if report.exists() else []
        cases += inner
        # A program that crashes or times out reports no failed case.
        if not inner or (program.failed and not any(case.failed for case in inner)):
            cases.append(program)
    return cases


def check_skips(skips: dict[str, list[str]], allowed_file: Path) -> None:
    allowed = tuple(line for line in allowed_file.read_text().splitlines() if line and not line.startswith("#"))
    if unexpected := [f"{names[0]}: {reason}" for reason, names in skips.items() if not reason.startswith(allowed)]:
        sys.exit("\n    ".join([f"These tests were skipped for a reason that {allowed_file} does not list:", *unexpected]))


def retryable(results: Path) -> list[str]:
    """Returns the failed test programs. Exits unless a busy machine could explain all their failures."""
    entries = ElementTree.parse(results / "ctest.xml").iter("testcase")
    failed = {entry.get("name", ""): "".join(entry.itertext()) for entry in entries if entry.get("status") != "run"}
    if not failed:
        sys.exit("No retry: the run failed, but no test did.")
    if len(failed) > RETRIES_MAX:
        sys.exit(f"No retry: more than {RETRIES_MAX} test programs have failed.")
    for name, output in failed.items():
        if not name.startswith(("e2e/", "ui/e2e")):
            sys.exit(f"No retry: {name} is not an end-to-end test.")
        report = results / f"{name}.xml"
        if found := BUG.search(output + (report.read_text(errors="replace") if report.exists() else "")):
            sys.exit(f'No retry: the output of {name} has "{found[0]}".')
    return list(failed)


def durations(results: Path) -> list[tuple[float, str]]:
    """Returns each test program's seconds and name, longest first."""
    return sorted(((float(entry.get("time", 0)), entry.get("name", "")) for entry in ElementTree.parse(results / "ctest.xml").iter("testcase")), reverse=True)


def print_slowest(results: Path) -> None:
    print("Slowest:", *(f"    {seconds:6.0f} s  {name}" for seconds, name in durations(results)[:SLOWEST_SHOWN]), sep="\n")


def print_durations(results: Path) -> None:
    print("# The seconds of the longer end-to-end files. After ./test --all: tools/test_summary.py --durations build/release/results > tests/durations.txt")
    print(*(f"{seconds:.0f} {name}" for seconds, name in durations(results) if name.startswith("e2e/") and seconds >= RECORDED_SECONDS_MIN), sep="\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", metavar="RESULTS", type=Path)
    parser.add_argument("--check-skips", metavar="FILE", type=Path, help="only check that FILE lists the reason for every skip")
    parser.add_argument("--retryable", action="store_true", help="only list the failed programs, or fail unless they may all run again")
    parser.add_argument("--durations", action="store_true", help="only print the contents of tests/durations.txt")
    options = parser.parse_args()
    if options.durations:
        print_durations(options.results)
        return
    if options.retryable:
        print(*retryable(options.results))
        return
    cases = read_cases(options.results)
    skips: dict[str, list[str]] = defaultdict(list)
    for case in cases:
        if case.skip_reason is not None:
            skips[case.skip_reason].append(case.name)
    if options.check_skips:
        check_skips(skips, options.check_skips)
        return
    for reason, names in sorted(skips.items()):
        print(f"Skipped: {reason}", *(f"    {name}" for name in names), sep="\n")
    print_slowest(options.results)
    failed = [case for case in cases if case.failed]
    # A long run's log may be cut to its end.
    for case in failed:
        lines = case.failure_text.strip().splitlines()
        causes = [line for line in lines if line.startswith("E ")] or lines
        print(f"Failed: {case.name}", *(f"    {line[:FAILURE_LINE_LENGTH]}" for line in causes[:FAILURE_LINES_SHOWN]), sep="\n")
    skipped = sum(len(names) for names in skips.values())
    print(f"{len(cases) - len(failed) - skipped} passed, {len(failed)} failed, {skipped} skipped")


if __name__ == "__main__":
    main()
