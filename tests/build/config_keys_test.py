"""Every setting that an agent accepts does something and is in the manual, or stands among those that change nothing and why."""

import glob
import os
import re
import sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
AGENT = os.path.join(ROOT, "src", "agent")
CONFIG = os.path.join(AGENT, "config")
# They read, lay over one another, and show all settings alike.
ABOUT_ALL = {"config.h", "config.cc", "config_file.cc", "config_view.cc", "unused_settings.cc", "config_test.cc"}


def read(name):
    with open(os.path.join(CONFIG, name), encoding="utf-8") as f:
        return f.read()


def fields():
    """By struct: its fields, and for each the struct that it holds, if any."""
    out = {}
    for name, body in re.findall(r"struct (\w+) \{(.*?)\n\};", read("config.h"), re.S):
        listed = re.findall(r"\(\s*\d+, (\w+)\)", body)
        boxes = dict((f, t) for t, f in re.findall(r"(?:Box|Map)<(\w+)> (\w+)[,;]", body))
        boxes.update((f, t) for t, fs in re.findall(r"Box<(\w+)> ([\w, ]+);", body) for f in fs.split(", "))
        out[name] = {field: boxes.get(field) for field in listed}
    return out


def keys_of_maps():
    """Settings of blocks that have no struct: known_settings.cc lists them by block."""
    for block, keys in re.findall(r'\{"([\w.]+)",\s*\{(.*?)\}\}', read("known_settings.cc"), re.S):
        yield from (f"{block}.{key}" for key in re.findall(r'"(\w+)"', keys))


def main():
    sources = [os.path.relpath(os.path.join(folder, n), CONFIG) for folder, _, names in os.walk(AGENT) for n in names]
    code = "".join(read(n) for n in sources if n.endswith((".cc", ".h")) and n not in ABOUT_ALL)
    if "strict_hardening(" in code:
        code += re.search(r"^bool strict_hardening.*?^}", read("config.cc"), re.S | re.M)[0]
    unused = set(re.findall(r'\{"([\w.]+)",\s', read("unused_settings.cc")))
    structs = fields()
    wrong, seen = [], set()
    manual = "".join(read(os.path.join(ROOT, "docs", page)) for page in ("configuration.md", "nodes.md", "drivers.md"))

    def look(struct, prefix):
        for field, inner in structs[struct].items():
            path = prefix + field.rstrip("_")
            seen.add(path)
            used = re.search(r"(\.|->|::)" + field + r"\b", code)
            if path in unused:
                continue
            if inner not in structs and not re.search(rf"\b{field.rstrip('_')}\b", manual):
                wrong.append(f"{path} is not in docs/configuration.md or docs/nodes.md")
            if not used:
                wrong.append(f"{path} is accepted and changes nothing: act on it, or say so in unused_settings.cc")
            elif inner in structs:
                look(inner, path + ".")

    look("Config", "")
    # Settings that are read by their names.
    pages = "".join(read(page) for page in glob.glob(os.path.join(ROOT, "docs", "*.md")))
    for path in keys_of_maps():
        key = path.rsplit(".", 1)[1]
        if path in unused or path.rsplit(".", 1)[0] in unused:
            continue
        if not re.search(rf"\b{key}\b", pages):
            wrong.append(f"{path} is in no page of docs/")
        if f'"{key}"' not in code:
            wrong.append(f"{path} is accepted and changes nothing: act on it, or say so in unused_settings.cc")
    wrong += [f"unused_settings.cc names {path}, which is no setting" for path in sorted(unused - seen - set(keys_of_maps()))]
    print("\n".join(wrong) or f"{len(seen)} settings, {len(unused)} of them without effect")
    return 1 if wrong or len(seen) < 150 else 0


sys.exit(main())
