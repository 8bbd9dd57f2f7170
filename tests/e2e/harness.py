"""Real nomad-lite processes on loopback, port 0, and HTTP that waits on indexes instead of sleeping.

Every wait has a deadline and says what it waited for. Processes are ended by id when the test ends, whatever happens.
"""
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request

E2E = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(E2E))
BINARY = os.environ.get("NOMAD_LITE") or os.path.join(ROOT, "build", "fast", "bin", "nomad-lite")
SLOWDOWN = float(os.environ.get("NL_SLOWDOWN", "1"))  # An instrumented program is slower by this factor.
DEADLINE = 60.0 * SLOWDOWN  # ends a wait that is in vain; a loaded machine takes its time
CRASHES = (signal.SIGABRT, signal.SIGSEGV, signal.SIGBUS, signal.SIGFPE, signal.SIGILL)
# An agent survives most of its bugs, but a test must not. The fixture `planted_faults` removes this variable.
ABORT = "NOMAD_LITE_ABORT_ON_INTERNAL_ERROR"
os.environ[ABORT] = "1"
BUG_REPORT = re.compile(r"nomad-lite crashed: |nomad-lite: assertion failed|internal error in \w+, please report")
# These releases dereference a null pointer if a command beside a task exits while the agent stops.
RELEASES_THAT_CRASH_ON_STOP = ("369ca91", "4eca195", "3e21768", "c9a159a", "6f2c3d3", "fa9d3bb", "16e6ff0")
POLL = 0.02  # between looks at things that have no index: a file that appears, a process that ends
POLL_MAX = 0.2  # A long wait backs off to this interval, which leaves the CPU to the programs under test.


class ApiError(Exception):
    def __init__(self, status, text):
        super().__init__(f"{status} {text}")
        self.status = status
        self.text = text


def earlier_release(commit):
    """Returns the program of that release from NL_OLD_BINARY, which has the paths that tools/build_release prints, or ""."""
    return next((path for path in os.environ.get("NL_OLD_BINARY", "").split(":") if commit in path), "")


def earlier_releases():
    """Returns the programs in NL_OLD_BINARY for a test that takes each in turn: all of them with NL_LONG, and otherwise the first and the last."""
    paths = [path for path in os.environ.get("NL_OLD_BINARY", "").split(":") if path]
    return paths if "NL_LONG" in os.environ else paths[:1] + paths[1:][-1:]


def slowdown():
    """What a limit on time is multiplied by: the processes that want each core, 1 on an idle machine."""
    return SLOWDOWN * max(1.0, os.getloadavg()[0] / os.cpu_count())


def _allowing_for_sanitizers(deadline):
    """A test's own deadline is meant for the release build, so an instrumented program gets at least the default."""
    return max(deadline, DEADLINE) if SLOWDOWN > 1 else deadline


def _attempt(condition, *arguments):
    """What a condition of a wait says, and its error if it met data that is not complete yet.

    Only a busy machine shows the steps between: an evaluation without its result, a list that is still empty, a file half written.
    """
    try:
        return condition(*arguments), None
    except (LookupError, StopIteration, TypeError, AttributeError, ValueError) as error:
        return None, error


def until(what, look, deadline=DEADLINE):
    """The first true answer of look(); for things without an index."""
    deadline = _allowing_for_sanitizers(deadline)
    end = time.monotonic() + deadline
    interval = POLL
    while True:
        answer, problem = _attempt(look)
        if answer:
            return answer
        if time.monotonic() > end:
            raise AssertionError(f"waited {deadline:.0f} s in vain for {what}") from problem
        time.sleep(interval)
        interval = min(POLL_MAX, interval * 1.05)


class Api:
    def __init__(self, address):
        self.address = address

    def call(self, method, path, body=None, timeout=DEADLINE):
        data = None if body is None else (body if isinstance(body, bytes) else json.dumps(body).encode())
        request = urllib.request.Request(f"http://{self.address}{path}", data=data, method=method)
        try:
            with urllib.request.urlopen(request, timeout=timeout) as answer:
                text = answer.read()
                index = int(answer.headers.get("X-Nomad-Index") or 0)
        except urllib.error.HTTPError as error:
            raise ApiError(error.code, error.read().decode(errors="replace")) from None
        try:
            return (json.loads(text) if text else None), index
        except ValueError:
            return text.decode(errors="replace"), index

    def get(self, path):
        return self.call("GET", path)[0]

    def put(self, path, body=None):
        return self.call("PUT", path, {} if body is None else body)[0]

    def delete(self, path):
        return self.call("DELETE", path)[0]

    def wait(self, what, path, wanted, deadline=DEADLINE):
        """Blocking reads of `path` until wanted(answer) is true."""
        deadline = _allowing_for_sanitizers(deadline)
        end = time.monotonic() + deadline
        index, interval = 0, POLL
        answer = problem = asked = None
        while time.monotonic() < end:
            # Without a newer index, the next read may return at once too.
            if asked is not None and index <= asked:
                time.sleep(interval)
                interval = min(POLL_MAX, interval * 1.05)
            separator, asked = "&" if "?" in path else "?", index
            try:
                answer, index = self.call("GET", f"{path}{separator}index={index}&wait=2s")
            except (ApiError, OSError) as error:
                # No leader just now, or the object is not there yet.
                answer, index = error, 0
                continue
            # Null, as of a job's deployment: it is not there yet either.
            got, problem = (None, None) if answer is None else _attempt(wanted, answer)
            if got:
                return got
        raise AssertionError(f"waited {deadline:.0f} s in vain for {what}; last answer: {answer}") from problem

    def wait_leader(self):
        return self.wait("a leader", "/v1/status/leader", lambda a: a)

    def finalize_upgrade(self):
        """Raises the feature level once the leader knows that every server has been upgraded."""
        def look():
            try:
                return self.put("/v1/operator/upgrade/finalize")
            except ApiError:
                return None
        until("the feature level to rise", look)

    def wait_allocs(self, job, wanted, deadline=DEADLINE):
        return self.wait(f"allocations of {job}", f"/v1/job/{urllib.parse.quote(job, safe='')}/allocations", wanted, deadline)

    def logs(self, alloc, task, kind="stdout"):
        path = f"/v1/client/fs/logs/{alloc}?task={task}&type={kind}&plain=true"
        try:
            with urllib.request.urlopen(f"http://{self.address}{path}", timeout=DEADLINE) as answer:
                return answer.read().decode()
        except urllib.error.HTTPError as error:
            raise ApiError(error.code, error.read().decode(errors="replace")) from None

    def register_hcl(self, path):
        with open(path, encoding="utf-8") as f:
            job = self.put("/v1/jobs/parse", {"JobHCL": f.read(), "Canonicalize": True})
        return job, self.put("/v1/jobs", {"Job": job})


class Process:
    """One nomad-lite process; its output is kept in a file."""

    known_crashes = ()  # Each has the process ID and the range of the log of an earlier release that crashed while it stopped.

    def __init__(self, arguments, folder, name, binary=None):
        self.arguments = [binary or BINARY, *arguments]
        self.log_path = os.path.join(folder, name + ".log")
        self.popen = None
        self.start()

    def start(self):
        with open(self.log_path, "ab") as log:
            self.popen = subprocess.Popen(self.arguments, stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def alive(self):
        return self.popen.poll() is None

    def kill(self):
        if self.alive():
            self.popen.send_signal(signal.SIGKILL)
        self.popen.wait()

    def terminate(self, deadline=DEADLINE):
        may_crash = self.alive() and self.popen.args[0] in map(earlier_release, RELEASES_THAT_CRASH_ON_STOP)
        logged = len(self.log()) if may_crash else 0
        if self.alive():
            self.popen.send_signal(signal.SIGTERM)
        if self.popen.wait(timeout=deadline) == -signal.SIGSEGV and may_crash:
            self.known_crashes += ((self.popen.pid, range(logged, len(self.log()))),)
        return self.popen.returncode

    def bug(self):
        """Describes the crash or the internal error of a process that has ended, or returns None."""
        if -self.popen.returncode in CRASHES and self.popen.pid not in dict(self.known_crashes):
            return f"ended by signal {-self.popen.returncode}:\n{self.log()[-3000:]}"
        # The test may have restarted the agent since.
        for report in BUG_REPORT.finditer(self.log() if ABORT in os.environ else ""):
            if not any(report.start() in part for _, part in self.known_crashes):
                return f"reported a bug:\n{report.string[report.start():][:3000]}"
        return None


def ports_to_try():
    """Below those that the kernel gives to connections and those that jobs get: nobody takes one while its agent restarts. They come in blocks,
    each claimed for the life of this process by an abstract socket, so that no test or benchmark beside it finds the same port free."""
    first, size, blocks = 10000, 50, 200
    claims = []
    for number in range(blocks):
        start = first + (os.getpid() + number) % blocks * size
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0nomad-lite-ports-{start}")
        except OSError:
            claim.close()
            continue
        claims.append(claim)
        yield from range(start, start + size)
    raise AssertionError("there is no free port")


PORTS = ports_to_try()


def free_port():
    """For what must know its port before it starts."""
    for port in PORTS:
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                continue
            return port


# A test asks no cloud who this machine is.
NO_CLOUD = 'client {\n  options = {\n    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"\n  }\n}\n'


def reserve_dynamic_ports(reservation):
    """Returns the settings for a range that no other agent has while the socket is open. Agents that run at once share the machine's ports."""
    for first in range(20000, 32000, 300):
        with contextlib.suppress(OSError):
            reservation.bind(f"\0nomad-lite-test-ports-{first}")
            return f"client {{\n  min_dynamic_port = {first}\n  max_dynamic_port = {first + 299}\n}}\n"
    return ""


class Agent(Process):
    """`nomad-lite agent -config FILE` with a data directory of its own."""

    def __init__(self, cluster, name, config):
        self.name = name
        self.data_dir = os.path.join(cluster.folder, name)
        self.config_path = os.path.join(cluster.folder, name + ".hcl")
        self.port_reservation = socket.socket(socket.AF_UNIX)
        ports = reserve_dynamic_ports(self.port_reservation) if "client {" in config else ""
        with open(self.config_path, "w", encoding="utf-8") as f:
            f.write(f'data_dir = "{self.data_dir}"\nname = "{name}"\nbind_addr = "127.0.0.1"\n{NO_CLOUD}{ports}{config}')
        super().__init__(["agent", "-config", self.config_path], cluster.folder, name, cluster.binary)

    def start(self):
        try:
            os.unlink(os.path.join(self.data_dir, "addresses.json"))
        except OSError:
            pass
        super().start()

    def addresses(self):
        path = os.path.join(self.data_dir, "addresses.json")

        def look():
            if not self.alive():
                raise AssertionError(f"{self.name} ended with {self.popen.returncode}:\n{self.log()[-3000:]}")
            try:
                with open(path, encoding="utf-8") as f:
                    return json.load(f)
            except (OSError, ValueError):
                return None
        return until(f"{self.name} to listen", look)

    def api(self):
        return Api(self.addresses()["http"])

    def supervisor(self):
        """Waits for the node's supervisor, and returns its process ID."""
        def look():
            found = [pid for pid in processes_in(self.data_dir + "/") if command_of(pid).startswith("nomad-lite-supervisor")]
            return found[0] if len(found) == 1 else None
        return until("the supervisor", look)

    def cli(self, *arguments, check=True, token="", **kwargs):
        environment = dict(os.environ, NOMAD_ADDR="http://" + self.addresses()["http"], **({"NOMAD_TOKEN": token} if token else {}))
        done = subprocess.run([BINARY, *arguments], env=environment, capture_output=True, text=True, timeout=DEADLINE, check=False, **kwargs)
        if check and done.returncode != 0:
            raise AssertionError(f"{arguments} exited {done.returncode}:\n{done.stdout}{done.stderr}")
        return done


RAW_EXEC = 'plugin "raw_exec" {\n  config {\n    enabled = true\n  }\n}\n'


class Cluster:
    """Servers and clients in a temporary folder. Use as a context manager. `binary`: another program for its agents."""

    entered = []

    def __init__(self, binary=None):
        self.binary = binary
        self.folder = tempfile.mkdtemp(prefix="nomad-lite-e2e-")
        self.servers = []
        self.clients = []

    def __enter__(self):
        Cluster.entered.append(self)
        return self

    def logs(self):
        """The last lines of each agent."""
        return "\n".join(f"--- {process.name}\n{process.log()[-4000:]}" for process in self.clients + self.servers)

    def __exit__(self, kind, value, trace):
        Cluster.entered[:] = [cluster for cluster in Cluster.entered if cluster is not self]
        if kind is not None:
            print(self.logs())
        crashed = []
        for process in self.clients + self.servers:
            if kind is not None:
                process.kill()
            process.terminate()
            if bug := process.bug():
                crashed.append(f"{process.name} {bug}")
        stop_leftovers(self.folder)
        remove_leftovers_of_allocations(self.folder)
        for agent in self.clients + self.servers:
            if isinstance(agent, Agent):
                agent.port_reservation.close()
        shutil.rmtree(self.folder, ignore_errors=True)
        assert not crashed, "\n".join(crashed)

    def single(self, more="", client=""):
        """One agent, server and client; `more` is added to its configuration, `client` to its client block."""
        agent = Agent(self, "node1", "ports {\n  http = 0\n  rpc = 0\n  serf = 0\n}\n"
                      "server {\n  enabled = true\n  bootstrap_expect = 1\n}\nclient {\n  enabled = true\n" + client + "}\n" + RAW_EXEC + more)
        self.servers.append(agent)
        return agent

    def ready(self, more="", client=""):
        """The same once its node takes work."""
        agent = self.single(more, client)
        agent.api().wait_leader()
        agent.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        return agent

    def start_servers(self, count, more=lambda number: "", agent=""):
        """`more`: further lines of the block `server` of each, by its number from 0; `agent`: beside the block."""
        ports = [free_port() for _ in range(count)]
        join = ", ".join(f'"127.0.0.1:{p}"' for p in ports)
        for i, port in enumerate(ports):
            self.servers.append(Agent(
                self, f"server{i + 1}",
                f"ports {{\n  http = 0\n  rpc = {port}\n  serf = {port}\n}}\nserver {{\n  enabled = true\n  bootstrap_expect = {count}\n"
                f"  server_join {{\n    retry_join = [{join}]\n  }}\n  {more(i)}\n}}\n{agent}"))
        self.rpc_ports = ports
        return self.servers

    def start_clients(self, count, more="", client=""):
        """`more` and `client` as in single()."""
        servers = ", ".join(f'"127.0.0.1:{p}"' for p in self.rpc_ports)
        for i in range(count):
            self.clients.append(Agent(
                self, f"client{len(self.clients) + 1}",
                f"ports {{\n  http = 0\n  rpc = 0\n  serf = 0\n}}\nclient {{\n  enabled = true\n  servers = [{servers}]\n{client}}}\n{more}" + RAW_EXEC))
        return self.clients

    def leader(self, among=None):
        """The server that leads now, as the others see it."""
        servers = [s for s in (among or self.servers) if s.alive()]

        def look():
            for server in servers:
                try:
                    address = server.api().get("/v1/status/leader")
                except (ApiError, OSError, AssertionError):
                    continue
                for candidate in servers:
                    if candidate.alive() and candidate.addresses()["rpc"] == address:
                        return candidate
            return None
        return until("a leader among the living servers", look)


def unmount_leftovers(folder):
    """Lets go of what killed agents had mounted in `folder` (the memory of secrets, volumes)."""
    with open("/proc/self/mountinfo", encoding="utf-8", errors="replace") as f:
        points = [line.split(" ")[4] for line in f]
    for point in sorted((p for p in points if p.startswith(folder + "/")), key=len, reverse=True):
        subprocess.run(["umount", "-l", point], check=False)


def remove_leftovers_of_allocations(folder):
    """The control groups and network namespaces of tasks that were killed with their agent: hundreds in a run of the suite."""
    allocs = set(map(os.path.basename, glob.glob(f"{folder}/*/alloc/*-*-*-*-*")))
    for parent in glob.glob("/sys/fs/cgroup/*/nomad.slice*") + glob.glob("/sys/fs/cgroup/nomad.slice*/share.slice") if allocs else ():
        for group in glob.glob("*.*", root_dir=parent):
            if group.split(".")[0] in allocs:
                with contextlib.suppress(OSError):
                    os.rmdir(f"{parent}/{group}")
    for alloc in allocs:
        if os.path.exists(f"/run/netns/{alloc}"):
            subprocess.run(["ip", "netns", "delete", alloc], check=False)


def stop_leftovers(folder):
    """Ends processes that still work in `folder`: tasks and supervisors outlive a killed agent on purpose, and replace each other."""
    def ended():
        left = processes_in(folder)
        # All are stopped first, or the last one would replace the first.
        for number in (signal.SIGSTOP, signal.SIGKILL):
            for process in left:
                try:
                    os.kill(process, number)
                except ProcessLookupError:
                    pass
        return not left
    until(f"the processes in {folder} to end", ended)
    unmount_leftovers(folder)


def command_of(process):
    """The command line of a process; empty for one that has ended, as any that was just listed may have."""
    try:
        with open(f"/proc/{process}/cmdline", "rb") as f:
            return f.read().decode(errors="replace")
    except OSError:
        return ""


def processes_in(folder):
    """Ids of the processes whose command or working directory names the folder, and of all that they have started.

    Environments are not read: they are other people's, too."""
    parents, inside = {}, set()
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{entry}/stat", encoding="utf-8", errors="replace") as f:
                state, parent = f.read().rsplit(")", 1)[1].split()[:2]
            if state == "Z" or int(entry) == os.getpid():
                continue
            parents[int(entry)] = int(parent)
            if folder in command_of(entry) or os.readlink(f"/proc/{entry}/cwd").startswith(folder):
                inside.add(int(entry))
        except OSError:
            continue
    while more := {process for process, parent in parents.items() if parent in inside} - inside:
        inside |= more
    return inside
