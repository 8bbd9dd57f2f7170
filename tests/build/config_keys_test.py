"""Every setting that an agent accepts does something and is in the manual, or says that it changes nothing and why."""

import glob
import os
import re
import sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
AGENT = os.path.join(ROOT, "src", "agent")
# They read, lay over one another, and show all settings alike.
ABOUT_ALL = {"config.h", "config.cc", "config_reader.cc", "config_file.cc", "config_view.cc", "unused_settings.cc", "setting.h", "setting.cc", "config_test.cc"}
SETTINGS_LEAST = 350


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as f:
        return f.read()


def tables():
    """By name of a struct or of a list of keys: type, key and notes of each of its lines."""
    found = re.findall(r"^NL_(?:BLOCK|KEYS)\((\w+)\)(.*?)^NL_END", read(AGENT, "config", "settings.def"), re.S | re.M)
    return {name: re.findall(r"NL_(?:SETTING|KEY)\(([\w<>]+), (\w+)(.*?)\)$", body, re.S | re.M) for name, body in found}


def asked_keys(function, sources):
    """The keys that the reader of a block asks its `in` for, in the file that defines `function`."""
    (source,) = [text for text in sources if f"> {function}() {{" in text]
    keys = set(re.findall(r'\bin(?:\.\w+\(|,)\s*"(\w+)"', source))
    assert keys, function
    return sorted(keys)


def main():
    sources = [read(folder, n) for folder, _, names in os.walk(AGENT) for n in names if n.endswith((".cc", ".h")) and n not in ABOUT_ALL]
    code = "".join(sources)
    if "strict_hardening(" in code:
        code += re.search(r"^bool strict_hardening.*?^}", read(AGENT, "config", "config.cc"), re.S | re.M)[0]
    manual = "".join(read(ROOT, "docs", page) for page in ("reference/configuration.md", "reference/node-behavior.md", "reference/drivers.md"))
    pages = "".join(read(page) for page in glob.glob(os.path.join(ROOT, "docs", "*", "*.md")) if not re.search("/(adr|formats)/", page))
    lines = tables()
    wrong, seen, unused = [], [], []

    def check(path, notes, is_used, is_described):
        """Whether the setting has an effect."""
        seen.append(path)
        if ".no_effect" in notes:
            unused.append(path)
            return False
        if not is_described:
            wrong.append(f"{path} is not in the manual: docs/reference/configuration.md, or the page of its block")
        if not is_used:
            wrong.append(f"{path} is accepted and changes nothing: act on it, or give it a no_effect in settings.def")
        return True

    def keys_in(notes):
        if listed := re.search(r"\.keys = (\w+)", notes):
            return [(key, its_notes) for _, key, its_notes in lines[listed[1]]]
        asked = re.search(r"\.asked_keys = (\w+)", notes)
        return [(key, "") for key in asked_keys(asked[1], sources)] if asked else []

    def look(struct, prefix):
        for held, field, notes in lines[struct]:
            name = field.rstrip("_")
            inner = re.sub(r"^\w+<|>$", "", held)
            if not check(prefix + name, notes, re.search(rf"(\.|->|::){field}\b", code), inner in lines or re.search(rf"\b{name}\b", manual)):
                continue
            if inner in lines:
                look(inner, f"{prefix}{name}.")
            for key, its_notes in keys_in(notes):
                check(f"{prefix}{name}.{key}", its_notes, f'"{key}"' in code, re.search(rf"\b{key}\b", pages))

    look("Config", "")
    print("\n".join(wrong) or f"{len(seen)} settings, {len(unused)} of them without effect")
    return 1 if wrong or len(seen) < SETTINGS_LEAST else 0


sys.exit(main())
