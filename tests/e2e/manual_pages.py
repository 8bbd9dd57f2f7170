"""Runs the blocks of a page of the manual as they stand, in one shell: files under the names that their first lines give, commands in their order.

The shell has a network namespace of its own, so that the usual ports are free and nothing outside is reached.
"""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from harness import BINARY, stop_leftovers

LONGEST_S = "200"
# What the lines of a shell begin with; other text in an indented block is configuration, or what a command prints.
COMMANDS = re.compile(
    r"((nomad-lite|nomad|export|cat|cd|cp|mkdir|curl|until|id=|sudo|bash|bao|journalctl|cmake|ctest|dig|fuzz|git|npm|openssl|python|sim|\w+_bench)\b"
    r"|[A-Z_]+=\S* |(tools|tests|ui|bench|build)/)"
)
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

# Where the first configuration keeps its data.
USUAL_PLACE = """mount -t tmpfs none /var/lib
mkdir data
ln -s "$PWD/data" /var/lib/nomad-lite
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
systemctl() {
  case "$*" in
    "start nomad-lite") ;;
    "restart nomad-lite") kill $agent && wait $agent || true ;;
    *) return 1 ;;
  esac
  nomad-lite agent -config "$NOMAD_LITE_ROOT/etc/nomad.d" >> "$HOME/agent.log" 2>&1 &
  agent=$!
  until nomad-lite node status -self 2> /dev/null | grep -q '^Status *= ready'; do kill -0 $agent; sleep 0.1; done
}
sudo() {
  "$@"
  if [ "$2" = install ]; then systemctl start nomad-lite; fi
}
"""
INSTALLED = MACHINE + "sudo nomad-lite install > install.log\n"


def file_step(text):
    """The name in the first line, and the text that goes into the file."""
    name = re.match(r"# (\S+\.\w+)\n", text)[1]
    return name, text.split("\n", 1)[1] if name.endswith(".json") else text


def steps(text):
    """("file", text with its name) and ("commands", text), in the page's order."""
    for block in re.finditer(r"^```(\w+)\n(.*?)^```$|((?:^ {4}[^\n]*\n(?:[ \t]*\n(?= {4}))*)+)", text, flags=re.M | re.S):
        language, fenced, indented = block.groups()
        if language == "sh":
            yield "commands", fenced
        elif language in ("hcl", "python"):
            yield "file", fenced
        elif indented:
            plain = re.sub(r"^ {4}", "", indented, flags=re.M)
            # A file written in place has empty lines of its own.
            for part in [plain] if "<<'END'" in plain else re.split(r"\n\s*\n", plain):
                if re.match(r"# \S+\.\w+\n", part):
                    yield "file", part.rstrip("\n") + "\n"
                elif COMMANDS.match(part):
                    yield "commands", part


def run_page(path, before="", elsewhere=(), filled_in=(), sentences=(), after=""):
    """What the page's commands print. `before` sets up what the page takes for granted; lines that begin as in `elsewhere` are left out;
    `filled_in` are the places that a reader fills in, as pairs, the second for the shell to expand; `sentences` are commands that stand in a
    sentence; `after` looks at what has become of it all. Fails if a command does."""
    script = [before]
    page = Path(path).read_text(encoding="utf-8")
    assert all(f"`{command}`" in page for command in sentences)
    for kind, text in [*steps(page), *(("commands", command) for command in sentences)]:
        if kind == "file":
            name, content = file_step(text)
            places = [(old, f"@{number}@", new) for number, (old, new) in enumerate(filled_in) if old in content]
            for old, mark, _ in places:
                content = content.replace(old, mark)
            script.append(f"cat > {name} << 'END OF FILE'\n{content}END OF FILE")
            script += [f'sed -i "s#{mark}#{new}#" {name}' for _, mark, new in places]
            continue
        for old, new in filled_in:
            text = text.replace(old, new)
        script += told([line for line in text.split("\n") if not line.startswith(tuple(elsewhere))])
    return run_script([*script, after])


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
