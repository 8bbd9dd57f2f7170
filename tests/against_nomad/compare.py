#!/usr/bin/env python3
"""Runs the same commands against an agent of Nomad and one of ours, and shows where their answers differ.

usage: compare.py [--server] [--errors] [--show] NOMAD NOMAD_LITE [SCENARIO...]

Each agent is asked by its own program, so this compares the command lines too; with --server Nomad's program asks both, which leaves the
servers. What a script reads is compared: standard output and the exit code; with --errors standard error as well. --show also prints answers that
are alike: two that fail for one reason are.

NOMAD is the program itself, of the version that we stand for; it is nobody's package, so this is no part of `./test`. Scenarios are the text
files beside this one: a command a line, or a request (`GET /v1/nodes`); `=NAME command` keeps what it prints for later ones as $NAME; `~`
before it says that the answers differ for a reason that docs/reference/differences.md gives; `#` begins a comment. Ids, times, indexes, ports, what is
used, the order of keys in JSON and the sentence after a refusal are made alike before the comparison, and so are the steps that a command
shows while it waits: their order, and states that were over before somebody looked.

Each agent runs in a network of its own, which takes root: both have Nomad's default ports, and neither reaches anything else. What Nomad
looks for by itself (updates, Consul, Vault, an engine of containers) is switched off or sent to an address that is held here and refuses
connections; scenarios know it as $CLOSED."""
import concurrent.futures
import ctypes
import difflib
import itertools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

from asking import ask

HERE = Path(__file__).resolve().parent
PATIENCE_S = 40.0
CLONE_NEWNET = 0x40000000  # of <sched.h>
SHOWN_LINES = 40
CONFIG = """
disable_update_check = true
acl { enabled = %s }
client {
  options { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" }
  host_volume "data" { path = "%s" }
}
plugin "raw_exec" { config { enabled = true } }
"""
ALIKE = [
    (r"/tmp/(against-nomad-\w+/\w+/\d|NomadClient\d+|nomad-lite-dev\.\w+(/alloc\b)?)", "<folder>"),
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "<uuid>"),
    (r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?( ?(Z|[+-]\d\d:?\d\d)( UTC)?)?", "<time>"),
    (r"\b[0-9a-f]{8}\b", "<id>"),
    (r"\b\d{10,19}\b", "<time>"),
    (r"\b(\d+h)?(\d+m)?\d+s (ago|from now)", "<ago>"),
    (r"(127\.0\.0\.1|localhost):\d+", "<address>"),
    (r"\b(\d+h)?(\d+m)?\d+(\.\d+)?(ns|µs|ms|s)\b", "<span>"),
    (r"\b\d+(\.\d+)? [KMGT]?i?B\b", "<size>"),
    (r"\b\d+/(\d+) MHz", r"<used>/\1 MHz"),
    (r"((Create|Modify|Job Modify) ?Index\"?:? *=? *|index \(?|check-index[ =])\d+", r"\1<index>"),
    (r"((Check Index|create_index|modify_index) +=) \d+", r"\1 <index>"),
    (r'"(Index|LastIndex|LastTerm|SnapshotIndex)": \d+', r'"\1": <index>'),
    (r'"(AllocationTime|RequestTime)": \d+', r'"\1": <span>'),
    (r'"(Port|Value)": \d{5}\b', r'"\1": <port>'),
    (r'"Hash": ("[^"]+"|null)', '"Hash": <hash>'),
    (r"\b\d+\.<uuid>", "<index>.<uuid>"),
    (r"\b2\.0\.6-dev\b", "2.0.6"),
    (r"Permission denied\. This request requires .*", "Permission denied"),
    (r"(?ms)^ *<time>\n.*^ *<time>\n", "<time>\n"),
    (r'(?m)^ *<time>: (Allocation "<(uu)?id>" status changed: "pending" -> "running"|Alloc "<uuid>" draining\b).*\n', ""),
    (r" +", " "),
]


def sorted_json(text):
    """JSON with its keys in one order, and nothing where a field is empty: Nomad's program knows fields that an answer leaves out."""
    def clean(value):
        if isinstance(value, dict):
            return {k: clean(v) for k, v in sorted(value.items()) if v not in (None, "", 0, False, [], {})}
        return [clean(v) for v in value] if isinstance(value, list) else value
    try:
        return json.dumps(clean(json.loads(text)), indent=1) if text.lstrip()[:1] in "[{" and text.strip() else text
    except ValueError:
        return text


def alike(text):
    for pattern, word in ALIKE:
        text = re.sub(pattern, word, text)
    steps = itertools.groupby(text.rstrip().splitlines(), lambda line: "<time>: " in line)
    return [line for is_step, lines in steps for line in (sorted(set(lines)) if is_step else lines)]


def enter_own_network():
    """From here on, this thread and the processes that it starts have a loopback device of their own and nothing else."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNET):
        raise SystemExit(f"no network of its own for an agent: {os.strerror(ctypes.get_errno())} (are you root?)")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


class Agent:
    """One agent in a folder of its own, in development mode."""

    def __init__(self, program, client, acl, folder):
        self.address = "http://127.0.0.1:4646"
        self.acl = acl
        (folder / "volume").mkdir(parents=True)
        # A copy: some commands write examples of their own beside them.
        self.files = shutil.copytree(HERE / "files", folder / "files")
        config = folder / "agent.hcl"
        config.write_text(CONFIG % (str(acl).lower(), folder / "volume"))
        # Bound and never listening: whoever connects is refused, and nobody else can take the port.
        self.closed = socket.socket()
        self.closed.bind(("127.0.0.1", 0))
        closed = f"127.0.0.1:{self.closed.getsockname()[1]}"
        kept = {name: value for name, value in os.environ.items() if not name.startswith(("NOMAD_", "CONSUL_", "VAULT_", "DOCKER_"))}
        self.environment = dict(kept, NOMAD_ADDR=self.address, NOMAD_CLI_NO_COLOR="1", CLOSED=closed, CHECKPOINT_DISABLE="1",
                                CONSUL_HTTP_ADDR=closed, VAULT_ADDR=f"http://{closed}", DOCKER_HOST=f"unix://{folder}/no-engine.sock")
        self.log = open(folder / "log", "w")
        self.process = subprocess.Popen([program, "agent", "-dev", "-config", config], env=self.environment, stdout=self.log,
                                        stderr=self.log)
        # The commands say `nomad` and mean this one.
        (folder / "bin").mkdir()
        (folder / "bin" / "nomad").symlink_to(client)
        # `nomad ui` opens no browser on the screen of whoever compares.
        (folder / "bin" / "xdg-open").symlink_to("/bin/true")
        self.environment["PATH"] = f"{folder / 'bin'}:{os.environ['PATH']}"
        until = time.monotonic() + PATIENCE_S
        while not self.ready():
            if time.monotonic() > until or self.process.poll() is not None:
                raise SystemExit(f"{program} does not start; its log: {folder / 'log'}")
            time.sleep(0.1)
        if acl:
            request = urllib.request.Request(self.address + "/v1/acl/bootstrap", method="PUT")
            with urllib.request.urlopen(request) as answer:
                self.environment["NOMAD_TOKEN"] = json.load(answer)["SecretID"]

    def ready(self):
        path = "/v1/agent/health" if self.acl else "/v1/nodes"
        try:
            with urllib.request.urlopen(self.address + path, timeout=1) as answer:
                return self.acl or any(node["Status"] == "ready" for node in json.load(answer))
        except OSError:
            return False

    def run(self, command):
        answer = ask(command, self.address, self.environment)
        if answer is not None:
            return answer, answer, ""
        try:
            done = subprocess.run(["bash", "-c", command], cwd=self.files, env=self.environment, capture_output=True, text=True,
                                  stdin=subprocess.DEVNULL, timeout=PATIENCE_S)
        except subprocess.TimeoutExpired:
            return "", f"no end within {PATIENCE_S:.0f} s", ""
        return done.stdout.strip(), "\n".join([f"exit {done.returncode}", sorted_json(done.stdout)]), done.stderr

    def play(self, lines):
        out = []
        for line in lines:
            if line.startswith("="):
                name, command = line[1:].split(" ", 1)
                self.environment[name] = self.run(command)[0]
            else:
                out.append([alike(text) for text in self.run(line.removeprefix("~"))[1:]])
        return out

    def stop(self):
        self.process.send_signal(signal.SIGINT)
        self.process.wait(PATIENCE_S)
        self.closed.close()
        self.log.close()


def compare(scenario, programs, folder, options):
    lines = [line for line in scenario.read_text().splitlines() if line and not line.startswith("#")]

    def answers_of(number):
        enter_own_network()
        program = programs[number]
        client = programs[0] if "--server" in options else program
        agent = Agent(program, client, scenario.stem.endswith("access"), folder / scenario.stem / str(number))
        try:
            return agent.play(lines)
        finally:
            agent.stop()

    with concurrent.futures.ThreadPoolExecutor(len(programs)) as threads:
        answers = list(threads.map(answers_of, range(len(programs))))
    commands = [line for line in lines if not line.startswith("=")]
    same = 0
    for command, theirs, ours in zip(commands, *answers):
        agree = theirs[0] == ours[0] and (theirs[1] == ours[1] or "--errors" not in options)
        if command.startswith("~") and agree:
            print(f"\n$ {command}\nis answered alike: no reason is needed any more")
        elif command.startswith("~") or agree:
            same += 1
            if "--show" in options:
                print("\n".join([f"\n$ {command}", *sum(theirs, [])]))
            continue
        print(f"\n$ {command}")
        # What was said of a failure explains a difference in the rest.
        print("\n".join(list(difflib.unified_diff(sum(theirs, []), sum(ours, []), "Nomad", "nomad-lite", lineterm="", n=1))[:SHOWN_LINES]))
    print(f"\n{scenario.stem}: {same} of {len(commands)} commands are answered alike or as said")


def main():
    options = [word for word in sys.argv[1:] if word.startswith("--")]
    words = [word for word in sys.argv[1:] if not word.startswith("--")]
    if len(words) < 2 or not set(options) <= {"--server", "--errors", "--show"}:
        raise SystemExit(__doc__)
    programs = [os.path.abspath(program) for program in words[:2]]
    scenarios = [HERE / f"{name}.txt" for name in words[2:]] or sorted(HERE.glob("*.txt"))
    with tempfile.TemporaryDirectory(prefix="against-nomad-") as folder:
        for scenario in scenarios:
            compare(scenario, programs, Path(folder), options)


if __name__ == "__main__":
    main()
