"""A hostile tenant: somebody who may submit jobs to a node whose owner changed nothing, and read what they did. Every way out ends at a refusal.

Numbers in names are those of the malicious-tenant cases (tests/coverage.md lists their tests). What needs an engine, a virtual machine or a Java runtime
is in test_driver_*.py, archives and downloads are in test_node.py.
"""
import http.server
import json
import os
import shutil
import subprocess
import threading
import time
import urllib.parse

import pytest
from driver_support import events, finished, job, nothing_left, output, purge, refusal, run, running, start_agent, stop, wait_output
from harness import ApiError, Cluster, until
from access.test_acl import ACL, TokenApi, bootstrap

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="containers are made by root"),
    pytest.mark.skipif(not (shutil.which("runc") or shutil.which("crun")), reason="no OCI runtime (runc or crun) is installed"),
]
BRIDGE = f"nliso{os.getpid() % 100000}"
PYTHON = "/usr/bin/python3"


def sh(script):
    return {"command": "/bin/sh", "args": ["-c", script]}


def python(script):
    return {"command": PYTHON, "args": ["-c", script]}


@pytest.fixture(scope="module")
def agent():
    # What an agent has in its environment for itself.
    os.environ |= {"VAULT_TOKEN": "of-the-agent", "AWS_SECRET_ACCESS_KEY": "of-the-agent"}
    with Cluster() as cluster:
        yield start_agent(cluster, raw_exec="", client=f'  bridge_network_name = "{BRIDGE}"\n  bridge_network_subnet = "172.30.206.0/24"\n')
    subprocess.run(["ip", "link", "del", BRIDGE], check=False, capture_output=True)


def said(agent, name, config, **more):
    alloc, state = finished(agent, run(agent, job(name, "exec", config, **more)))
    text = output(agent, alloc["ID"])
    assert [e for e in state["Events"] if e["Type"] == "Started"], state["Events"]
    purge(agent, name)
    return text


def refused_at_once(agent, change):
    """Whether the servers refuse the job and keep nothing of it."""
    request = job("bad", "exec", sh("true"))
    change(request["Job"])
    with pytest.raises(ApiError) as error:
        agent.api().put("/v1/jobs", request)
    assert 400 <= error.value.status < 500 or "rror" in error.value.text, error.value
    assert "bad" not in [j["ID"] for j in agent.api().get("/v1/jobs")]


# ---- 21 to 27: what a job asks for

@pytest.mark.parametrize("driver", ["raw_exec", "Raw_Exec", "raw_exec\n", "${attr.driver.exec}", "${NOMAD_META_driver}", "../../bin/sh", "/bin/sh"])
def test_21_39_a_driver_is_what_the_node_offers_and_nothing_else(agent, driver):
    request = job("driver", driver, sh("touch /tmp/nl-escaped"), Meta={"driver": "raw_exec"})
    try:
        agent.api().put("/v1/jobs", request)
    except ApiError:
        return
    agent.api().wait("a blocked evaluation", "/v1/job/driver/evaluations", lambda e: any(x["Status"] == "blocked" for x in e))
    assert not agent.api().get("/v1/job/driver/allocations")
    agent.api().delete("/v1/job/driver?purge=true")
    assert not os.path.exists("/tmp/nl-escaped")


@pytest.mark.parametrize("user", ["root", "0", "00", "+0", "0x0", " 0", "0:0", "root:nogroup", "4294967296", "-1", "ROOT"])
def test_24_root_by_any_name(agent, user):
    message = refusal(agent, job("user", "exec", sh("id"), user=user))
    assert "disallowed" in message or "does not exist" in message, message


@pytest.mark.parametrize("name", ["alloc", "..", ".", "a/b", "/etc", "", "x\u0000y", "n" * 4096], ids=range(8))
def test_25_names_that_are_paths(agent, name):
    refused_at_once(agent, lambda j: j["TaskGroups"][0]["Tasks"][0].update(Name=name))


@pytest.mark.parametrize("name", ["", "x\u0000y", "n" * 4096], ids=["empty", "nul", "endless"])
def test_25_names_of_groups_and_jobs(agent, name):
    refused_at_once(agent, lambda j: j["TaskGroups"][0].update(Name=name))
    if "\0" in name:
        refused_at_once(agent, lambda j: j.update(ID=name, Name=name))


@pytest.mark.parametrize("change", [
    lambda j: j["TaskGroups"][0].update(Count=-1),
    lambda j: j["TaskGroups"][0].update(Count=1 << 40),
    lambda j: j.update(Priority=-5),
    lambda j: j.update(Priority=1 << 31),
    lambda j: j["TaskGroups"][0]["Tasks"][0]["Resources"].update(CPU=-100),
    lambda j: j["TaskGroups"][0]["Tasks"][0]["Resources"].update(MemoryMB=-1),
    lambda j: j["TaskGroups"][0]["Tasks"][0]["Resources"].update(Cores=-1),
    lambda j: j["TaskGroups"][0]["Tasks"][0].update(KillTimeout=-1),
    lambda j: j["TaskGroups"][0].update(EphemeralDisk={"SizeMB": -5}),
    lambda j: j["TaskGroups"][0].update(Networks=[{"ReservedPorts": [{"Label": "x", "Value": 70000}]}]),
    lambda j: j["TaskGroups"][0].update(Networks=[{"ReservedPorts": [{"Label": "x", "Value": -1}]}]),
    lambda j: j["TaskGroups"][0].update(Networks=[{"DynamicPorts": [{"Label": "x", "To": 1 << 20}]}]),
    lambda j: j["TaskGroups"][0].update(RestartPolicy={"Attempts": -1, "Interval": -1, "Delay": -1, "Mode": "fail"}),
    lambda j: j["TaskGroups"][0]["Tasks"][0].update(LogConfig={"MaxFiles": -1, "MaxFileSizeMB": 1 << 50}),
], ids=["count", "huge-count", "priority", "huge-priority", "cpu", "memory", "cores", "kill-timeout", "disk", "port", "negative-port", "to", "restart", "logs"])
def test_26_numbers_that_cannot_be(agent, change):
    refused_at_once(agent, change)


# ---- 30 to 39: files

def test_30_the_fs_api_shows_the_allocation_without_its_secrets(agent):
    victim = running(agent, run(agent, job("fs-victim", "exec", sh("echo hidden > /local/f; sleep 600"), kind="service")))["ID"]
    name = run(agent, job("fs", "exec", sh(
        "echo hidden > /secrets/s; ln -s /secrets /local/a; ln -s ../t/secrets /alloc/b; ln -s /etc /local/c; ln -s ../../../../../../../../etc /alloc/d; "
        "ln /etc/passwd /local/e 2>/dev/null; echo plain > /local/f; echo ready; sleep 600"), kind="service"))
    alloc = running(agent, name)["ID"]
    wait_output(agent, alloc, "ready")
    api = agent.api()
    assert api.get(f"/v1/client/fs/cat/{alloc}?path=t/local/f") == "plain\n"
    paths = ["t/secrets/s", "t//secrets/s", "t/./secrets/s", "/t/secrets/s", "//t///secrets//s", "t/local/../secrets/s", "alloc/../t/secrets/s", "t/Secrets/s",
             "alloc/b/s", "t/local/a/s", "t/local/c/passwd", "alloc/d/passwd", "t/local/e", "../../../../../../../etc/passwd", "/etc/passwd",
             "t/../../../../../../../../etc/passwd", f"../{victim}/t/local/f", f"t/../../{victim}/t/local/f", "t/local/f\u0000/../../secrets/s", "t/secrets"]
    for path in paths:
        for call in ("cat", "readat", "stream", "stat", "ls"):
            for quoted in (urllib.parse.quote(path, safe="/"), urllib.parse.quote(path, safe="").replace(".", "%2e"), urllib.parse.quote(urllib.parse.quote(path, safe=""))):
                more = "&offset=0&limit=100&follow=false"
                try:
                    got = json.dumps(api.get(f"/v1/client/fs/{call}/{alloc}?path={quoted}{more}"))
                except (ApiError, OSError):
                    continue
                assert call == "stat" and "local/e" in path or not any(word in got for word in ("hidden", "root:", "aGlkZGVu", "cm9vd")), (call, path, got)
                assert call != "ls" or '"s"' not in got and "passwd" not in got, (path, got)
    for name in ("fs", "fs-victim"):
        stop(agent, name)
        purge(agent, name)


def test_31_a_link_planted_between_two_renderings(agent):
    api = agent.api()
    outside = os.path.join(agent.data_dir, "planted")
    os.mkdir(outside, 0o777)
    text = "{{ range nomadService \"planted\" }}{{ .Port }}{{ end }}"
    templates = [{"EmbeddedTmpl": text, "DestPath": path, "ChangeMode": "noop"} for path in ("local/d/file", "local/other")]
    name = run(agent, job("planter", "exec", sh(f"rm -r /local/d; ln -s {outside} /local/d; echo ready; sleep 600"), kind="service", Templates=templates))
    alloc = running(agent, name)["ID"]
    wait_output(agent, alloc, "ready")
    run(agent, job("planted", "exec", sh("sleep 600"), kind="service", group={"Services": [
        {"Name": "planted", "Provider": "nomad", "PortLabel": "5432", "AddressMode": "auto", "Address": "10.9.8.7"}]}))

    def rendered():
        with open(f"{agent.data_dir}/alloc/{alloc}/t/local/other", encoding="utf-8") as f:
            return f.read() == "5432"
    until("the other template, which comes after it", rendered)
    assert os.listdir(outside) == []
    for name in ("planter", "planted"):
        stop(agent, name)
        purge(agent, name)


@pytest.mark.parametrize("text", [
    '{{ env "VAULT_TOKEN" }}{{ env "AWS_SECRET_ACCESS_KEY" }}', '{{ sprig_env "PATH" }}', '{{ expandenv "$PATH" }}', '{{ sprig_expandenv "$PATH" }}',
    '{{ getHostByName "localhost" }}', '{{ plugin "id" }}', '{{ executeTemplate "x" }}', '{{ "x" | writeToFile "/tmp/nl-escaped" "" "" "0644" }}',
    '{{ file "/etc/passwd" }}', '{{ file "../../../../../../../etc/passwd" }}', '{{ include "/etc/passwd" }}', '{{ secret "x" }}',
    '{{ keyOrDefault "../../nomad/jobs/words" "" }}'])
def test_32_templates_see_the_tasks_own_world(agent, text):
    request = job("words", "exec", sh("cat /local/x"), Templates=[{"EmbeddedTmpl": text, "DestPath": "local/x"}])
    try:
        alloc, state = finished(agent, run(agent, request))
    except ApiError:
        return
    assert state["Failed"] or output(agent, alloc["ID"]) == "", (output(agent, alloc["ID"]), state)
    purge(agent, "words")
    assert not os.path.exists("/tmp/nl-escaped")


def test_32_strict_rules_leave_jobs_the_agents_path_and_home(monkeypatch):
    monkeypatch.setenv("OF_THE_AGENT", "hidden")
    with Cluster() as cluster:
        strict = start_agent(cluster, raw_exec="", client='  hardening = "strict"\n')
        text = said(strict, "words", sh("echo \"$A|$B|$C\" '${env[\"OF_THE_AGENT\"]}'; cat /local/x"), Meta={"m": "${OF_THE_AGENT}"},
                    Env={"A": "${OF_THE_AGENT}", "B": "${PATH}", "C": "${NOMAD_TASK_NAME}"},
                    Templates=[{"EmbeddedTmpl": '{{ env "OF_THE_AGENT" }}|{{ env "HOME" }}|{{ env "C" }}|{{ env "NOMAD_META_m" }}', "DestPath": "local/x"}])
        assert text == f"${{OF_THE_AGENT}}|{os.environ['PATH']}|t \n|{os.environ['HOME']}|t|${{OF_THE_AGENT}}"


class Endless(http.server.BaseHTTPRequestHandler):
    """/flood never ends, /drip sends a byte a second, anything else is its own name."""

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        try:
            while self.path in ("/flood", "/drip"):
                self.wfile.write(bytes(1 << 16 if self.path == "/flood" else 1))
                time.sleep(0 if self.path == "/flood" else 0.2)
            self.wfile.write(self.path.encode())
        except OSError:
            pass

    def log_message(self, *args):
        pass


def test_34_36_downloads_that_never_end_and_downloads_side_by_side():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Endless)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    source = f"http://127.0.0.1:{server.server_address[1]}"
    try:
        with Cluster() as cluster:
            agent = start_agent(cluster, raw_exec="", client='  artifact {\n    egress_allow = ["127.0.0.0/8"]\n    http_max_size = "1MB"\n    http_read_timeout = "2s"\n  }\n')
            for path in ("/flood", "/drip"):
                message = refusal(agent, job("endless", "exec", sh("true"), Artifacts=[{"GetterSource": source + path}]))
                assert "failed to download artifact" in message, message
            assert agent.api().get("/v1/agent/health")["client"]["ok"]
            request = job("pair", "exec", sh("cat /local/f"), Artifacts=[{"GetterSource": source + "/one", "GetterMode": "file", "RelativeDest": "local/f"}])
            other = json.loads(json.dumps(request["Job"]["TaskGroups"][0]["Tasks"][0]))
            other["Name"], other["Artifacts"][0]["GetterSource"] = "u", source + "/two"
            request["Job"]["TaskGroups"][0]["Tasks"].append(other)
            alloc, _ = finished(agent, run(agent, request))
            assert (output(agent, alloc["ID"]), output(agent, alloc["ID"], task="u")) == ("/one", "/two")
    finally:
        server.shutdown()


def test_35_an_artifact_from_the_nodes_own_world(agent):
    """Without a word of the node's owner, no address of the node is asked. Other networks and clouds: artifacts_test.cc, which connects to nothing."""
    http = agent.addresses()["http"]
    port = http.rsplit(":", 1)[1]
    for source in (f"http://{http}/v1/jobs", f"http://localhost:{port}/v1/jobs", f"http://0x7f000001:{port}/x", f"http://2130706433:{port}/x", f"http://127.1:{port}/x",
                   f"http://[::ffff:127.0.0.1]:{port}/x", "git::ssh://-oProxyCommand=touch/x", "git::file:///etc", "file:///etc/passwd"):
        message = refusal(agent, job("ssrf", "exec", sh("true"), Artifacts=[{"GetterSource": source}]))
        assert "Download" in message or "rtifact" in message or "egress" in message, (source, message)


def test_38_a_log_that_became_a_link(agent):
    name = run(agent, job("logger", "exec", sh(
        "echo one; rm /alloc/logs/t.stdout.0; ln -s /etc/passwd /alloc/logs/t.stdout.0; mkdir /alloc/logs/t.stderr.1; ln -s ../../../../../../../../etc/shadow "
        "/alloc/logs/t.stdout.1; echo two; echo ready > /alloc/data/ready; sleep 600"), kind="service"))
    alloc = running(agent, name)["ID"]
    until("the links", lambda: os.path.exists(f"{agent.data_dir}/alloc/{alloc}/alloc/data/ready"))
    assert "root:" not in output(agent, alloc)
    before = os.stat("/etc/shadow").st_mtime
    stop(agent, name)
    assert os.stat("/etc/shadow").st_mtime == before
    purge(agent, name)


# ---- 40 to 43: from inside

def test_41_neighbours_on_the_bridge_are_neither_heard_nor_played(agent):
    if not (os.path.exists("/usr/lib/cni/bridge") and shutil.which("iptables")):
        pytest.skip("containernetworking-plugins or iptables is not installed")
    network = {"Networks": [{"Mode": "bridge"}]}
    victim = running(agent, run(agent, job("neighbour", "exec", sh("sleep 600"), kind="service", group=network)), 120)["ID"]
    address = agent.api().wait("its address", f"/v1/allocation/{victim}", lambda a: a.get("NetworkStatus") and a["NetworkStatus"]["Address"])
    text = said(agent, "spoofer", python(f"""
import socket
def attempt(name, work):
    try:
        work(); print(name, "worked")
    except OSError as error:
        print(name, error.errno)
attempt("arp", lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)))
attempt("raw", lambda: socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP))
attempt("raw6", lambda: socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6))
attempt("bind", lambda: socket.socket().bind(("{address}", 80)))
attempt("promiscuous", lambda: open("/sys/class/net/eth0/flags", "w"))
"""), group=network)
    assert text == "arp 1\nraw 1\nraw6 1\nbind 99\npromiscuous 30\n", text
    message = refusal(agent, job("raw", "exec", {**sh("true"), "cap_add": ["NET_RAW"]}))
    assert "does not allow the following capabilities: net_raw" in message
    stop(agent, "neighbour")
    purge(agent, "neighbour")
    nothing_left(agent, victim)


def test_42_a_task_is_nobody_to_the_agent():
    """In the node's own network it reaches the API, and is refused there like anybody without a token."""
    with Cluster() as cluster:
        agent = None
        from harness import Agent
        agent = Agent(cluster, "node1", "ports {\n  http = 0\n  rpc = 0\n  serf = 0\n}\nserver {\n  enabled = true\n  bootstrap_expect = 1\n}\n"
                      "client {\n  enabled = true\n}\n" + ACL)
        cluster.servers.append(agent)
        token = bootstrap(agent.api())["SecretID"]
        address = agent.addresses()["http"]
        api = TokenApi(address, token)
        agent.api = lambda: api
        api.wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        text = said_file(agent, "caller", python(f"""
import urllib.request, urllib.error, json, os
out = open("/alloc/data/said", "w")
for path, method, body in [("/v1/jobs", "GET", None), ("/v1/nodes", "GET", None), ("/v1/agent/self", "GET", None), ("/v1/vars", "GET", None),
                           ("/v1/jobs", "PUT", b'{{"Job": {{"ID": "x"}}}}'), ("/v1/system/gc", "PUT", b"")]:
    try:
        print(path, urllib.request.urlopen(urllib.request.Request("http://{address}" + path, data=body, method=method), timeout=10).read()[:100], file=out)
    except urllib.error.HTTPError as error:
        print(path, error.code, file=out)
out.close()
"""))
        assert text.split("\n")[:-1] == ["/v1/jobs 403", "/v1/nodes 403", "/v1/agent/self 403", "/v1/vars b'[]'", "/v1/jobs 403", "/v1/system/gc 403"], text


def said_file(agent, name, config):
    """What a task wrote into alloc/data/said, read from the node's disk."""
    alloc, _ = finished(agent, run(agent, job(name, "exec", config)))
    with open(f"{agent.data_dir}/alloc/{alloc['ID']}/alloc/data/said", encoding="utf-8") as f:
        return f.read()


def test_42_from_the_bridge_the_agents_loopback_is_out_of_reach(agent):
    if not (os.path.exists("/usr/lib/cni/bridge") and shutil.which("iptables")):
        pytest.skip("containernetworking-plugins or iptables is not installed")
    port = agent.addresses()["http"].rsplit(":", 1)[1]
    text = said(agent, "bridged", python(f"""
import socket
for host in ("127.0.0.1", "172.30.206.1"):
    try:
        socket.create_connection((host, {port}), timeout=2); print("reached", host)
    except OSError as error:
        print("refused")
"""), group={"Networks": [{"Mode": "bridge"}]})
    assert text == "refused\nrefused\n", text


def test_43_what_a_task_uses_up_is_its_own(agent):
    """Files, bytes, descriptors, shared memory and secrets: the limit is the task's, the agent and a neighbour go on."""
    neighbour = running(agent, run(agent, job("steady", "exec", sh("while :; do date +%s%N; sleep 0.05; done"), kind="service")))["ID"]
    name = run(agent, job("glutton", "exec", python("""
import os, resource
def fill(path):
    done = 0
    try:
        with open(path, "wb") as f:
            while done < 1 << 30:
                done += f.write(bytes(1 << 20))
    except OSError as error:
        print(path, error.errno, flush=True)
fill("/secrets/big")
fill("/dev/shm/big")
os.remove("/dev/shm/big"); os.remove("/secrets/big")
made = 0
try:
    while made < 300000:
        os.close(os.open(f"/secrets/{made}", os.O_CREAT)); made += 1
except OSError as error:
    print("inodes", error.errno, flush=True)
kept = []
try:
    while len(kept) < 1 << 21:
        kept.append(os.open("/dev/null", os.O_RDONLY))
except OSError as error:
    print("descriptors", error.errno, flush=True)
"""), Resources={"CPU": 50, "MemoryMB": 600}))
    alloc, state = finished(agent, name, 120)
    text = output(agent, alloc["ID"])
    assert text == "/secrets/big 28\n/dev/shm/big 28\ninodes 28\ndescriptors 24\n", (text, state["Events"])
    # Others still have room for theirs.
    assert said(agent, "secretive", sh("echo mine > /secrets/s && cat /secrets/s")) == "mine\n"
    before = len(output(agent, neighbour))
    until("the neighbour to go on", lambda: len(output(agent, neighbour)) > before)
    assert agent.api().get("/v1/agent/health")["client"]["ok"]
    stop(agent, "steady")
    for name in ("steady", "glutton"):
        purge(agent, name)
