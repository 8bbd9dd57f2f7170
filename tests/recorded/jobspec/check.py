#!/usr/bin/env python3
"""Checks a server's jobspec parser against recorded answers, or records them.

usage: check.py ADDR [--record] [--dir DIR] [-v] [NAME...]

DIR (by default the folder of this script) holds NAME.hcl, NAME.vars where the file has variable values, and NAME.json, the
reference's answers: {parse_status, parse, canonical_status, canonical, validate_status, validate, error}, and error_also where
the reference words the same refusal in several ways.

Each file the reference parses gives three checks: /v1/jobs/parse plain, the same with Canonicalize, and /v1/validate/job of the
reference's own plain answer, so that one mistake in parsing is not counted again there. Each file the reference refuses gives one
check: a 4xx status. A second figure counts, over the refused files whose error names a place, those answered with the same line
and column in front.

Null or missing in the reference agrees with null, missing, "", 0, false, [] and {}; everything else must be equal, numbers by
value. Prints one line per disagreement, with -v also the agreements, then totals by kind and last
'AGREE/TOTAL; positions AGREE/TOTAL'. Exits with 1 when anything disagrees.
"""
import argparse
import http.client
import json
import os
import re
import sys
import urllib.error
import urllib.request

KINDS = ("parse", "canonical", "validate")
REPEATS = 8  # the reference walks maps in random order: ask again to see what that changes
TIMEOUT = 60
MISSING = object()
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\Z")
PLACE = re.compile(r"(?:Failed to parse job: )?(?:unable to parse var content: )?input\.hcl:(\d+),(\d+)")


def ask(addr, path, body):
    """Returns the status, the decoded answer (None if it is not JSON) and the text. Status 0: no answer at all."""
    request = urllib.request.Request(addr + path, method="POST", data=json.dumps(body).encode())
    request.add_header("Content-Type", "application/json")
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT) as answer:
            status, raw = answer.status, answer.read()
    except urllib.error.HTTPError as e:
        status, raw = e.code, e.read()
    except (OSError, http.client.HTTPException) as e:
        return 0, None, str(e)
    text = raw.decode("utf-8", "replace")
    try:
        return status, json.loads(text), text
    except ValueError:
        return status, None, text


def ask_parse(addr, source, variables, canonicalize):
    body = {"JobHCL": source, "Canonicalize": canonicalize}
    if variables is not None:
        body["Variables"] = variables
    return ask(addr, "/v1/jobs/parse", body)


def ask_validate(addr, job):
    return ask(addr, "/v1/validate/job", {"Job": job})


def empty(value):
    return value is MISSING or value is None or value in ("", 0, False) or value == [] or value == {}


def is_number(value):
    return isinstance(value, (int, float)) and not isinstance(value, bool)


def difference(ref, got, path=""):
    """The first path at which got disagrees with ref, with both values, or None."""
    here = path or "."
    if ref is MISSING or ref is None:
        return None if empty(got) else (here, ref, got)
    if isinstance(ref, dict) and isinstance(got, dict):
        for key in list(ref) + [k for k in got if k not in ref]:
            found = difference(ref.get(key, MISSING), got.get(key, MISSING), f"{path}.{key}")
            if found:
                return found
        return None
    if isinstance(ref, list) and isinstance(got, list):
        for i, (a, b) in enumerate(zip(ref, got, strict=False)):
            found = difference(a, b, f"{path}[{i}]")
            if found:
                return found
        return None if len(ref) == len(got) else (f"{here} length", len(ref), len(got))
    if is_number(ref) and is_number(got):
        same = ref == got or (isinstance(ref, float) or isinstance(got, float)) and float(ref) == float(got)
        return None if same else (here, ref, got)
    if isinstance(ref, str) and isinstance(got, str):
        made_up = path.endswith(".ID") and UUID.match(ref) and UUID.match(got)
        return None if ref == got or made_up else (here, ref, got)
    return None if type(ref) is type(got) and ref == got else (here, ref, got)


def shown(value, limit=120):
    text = "missing" if value is MISSING else json.dumps(value, ensure_ascii=False)
    return text if len(text) <= limit else text[:limit] + "..."


def place(text):
    found = PLACE.match(text or "")
    return found and found.groups()


def read(directory, name):
    """The source and the variable values (None if there are none) of a file."""
    texts = []
    for end in (".hcl", ".vars"):
        path = os.path.join(directory, name + end)
        if os.path.exists(path):
            with open(path, encoding="utf-8", newline="") as f:
                texts.append(f.read())
        else:
            texts.append(None)
    return texts


def record(addr, directory, name):
    source, variables = read(directory, name)
    entry = dict.fromkeys(("parse_status", "parse", "canonical_status", "canonical", "validate_status", "validate", "error"))
    errors = []
    for turn in range(REPEATS):
        answers = {"parse": ask_parse(addr, source, variables, False), "canonical": ask_parse(addr, source, variables, True)}
        if answers["parse"][0] == 200:
            answers["validate"] = ask_validate(addr, answers["parse"][1])
        for kind, (status, value, text) in answers.items():
            if status == 0 or (status < 300 and value is None):
                sys.exit(f"{name} {kind}: status {status} with an answer that cannot be recorded: {text[:200]}")
            value = value if status < 300 else None
            if turn and (entry[kind + "_status"], entry[kind]) != (status, value):
                print(f"{name} {kind}: not the same answer each time: {difference(entry[kind], value)}")
            entry[kind + "_status"], entry[kind] = status, value
            if status >= 300 and text.rstrip("\n") not in errors:
                errors.append(text.rstrip("\n"))
    if errors:
        errors.sort()
        entry["error"] = errors[0]
        if len(errors) > 1:
            entry["error_also"] = errors[1:]
    with open(os.path.join(directory, name + ".json"), "w", encoding="utf-8") as f:
        json.dump(entry, f, indent=1, ensure_ascii=False, sort_keys=True)
        f.write("\n")
    return entry


def check(addr, directory, name, entry):
    """Yields (kind, problem or None) for each check of a file; kind 'position' belongs to the second figure."""
    source, variables = read(directory, name)
    if entry["parse_status"] >= 300:
        status, _, text = ask_parse(addr, source, variables, False)
        refused = 400 <= status < 500
        yield "refuse", None if refused else f"status {entry['parse_status']} -> {status} {text[:120]!r}"
        wordings = [entry["error"]] + entry.get("error_also", [])
        places = [place(w) for w in wordings if place(w)]
        if places:
            found = place(text) if refused else None
            yield "position", None if found in places else f"{','.join(places[0])} -> {','.join(found) if found else 'none'}"
        return
    for kind in KINDS:
        if kind == "validate":
            status, value, text = ask_validate(addr, entry["parse"])
        else:
            status, value, text = ask_parse(addr, source, variables, kind == "canonical")
        if status != entry[kind + "_status"]:
            yield kind, f"status {entry[kind + '_status']} -> {status} {text[:120]!r}"
        elif value is None and entry[kind] is not None:
            yield kind, f"no JSON: {text[:120]!r}"
        else:
            found = difference(entry[kind], value)
            yield kind, f"{found[0]}: {shown(found[1])} -> {shown(found[2])}" if found else None


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("addr", metavar="ADDR", help="like http://127.0.0.1:4646")
    parser.add_argument("--record", action="store_true", help="write the answers as the reference")
    parser.add_argument("--dir", default=os.path.dirname(os.path.abspath(__file__)))
    parser.add_argument("-v", action="store_true", dest="verbose")
    parser.add_argument("names", nargs="*", metavar="NAME")
    args = parser.parse_intermixed_args()
    addr = (args.addr if "://" in args.addr else "http://" + args.addr).rstrip("/")
    names = args.names or sorted(f[:-4] for f in os.listdir(args.dir) if f.endswith(".hcl"))

    if args.record:
        entries = [record(addr, args.dir, name) for name in names]
        refused = sum(e["parse_status"] >= 300 for e in entries)
        print(f"recorded {len(entries)} files, {len(entries) - refused} parsed and {refused} refused")
        return 0

    tally = {}
    for name in names:
        path = os.path.join(args.dir, name + ".json")
        if not os.path.exists(path):
            sys.exit(f"{name}: nothing recorded")
        with open(path, encoding="utf-8") as f:
            entry = json.load(f)
        for kind, problem in check(addr, args.dir, name, entry):
            agree, total = tally.get(kind, (0, 0))
            tally[kind] = (agree + (problem is None), total + 1)
            if problem or args.verbose:
                print(f"{name} {kind}: {problem or 'agrees'}")
    positions = tally.pop("position", (0, 0))
    print(", ".join(f"{kind} {agree}/{total}" for kind, (agree, total) in tally.items()))
    agree, total = (sum(t[i] for t in tally.values()) for i in (0, 1))
    print(f"{agree}/{total}; positions {positions[0]}/{positions[1]}")
    return 0 if agree == total and positions[0] == positions[1] else 1


if __name__ == "__main__":
    sys.exit(main())
