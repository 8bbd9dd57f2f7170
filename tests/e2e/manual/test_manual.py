"""Checks the manual against the program: its commands run unchanged, mentioned commands and flags exist, and links resolve."""
import glob
import os
import re
import shlex
import shutil
import subprocess
import sys

import pytest
from harness import BINARY, E2E, ROOT
from manual_pages import AGENT, INSTALLED, MACHINE, OTHER_MACHINE, USER_DIRECTORIES, block_of, run_page, run_script, told, writing

PAGES = sorted([*glob.glob(f"{ROOT}/*.md"), *glob.glob(f"{ROOT}/tests/*.md"), *glob.glob(f"{ROOT}/docs/**/*.md", recursive=True)])


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def is_generated(page):
    return "<!-- made by tools/manual -->" in read(page)


# Excludes the developer pages, whose commands run for minutes. test_programs_of_developers checks the names in them.
USER_PAGES = ["README.md"] + [
    os.path.relpath(page, ROOT) for page in PAGES if os.path.basename(os.path.dirname(page)) in USER_DIRECTORIES and not is_generated(page)
]


def own_tests(page):
    """Returns the tests that cover a page's inline commands. The page lists them as `<!-- tested by PATH -->`."""
    return re.findall(r"^<!-- tested by (\S+) -->$", read(page), re.M)


def anchors(text):
    """Returns the anchors that GitHub generates for the headings."""
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in re.findall(r"^#+ (.*)$", text, re.M)}


def test_links():
    wrong = []
    for page in PAGES:
        for link in re.findall(r"\]\(([^)\s]+)\)", read(page)):
            path, _, anchor = link.partition("#")
            if re.match(r"[a-z]+:", link):
                continue
            target = os.path.normpath(os.path.join(os.path.dirname(page), path)) if path else page
            if not os.path.exists(target) or (anchor and anchor not in anchors(read(target))):
                wrong.append(f"{os.path.relpath(page, ROOT)}: {link}")
    assert wrong == []


def test_scripts_can_be_run():
    """Scripts that the manual invokes by path must be executable."""
    named = {path for page in PAGES for path in re.findall(r"`((?:bench|tests|tools)/[\w/]+(?:\.py)?)[ `]", read(page))}
    scripts = [path for path in sorted(named) if os.path.isfile(f"{ROOT}/{path}") and read(f"{ROOT}/{path}").startswith("#!")]
    assert len(scripts) > 5 and [path for path in scripts if not os.access(f"{ROOT}/{path}", os.X_OK)] == []


def shown_commands(text):
    """Yields the arguments of each `nomad-lite …` command in code blocks and inline code."""
    blocks = re.findall(r"^(?:    |\t)(.*)$", text, re.M) + "\n".join(re.findall(r"^```sh\n(.*?)^```", text, re.M | re.S)).split("\n")
    for line in blocks + re.findall(r"`(nomad(?:-lite)? [^`\n]+)`", text):
        for call in re.findall(r"(?:^|[ (|;])nomad(?:-lite)? ([a-z][^|;#&>)]*)", line):
            try:
                yield shlex.split(call)
            except ValueError:
                yield call.split()


def commands():
    """{"job run": {"-detach", …}} from the manual page that is installed."""
    page = subprocess.run([BINARY, "man-page"], capture_output=True, text=True, timeout=20, check=True).stdout.replace("\\-", "-")
    described, general = page.split(".SH GENERAL OPTIONS")

    def flags(text):
        return set(re.findall(r"\\fB(-[a-z0-9-]+)\\fR", text))
    found = {part.split("\n", 1)[0]: flags(part) | flags(general) for part in described.split("\n.SS ")[1:]}
    return found | {"submit": found["job submit"]}


def test_commands():
    known = commands()
    groups = {" ".join(name.split()[:n]) for name in known for n in range(1, 4)}
    wrong, seen = [], 0
    for page in PAGES:
        if page.endswith(("benchmarks.md", "commands.md")):
            continue
        for words in shown_commands(read(page)):
            path = next((" ".join(words[:n]) for n in range(4, 0, -1) if " ".join(words[:n]) in known), None)
            if path is None:
                if " ".join(w for w in words if not w.startswith("-")) not in groups:
                    wrong.append(f"{os.path.relpath(page, ROOT)}: {' '.join(words)}")
                continue
            seen += 1
            own = words[:words.index("--")] if "--" in words else words
            flags = {"-" + f.lstrip("-").split("=")[0] for f in own[len(path.split()):] if re.match(r"--?[a-z]", f)}
            program = path in ("exec", "alloc exec", "job action", "job run-once", "var lock", "operator api")
            if not program and (more := flags - known[path] - {"-help", "-a", "-o"}):
                wrong.append(f"{os.path.relpath(page, ROOT)}: {path} has no {more}")
    assert wrong == [] and seen > 60


def test_figures_of_the_readme():
    """The README's chart must show the figures of the benchmark page."""
    assert "docs/images/headline.svg" in read(f"{ROOT}/README.md")
    table = re.search(r"\| Measurement \| nomad-lite \|.*?\n\n", read(f"{ROOT}/docs/development/benchmarks.md"), re.S)[0]
    in_chart = re.findall(r">([\d,.]+)</text>", read(f"{ROOT}/docs/images/headline.svg"))
    assert in_chart and in_chart == re.findall(r"(?<=\| )([\d,.]+) ", table)


PROVIDER = f"""{sys.executable} {E2E}/manual_provider.py > provider.log 2>&1 &
until [ -f provider.env ]; do kill -0 $! && sleep 0.1; done
. ./provider.env
"""
# The installed machine, and a second cluster with a typical Nomad configuration.
OLD_AND_NEW = INSTALLED + OTHER_MACHINE + writing("other/etc/nomad.d/nomad.hcl", AGENT.replace("127.0.0.1", "10.1.0.5")) + """\
printf 'data_dir = "%s"\\nacl { enabled = true }\\n' "$PWD/other/data" >> other/etc/nomad.d/nomad.hcl
echo '10.1.0.5 old' >> /etc/hosts
echo 2b778dd9-f5f1-6f29-b4b4-9a5fa948757a > old.token
export NOMAD_ADDR=http://old:4646
start_other acl bootstrap old.token
export NOMAD_TOKEN=$(cat old.token)
nomad-lite namespace apply apps
printf 'namespace "apps" {\\n  policy = "read"\\n}\\n' | nomad-lite acl policy apply dev -
until nomad-lite var put -namespace apps app/secret word=swordfish > /dev/null 2>&1; do sleep 0.1; done
until nomad-lite node status -self > /dev/null 2>&1; do sleep 0.1; done
for name in web backup; do
  type=$([ $name = web ] && echo service || echo batch)
  command=$([ $name = web ] && echo '"/bin/sleep", "1000"' || echo '"/bin/true"')
  echo '{"ID": "'$name'", "Name": "'$name'", "Type": "'$type'", "Datacenters": ["*"], "TaskGroups": [{"Name": "g", "Tasks": [{"Name": "t", "Driver": "exec",
    "Config": {"command": "/usr/bin/env", "args": ['"$command"']}}]}]}' > $name.json
  nomad-lite job run -detach -json $name.json > /dev/null
done
until nomad-lite job status backup | grep -q '^Status *= dead'; do sleep 0.1; done
unset NOMAD_ADDR NOMAD_TOKEN
"""
# The other machine is the first region. The page's machine has the files that a reader copies from it.
FIRST_REGION = MACHINE + OTHER_MACHINE + """other nomad-lite install > other-install.log
start_other node status -self
cp other/var/lib/nomad-lite/cluster/{ca.pem,ca-key.pem} .
other nomad-lite acl token create -global -type management -t '{{.SecretID}}' > global.token
other nomad-lite namespace apply of-global
"""
OWN_TLS = "-address https://127.0.0.1:4646 -ca-cert nomad-agent-ca.pem"
OWN_CLI = OWN_TLS + " -client-cert global-cli-nomad.pem -client-key global-cli-nomad-key.pem"
# Sends requests that each lack one credential, then verifies the audit log.
STRANGERS = f"""
nomad-lite node status {OWN_TLS} 2>&1 | sed 's/^/no certificate: /'
nomad-lite node status {OWN_CLI} 2>&1 | sed 's/^/no token: /'
nomad-lite node status -address http://127.0.0.1:4646 2>&1 | sed 's/^/no TLS: /'
export NOMAD_TOKEN=$(sed -n 's/^Secret ID *= //p' said)
nomad-lite server members {OWN_CLI}
nomad-lite operator audit verify /var/lib/nomad-lite/audit/audit.log
"""


def file_of(page, name):
    """The command that writes a file as a page shows it."""
    return writing(name, block_of(page, f"# {name}\n"))


def running(name, job):
    """Returns commands that write a job file with the given body, and run it."""
    return f"cat > {name}.nomad.hcl << 'END OF FILE'\njob \"{name}\" {{\n{job}\n}}\nEND OF FILE\nnomad-lite job run {name}.nomad.hcl > /dev/null\n"


WEB_FILE = file_of("first-day.md", "web.nomad.hcl")
WEB = WEB_FILE + "nomad-lite job run web.nomad.hcl > /dev/null\n"
CHECKOUT = f"ln -s {os.path.abspath(ROOT)}/examples examples\n"
POLICY = file_of("access.md", "dev.hcl") + "nomad-lite acl policy apply dev dev.hcl\n"
# Gives the page's shell the environment of a task.
AS_THE_TASK = """\
NOMAD_SECRETS_DIR=$(echo root/var/lib/nomad-lite/alloc/*/server/secrets)
NOMAD_TOKEN=$(nomad-lite alloc exec -job -task server board printenv NOMAD_TOKEN | tr -d '\\r')
"""
# A job whose allocation has been garbage-collected. The page shows an ID prefix.
COLLECTED = running("nightly-report", 'type = "batch"\ntask "t" {\n run = "echo the report is written"\n}') + """\
until nomad-lite job status nightly-report | grep -q '^Status *= dead'; do sleep 0.1; done
ID=$(nomad-lite job allocs -t '{{range .}}{{.ID}}{{end}}' nightly-report)
nomad-lite system gc
until ! nomad-lite job status nightly-report > /dev/null 2>&1; do sleep 0.1; done
"""
FAILED = running("invoices", 'type = "batch"\nreschedule {\n attempts = 0\n}\n'
                 'task "t" {\n run = "echo SMTP login refused >&2; exit 1"\n restart {\n attempts = 0\n}\n}') + """\
until nomad-lite job status invoices 2> /dev/null | grep -q '^Status *= dead'; do sleep 0.1; done
"""
PRIVATE_NETWORK = """nomad-lite network enable
until nomad-lite network status | grep "^$(hostname) "; do sleep 0.1; done
"""
# A periodic job for the page's backfill.
DAILY = running("report", 'type = "batch"\nperiodic {\n crons = ["0 3 * * *"]\n}\ntask "t" {\n run = "true"\n}')
PROGRAM_HERE = f"ln -s {BINARY} nomad-lite\n"
# The agent's log is the journal, which its reader follows until the reload shows.
JOURNAL = "journalctl() { until grep reloaded agent.log; do sleep 0.1; done; }\n"
# A release of the tested program, signed as tools/release does it; downloads lose their mode.
DOWNLOADED = f"""install -m 644 {BINARY} nomad-lite-linux-amd64
PYTHONPATH={ROOT}/tools {sys.executable} -B -c 'import pathlib, runpy, sys
runpy.run_path(sys.argv[1])["sign"]([pathlib.Path("nomad-lite-linux-amd64")], pathlib.Path("key"), pathlib.Path())' {ROOT}/tools/release
"""
# A webhook that writes each request's body to a file.
RECEIVER = writing("receiver.py", """import http.server
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open("received", "ab") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\\n")
        self.send_response(204)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 9099), Hook).serve_forever()
""") + f"{sys.executable} receiver.py 2> receiver.log &\n"
ALERTED = "until grep -q invoices received; do sleep 0.1; done\n" + "\n".join(told(["""jq 'select(.job == "invoices")' received"""]))
# The other machine visits the published site until it is limited, and then again while it is blocked.
BUSY_VISITOR = """visit() { other curl -s -m 2 -o /dev/null -w '%{http_code}\\n' --cacert www.crt --connect-to ::10.0.0.5: https://www.example.org/; }
until visit | grep 429; do :; done
until nomad-lite job logs -access web | grep -m 1 ' 10.1.0.5 .* 429 '; do sleep 0.1; done
"""
BLOCKED_VISITOR = "echo blocked: $(visit)\nip route del blackhole 10.1.0.5\necho admitted: $(visit)"
SIMULATED_GPU = """plugin "devices" {
  config {
    device {
      vendor = "nvidia"
      type   = "gpu"
      name   = "simulated"
      instance {
        id    = "GPU-0"
        paths = ["/dev/full"]
        env   = { NVIDIA_VISIBLE_DEVICES = "GPU-0" }
      }
    }
  }
}"""
# A service that counts its starts in a volume, and a request that only the node's secret of this moment may make.
WITH_DATA = running("counter", 'update {\n min_healthy_time = "0s"\n}\ngroup "g" {\n volume "d" {\n type = "host"\n source = "d"\n create = true\n}\n'
                    'task "t" {\n run = "echo >> /d/n; echo start $(wc -l < /d/n); exec sleep 1000"\n kill_signal = "SIGKILL"\n'
                    ' volume_mount {\n volume = "d"\n destination = "/d"\n}\n}\n}') + """\
old_secret=$(cat /var/lib/nomad-lite/client/secret-id)
as_the_node() { nomad-lite operator api -token $old_secret /v1/node/$(cat /var/lib/nomad-lite/client/client-id); }
as_the_node | grep -q '"Status":"ready"'
# After the restart, the node is rejected, so wait only for its message.
ready() { grep -q 'node secret does not match' agent.log; }
"""
SHARED_STORE = "mount -t tmpfs none /srv\nmkdir /srv/shared\n" + MACHINE + file_of("backups.md", "/etc/nomad.d/shared.hcl") + file_of("backups.md", "store.hcl") + """\
sudo nomad-lite install > install.log
nomad-lite operator store apply store.hcl
"""


def installed_with(settings):
    """An installed machine, with what a page asks its reader to add to the configuration."""
    return INSTALLED.replace("sudo nomad-lite install", f"cat > /etc/nomad.d/more.hcl << 'END OF FILE'\n{settings}\nEND OF FILE\nsudo nomad-lite install")


# Page -> how it is run; see run_page. Unless it says otherwise, a page begins where `nomad-lite install` ends.
RUNS = {
    "README.md": {
        # ./run installs packages and starts the agent, but does not build.
        "before": f"""mkdir dpkg; mount --bind /var/lib/dpkg dpkg; export DPKG_ADMINDIR=$PWD/dpkg
{MACHINE}
mkdir -p build/fast/bin tools; ln -s /bin/true tools/check_toolchain
ln -s {BINARY} build/fast/bin/nomad-lite; ln -s {ROOT}/run {ROOT}/examples .; cp {ROOT}/tools/setup tools; ln -s /bin/true tools/cmake
. {E2E}/manual/minimal_debian.sh
exec 8< <(PATH=$PWD/tools:$PATH exec ./run)
script=$!
grep -m 1 'Press Ctrl-C' <&8
""",
        "after": """cd ../site; file=$(nomad-lite job submit -print true)
apt-get install curl
url=$(nomad-lite deploy 2> /dev/null); page=$(curl -sf $url); kill $script; cat <&8; curl -s $url && exit 1; echo $page
grep -q 'driver *= "exec"' <<< $file
""",
    },
    "docs/tutorials/installing.md": {"before": MACHINE + PROGRAM_HERE + JOURNAL, "after": "nomad-lite node status -self"},
    "docs/reference/installation.md": {"before": DOWNLOADED, "after": "./nomad-lite version"},
    "docs/tutorials/first-day.md": {},
    "docs/tutorials/web-app.md": {},
    # An installation below a test root leaves the private network off.
    "docs/guides/network.md": {"before": INSTALLED + PRIVATE_NETWORK, "after": "nomad-lite job run -output shop.nomad.hcl"},
    "docs/tutorials/nightly.md": {},
    "docs/guides/from-cron.md": {"meanwhile": [("nomad-lite job run cleanup", "nomad-lite job periodic force cleanup\nnomad-lite job logs -f cleanup")]},
    "docs/guides/volumes.md": {},
    "docs/guides/variables.md": {},
    "docs/guides/troubleshooting.md": {"before": INSTALLED + FAILED, "sentences": ("nomad-lite operator debug -duration 2s -interval 1s",)},
    # test_first_month.py removes the machines.
    "docs/guides/operating.md": {"until": "Remove a machine"},
    "docs/guides/snapshots.md": {},
    "docs/guides/full-disk.md": {"until": "Move the data directory to another disk"},
    "docs/guides/lost-token.md": {},
    # The upgrade itself replaces the machine's real program, so only tests/e2e/upgrades runs it.
    "docs/guides/upgrading.md": {"since": "3. Check the result"},
    "docs/guides/node-secrets.md": {
        "before": INSTALLED + WITH_DATA,
        "after": "as_the_node 2>&1 | sed 's/^/old secret: /'\nuntil nomad-lite alloc logs -job counter | grep 'start 2'; do sleep 0.1; done",
    },
    "docs/guides/gpus.md": {"before": installed_with(SIMULATED_GPU), "after": "nomad-lite job logs -f infer"},
    "docs/reference/backup-rules.md": {"before": SHARED_STORE},
    "docs/guides/jobs.md": {},
    "docs/guides/job-lives.md": {},
    "docs/guides/monitoring.md": {"after": "promtool check config prometheus.yml"},
    "docs/guides/web-interface.md": {},
    "docs/guides/usage.md": {"before": INSTALLED + WEB},
    "docs/guides/nodes.md": {"meanwhile": [("nomad-lite job run board", AS_THE_TASK)]},
    "docs/reference/drivers.md": {
        "before": CHECKOUT + INSTALLED,
        "after": "nomad-lite job run examples/hello.nomad.hcl\nuntil nomad-lite alloc logs -job hello | grep Hello; do sleep 0.1; done",
    },
    "docs/reference/batch-queue.md": {},
    "docs/reference/cli.md": {
        "before": INSTALLED + "touch ~/.bashrc\n",
        "sentences": ("nomad-lite job run -help", "nomad-lite -autocomplete-install", "nomad-lite completion bash"),
        "after": "nomad-lite job init\nnomad-lite job run -detach example.nomad.hcl\nuntil nomad-lite job allocs example | grep running; do sleep 0.1; done",
    },
    "docs/guides/updates.md": {},
    "docs/reference/update-rules.md": {"before": CHECKOUT + INSTALLED},
    "docs/guides/workflows.md": {"before": INSTALLED + DAILY},
    "docs/guides/admission-policies.md": {"before": INSTALLED + WEB_FILE},
    "docs/guides/audit.md": {"meanwhile": [("sudo systemctl restart", WEB_FILE + "nomad-lite job run -detach web.nomad.hcl\nnomad-lite job stop web")]},
    # test_manual_certificates.py runs the steps that need a CA against one.
    "docs/guides/publishing.md": {
        "before": INSTALLED + OTHER_MACHINE,
        "filled_in": [("nomad-lite operator publishing apply publishing.hcl", ""), ("blackhole 192.0.2.7", "blackhole 10.1.0.5")],
        "meanwhile": [("sed -i '/hosts =/a rate_limit", BUSY_VISITOR), ("sudo ip route add", BLOCKED_VISITOR)],
    },
    "docs/reference/load-balancer.md": {"after": "curl --silent --include -H 'Host: www.shop.example.org' http://localhost/"},
    "docs/guides/logs.md": {"before": INSTALLED + COLLECTED + WEB, "filled_in": [("5a1c", "$ID")]},
    "docs/guides/autoscaling.md": {},
    "docs/guides/consul.md": {},
    "docs/guides/dns.md": {"before": INSTALLED + WEB + """mkdir -p /etc/systemd/resolved.conf.d /etc/unbound/unbound.conf.d
until dig +short @127.0.0.1 -p 4653 web.service.nomad | grep 10.0; do sleep 0.1; done
"""},
    "docs/guides/rebalancing.md": {},
    "docs/guides/notifications.md": {
        "before": RECEIVER + INSTALLED,
        "filled_in": [("https://hooks.example.org", "http://127.0.0.1:9099")],
        "meanwhile": [("nomad-lite operator notify test", FAILED + ALERTED)],
    },
    "docs/guides/coming-from-nomad.md": {
        "before": OLD_AND_NEW,
        "sentences": ("nomad job stop -address=http://old:4646 web",),
        "filled_in": [("nomad job stop", "NOMAD_TOKEN=$(cat old.token) nomad job stop -detach")],
        # As the page says, a job that was stopped there is copied by its name.
        "after": "nomad-lite job stop -purge web > /dev/null\n"
                 "nomad-lite operator import -from http://old:4646 -only job/default/web -apply | grep '^job .*created'\n",
    },
    "docs/guides/security.md": {
        # Querying this agent requires the page's flags. The page's last command waits for the agent, and its output is saved.
        "before": MACHINE + "ready() { true; }\n",
        "filled_in": [("sleep 1; done", "sleep 1; done > said")],
        "after": STRANGERS,
    },
    "docs/guides/regions.md": {
        "before": FIRST_REGION,
        "filled_in": [('"..."', r'\"$(cat global.token)\"')],
        "after": "until nomad-lite namespace list | grep of-global; do sleep 0.1; done\nuntil nomad-lite node status -region global; do sleep 0.1; done",
    },
    "docs/tutorials/cluster.md": {
        "before": INSTALLED + OTHER_MACHINE + PROGRAM_HERE,
        "filled_in": [("invite -server", "invite -server | tee line"),
                      ("sudo ./nomad-lite install -join 10.0.0.5:4646 -pin sha256:9f2c… -token server.1798…", "other ./$(cat line)")],
        "meanwhile": [("sudo ./nomad-lite install -join", "start_other server members\nuntil nomad-lite node status | grep 'other.*ready'; do sleep 0.1; done")],
    },
    "docs/reference/verdicts.md": {"before": INSTALLED + FAILED, "filled_in": [("nomad-lite top", "nomad-lite top -once")]},
    "docs/guides/access.md": {},
    "docs/guides/users.md": {
        "before": INSTALLED + OTHER_MACHINE,
        "filled_in": [("deploy ci", "deploy ci > line"), ("nomad-lite login user1.eyJB…", "other $(cat line)"),
                      ("nomad-lite job list", "other nomad-lite job list")],
    },
    "docs/guides/cluster-settings.md": {"after": "curl --silent --include --retry 20 --retry-connrefused http://10.0.0.5/"},
    "docs/guides/quotas.md": {},
    "docs/guides/queue.md": {},
    "docs/guides/logins.md": {
        "before": INSTALLED + POLICY + PROVIDER,
        "filled_in": [("https://id.example.com", "$VAULT_ADDR/v1/identity/oidc/provider/nomad"), ('ID": "nomad', r'ID\": \"$CLIENT_ID'),
                      ('Secret": "...', r'Secret\": \"$CLIENT_SECRET'),
                      ("https://gitlab.example.com/oauth/discovery/keys", "$VAULT_ADDR/v1/identity/oidc/.well-known/keys"),
                      ("https://gitlab.example.com", "$VAULT_ADDR/v1/identity/oidc")],
    },
    "docs/guides/vault.md": {
        "before": PROVIDER + INSTALLED,
        "filled_in": [("nomad.example.com", "127.0.0.1"), ("https://vault.example.com:8200", "$VAULT_ADDR")],
    },
}
# What the commands print, among other things.
WANTED = {
    "README.md": [r"A static site \(index.html\). Wrote site.nomad.hcl: you can edit it", r"site, version 0: 1 of 1 healthy after",
                  r"\nhttp://10.0.0.5:\d+/\n", r"\nweb +running +1/1 +\(static\) +0 .* http://10.0.0.5:\d+/\n",
                  r"\ngreeting  Hello from hello on ", "\n100 1.txt\n200 2.txt\n300 3.txt\n", r"Hello\n$"],
    "docs/tutorials/installing.md": [r"https://\S+\?ott=", "configuration reloaded", r"\nStatus += ready"],
    "docs/reference/installation.md": ['Good "file" signature for nomad-lite', "nomad-lite-linux-amd64: OK"],
    "docs/guides/node-secrets.md": ["old secret: Permission denied", "start 2\n"],
    "docs/guides/gpus.md": ["\nnvidia gpu simulated 1\n", "\nusing GPU-0\n", r"(?s)\] +hello\n.*\] +hello\n", "infer.* using GPU-0"],
    "docs/guides/troubleshooting.md": ["Verdict += failed", "\nt  SMTP login refused\n"],
    "docs/guides/full-disk.md": ["/var/lib/nomad-lite/server", "Nothing needs attention"],
    "docs/guides/lost-token.md": [r"\nType += management\n"],
    "docs/guides/job-lives.md": ["Last Error += no luck"],
    "docs/reference/backup-rules.md": ["Scheduled backups"],
    "docs/tutorials/first-day.md": ["site, version 0: 1 of 1 healthy", "exited with 1", "The first failure was of task", r"https://\S+/ui/"],
    "docs/tutorials/web-app.md": [r"(?s)visits: 1\n.*visits: 2\n"],
    "docs/tutorials/nightly.md": ["exporting users", "exporting orders", r"report +all tables are exported"],
    "docs/guides/queue.md": ["limit on parallel runs", "Stopped 5 child jobs", "CPU Seconds", "fitting b.csv", "Cancelled b.csv"],
    "docs/guides/jobs.md": ["Job validation successful", r"(\nfiles +10\.0\.0\.5:\d+ .*){2}"],
    "docs/guides/monitoring.md": ["\nnomad_raft_is_leader", "SUCCESS"],
    "docs/guides/web-interface.md": [r"https://\S+\?ott="],
    "docs/guides/from-cron.md": [r"\nworker  working on mail\n", r"\ncleanup +cleaning up\n"],
    "docs/guides/volumes.md": [r"(?s)\n1 lines\n.*\n2 lines\n"],
    "docs/guides/variables.md": ["\nsend  the password has 9 characters\n", "\ncorrect-horse"],
    "docs/reference/drivers.md": ["Hello from hello"],
    "docs/reference/batch-queue.md": ["hello"],
    "docs/guides/nodes.md": [r"\nprepared\nlisten = 10\.0\.0\.5:\d+\n", '"ServiceName":"board"'],
    "docs/guides/updates.md": ["Deployment completed successfully", 'echo blue .* => .*echo green', r"\nVersion += 2\n"],
    "docs/reference/update-rules.md": [r"ID += greeter"],
    "docs/reference/load-balancer.md": [r"(?i)location: http://shop\.example\.org/"],
    "docs/guides/workflows.md": [r"report +42 rows are loaded", r"fit/local/model +8 B", r"written to results"],
    "docs/guides/admission-policies.md": ["PASS - drivers.sentinel", 'Successfully wrote "drivers"'],
    "docs/guides/publishing.md": [r"(?s)\nHello\n.*Hello\n.*\nHTTP/\S+ 401.*\nHello\n", "\n429\n", "\nblocked: 000\n", "\nadmitted: 4"],
    "docs/guides/audit.md": [r"Verified \d+ lines in 1 file", r"Head: \d+:", r"  DELETE  /v1/job/web"],
    "docs/guides/logs.md": [r"(?s)the report is written.*the report is written"],
    "docs/guides/autoscaling.md": [r"queue +ok", r"\ng +1 +0 "],
    "docs/guides/dns.md": [r"\nweb\.service\.nomad\.\s+0\s+IN\s+A\s+10\.0\.0\.5\n", r"\sIN\s+SRV\s+1 1 [23]\d{4} "],
    "docs/guides/notifications.md": ['"kind": "job-failed"', "SMTP login refused"],
    "docs/guides/consul.md": ["consul/kv/app/mode"],
    "docs/guides/rebalancing.md": ["0 3 \\* \\* \\*"],
    "docs/guides/access.md": [r"Policies +.*\bdev\b"],
    "docs/guides/logins.md": [r"Policies +.*\bdev\b", r'"Roles"'],
    "docs/guides/users.md": ["Logged in to https://10.0.0.5:4646", "No running jobs", r"\nci +deploy ", "Revoked"],
    "docs/guides/cluster-settings.md": [r"docker.volumes += true", " applied\n", "HTTP/1.1 404"],
    "docs/guides/quotas.md": [r"\nName += small\n"],
    "docs/guides/vault.md": ["The password is there"],
    "docs/guides/security.md": ["no certificate: .*requires a client certificate", "no token: .*Permission denied", "no TLS: .*if it uses TLS",
                         r"\.global +127\.0\.0\.1 .*alive", r"Verified \d+ lines"],
    "docs/guides/regions.md": [r"other\.global +10\.1\.0\.5 .*alive", r"\.west +10\.0\.0\.5 .*alive", "\nof-global", "other .*ready"],
    "docs/tutorials/cluster.md": [r"other\.global +10\.1\.0\.5 .*alive"],
    "docs/reference/verdicts.md": [r"Verdict += failed"],
    # The output must match the page's sample output.
    "docs/guides/coming-from-nomad.md": [r"\s+".join(map(re.escape, line.split())) for line in block_of("coming-from-nomad.md", "Kind").splitlines()],
}


needs_namespaces = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("unshare"), reason="a network namespace needs root and unshare")


@needs_namespaces
@pytest.mark.parametrize("page", RUNS)
def test_a_page_runs(page):
    said = run_page(f"{ROOT}/{page}", **{"before": INSTALLED, **RUNS[page]})
    for wanted in WANTED.get(page, []):
        assert re.search(wanted, said), f"{wanted}\n{said}"


@needs_namespaces
def test_the_readme_runs_after_a_build_in_a_container():
    """The machine has no toolchain. A stand-in for Docker prints its arguments, and leaves the tested program where the build would."""
    before = f"""{MACHINE}
mkdir tools engine; cp {ROOT}/run .; cp {ROOT}/tools/{{in_container,setup}} tools; ln -s /bin/false tools/check_toolchain; ln -s {ROOT}/examples .
{writing("engine/docker", f'#!/bin/sh\necho docker "$@" >&2\nmkdir -p build/release/static\nln -sf {BINARY} build/release/static/nomad-lite\n')}
chmod +x engine/docker
exec 8< <(PATH=$PWD/engine:$PATH exec tools/in_container ./run)
script=$!
grep -m 1 'Press Ctrl-C' <&8
"""
    said = run_page(f"{ROOT}/README.md", before, "readlink $(type -P nomad-lite); kill $script; cat <&8")
    for wanted in (r"docker build .*--target build ", r"docker run .* nomad-lite-build tools/release --program\n", "\n../release/static/nomad-lite\n", "\n300 3.txt\n"):
        assert re.search(wanted, said), f"{wanted}\n{said}"
    assert "--privileged" not in said


@needs_namespaces
def test_the_examples_start_on_an_installed_machine():
    """tests/e2e/jobs checks the examples' behavior. hello is for `./run`, and is tested with the page that enables its driver."""
    names = [os.path.basename(path) for path in sorted(glob.glob(f"{ROOT}/examples/*.nomad.hcl")) if not path.endswith("/hello.nomad.hcl")]
    lines = [CHECKOUT, INSTALLED, "nomad-lite var put nomad/jobs/greeter page=hello"]
    for name in names:
        text = read(f"{ROOT}/examples/{name}")
        job = re.search(r'^job "(.*)"', text, re.M)[1]
        lines += [f"nomad-lite job run -detach examples/{name}",
                  f"nomad-lite job periodic force -detach {job}" * ("periodic {" in text),
                  f"nomad-lite job dispatch -detach -meta who=you {job}" * ("parameterized {" in text),
                  f"""until nomad-lite job allocs -json {job} | grep -q '"Type": "Started"'; do sleep 0.1; done""",
                  f"nomad-lite job stop -detach -purge {job}; echo started {name}"]
    assert re.findall(r"^started (.*)$", run_script(lines), re.M) == names and len(names) > 15


def test_programs_of_developers():
    """Benchmarks and simulations take too long to run here, so only check that their paths and arguments exist."""
    sources = "".join(read(path) for path in glob.glob(f"{ROOT}/bench/*.cc") + glob.glob(f"{ROOT}/bench/*.py") + glob.glob(f"{ROOT}/src/sim/**/*.cc", recursive=True))
    seen, wrong = 0, []
    for page in PAGES:
        text = "" if is_generated(page) else read(page)
        for path in re.findall(r"(?<![\w/.])((?:tools|tests|bench|examples|src|ui)/[\w./-]*\w)", text):
            if not glob.glob(f"{ROOT}/{path}*"):
                wrong.append(f"{os.path.relpath(page, ROOT)}: {path}")
        for program, words in re.findall(r"(?:`|^    )(sim|sim_planted|\w+_bench)((?: [\w./-]+)*)", text, re.M):
            seen += 1
            for word in re.findall(r"(?<= )--?[a-z]+|(?<=^ )[a-z][a-z0-9]*", words):
                if f'"{word}"' not in sources:
                    wrong.append(f"{os.path.relpath(page, ROOT)}: {program}{words}")
    assert wrong == [] and seen > 20
