#!/usr/bin/env python3
"""Puts the sources of a module into groups that are compiled as one file each.

Most of what a small file costs is its headers and the templates that its neighbours instantiate too, so files are compiled together. Names of anonymous
namespaces (and aliases) that two files define differently keep them in different groups, and so does a local type that would hide the one that a later
file means. So nobody has to think of it while writing.

A new file must not move all files behind it into other groups, which would compile the rest of its module again. So each folder is grouped by itself first,
and then the groups that are small are joined. A group is named after its first file.

usage: unity_groups.py LINES_MAX FILE... --separate [FILE...]
It prints one "FILE;GROUP" a line; the same input always gives the same groups. The files after --separate get groups of their own, which moves no other file.
"""

import re
import sys
from dataclasses import dataclass
from pathlib import PurePath

TEMPLATE_ARGUMENTS = re.compile(r"<[^<>]*>")
DEFINES = re.compile(r"([A-Za-z_]\w*)\s*(?:final\b[^({=\[;]*|:\s[^({=\[;]*)?(?:[({=\[;]|$)")
ALIAS = re.compile(r"(using|namespace) [^{]*;$")
NO_CODE = re.compile(r'//.*|"(?:\\.|[^"\\\n])*"')
TYPE = re.compile(r"(?<![\w:.])[A-Z][a-z]\w*")
KEYWORDS = {"namespace", "template", "return", "if", "else", "for", "while", "switch", "case", "default", "public", "private", "extern"}


@dataclass
class Source:
    path: str
    lines: int
    names: dict[str, str]  # what each local name means
    types_used: set[str]  # those that it takes from elsewhere, without a namespace before them

    def goes_with(self, other: "Source") -> bool:
        first, later = (self, other) if self.path < other.path else (other, self)
        return later.types_used.isdisjoint(first.names) and all(first.names[name] == later.names[name] for name in first.names.keys() & later.names.keys())


Group = list[Source]


def local_names(file: str, text: str) -> dict[str, str]:
    """Names that the file defines at the beginning of a line inside an anonymous namespace, and every alias. Only an alias can mean the same in two files."""
    names = {}
    anonymous = False
    for line in text.splitlines():
        if line.startswith("namespace {"):
            anonymous = True
        elif line.strip() == "}  // namespace":
            anonymous = False
        elif line[:1].isalpha() and not line.startswith("TEST") and (anonymous or line.startswith(("using ", "static ")) or ALIAS.match(line)):
            meaning = line if ALIAS.match(line) else file
            while (shorter := TEMPLATE_ARGUMENTS.sub("", line)) != line:
                line = shorter
            found = DEFINES.search(line.removeprefix("namespace "))
            if found and found[1] not in KEYWORDS:
                names[found[1]] = meaning
    return names


def read(path: str) -> Source:
    with open(path, encoding="utf-8") as file:
        text = file.read()
    names = local_names(path, text)
    return Source(path, text.count("\n"), names, set(TYPE.findall(NO_CODE.sub("", text))) - names.keys())


def joined(parts: list[Group], lines_max: int) -> list[Group]:
    """Each part goes into the first group that has room for it."""
    groups: list[Group] = []
    for part in parts:
        for group in groups:
            if sum(source.lines for source in group + part) <= lines_max and all(a.goes_with(b) for a in group for b in part):
                group += part
                break
        else:
            groups.append(part)
    return groups


def main(lines_max: int, files: list[str], separate: list[str]) -> None:
    folders: dict[PurePath, list[Group]] = {}
    for file in files:
        folders.setdefault(PurePath(file).parent, []).append([read(file)])
    for group in joined([group for alone in folders.values() for group in joined(alone, lines_max)], lines_max):
        for source in group:
            kind, first = ("edited_", PurePath(source.path)) if source.path in separate else ("", PurePath(group[0].path))
            print(f"{source.path};{kind}{first.parent.name}_{first.stem}")


if __name__ == "__main__":
    divider = sys.argv.index("--separate")
    main(int(sys.argv[1]), sys.argv[2:divider], sys.argv[divider + 1 :])
