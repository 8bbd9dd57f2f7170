"""Lists a binary's public interfaces, one per line: commands with their flags, routes with their parameters, and API fields.

usage: NOMAD_LITE=<the release's binary> python3 tests/e2e/interfaces.py > tests/releases/interfaces.txt
"""
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness import BINARY, Cluster


def says(*words):
    return subprocess.run([BINARY, *words], capture_output=True, text=True, timeout=20, check=False).stdout


def commands():
    """{"job run": {"-detach", …}}"""
    found = {}
    groups = [()]
    with ThreadPoolExecutor(4) as pool:
        while groups:
            below = [(*group, word) for group, text in zip(groups, pool.map(lambda g: says(*g, "-help"), groups), strict=True)
                     for word in re.findall(r"^    ([a-z][a-z0-9-]*)  ", text, re.M)]
            pages = dict(zip(below, pool.map(lambda words: says(*words, "-help"), below), strict=True))
            groups = [words for words, text in pages.items() if re.search(r"^(Subcommands|Other commands):", text, re.M)]
            for words, text in pages.items():
                if words not in groups or "Without a subcommand:" in text:
                    found[" ".join(words)] = set(re.findall(r"^  (-[a-z][a-z0-9-]*)", text, re.M)) | set(re.findall(r"^  -\S+, (-[a-z]+)", text, re.M))
    return found


def of(description):
    """Returns {"command job run": {"-detach", …}}. `description` is the agent's OpenAPI document (/v1/openapi.json)."""
    promised = {f"command {command}": flags for command, flags in commands().items()}
    # Most commands have these flags, so they are listed only once.
    general = promised["command status"] - {"-verbose", "-json", "-t"}
    promised = {name: flags - general if general <= flags else flags for name, flags in promised.items()} | {"general flags": general}
    for path, operations in description["paths"].items():
        for method, operation in operations.items():
            promised[f"route {method.upper()} {path}"] = {p["name"] for p in operation["parameters"] if p["in"] == "query"}
    for name, schema in description["components"]["schemas"].items():
        promised[f"fields of {name}"] = set(schema.get("properties", {}))
    return promised


def interfaces():
    with Cluster() as cluster:
        api = cluster.single().api()
        api.wait_leader()
        return of(api.get("/v1/openapi.json"))


def read(path):
    with open(path, encoding="utf-8") as f:
        return {name: set(rest.split()) for name, rest in (line.rstrip("\n").split(":", 1) for line in f)}


if __name__ == "__main__":
    for promise, parts in sorted(interfaces().items()):
        print(f"{promise}: {' '.join(sorted(parts))}".rstrip())
