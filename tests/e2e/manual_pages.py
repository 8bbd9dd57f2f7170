"""Runs a manual page's code blocks unchanged and in order, in one shell. A file block is saved under the name in its first line.

The shell has a private network namespace, so the default ports are free and the outside network is unreachable.
"""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import ABORT, BINARY, ROOT, stop_leftovers

LONGEST_S = "200"
USER_DIRECTORIES = ("tutorials", "guides", "reference")
# Matches the start of a shell command. Other text in an indented block is configuration or output.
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

# A machine for `nomad-lite install` under the test's directory, with a private IP address. The shell has a private /etc and /var/lib, so the manual's paths work.
# Tests have no systemd, so `systemctl` is emulated for the one unit. The only added setting disables cloud fingerprinting.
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
# A second machine at 10.1.0.5, with a separate root directory and network. `other COMMAND` runs there, and `start_other` starts its agent.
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
    """Returns the file name from the first line, and the file's contents."""
    name = re.match(r"# (\S+\.\w+)\n", text)[1]
    return name, text.split("\n", 1)[1] if name.endswith(".json") else text


def blocks(text):
    """Lists the page's code blocks in order, as (kind, text). The kinds are "commands", "file" (named in its first line), "output" (fenced as `text`) and "other".
    In a transcript, only lines with a prompt count.
    """
    for block in re.finditer(r"^```(\w*)\n(.*?)^```$|((?:^ {4}[^\n]*\n(?:[ \t]*\n(?= {4}))*)+)", text, flags=re.M | re.S):
        language, fenced, indented = block.groups()
        if not indented:
            yield "file" if NAMED.match(fenced) else {"sh": "commands", "text": "output"}.get(language, "other"), fenced
            continue
        plain = re.sub(r"^ {4}", "", indented, flags=re.M)
        # A heredoc may contain empty lines.
        for part in [plain] if "<<'END'" in plain else re.split(r"\n\s*\n", plain):
            if NAMED.match(part):
                yield "file", part.rstrip("\n") + "\n"
            elif part.startswith("$ "):
                yield "commands", "".join(re.findall(r"^\$ (.*\n?)", part, re.M))
            else:
                yield "commands" if COMMANDS.match(part) else "other", part


def steps(text):
    """Returns only the file and command blocks."""
    return [(kind, block) for kind, block in blocks(text) if kind in ("file", "commands")]


def page_path(name):
    """Returns the path of the manual's page with this file name."""
    (found,) = [path for path in Path(ROOT, "docs").glob(f"*/{name}") if path.parent.name in USER_DIRECTORIES]
    return found


def block_of(page, beginning):
    """Returns the only block of the named page that starts with the given text."""
    (found,) = [text for _, text in blocks(page_path(page).read_text(encoding="utf-8")) if text.startswith(beginning)]
    return found


def writing(name, content):
    """Returns a command that writes a file."""
    return f"cat > {name} << 'END OF FILE'\n{content}END OF FILE\n"


def page_lines(path, filled_in=(), sentences=(), meanwhile=(), since=None, until=None):
    """Returns the shell commands that follow the page. `filled_in` holds (placeholder, replacement) pairs; the shell expands the replacement. `sentences` are
    commands that appear in prose. `meanwhile` holds (start of a command block, commands to run after it) pairs. `since` and `until` are headings, which
    split a page whose parts need different preparations.
    """
    script = []
    page = Path(path).read_text(encoding="utf-8")
    page = page[page.index(f"\n## {since}\n") if since else 0:page.index(f"\n## {until}\n") if until else None]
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
    """Runs the page's commands and returns their output. Fails if a command fails. `before` sets up the prerequisites and `after` checks the result. Other
    arguments are passed to page_lines.
    """
    return run_script([before, *page_lines(path, **reader), after])


def told(lines):
    """Logs each command, so that a failure shows which one failed."""
    return ["set -x", *lines, "{ set +x; } 2> /dev/null"]


def run_script(lines):
    """Runs shell commands in an empty directory and returns their output. Fails if a command fails."""
    script = ["set -e", "trap 'kill $(jobs -p) 2> /dev/null || true; wait' EXIT", "ip link set lo up", *lines]
    folder = tempfile.mkdtemp(prefix="nomad-lite-e2e-manual-")
    environment = {k: v for k, v in os.environ.items() if k == ABORT or not k.startswith("NOMAD_")}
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
