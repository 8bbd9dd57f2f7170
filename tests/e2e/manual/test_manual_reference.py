"""Checks that the job file reference and the quoted messages agree with the program."""
import functools
import glob
import os
import re
import subprocess
import sys
import textwrap

from harness import BINARY, DEADLINE, ROOT
from manual.test_manual import read
from manual_pages import USER_DIRECTORIES

# Top-level blocks whose keys are not job fields.
BESIDE_THE_JOB = ("variable", "locals")


def job_help(*words):
    return subprocess.run([BINARY, "job", "help", *words], capture_output=True, text=True, timeout=DEADLINE, check=False)


@functools.cache
def blocks():
    """Name -> its section of the reference, without those of drivers."""
    sections = dict(part.split("\n", 1) for part in job_help("-markdown").stdout.split("\n## ")[1:])
    return {name: text for name, text in sections.items() if "| option | type |" not in text and not text.startswith("Lists the `config` options")}


def keys_of(section):
    """Key -> its type, default and meaning."""
    return {key: rest for key, *rest in re.findall(r"^\| `(\w+)` \| (.*?) \| (.*?) \| (.*?) \|$", section, re.M)}


def test_the_generated_pages_are_up_to_date():
    done = subprocess.run([sys.executable, f"{ROOT}/tools/manual", "--check", BINARY], capture_output=True, text=True, timeout=2 * DEADLINE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_block_and_key_has_its_words_and_no_words_are_left_over():
    assert [name for name, text in blocks().items() if not text.split("\n")[0] or "\n    " not in text or "**Common problems:**" not in text] == []
    assert [f"{name}.{key}" for name, text in blocks().items() for key, cells in keys_of(text).items() if not cells[2]] == []
    written = "".join(read(path) for path in glob.glob(f"{ROOT}/src/jobspec/help/*_descriptions.cc"))
    worded = {(part.split()[0], key) for part in written.split("\n# ")[1:] for key in re.findall(r"^(\w+)(?: = .*?)?: ", part, re.M)}
    assert worded == {(name, key) for name, text in blocks().items() for key in keys_of(text)} and len(worded) > 250
    assert sorted(name for name, text in blocks().items() if "Allowed in:" not in text) == sorted(["job", *BESIDE_THE_JOB])


def test_defaults_are_those_of_the_servers():
    assert keys_of(blocks()["restart"])["attempts"][:2] == ["number", "`2`; batch: `3`"]
    assert keys_of(blocks()["restart"])["interval"][:2] == ["duration", '`"30m"`; batch: `"24h"`']
    assert keys_of(blocks()["update"])["min_healthy_time"][1] == '`"10s"`'
    assert keys_of(blocks()["resources"])["memory"][1] == "`300`"
    assert keys_of(blocks()["job"])["datacenters"][1] == '`["*"]`'
    assert keys_of(blocks()["lifecycle"])["hook"][1] == "required"


TASK = 'task "main" {\nrun = "true"\n}\n'
PORT = 'network {\nport "http" {}\n}\n'
# Wrappers for examples that need more context than the first parent block in the reference.
IN_TASK = 'job "j" {\ngroup "g" {\n' + PORT + 'volume "data" {\ntype = "host"\nsource = "v"\n}\n' + TASK + 'task "t" {\nrun = "true"\n%s}\n}\n}\n'
IN_GROUP = 'job "j" {\ngroup "g" {\n%s' + TASK + "}\n}\n"
IN_JOB = 'job "j" {\n%sgroup "g" {\n' + TASK + "}\n}\n"
IN_BATCH = IN_JOB.replace("%s", 'type = "batch"\n%s')
IN_SERVICE = IN_GROUP % (PORT + 'service {\nname = "s"\nport = "http"\n%s}\n')
AROUND = {
    "job": IN_JOB, "group": IN_GROUP, "task": IN_TASK, "service": IN_SERVICE,
    "spread": IN_JOB % 'spread {\nattribute = "${node.datacenter}"\n%s}\n',
    "ui": IN_JOB % "ui {\n%s}\n",
    "multiregion": IN_JOB % 'multiregion {\nregion "west" {}\nregion "east" {}\n%s}\n',
    "network": IN_GROUP % 'network {\nmode = "bridge"\n%s}\n',
    "volume": IN_GROUP % 'volume "v" {\ntype = "csi"\nsource = "v"\naccess_mode = "single-node-writer"\nattachment_mode = "file-system"\n%s}\n',
    "resources": IN_TASK % "resources {\ncores = 1\n%s}\n",
    "template": IN_TASK % 'template {\ndata = "x"\ndestination = "local/x"\n%s}\n',
    "schedule": IN_TASK % "schedule {\n%s}\n",
}
OWN_PLACE = {
    "job": "%s", "variable": "%s" + IN_JOB % "", "locals": "%s" + IN_JOB % "", "periodic": IN_BATCH, "parameterized": IN_BATCH,
    "service": IN_GROUP % (PORT + "%s"), "identity": IN_TASK, "config": IN_TASK.replace('run = "true"\n%s', 'driver = "exec"\n%s'), "env": IN_TASK,
    "change_script": AROUND["template"].replace("%s", 'change_mode = "script"\n%s'),
    "check_restart": IN_SERVICE % 'check {\ntype = "tcp"\ninterval = "5s"\ntimeout = "1s"\n}\n%s',
}


def test_every_example_is_a_valid_job():
    wrong = {}
    for name, text in blocks().items():
        example = textwrap.dedent("".join(re.findall(r"^    .*\n", text, re.M)))
        around = OWN_PLACE.get(name) or AROUND[re.search(r"Allowed in: \[(\w+)", text)[1]]
        # No agent listens at this address, so the command validates locally.
        done = subprocess.run([BINARY, "job", "validate", "-address", "unix:///nonexistent", "-"],
                              input=around % example, capture_output=True, text=True, timeout=DEADLINE, check=False)
        if done.returncode != 0:
            wrong[name] = done.stdout + done.stderr
    assert wrong == {}


def test_the_terminal_shows_what_the_page_does():
    def words(text):
        return " ".join(text.split())

    for name in ("restart", "volume_mount"):
        shown, section = words(job_help(name).stdout), blocks()[name]
        assert words(section.split("\n|")[0]) in shown
        assert all(f"{key} (" in shown and meaning in shown for key, (_, _, meaning) in keys_of(section).items())
    assert job_help("group.restart").stdout == job_help("group", "restart").stdout == job_help("restart").stdout
    assert re.search(r"^task\n.*  kill_timeout \(duration, default \"5s\"\)", job_help("kill_timeout").stdout, re.S)
    assert "  image (string, required)" in job_help("docker").stdout
    assert all(name in job_help().stdout for name in blocks())
    mistyped = job_help("restrat")
    assert mistyped.returncode == 1 and 'did you mean "restart"?' in mistyped.stderr


def test_the_messages_that_pages_explain_are_the_programs():
    files = glob.glob(f"{ROOT}/src/**/*.*", recursive=True)
    source = "".join(read(path) for path in files if path.endswith((".cc", ".h")) and "_test" not in path and "/help/" not in path)
    # Join adjacent string literals.
    source = re.sub(r'"\s*\n\s*"', "", source).replace('\\"', '"')
    cells = re.findall(r"^\| (`.*?) \|", read(f"{ROOT}/docs/guides/troubleshooting.md"), re.M)
    quoted = [message for cell in cells for message in re.findall(r"`([^`]+)`", cell)]
    assert [message for message in quoted if not re.search(r"\{[^{}]*\}".join(map(re.escape, message.split("…"))), source)] == [] and len(quoted) > 40


def test_the_index_links_every_page():
    index = read(f"{ROOT}/docs/README.md")
    names = [os.path.relpath(page, f"{ROOT}/docs") for part in (*USER_DIRECTORIES, "development") for page in glob.glob(f"{ROOT}/docs/{part}/*.md")]
    assert [name for name in names if f"]({name})" not in index] == [] and len(names) > 50
