"""What the tests of drivers share: an agent with plugins configured, jobs of one task, and the contract that every driver keeps.

The contract (start, output, exit code, signal, stop, statistics, exec, restart of the agent, clean-up) is checked against the real engine.
"""
import base64
import ctypes
import gzip
import hashlib
import http.client
import io
import json
import os
import re
import shutil
import signal
import socket
import stat
import subprocess
import tarfile
import urllib.request

from harness import DEADLINE, RAW_EXEC, Agent, ApiError, free_port, until

NS = 1_000_000_000


def start_agent(cluster, extra="", client="", name="node1", raw_exec=RAW_EXEC):
    """One agent, server and client, ready; `client` goes into its client block."""
    agent = Agent(cluster, name, "ports {\n  http = 0\n  rpc = 0\n  serf = 0\n}\n"
                  "server {\n  enabled = true\n  bootstrap_expect = 1\n}\nclient {\n  enabled = true\n" + client + "}\n" + raw_exec + extra)
    cluster.servers.append(agent)
    wait_ready(agent)
    return agent


def wait_ready(agent):
    agent.api().wait_leader()
    agent.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])

    def session():
        try:
            node = agent.api().get("/v1/nodes")[0]["ID"]
            return agent.api().get(f"/v1/client/stats?node_id={node}")
        except (ApiError, OSError):
            return False
    until("the node's session", session)


def wait_driver(agent, driver):
    """The driver's entry once it is healthy."""
    def look(nodes):
        return nodes and nodes[0]["Drivers"].get(driver, {}).get("Healthy") and nodes[0]["Drivers"][driver]
    return agent.api().wait(f"driver {driver} to be healthy", "/v1/nodes", look)


def job(name, driver, config, kind="batch", user="", group=None, **task):
    body = {"Name": "t", "Driver": driver, "Config": config, "Resources": {"CPU": 50, "MemoryMB": 64}, "KillTimeout": 5 * NS, **task}
    if user:
        body["User"] = user
    return {"Job": {"ID": name, "Name": name, "Type": kind, "Datacenters": ["*"], "TaskGroups": [{
        "Name": "g", "Count": 1,
        "RestartPolicy": {"Attempts": 0, "Interval": 60 * NS, "Delay": NS // 10, "Mode": "fail"},
        "ReschedulePolicy": {"Attempts": 0, "Unlimited": False},
        "EphemeralDisk": {"SizeMB": 300},
        **(group or {}),
        "Tasks": [body]}]}}


def run(agent, request):
    agent.api().put("/v1/jobs", request)
    return request["Job"]["ID"]


def finished(agent, name, deadline=60):
    """The allocation of a batch job and its task's state, once it has ended."""
    alloc = agent.api().wait_allocs(
        name, lambda a: a and a[0]["ClientStatus"] in ("complete", "failed") and a[0], deadline)
    return alloc, agent.api().get(f"/v1/allocation/{alloc['ID']}")["TaskStates"]["t"]


def running(agent, name, deadline=60):
    def look(allocs):
        if allocs and allocs[0]["ClientStatus"] == "failed":
            raise AssertionError(f"{name} failed: {events(agent, allocs[0]['ID'])}")
        return allocs and allocs[0]["ClientStatus"] == "running" and allocs[0]
    return agent.api().wait_allocs(name, look, deadline)


def events(agent, alloc, task="t"):
    state = agent.api().get(f"/v1/allocation/{alloc}")["TaskStates"][task]
    return [(e["Type"], words_of(e)) for e in state["Events"]]


def words_of(event):
    """What an event says, wherever it says it."""
    said = [event.get("DisplayMessage") or ""] + [str(v) for v in (event.get("Details") or {}).values()]
    said += [str(event.get(key) or "") for key in ("DriverError", "DriverMessage", "ValidationError", "SetupError", "Message", "KillError")]
    return " ".join(x for x in said if x)


def refusal(agent, request, deadline=60):
    """Runs a job that the node must refuse, or the servers already; what they say."""
    try:
        run(agent, request)
    except ApiError as error:
        return str(error)
    alloc, state = finished(agent, request["Job"]["ID"], deadline)
    agent.api().delete(f"/v1/job/{request['Job']['ID']}?purge=true")
    assert state["Failed"], (alloc, state)
    assert "Started" not in [e["Type"] for e in state["Events"]], state["Events"]
    return " | ".join(words_of(e) for e in state["Events"])


def output(agent, alloc, kind="stdout", task="t"):
    try:
        return agent.api().logs(alloc, task, kind)
    except ApiError:
        return ""


def wait_output(agent, alloc, wanted, kind="stdout", deadline=30):
    return until(f"output with {wanted!r}", lambda: (lambda text: text if re.search(wanted, text) else None)(output(agent, alloc, kind)),
                 deadline)


def stop(agent, name, deadline=60):
    agent.api().delete(f"/v1/job/{name}")
    return agent.api().wait_allocs(name, lambda a: a[0]["ClientStatus"] in ("complete", "failed") and a[0], deadline)


def purge(agent, name):
    agent.api().delete(f"/v1/job/{name}?purge=true")
    agent.api().put("/v1/system/gc")


def restart(agent):
    agent.kill()
    agent.start()
    wait_ready(agent)


def beside(agent, alloc, script, text="", task="t"):
    """Output, errors and exit code of a shell script that is run beside a task."""
    done = agent.cli("alloc", "exec", "-i", "-t=false", "-task", task, alloc, "/bin/sh", "-c", script, input=text, check=False)
    return done.stdout, done.stderr, done.returncode


class OnSocket(http.client.HTTPConnection):
    """The agent's API on a task's own socket."""

    def __init__(self, path):
        super().__init__("task")
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        # The way is short however deep the folder is.
        folder = os.open(os.path.dirname(self.path), os.O_PATH)
        try:
            self.sock.connect(f"/proc/self/fd/{folder}/{os.path.basename(self.path)}")
        finally:
            os.close(folder)


def works_for(entry, alloc):
    """Whether the process is one of the allocation: by its directory, or by mounts that are its own."""
    if alloc in os.readlink(f"/proc/{entry}/cwd"):
        return True
    if os.readlink(f"/proc/{entry}/ns/mnt") == os.readlink("/proc/self/ns/mnt"):
        return False
    with open(f"/proc/{entry}/mountinfo", encoding="utf-8", errors="replace") as f:
        return alloc in f.read()


def asks_api_inside(alloc, task="t"):
    """What the agent's API answers a task that shows no token, through the task's own files; None while nobody answers."""
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            if not works_for(entry, alloc):
                continue
            with open(f"/proc/{entry}/environ", encoding="utf-8", errors="replace") as f:
                env = dict(one.split("=", 1) for one in f.read().split("\0") if "=" in one)
            if env.get("NOMAD_ALLOC_ID") == alloc and env.get("NOMAD_TASK_NAME") == task:
                connection = OnSocket(f"/proc/{entry}/root{env['NOMAD_UNIX_ADDR'].removeprefix('unix://')}")
                connection.request("GET", "/v1/jobs")
                return connection.getresponse().status
        except OSError:
            continue
    return None


def contract(agent, driver, config, prefix=None, stop_signal="SIGTERM", **task):
    """`config(script)` is the driver's block that runs a shell script."""
    prefix = prefix or driver
    api = agent.api()
    # start, output, exit code
    alloc, state = finished(agent, run(agent, job(f"{prefix}-out", driver, config("echo to out; echo to err >&2; exit 7"), **task)))
    assert state["Failed"] and not state["Restarts"], state
    ends = [e for e in state["Events"] if e["Type"] == "Terminated"]
    assert [e["ExitCode"] for e in ends] == [7], state["Events"]
    assert output(agent, alloc["ID"]) == "to out\n"
    assert output(agent, alloc["ID"], "stderr") == "to err\n"
    purge(agent, f"{prefix}-out")
    # signal and statistics
    name = run(agent, job(f"{prefix}-sig", driver, config(
        "trap 'echo got usr1' USR1; trap 'echo bye; exit 3' TERM; echo ready; i=0; while true; do i=$((i+1)); sleep 0.1; done"),
        kind="service", KillSignal=stop_signal, **task))
    alloc = running(agent, name)
    wait_output(agent, alloc["ID"], "ready")
    api.put(f"/v1/client/allocation/{alloc['ID']}/signal", {"Signal": "SIGUSR1", "TaskName": "t"})
    wait_output(agent, alloc["ID"], "got usr1")
    # a program beside it: its own output, input and exit code, in the task's surroundings
    assert beside(agent, alloc["ID"], "echo $NOMAD_TASK_NAME; cat; echo oops >&2; exit 4", "hello") == ("t\nhello", "oops\n", 4)
    assert asks_api_inside(alloc["ID"]) == 401
    usage = api.get(f"/v1/client/allocation/{alloc['ID']}/stats")["Tasks"]["t"]["ResourceUsage"]
    assert usage["MemoryStats"]["RSS"] > 0 or usage["MemoryStats"]["Usage"] > 0, usage
    # the agent dies and comes back: the same task, all of its output
    before = len(output(agent, alloc["ID"]))
    restart(agent)
    assert running(agent, name)["ID"] == alloc["ID"]
    # the API on its socket is the new agent's
    until("the API to answer the task", lambda: asks_api_inside(alloc["ID"]) == 401)
    api = agent.api()
    api.put(f"/v1/client/allocation/{alloc['ID']}/signal", {"Signal": "SIGUSR1", "TaskName": "t"})
    text = wait_output(agent, alloc["ID"], "(?s)got usr1.*got usr1")
    assert text.count("ready") == 1 and len(text) > before, text
    # stop: its own words, its own exit code
    stop(agent, name)
    assert "bye" in output(agent, alloc["ID"])
    ends = [e for e in api.get(f"/v1/allocation/{alloc['ID']}")["TaskStates"]["t"]["Events"] if e["Type"] == "Terminated"]
    assert [e["ExitCode"] for e in ends] == [3], ends
    purge(agent, name)
    return alloc["ID"]


def ends_while_the_agent_is_away(agent, driver, config, prefix=None, **task):
    """The exit code and the last words of a task that ends while nobody looks."""
    name = run(agent, job(f"{prefix or driver}-away", driver, config("echo up; sleep 3; echo down; exit 5"), **task))
    alloc = running(agent, name)
    wait_output(agent, alloc["ID"], "up")
    agent.kill()
    subprocess.run(["sleep", "4"], check=True)
    agent.start()
    wait_ready(agent)
    alloc, state = finished(agent, name)
    assert [e["ExitCode"] for e in state["Events"] if e["Type"] == "Terminated"] == [5], state["Events"]
    assert output(agent, alloc["ID"]) == "up\ndown\n"
    purge(agent, name)


def control_groups(text):
    """Control groups whose path holds `text`."""
    found = []
    for root, folders, _ in os.walk("/sys/fs/cgroup"):
        found += [os.path.join(root, f) for f in folders if text in f]
    return found


def nothing_left(agent, alloc):
    """No control group, mount, network namespace or process names the allocation."""
    until("control groups to go", lambda: not control_groups(alloc))

    def mounts():
        with open("/proc/self/mountinfo", encoding="utf-8") as f:
            return [line for line in f if alloc in line]
    until("mounts to go", lambda: not mounts())
    until("the network namespace to go", lambda: not os.path.exists(f"/run/netns/{alloc}"))

    def processes():
        found = []
        for entry in os.listdir("/proc"):
            if entry.isdigit():
                try:
                    with open(f"/proc/{entry}/cmdline", "rb") as f:
                        line = f.read().decode(errors="replace")
                except OSError:
                    continue
                # podman keeps the watcher of a program beside a task for five minutes, for those who ask for its exit code.
                if alloc in line and not ("conmon" in line and "--exit-delay" in line):
                    found.append((entry, line))
        return found
    until("processes to go", lambda: not processes())
    for folder in ("exec/bundles", "exec/runtime", "java/bundles", "docker", "podman", "containerd", "qemu", "network"):
        path = os.path.join(agent.data_dir, "client", folder)
        if os.path.isdir(path):
            until(f"{path} to be empty of it", lambda p=path: not [n for n in os.listdir(p) if alloc in n])


def kill_process(process):
    if process.poll() is None:
        process.send_signal(signal.SIGTERM)
        try:
            process.wait(timeout=15)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


# ---- graphics cards without a card

CARDS = """
typedef void* Device;
static const char* const ids[] = {"GPU-11111111-aaaa", "GPU-22222222-bbbb"};
static void say(char* out, const char* text) { while ((*out++ = *text++)) {} }
static int same(const char* a, const char* b) { while (*a && *a == *b) { ++a; ++b; } return *a == *b; }
int nvmlInit_v2(void) { return 0; }
int nvmlShutdown(void) { return 0; }
int nvmlSystemGetDriverVersion(char* out, unsigned n) { say(out, "550.1"); return n == 0; }
int nvmlDeviceGetCount_v2(unsigned* n) { *n = 2; return 0; }
int nvmlDeviceGetHandleByIndex_v2(unsigned i, Device* d) { *d = (void*)&ids[i]; return i > 1; }
int nvmlDeviceGetHandleByUUID(const char* id, Device* d) {
  for (int i = 0; i < 2; ++i) { if (same(id, ids[i])) { *d = (void*)&ids[i]; return 0; } }
  return 6;
}
int nvmlDeviceGetUUID(Device d, char* out, unsigned n) { say(out, *(const char**)d); return n == 0; }
int nvmlDeviceGetName(Device d, char* out, unsigned n) { say(out, "Test 9000"); return d == 0 || n == 0; }
int nvmlDeviceGetMinorNumber(Device d, unsigned* n) { *n = 170 + (unsigned)((const char**)d - ids); return 0; }
int nvmlDeviceGetMemoryInfo(Device d, unsigned long long* m) { m[0] = 8ull << 30; m[1] = m[2] = 0; return d == 0; }
"""


class Cards:
    """Two cards as NVIDIA's management library tells of them, and their device nodes (/dev/null by another name)."""

    def __init__(self, folder):
        with open(folder + "/nvml.c", "w", encoding="utf-8") as f:
            f.write(CARDS)
        subprocess.run(["cc", "-shared", "-fPIC", "-o", folder + "/libnvidia-ml.so.1", folder + "/nvml.c"], check=True)
        self.nodes = ["/dev/nvidia170", "/dev/nvidia171"]
        self.before = os.environ.get("LD_LIBRARY_PATH")
        os.environ["LD_LIBRARY_PATH"] = folder

    def __enter__(self):
        for node in self.nodes:
            if not os.path.exists(node):
                os.mknod(node, 0o666 | stat.S_IFCHR, os.makedev(1, 3))
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            if os.path.exists(node):
                os.unlink(node)
        if self.before is None:
            del os.environ["LD_LIBRARY_PATH"]
        else:
            os.environ["LD_LIBRARY_PATH"] = self.before


def wait_cards(agent):
    """The node's cards, once it has told of them."""
    node = agent.api().get("/v1/nodes")[0]["ID"]
    return agent.api().wait("its cards", f"/v1/node/{node}", lambda n: n["NodeResources"].get("Devices"))


ONE_CARD = {"CPU": 50, "MemoryMB": 64, "Devices": [{"Name": "nvidia/gpu", "Count": 1}]}


# ---- images without a hub

BUSYBOX_TOOLS = ("sh", "sleep", "cat", "echo", "id", "grep", "ls", "hostname", "wget", "nc", "httpd", "true", "mount", "touch", "tail", "tr", "ping",
                 "arping", "seq", "ps", "stat", "pwd")


def busybox_layer():
    """A root with Debian's busybox-static, as the bytes of a tar."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        def add(name, kind=tarfile.REGTYPE, data=b"", mode=0o755, link=""):
            entry = tarfile.TarInfo(name)
            entry.type, entry.size, entry.mode, entry.linkname = kind, len(data), mode, link
            tar.addfile(entry, io.BytesIO(data))
        for folder, mode in (("bin", 0o755), ("etc", 0o755), ("tmp", 0o1777)):
            add(folder, tarfile.DIRTYPE, mode=mode)
        with open(shutil.which("busybox"), "rb") as f:
            add("bin/busybox", data=f.read())
        for tool in BUSYBOX_TOOLS:
            add("bin/" + tool, tarfile.SYMTYPE, link="busybox")
        add("etc/passwd", data=b"root:x:0:0::/:/bin/sh\nworker:x:1234:1235::/tmp:/bin/sh\n", mode=0o644)
        add("etc/group", data=b"root:x:0:\nworkers:x:1235:\nextra:x:1300:worker\n", mode=0o644)
    return out.getvalue()


class Image:
    """One layer with its configuration and manifest, as the OCI image specification writes them."""

    def __init__(self, layer=None, **config):
        tar = layer or busybox_layer()
        self.blobs = {}
        packed = self.add(gzip.compress(tar, 1, mtime=0))
        self.config = self.add(json.dumps({
            "architecture": {"x86_64": "amd64", "aarch64": "arm64"}.get(os.uname().machine, "amd64"), "os": "linux",
            "config": {"Env": ["FROM_IMAGE=yes"], **config}, "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(tar).hexdigest()]},
        }).encode())
        self.manifest = self.add(json.dumps({
            "schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "config": self.described(self.config, "application/vnd.oci.image.config.v1+json"),
            "layers": [self.described(packed, "application/vnd.oci.image.layer.v1.tar+gzip")]}).encode())

    def add(self, data):
        digest = "sha256:" + hashlib.sha256(data).hexdigest()
        self.blobs[digest] = data
        return digest

    def described(self, digest, kind):
        return {"mediaType": kind, "digest": digest, "size": len(self.blobs[digest])}

    def write_archive(self, path, name):
        """An OCI archive, as `ctr images import` takes it."""
        index = {"schemaVersion": 2, "manifests": [{**self.described(self.manifest, "application/vnd.oci.image.manifest.v1+json"),
                                                    "annotations": {"io.containerd.image.name": name}}]}
        with tarfile.open(path, "w") as tar:
            files = {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}', "index.json": json.dumps(index).encode()}
            for name_in, data in {**files, **{"blobs/" + d.replace(":", "/"): b for d, b in self.blobs.items()}}.items():
                entry = tarfile.TarInfo(name_in)
                entry.size = len(data)
                tar.addfile(entry, io.BytesIO(data))


class ImageRegistry:
    """Debian's docker-registry on loopback; with a user and password if asked."""

    def __init__(self, folder, login=None):
        self.address = f"127.0.0.1:{free_port()}"
        self.headers = {}
        auth = ""
        if login:
            crypt = ctypes.CDLL("libcrypt.so.1").crypt
            crypt.restype = ctypes.c_char_p
            with open(folder + "/htpasswd", "w", encoding="utf-8") as f:
                f.write(f"{login[0]}:{crypt(login[1].encode(), b'$2y$05$abcdefghijklmnopqrstuu').decode()}\n")
            auth = f"auth:\n  htpasswd:\n    realm: test\n    path: {folder}/htpasswd\n"
            self.headers["Authorization"] = "Basic " + base64.b64encode(":".join(login).encode()).decode()
        with open(folder + "/registry.yml", "w", encoding="utf-8") as f:
            f.write(f"version: 0.1\nstorage:\n  filesystem:\n    rootdirectory: {folder}/registry\nhttp:\n  addr: {self.address}\n{auth}")
        with open(folder + "/registry.log", "ab") as log:
            self.process = subprocess.Popen(["docker-registry", "serve", folder + "/registry.yml"], stdout=log, stderr=log)

        def answers():
            try:
                return self.request("GET", "/v2/").status == 200
            except OSError:
                return False
        until("the registry to answer", answers)

    def request(self, method, url, data=None, kind="application/octet-stream"):
        if url.startswith("/"):
            url = f"http://{self.address}{url}"
        return urllib.request.urlopen(urllib.request.Request(url, data=data, method=method, headers={"Content-Type": kind, **self.headers}), timeout=DEADLINE)

    def push(self, image, name, tag):
        for digest, data in image.blobs.items():
            if digest != image.manifest:
                place = self.request("POST", f"/v2/{name}/blobs/uploads/", b"").headers["Location"]
                self.request("PUT", f"{place}{'&' if '?' in place else '?'}digest={digest}", data)
        self.request("PUT", f"/v2/{name}/manifests/{tag}", image.blobs[image.manifest], "application/vnd.oci.image.manifest.v1+json")
        return f"{self.address}/{name}:{tag}"

    def stop(self):
        kill_process(self.process)
