#!/usr/bin/env python3
"""Finds field names that the command line reads, but that no response has. `Doc` reads such a field as empty, so nothing else notices a misspelling.

The names come from the sources, so the check needs no build. It compares names and not types: a field of another type is not found.

usage: check_fields.py [ROOT]
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

COMMENT_OR_STRING = re.compile(r'//.*|R"(\w*)\((?s:.*?)\)\1"|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\])\'')
NAME = r"[A-Za-z_][\w.:-]*"
# A subscript that is assigned to builds a request or a local object.
SUBSCRIPT = re.compile(rf'\[\s*"({NAME})"\s*\](\s*=(?!=))?')
ASSIGNED_BY_MACRO = re.compile(rf'\bNL_TRY\w*\(\s*\w+\["({NAME})"\],')
# The accessors of base/value_access.h, and the lookups in a map.
PATH = re.compile(r"\b\w+_at\([^;{}]*(\{[^{}]*\})")
LOOKUP = re.compile(r'(?:\bmember\w*\([^;(){}"]*|\bmap\(\)\.(?:contains|at|find)\()"(\w+)"')
# A name may also reach a subscript through a variable. Only one of several words looks like nothing else.
COMPOUND_NAME = re.compile(r'"([A-Z][a-z]+(?:[A-Z][a-z]*)+)"')
# The two names in `object[condition ? "A" : "B"]`.
CHOICE = re.compile(rf'\[[^\[\]"]*\?\s*"({NAME})"\s*:\s*"({NAME})"\s*\]')
# A column of table_of() has a title and a field.
COLUMNS = re.compile(r"\btable_of\(|\.columns\s*=|\bvector<Column>[^;(){]*[{(]")
COLUMN = re.compile(rf'\{{\s*"[^"]*",\s*"({NAME})"\s*[,}}]')
# The ways in which code writes a key without a field list: in a map's initializer, by a call, and in JSON text.
PAIR_KEY = re.compile(rf'\{{\s*"({NAME})",')
CALL_KEY = re.compile(rf'(?:emplace|emplace_back|insert_or_assign|try_emplace|\bset|\badd|\bput|\bkey|\bmember|\bfield)\w*\(\s*(?:[\w*]+,\s*)?"({NAME})"')
JSON_KEY = re.compile(rf'"({NAME})\\?"\s*:')
SETTING_KEY = re.compile(r'\.shown_as = "(\w+)"')
MAP_LITERAL = re.compile(r"\bMap(?: \w+)?\s*\{")
FIELD_LIST = re.compile(r"\bNL_FIELDS\w*\(\s*(\w+)")

# The names that the patterns above cannot derive.
OTHER_SOURCES = {
    "Keys of files that users write": "capability database driver_config fs_type keep max_failures max_pause mount_flags mount_options retain "
                                      "s3_enable_kms s3_server_side_encryption segments template test_schedule topology topology_request volume_options",
    "Fields of Vault and Consul": "accessor flags",
    "Keys that our agents compute": "driver.docker.volumes.enabled original raft",
    "Keys of requests": "UpdateNeededImages",
    "Names of Nomad's types, for templates": "AgentSelf JobPlanResponse MetricsSummary QuotaSpec SchedulerConfigurationResponse "
                                             "VaultWorkloadIdentityUpgradeCheck",
    "Words of the output": "DependencyNeverSatisfied InPlace JobArrayTaskLimit JobHeldUser MountPoint PrevCount",
}


def without_comments(text: str) -> str:
    return COMMENT_OR_STRING.sub(lambda found: "" if found[0].startswith("//") else found[0], text)


def bracketed(code: str, start: int) -> str:
    """Returns the text from `start` to the end of the first bracket that opens there."""
    depth = 0
    for found in re.compile(COMMENT_OR_STRING.pattern + r"|[(){}]").finditer(code, start):
        if found[0] in "({":
            depth += 1
        elif found[0] in ")}":
            depth -= 1
            if depth <= 0:
                return code[start:found.end()]
    return code[start:]


def reads(code: str) -> Iterator[tuple[int, str]]:
    """Yields the position and the name of each field that the code reads."""
    # Raw strings hold example files. Spaces keep the positions.
    code = COMMENT_OR_STRING.sub(lambda found: " " * len(found[0]) if found[0].startswith("R") else found[0], code)
    yield from ((found.start(1), found[1]) for found in SUBSCRIPT.finditer(code) if not found[2])
    for pattern in (LOOKUP, COMPOUND_NAME):
        yield from ((found.start(1), found[1]) for found in pattern.finditer(code))
    for path in PATH.finditer(code):
        yield from ((path.start(1) + found.start(1), found[1]) for found in re.finditer(rf'"({NAME})"', path[1]))
    for found in CHOICE.finditer(code):
        yield from ((found.start(group), found[group]) for group in (1, 2))
    for table in COLUMNS.finditer(code):
        yield from ((table.start() + found.start(1), found[1]) for found in COLUMN.finditer(bracketed(code, table.start())))


def model_names(sources: dict[Path, str], rules: str) -> set[str]:
    """Returns the JSON names of all field lists, by the rules in src/wire/names.cc."""
    def table(name: str) -> str:
        return bracketed(rules, rules.index(f"{name} = "))
    acronyms = dict(re.findall(r'\{"(\w+)",\s*"(\w+)"\}', table("kAcronyms")))
    irregular = {(kind, field): name for kind, field, name in re.findall(r'\{"(\w+)", "(\w+)", "(\w+)"\}', table("kIrregular"))}
    names = set(re.findall(r'"(\w+)"\}', table("kAsWritten")))
    for code in sources.values():
        for found in FIELD_LIST.finditer(code):
            for field in re.findall(r"\(\s*\d+,\s*(\w+)", bracketed(code, found.start())):
                regular = "".join(acronyms.get(word, word[:1].upper() + word[1:]) for word in field.split("_"))
                names.add(irregular.get((found[1], field), regular))
    return names


def written_names(code: str, is_in_command: bool) -> set[str]:
    """Returns the keys that the code writes. In a command, a pair may be a column or a query parameter, so only those in a map count."""
    names = {found[1] for found in SUBSCRIPT.finditer(code) if found[2]} | set(CALL_KEY.findall(code)) | set(ASSIGNED_BY_MACRO.findall(code))
    if not is_in_command:
        return names | set(PAIR_KEY.findall(code)) | set(JSON_KEY.findall(code)) | set(SETTING_KEY.findall(code))
    for found in MAP_LITERAL.finditer(code):
        names.update(PAIR_KEY.findall(bracketed(code, found.start())))
    return names


def read_sources(root: Path) -> dict[Path, str]:
    paths = [path for pattern in ("*.cc", "*.h", "*.def") for path in (root / "src").rglob(pattern)]
    return {path.relative_to(root): without_comments(path.read_text()) for path in sorted(paths)
            if not path.stem.endswith("_test") and not {"testing", "fakes", "sim"} & set(path.relative_to(root).parts)}


def is_command(path: Path) -> bool:
    return path.parts[1] == "cli"


def known_names(sources: dict[Path, str]) -> set[str]:
    names = model_names(sources, sources[Path("src/wire/names.cc")]) | {name for words in OTHER_SOURCES.values() for name in words.split()}
    for path, code in sources.items():
        names |= written_names(code, is_command(path))
    return names


def findings(sources: dict[Path, str], known: set[str]) -> Iterator[str]:
    for path, code in sources.items():
        for position, name in sorted(set(reads(code))) if is_command(path) else ():
            if name not in known:
                yield f'{path}:{code.count(chr(10), 0, position) + 1}: no response has the field "{name}"'


def main() -> int:
    sources = read_sources(Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parents[1])
    found = list(findings(sources, known_names(sources)))
    for finding in found:
        print(finding)
    if found:
        print("Correct the name. If it is right, or is not a field, add it to OTHER_SOURCES in tools/check_fields.py.")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
