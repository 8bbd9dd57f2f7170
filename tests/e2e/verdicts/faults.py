"""Cluster faults and the overview entry expected for each. Used by the API and browser tests.

    with Cluster() as cluster, Drill(cluster) as drill:
        for fault in FAULTS:
            drill.prepare(fault)      # what has to be well first
        for fault in FAULTS:
            drill.cause(fault)        # they go on side by side
        ...                           # drill.agent answers; fault.name is the job's or node's name
"""
import dataclasses
import os
import socket
import sys

from fake_engine import FakeEngine
from harness import until

QUIET = '  network_interface = "lo"\n  memory_total_mb = 4096\n  cpu_total_compute = 10000\n'
# The task spends most of its time waiting to restart, which uses no CPU.
SELDOM = 'restart {\n attempts = 5\n interval = "2h"\n delay = "10m"\n mode = "delay"\n}\n'
ONCE = 'restart {\n attempts = 0\n mode = "fail"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}\n'
SLEEP = "exec sleep 3600"

# Responds to checks with the status in the file `answer`, after writing the rest of the file to stderr. "close" makes it stop listening.
SERVER = '''
import os, socket, sys, time
listener = socket.create_server(("127.0.0.1", int(os.environ["NOMAD_PORT_http"])))
written = False
while True:
    client, _ = listener.accept()
    client.recv(4096)
    own = sys.argv[1] + "." + os.environ["NOMAD_ALLOC_INDEX"]
    status, _, line = open(own if os.path.exists(own) else sys.argv[1]).read().partition(" ")
    if line:
        print(line, file=sys.stderr, flush=True)
        # A notification is sent once, at the first failure: the line gets a check's interval to reach the log.
        status, written = status if written else "200", True
    if status == "close":
        listener.close()
        client.sendall(b"HTTP/1.0 200 x\\r\\nContent-Length: 0\\r\\n\\r\\n")
        client.close()
        time.sleep(3600)
    client.sendall(f"HTTP/1.0 {status} x\\r\\nContent-Length: 0\\r\\n\\r\\n".encode())
    client.close()
'''


def job(name, script=SLEEP, *, kind="service", top="", group=SELDOM, task="", memory=16, config=None, driver="raw_exec"):
    config = config or f'command = "/bin/sh"\nargs = ["-c", <<EOT\n{script}\nEOT\n]'
    return (f'job "{name}" {{\ntype = "{kind}"\n{top}\ngroup "g" {{\n{group}\nephemeral_disk {{\n size = 110\n}}\ntask "t" {{\ndriver = "{driver}"\n'
            f'config {{\n{config}\n}}\nenv {{\n LC_ALL = "C"\n}}\nresources {{\n cpu = 10\n memory = {memory}\n}}\n{task}\n}}\n}}\n}}\n')


def updated(name, script, update):
    # On a busy machine, a task that exits at once may count as running for a few seconds.
    healthy_after = "1s" if "sleep" in script else "30s"
    return job(name, script, group=ONCE + f'update {{\n min_healthy_time = "{healthy_after}"\n{update}\n}}\n')


def template(data):
    return f'template {{\n destination = "local/file"\n data = <<EOT\n{data}\nEOT\n}}'


@dataclasses.dataclass
class Fault:
    name: str
    word: str
    cause: str
    # Substrings of the reason and the hint, and the complete last error line.
    reason: str
    help: str
    last_error: str
    # Each callback receives the drill and the fault's name, and may return a job to run. The job from `before` must become healthy.
    happen: object
    before: object = None
    kind: str = "job"
    # The fault that this one turns into over time. A slow machine may observe only that one.
    later: Fault | None = None


class Drill:
    """A server, a worker node (`node`), and a spare node in a separate datacenter that a fault can kill."""

    def __init__(self, cluster, server=""):
        self.folder = cluster.folder
        self.engine = FakeEngine(os.path.join(self.folder, "engine.sock"), pull_error="manifest unknown")
        # One port that is in use, and one that refuses connections.
        self.taken = socket.create_server(("127.0.0.1", 0))
        self.deaf = socket.socket()
        self.deaf.bind(("127.0.0.1", 0))
        with open(os.path.join(self.folder, "server.py"), "w", encoding="utf-8") as f:
            f.write(SERVER)
        (self.agent,) = cluster.start_servers(1, agent=server)
        docker = f'plugin "docker" {{\n  config {{\n    endpoint = "unix://{self.engine.path}"\n  }}\n}}\n'
        cluster.start_clients(1, more=docker, client=QUIET)
        self.node, self.spare = cluster.start_clients(1, more='datacenter = "spare"\n' + docker, client=QUIET)
        self.api = self.agent.api()
        self.api.wait("two nodes", "/v1/nodes",
                      lambda nodes: sum(one["Status"] == "ready" and one["Drivers"].get("docker", {}).get("Healthy", False) for one in nodes) == 2)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.taken.close()
        self.deaf.close()
        self.engine.close()

    def run(self, text):
        parsed = self.api.put("/v1/jobs/parse", {"JobHCL": text, "Canonicalize": True})
        self.api.put("/v1/jobs", {"Job": {**parsed, "Datacenters": ["dc1"]}})

    def prepare(self, fault):
        if fault.before:
            self.run(fault.before(self, fault.name))

    def wait_prepared(self, fault):
        if fault.before:
            until(f"{fault.name} to be well", lambda: self.api.get(f"/v1/job/{fault.name}/verdict")["Word"] in ("healthy", "scheduled"))

    def cause(self, fault):
        self.wait_prepared(fault)
        if text := fault.happen(self, fault.name):
            self.run(text)

    def answer(self, name, what):
        """Sets the response to future checks. `name` is a job from served(), or "job.N" for one of its instances."""
        path = os.path.join(self.folder, name)
        with open(path + "~", "w", encoding="utf-8") as f:
            f.write(what)
        os.replace(path + "~", path)

    def served(self, name, answer="200", count=1):
        self.answer(name, answer)
        service = (f'count = {count}\nupdate {{\n min_healthy_time = "100ms"\n}}\nnetwork {{\n port "http" {{}}\n}}\n'
                   f'service {{\n name = "{name}"\n provider = "nomad"\n port = "http"\n'
                   ' check {\n name = "alive"\n type = "http"\n path = "/health"\n interval = "1s"\n timeout = "10s"\n }\n}\n')
        return job(name, f"exec {sys.executable} -S {self.folder}/server.py {self.folder}/{name}", group=SELDOM + service, memory=64)

    def launch(self, name):
        self.api.put(f"/v1/job/{name}/periodic/force")


WORKFLOW = '''job "month-end" {
  type     = "batch"
  in_order = true
  task "export" {
    driver = "raw_exec"
    run    = "echo exported"
  }
  group "ledger" {
    ''' + ONCE + '''
    task "ledger" {
      driver = "raw_exec"
      run    = "echo 'ledger is off by 12.40' >&2; exit 4"
    }
  }
}
'''
TRACEBACK = ("echo 'INFO starting after an error' >&2; echo 'Traceback (most recent call last):' >&2; echo '  File \"app.py\", line 3, in error_page' >&2; "
             "printf '\\033[31mKeyError: DATABASE_URL\\033[0m\\n' >&2; echo 'shutting down' >&2; exit 1")
CANARY = " canary = 1\n"

FAULTS = [
    Fault("shop-api", "unhealthy", "check-path", 'check "alive" of service "shop-api" fails: HTTP 404', "check's path", "",
          lambda d, name: d.served(name, "404", count=2)),
    Fault("deaf", "unhealthy", "check-port", 'service "deaf" fails', "listen on the check's port", "error: the listener is gone",
          lambda d, name: d.answer(name, "close error: the listener is gone"), lambda d, name: d.served(name)),
    Fault("half", "degraded", "dependency-down", "in 1 of 2 allocations", "Start the service that the task connects to", "ERROR db:5432: connection refused",
          lambda d, name: d.answer(name + ".1", "500 ERROR db:5432: connection refused"), lambda d, name: d.served(name, count=2)),
    Fault("no-variable", "waiting", "secret-missing", 'the variable "nomad/jobs/no-variable" does not exist', "nomad-lite var put nomad/jobs/no-variable", "",
          lambda d, name: job(name, task=template('{{ with nomadVar "nomad/jobs/no-variable" }}{{ .key }}{{ end }}'))),
    Fault("no-secret", "failing", "secret-missing", 'secret "db"', "Create the secret", "",
          lambda d, name: job(name, task='secret "db" {\n provider = "nomad"\n path = "nomad/jobs/no-secret"\n}')),
    Fault("full-disk", "failing", "disk-full", "exit code 1", "Free space", "dd: writing to '/dev/full': No space left on device",
          lambda d, name: job(name, "exec dd if=/dev/zero of=/dev/full count=1")),
    Fault("no-image", "failing", "image-missing", "shop/web:9", "image's name and tag", "",
          lambda d, name: job(name, driver="docker", config='image = "shop/web:9"')),
    Fault("canary", "failing", "canary-fails", "the canary of version 1 failed: exit code 3", "deployment fail", "panic: nil map",
          lambda d, name: job(name, "echo 'panic: nil map' >&2; echo 'goroutine 1 [running]:' >&2; exit 3", group=SELDOM + f"update {{\n{CANARY}}}\n"),
          lambda d, name: updated(name, SLEEP, "")),
    Fault("rollback", "rolled back", "rolled-back", "version 1 was rolled back: exit code 2", "corrected version", "fatal: unknown option --fast",
          lambda d, name: updated(name, "echo 'fatal: unknown option --fast' >&2; exit 2", ' auto_revert = true\n progress_deadline = "0s"'),
          lambda d, name: updated(name, SLEEP, " auto_revert = true")),
    Fault("outdated", "outdated", "permission-denied", "the update to version 1 failed", "access", "open /etc/shop.conf: permission denied",
          lambda d, name: updated(name, "echo 'open /etc/shop.conf: permission denied'; exit 1", CANARY + ' progress_deadline = "0s"'),
          lambda d, name: updated(name, SLEEP, "")),
    Fault("unpromoted", "needs promotion", "needs-promotion", "canaries of version 1 are healthy", "job promote unpromoted", "",
          lambda d, name: updated(name, "exec sleep 3601", CANARY), lambda d, name: updated(name, SLEEP, "")),
    Fault("client2", "unreachable", "node-unreachable", "not connected", "its agent runs", "", lambda d, name: d.spare.kill(), kind="node",
          later=Fault("client2", "down", "node-down", "heartbeats", "its agent runs", "", None)),
    Fault("invoices", "failed", "login-refused", "its last run failed: exit code 1", "credentials", "SMTP login refused (535)",
          lambda d, name: d.launch(name),
          lambda d, name: job(name, "echo 'sent 17 of 40'; echo 'SMTP login refused (535)' >&2; exit 1", kind="batch", group=ONCE,
                              top='periodic {\n crons = ["30 2 29 2 *"]\n}')),
    Fault("month-end", "failed", "run-failed", "ledger failed: exit code 4", "run the job again", "ledger is off by 12.40", lambda d, name: WORKFLOW),
    Fault("crashes", "failing", "task-fails", "exit code 1", "alloc logs -stderr", "KeyError: DATABASE_URL", lambda d, name: job(name, TRACEBACK)),
    Fault("no-command", "failing", "command-missing", "/opt/shop/run", "task's command", "", lambda d, name: job(name, config='command = "/opt/shop/run"')),
    Fault("no-artifact", "failing", "artifact-missing", "artifact", "artifact's source", "",
          lambda d, name: job(name, task=f'artifact {{\n source = "http://127.0.0.1:{d.deaf.getsockname()[1]}/app.tar.gz"\n}}')),
    Fault("too-large", "waiting", "no-memory", "not enough memory on 1 node", "less memory", "", lambda d, name: job(name, memory=900_000)),
    Fault("choosy", "waiting", "constraint-unmet", "${attr.kernel.name} = plan9", "Loosen the constraint", "",
          lambda d, name: job(name, top='constraint {\n attribute = "${attr.kernel.name}"\n value = "plan9"\n}')),
    Fault("no-volume", "waiting", "volume-missing", "host volumes", "Create the volume", "",
          lambda d, name: job(name, group='volume "data" {\n type = "host"\n source = "orders"\n}')),
    Fault("port-taken", "failing", "port-taken", "exit code 1", "Free the port", "OSError: [Errno 98] Address already in use",
          lambda d, name: job(name, f"exec {sys.executable} -S -c 'import socket; socket.socket().bind((\"127.0.0.1\", {d.taken.getsockname()[1]}))'", memory=64)),
    Fault("bad-template", "failing", "template-broken", "Template failed", "Correct the template", "",
          lambda d, name: job(name, group=ONCE, task=template('{{ "x" | parseInt }}'))),
    Fault("daemon", "failing", "service-ends", "exit code 0", "foreground", "", lambda d, name: job(name, "exit 0")),
    Fault("endless", "failed", "too-slow", "max_run_duration", "Raise max_run_duration", "",
          lambda d, name: job(name, kind="batch", group=ONCE, task='max_run_duration = "1s"')),
]
