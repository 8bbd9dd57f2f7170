"""Gives every command of the registry a misplaced flag, a surplus argument and a name that does not exist.

Each mistake must take effect, or be refused before anything changes. The commands read from a real agent, but their writes are only recorded.
"""
import http.server
import os
import re
import subprocess
import threading
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from harness import BINARY, Cluster, slowdown, until

LINES_MAX = 8
# It is a group of the job "shop", and so the most misleading word after that job.
SURPLUS = "worker"
MISSING = "nosuchname"
TOKEN = "0b8e7c5a-1111-4222-8333-5d6f7a8b9c0d"
# Nomad's commands of these names ignore surplus arguments, and scripts may rely on that.
IGNORING = {"node meta read", "operator autopilot get-config", "operator autopilot health", "operator autopilot set-config", "operator raft list-peers",
            "operator scheduler get-config", "system gc", "system reconcile summaries", "version"}
# These requests change nothing, although they have a body.
READS = re.compile(r"/v1/(search|jobs/parse|validate/job|job/[^/]+/plan)\b")
TASK = 'driver = "raw_exec"\n config {\n command = "/bin/sh"\n args = ["-c", "echo ready; exec sleep 600"]\n}\n'
JOB = 'job "shop" {\n' + "".join(f'group "{name}" {{\n task "{name}" {{\n{TASK}}}\n}}\n' for name in ("web", SURPLUS, "third")) + "}\n"


@dataclass
class Command:
    path: str
    usage: str

    @property
    def slots(self):
        """Returns the names of the arguments, and whether each is required."""
        usage = re.sub(r"\[options\]|\[-[^\]]*\]|(?<!\S)-[\w-]+[= ]<[^>]+>", "", self.usage)
        return [(found[2] or found[3], not found[1] and not found[3]) for found in re.finditer(r"(\[)?<([^>]+)>(?:=<value>)?|\[(\w+)\]", usage)]

    @property
    def runs_a_program(self):
        return "<command>" in self.usage


@dataclass
class Run:
    code: int
    output: str
    requests: list
    writes: list


def registry():
    page = subprocess.run([BINARY, "man-page"], capture_output=True, text=True, timeout=60, check=True).stdout.replace("\\-", "-")
    return [Command(*found) for found in re.findall(r"^\.SS (.*)\n.*?\\fR ?(.*)$", page, re.M)]


class Recorder(http.server.BaseHTTPRequestHandler):
    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        text = f"{self.command} {self.path} {body.decode(errors='replace')} token={self.headers.get('X-Nomad-Token')}"
        self.server.requests.append(text)
        status, reply = 200, b"{}"
        if self.command == "GET" or READS.match(self.path):
            request = urllib.request.Request(self.server.agent + re.sub(r"\b(index|wait)=\w+", "", self.path), body or None, method=self.command)
            try:
                with urllib.request.urlopen(request, timeout=60) as response:
                    reply = response.read()
            except urllib.error.HTTPError as error:
                status, reply = error.code, error.read()
        else:
            self.server.writes.append(text)
        self.send_response(status)
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_PUT = do_POST = do_DELETE = respond

    def log_message(self, *arguments):
        pass


class Lab:
    def __init__(self, agent, directory):
        self.agent = "http://" + agent.addresses()["http"]
        self.directory = directory
        (directory / "shop.hcl").write_text(JOB)
        agent.cli("job", "run", "-detach", str(directory / "shop.hcl"))
        agent.cli("var", "put", "app/db", "key=value", "other=value")
        until("the output of all tasks", lambda: agent.cli("job", "logs", "shop").stdout.count("ready") == 3)
        alloc = next(one for one in agent.api().get("/v1/job/shop/allocations") if one["TaskGroup"] == "web")
        self.names = {"job": "shop", "job_id": "shop", "identifier": "shop", "group": "web", "service": "web", "task": "web", "allocation": alloc["ID"],
                      "node": alloc["NodeID"], "node_id": alloc["NodeID"], "evaluation": alloc["EvalID"], "namespace": "default", "node-pool": "default"}

    def value(self, command, slot):
        if slot == "key":
            return "key=value" if "=<value>" in command.usage else "key"
        if slot == "path":
            return {"var": "app/db", "job": "shop.hcl", "alloc": "/", "operator": "/v1/jobs"}.get(command.path.split()[0], "absent")
        return {"count": "2", "version|tag": "0", "command": "true"}.get(slot) or self.names.get(slot, "absent")

    def run(self, command, *words):
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Recorder) as server:
            server.agent, server.requests, server.writes = self.agent, [], []
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            address = f"http://127.0.0.1:{server.server_port}"
            # A command that wrongly goes ahead finds no other program, service or installation.
            environment = {"NOMAD_ADDR": address, "HOME": str(self.directory), "NOMAD_LITE_ROOT": str(self.directory / "root"), "PATH": os.devnull}
            queue = ["-a", address] if "-a URL" in command.usage else []
            try:
                done = subprocess.run([BINARY, *command.path.split(), *queue, *words], env=environment, cwd=self.directory, stdin=subprocess.DEVNULL,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60 * slowdown(), check=False)
            finally:
                server.shutdown()
            return Run(done.returncode, done.stdout, server.requests, server.writes)


def judge(run, word):
    """Returns what is wrong with the handling of `word`, or None."""
    if run.writes and not any(word in write for write in run.writes) and (run.code != 0 or word not in run.output):
        return f"changed something else: {run.writes[0][:60]}"
    if run.code == 0 and not run.writes and not run.output.strip():
        return "printed nothing and exited with 0"
    if run.code != 0 and not run.requests and len(run.output.splitlines()) > LINES_MAX:
        return f"printed {len(run.output.splitlines())} lines"
    return None


def misplaced_flag(lab, command):
    if command.runs_a_program or not command.slots or "-a URL" in command.usage:
        return None
    slots = [name for name, is_required in command.slots if is_required] or [command.slots[0][0]]
    run = lab.run(command, *(lab.value(command, slot) for slot in slots), f"-token={TOKEN}")
    is_ignored = any(not request.endswith(f"token={TOKEN}") for request in run.requests)
    return f"ignored it, and exited with {run.code} after {len(run.writes)} writes" if is_ignored and (run.code == 0 or run.writes) else None


def surplus_argument(lab, command):
    if command.runs_a_program:
        return None
    run = lab.run(command, *(lab.value(command, slot) for slot, _ in command.slots), SURPLUS)
    if command.path in IGNORING:
        return None if command.path == "version" or f'"{SURPLUS}" ignored' in run.output else "did not warn"
    if run.code == 0 and SURPLUS not in run.output + "".join(run.requests):
        return "ignored it"
    return judge(run, SURPLUS)


def missing_name(lab, command):
    values = [lab.value(command, slot) for slot, _ in command.slots]
    required = sum(is_required for _, is_required in command.slots)
    for position, (slot, _) in enumerate(command.slots):
        # The later jobs of `job stop` are independent of each other, as in Nomad.
        if slot in lab.names and slot not in [name for name, _ in command.slots[:position]]:
            words = [*values[:position], MISSING, *values[position + 1:required]]
            if problem := judge(lab.run(command, *words), MISSING):
                return f"{slot}: {problem}"
    return None


def unknown_flag(lab, command):
    if command.path in ("version", "job submit"):
        return None
    run = lab.run(command, "-no-such-flag")
    return judge(run, "-no-such-flag") or ("accepted it" if run.code == 0 else None)


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with Cluster() as cluster:
        yield Lab(cluster.ready(), tmp_path_factory.mktemp("mistakes"))


@pytest.mark.parametrize("mistake", [misplaced_flag, surplus_argument, missing_name, unknown_flag])
def test_a_mistake_takes_effect_or_is_refused(lab, mistake):
    commands = registry()
    assert len(commands) > 200 and {command.path for command in commands} >= IGNORING
    with ThreadPoolExecutor(3) as pool:
        problems = list(pool.map(lambda command: mistake(lab, command), commands))
    found = [f"{command.path}: {problem}" for command, problem in zip(commands, problems, strict=True) if problem]
    assert not found, "\n".join(found)


@pytest.mark.parametrize("words, code, said", [
    ("-here -dry-run -each-row t.csv echo {1} {smaple}", 0, "{smaple} names no column"),
    ("-dry-run -upload . -name fit echo hello", 0, "echo hello"),
    ("-each-row t.csv echo", 2, "requires -here"),
    ("-here -each-row t.csv -each-line t.csv echo", 2, "cannot be combined"),
    ("-max-failures 1 echo", 2, "requires -each"),
    ("-max-failures -1 -each t.csv echo", 2, "at least 0"),
    ("-name a/b echo", 2, "letters, digits"),
    ("-dry-run -attach shop", 2, "cannot be combined"),
    ("-name fit -attach shop", 2, "cannot be combined"),
])
def test_a_preview_or_a_misused_flag_of_submit_sends_nothing(lab, words, code, said):
    (lab.directory / "t.csv").write_text("sample,size\nleft,1\n")
    run = lab.run(Command("job submit", ""), *words.split())
    assert (run.code, run.requests) == (code, []) and said in run.output and "gets {1}" not in run.output, run.output
