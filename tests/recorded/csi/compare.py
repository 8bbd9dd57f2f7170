#!/usr/bin/env python3
"""Compares two recordings of record.py: status, keys and types of answers, the command line's words, and the plugin's calls.

usage: compare.py REFERENCE.json OTHER.json [-v]
Prints 'agree/total' last. Extra keys are allowed, null agrees with anything. Of the command line's output, labels and table
headings have to be the same, not the values. Of the plugin's calls, the order for each volume and the keys that are filled.
"""
import json
import re
import sys
from pathlib import Path


def shape(v, path, out):
    if v is None:
        return
    out.setdefault(path, set()).add("num" if isinstance(v, (int, float)) and not isinstance(v, bool) else type(v).__name__)
    for k, x in v.items() if isinstance(v, dict) else []:
        shape(x, f"{path}.{'*' if re.fullmatch(r'[0-9a-f-]{36}', k) else k}", out)
    for x in v if isinstance(v, list) else []:
        shape(x, path + "[]", out)


def words(lines):
    """Labels of 'Label = value' lines, and headings: lines in which each word begins with a capital."""
    out = []
    for line in lines:
        label = re.match(r"\s*([A-Z][^=]*?)\s*= ", line)
        if label:
            out.append(label[1])
        elif re.fullmatch(r"(\s*[A-Z][\w/?]*\s*)+:?", line):
            out.append(" ".join(line.split()))
    return out


def calls(entries):
    """For each volume the changing calls in order, repeated ones once, with the filled keys."""
    out = {}
    for e in entries:
        if e["method"] in ("ListVolumes", "ListSnapshots", "ValidateVolumeCapabilities"):
            continue
        r = e["request"]
        step = (e["method"], e["code"], tuple(sorted(k for k, v in r.items() if v not in (None, "", [], {}, 0, False))))
        steps = out.setdefault((r.get("volume_id") or r.get("source_volume_id") or r.get("name") or r.get("snapshot_id") or "").removeprefix("vol-"), [])
        if step not in steps:
            steps.append(step)
    return out


def differences(a, b):
    if a["status"] != b["status"]:
        return [f"status {a['status']} -> {b['status']} {str(b['response'])[:100]}"]
    if a["kind"] == "cli":
        return [f"missing {w!r}" for w in words(a["response"]) if w not in words(b["response"])]
    if a["kind"] == "calls":
        x, y = calls(a["response"]), calls(b["response"])
        return [f"volume {v}: {[s[0] for s in x[v]]} -> {[s[0] for s in y.get(v, [])]}" for v in x if x[v] != y.get(v)]
    if a["status"] >= 400:
        return []
    x, y = {}, {}
    shape(a["response"], "", x)
    shape(b["response"], "", y)
    out = [f"missing {p}" for p in x if p not in y and (p.rpartition(".")[0] in y or not p.count(".")) and not p.endswith("[]")]
    out += [f"type {p} {x[p]} -> {y[p]}" for p in x if p in y and not y[p] <= x[p]]
    return out + [f"header {h}" for h in ("X-Nomad-Index", "X-Nomad-KnownLeader") if h in a["headers"] and h not in b["headers"]]


def main():
    reference, other = ({e["name"]: e for e in json.loads(Path(f).read_text())} for f in sys.argv[1:3])
    good = 0
    for name, entry in reference.items():
        found = differences(entry, other[name]) if name in other else ["not answered"]
        good += not found
        if found and "-v" in sys.argv:
            print(name, "|", "; ".join(found[:10]) + (f" ... {len(found)} in all" if len(found) > 10 else ""))
    print(f"{good}/{len(reference)}")


if __name__ == "__main__":
    main()
