"""Runs the blocks of a page of the manual as they stand, in one shell: files under the names that their first lines give, commands in their order.

The shell has a network namespace of its own, so that the usual ports are free and nothing outside is reached.
"""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import BINARY, ROOT, stop_leftovers

LONGEST_S = "200"
# What the lines of a shell begin with; other text in an indented block is configuration, or what a command prints.
COMMANDS = re.compile(
    r"((nomad-lite|nomad|export|cat|cd|cp|mkdir|curl|until|id=|ssh-keygen|sudo|bash|bao|journalctl|cmake|ctest|dig|fuzz|git|npm|openssl|python|sim|\w+_bench)\b"
    r"|[A-Z_]+=\S* |cluster=|(tools|tests|ui|bench|build)/)"
)
NAMED = re.compile(r"# \S+\.\w+\n")
AGENT = """bind_addr = "127.0.0.1"
server {
  enabled          = true
  bootstrap_expect = 1
}
client {
  enabled = true
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
"""

# A machine as `nomad-lite install` leaves it, below the test's folder, with an address of a private network. /etc and /var/lib are this shell's own, so that
# the paths of the manual lead there. systemd does not run in tests: `systemctl` keeps its words for the one unit. The only setting that is added
# keeps the node from asking a cloud.
MACHINE = """export NOMAD_LITE_ROOT=$PWD/root
mkdir -p root/etc/nomad.d root/var/lib/nomad-lite
cp -a /etc etc
rm -rf etc/nomad.d
ln -s "$PWD/root/etc/nomad.d" etc/nomad.d
mount --bind etc /etc
mount -t tmpfs none /var/lib
ln -s "$PWD/root/var/lib/nomad-lite" /var/lib/nomad-lite
ip link add eth0 type veth peer name eth0-peer
ip address add 10.0.0.5/24 dev eth0
ip link set eth0 up
ip link set eth0-peer up
ip route add default dev eth0
echo 'client { options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean" } }' > /etc/nomad.d/test.hcl
ready() { nomad-lite node status -self 2> /dev/null | grep -q '^Status *= ready'; }
systemctl() {
  case "$*" in
    "start nomad-lite") ;;
    "reload nomad-lite") kill -HUP $agent; return ;;
    "restart nomad-lite") kill $agent && wait $agent || true ;;
    *) return 1 ;;
  esac
  nomad-lite agent -config "$NOMAD_LITE_ROOT/etc/nomad.d" >> "$HOME/agent.log" 2>&1 &
  agent=$!
  until ready; do kill -0 $agent; sleep 0.1; done
}
sudo() {
  "$@"
  if [ "$2" = install ]; then systemctl start nomad-lite; fi
}
"""
INSTALLED = MACHINE + "sudo nomad-lite install > install.log\n"
# A further machine at 10.1.0.5, with a root folder and a network of its own: `other COMMAND` runs there, `start_other` starts what was installed.
OTHER_MACHINE = """unshare --net sleep infinity &
other_network=$!
until [ "$(readlink /proc/$other_network/ns/net)" != "$(readlink /proc/$$/ns/net)" ]; do sleep 0.01; done
other() { NOMAD_LITE_ROOT=$HOME/other nsenter --target $other_network --net "$@"; }
start_other() {
  NOMAD_LITE_ROOT=$HOME/other nsenter --target $other_network --net nomad-lite agent -config "$HOME/other/etc/nomad.d" >> "$HOME/other.log" 2>&1 &
  until other nomad-lite "$@" > /dev/null 2>&1; do kill -0 $!; sleep 0.1; done
}
ip link set eth0-peer netns $other_network
other sh -ec 'ip link set lo up; ip address add 10.1.0.5/24 dev eth0-peer; ip link set eth0-peer up; ip route add default dev eth0-peer'
mkdir -p other/etc/nomad.d
(cat /etc/nomad.d/test.hcl; echo 'name = "other"') > other/etc/nomad.d/test.hcl
"""


def file_step(text):
    """The name in the first line, and the text that goes into the file."""
    name = re.match(r"# (\S+\.\w+)\n", text)[1]
    return name, text.split("\n", 1)[1] if name.endswith(".json") else text


def blocks(text):
    """All blocks of code in the page's order, as (kind, text). The kinds are "commands", "file" (its first line names it), "output" (fenced
    as `text`) and "other". Of a transcript, the lines with a prompt count."""
    for block in re.finditer(r"^```(\w*)\n(.*?)^```$|((?:^ {4}[^\n]*\n(?:[ \t]*\n(?= {4}))*)+)", text, flags=re.M | re.S):
        language, fenced, indented = block.groups()
        if not indented:
            yield "file" if NAMED.match(fenced) else {"sh": "commands", "text": "output"}.get(language, "other"), fenced
            continue
        plain = re.sub(r"^ {4}", "", indented, flags=re.M)
        # A file written in place has empty lines of its own.
        for part in [plain] if "<<'END'" in plain else re.split(r"\n\s*\n", plain):
            if NAMED.match(part):
                yield "file", part.rstrip("\n") + "\n"
            elif part.startswith("$ "):
                yield "commands", "".join(re.findall(r"^\$ (.*\n?)", part, re.M))
            else:
                yield "commands" if COMMANDS.match(part) else "other", part


def steps(text):
    """The files and commands among them."""
    return [(kind, block) for kind, block in blocks(text) if kind in ("file", "commands")]


def block_of(page, beginning):
    """The one block of a page in docs/ that begins so."""
    (found,) = [text for _, text in blocks(Path(ROOT, "docs", page).read_text(encoding="utf-8")) if text.startswith(beginning)]
    return found


def writing(name, content):
    """The command that writes a file."""
    return f"cat > {name} << 'END OF FILE'\n{content}END OF FILE\n"


def page_lines(path, filled_in=(), sentences=(), meanwhile=()):
    """The lines of a shell that does what the page says. `filled_in` are the places that a reader fills in, as pairs, the second for the shell
    to expand; `sentences` are commands that stand in a sentence. `meanwhile` is what happens before the reader goes on, as pairs: the beginning
    of a block of commands, and the lines of a shell that follow it."""
    script = []
    page = Path(path).read_text(encoding="utf-8")
    assert all(f"`{command}`" in page for command in sentences) and all(old in page for old, _ in filled_in)
    assert all(any(kind == "commands" and text.startswith(start) for kind, text in steps(page)) for start, _ in meanwhile)
    for kind, text in [*steps(page), *(("commands", command) for command in sentences)]:
        if kind == "file":
            name, content = file_step(text)
            places = [(old, f"@{number}@", new) for number, (old, new) in enumerate(filled_in) if old in content]
            for old, mark, _ in places:
                content = content.replace(old, mark)
            script.append(writing(name, content))
            script += [f'sed -i "s#{mark}#{new}#" {name}' for _, mark, new in places]
            continue
        following = [lines for start, lines in meanwhile if text.startswith(start)]
        for old, new in filled_in:
            text = text.replace(old, new)
        script += told(text.split("\n")) + following
    return script


def run_page(path, before="", after="", **reader):
    """What the page's commands print. `before` sets up what the page takes for granted, `after` looks at what has become of it all; the rest
    is for page_lines. Fails if a command does."""
    return run_script([before, *page_lines(path, **reader), after])


def told(lines):
    """Each command is told, so that a failure names its own."""
    return ["set -x", *lines, "{ set +x; } 2> /dev/null"]


def run_script(lines):
    """What these lines of a shell print, in an empty folder. Fails if one of them does."""
    script = ["set -e", "trap 'kill $(jobs -p) 2> /dev/null || true; wait' EXIT", "ip link set lo up", *lines]
    folder = tempfile.mkdtemp(prefix="nomad-lite-e2e-manual-")
    environment = {k: v for k, v in os.environ.items() if not k.startswith("NOMAD_")}
    environment["PATH"] = os.path.dirname(BINARY) + ":" + environment["PATH"]
    environment["HOME"] = folder
    try:
        done = subprocess.run(
            ["timeout", "--kill-after=10", LONGEST_S, "unshare", "--net", "--mount", "bash", "-c", "\n".join(script)],
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
    finally:
        logs = "\n".join(f"--- {log.name}\n{log.read_text(encoding='utf-8', errors='replace')[-3000:]}" for log in Path(folder).glob("*.log"))
        stop_leftovers(folder)
        shutil.rmtree(folder, ignore_errors=True)
    assert done.returncode == 0, f"{done.stdout[-6000:]}\n{logs}"
    return done.stdout
