"""What a task is given and what is said of it, down the lists of Nomad's job specification: every NOMAD_ variable, every place
that is interpolated, every event with its words; its identities, the API on its own socket, checks that run beside it."""
import http.client
import json
import os
import re

import pytest
from driver_support import OnSocket
from harness import ApiError, Cluster, until

S = 1_000_000_000


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield cluster.ready(client='  node_class = "big"\n  meta {\n    rack = "r9"\n  }\n  host_volume "data" {\n    path = "/tmp"\n  }\n')


def task(script, name="t", **more):
    return {"Name": name, "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]},
            "Resources": {"CPU": 20, "MemoryMB": 16}, **more}


def job(name, *tasks, kind="batch", restart=0, **group):
    restarts = {"Attempts": restart, "Interval": 60 * S, "Delay": 50_000_000, "Mode": "fail"}
    return {"Job": {"ID": name, "Name": name, "Type": kind, "Datacenters": ["*"], "TaskGroups": [{
        "Name": "g", "Count": 1, "RestartPolicy": restarts, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False},
        "Tasks": list(tasks), **group}]}}


def run(agent, body, status=("complete", "failed")):
    agent.api().put("/v1/jobs", body)
    alloc = agent.api().wait_allocs(body["Job"]["ID"], lambda a: a and a[0]["ClientStatus"] in status and a[0])
    return agent.api().get(f"/v1/allocation/{alloc['ID']}")


def words(alloc, name="t"):
    return [(e["Type"], e["DisplayMessage"]) for e in alloc["TaskStates"][name]["Events"]]


# ---- environment

def test_every_variable(agent):
    """The table of the job specification, section 7, in its order."""
    ports = [{"Label": "web", "To": 8080}, {"Label": "db-port"}]
    body = job("vars", task("env -0 | tr '\\0' '\\n'; true",
                            Meta={"Own": "task", "rack-id": "7"}, Env={"MINE": "${NOMAD_TASK_NAME}"},
                            Identity={"Name": "default", "Env": True},
                            Identities=[{"Name": "vault", "Audience": ["v"], "Env": True, "TTL": 3600 * S}],
                            Resources={"CPU": 21, "MemoryMB": 17, "MemoryMaxMB": 34}),
               Networks=[{"DynamicPorts": ports}], Meta={"Own": "group", "level": "group"})
    body["Job"]["Meta"] = {"Own": "job", "level": "job", "from": "job"}
    alloc = run(agent, body)
    assert alloc["ClientStatus"] == "complete", words(alloc)
    env = dict(line.split("=", 1) for line in agent.api().logs(alloc["ID"], "t").splitlines() if "=" in line)
    root = f"{agent.data_dir}/alloc/{alloc['ID']}"
    given = {p["Label"]: p for p in alloc["AllocatedResources"]["Shared"]["Ports"]}
    web, db = given["web"], given["db-port"]
    ip = web["HostIP"]
    expected = {
        "NOMAD_ALLOC_DIR": f"{root}/alloc", "NOMAD_TASK_DIR": f"{root}/t/local", "NOMAD_SECRETS_DIR": f"{root}/t/secrets",
        "NOMAD_MEMORY_LIMIT": "17", "NOMAD_CPU_LIMIT": "21", "NOMAD_CPU_CORES": "",
        "NOMAD_ALLOC_ID": alloc["ID"], "NOMAD_SHORT_ALLOC_ID": alloc["ID"][:8], "NOMAD_ALLOC_NAME": "vars.g[0]", "NOMAD_ALLOC_INDEX": "0",
        "NOMAD_TASK_NAME": "t", "NOMAD_GROUP_NAME": "g", "NOMAD_JOB_ID": "vars", "NOMAD_JOB_NAME": "vars",
        "NOMAD_DC": "dc1", "NOMAD_REGION": "global", "NOMAD_NAMESPACE": "default",
        "NOMAD_UNIX_ADDR": f"unix://{root}/t/secrets/api.sock",
        "NOMAD_META_Own": "task", "NOMAD_META_OWN": "task", "NOMAD_META_level": "group", "NOMAD_META_LEVEL": "group",
        "NOMAD_META_from": "job", "NOMAD_META_FROM": "job", "NOMAD_META_rack_id": "7", "NOMAD_META_RACK_ID": "7",
        "NOMAD_IP_web": ip, "NOMAD_PORT_web": "8080", "NOMAD_ADDR_web": f"{ip}:{web['Value']}",
        "NOMAD_HOST_IP_web": ip, "NOMAD_HOST_PORT_web": str(web["Value"]), "NOMAD_HOST_ADDR_web": f"{ip}:{web['Value']}",
        "NOMAD_ALLOC_PORT_web": "8080", "NOMAD_IPv4_web": ip,
        "NOMAD_PORT_db_port": str(db["Value"]), "NOMAD_ADDR_db_port": f"{ip}:{db['Value']}", "NOMAD_HOST_PORT_db_port": str(db["Value"]),
        "MINE": "t",
    }
    assert {name: env.get(name) for name in expected} == expected
    node = agent.api().get(f"/v1/node/{alloc['NodeID']}")
    assert env["NOMAD_PARENT_CGROUP"] == node["CgroupParent"] == "nomad.slice"
    assert env["NOMAD_TOKEN"].count(".") == 2 and env["NOMAD_TOKEN_vault"].count(".") == 2
    assert "NOMAD_JOB_PARENT_ID" not in env


def test_a_task_sees_the_nodes_environment_and_its_own_network(agent):
    """`${PATH}` is the agent's, tokens are nobody's; ports of a network in the task's own resources, as older jobs have it."""
    one = task("echo \"$PATH\"; echo \"$1 [$VAULT_TOKEN]\"; echo \"$NOMAD_PORT_db $NOMAD_ADDR_db\"", Env={"PATH": "${PATH}:/opt/app/bin"},
               Resources={"CPU": 20, "MemoryMB": 16, "Networks": [{"MBits": 1, "DynamicPorts": [{"Label": "db"}]}]})
    one["Config"]["args"] += ["sh", "${HOME}/app"]
    alloc = run(agent, job("surroundings", one))
    network = alloc["AllocatedResources"]["Tasks"]["t"]["Networks"][0]
    port = network["DynamicPorts"][0]["Value"]
    assert agent.api().logs(alloc["ID"], "t").splitlines() == [
        os.environ["PATH"] + ":/opt/app/bin", os.environ["HOME"] + "/app []", f"{port} {network['IP']}:{port}"]


def test_a_dispatched_child_knows_its_parent_and_has_its_payload(agent):
    body = job("mail", task("echo $NOMAD_JOB_PARENT_ID $NOMAD_META_to; cat local/in/text", DispatchPayload={"File": "in/text"}))
    body["Job"]["ParameterizedJob"] = {"Payload": "required", "MetaRequired": ["to"]}
    agent.api().put("/v1/jobs", body)
    child = agent.api().put("/v1/job/mail/dispatch", {"Payload": "aGVsbG8=", "Meta": {"to": "you"}})["DispatchedJobID"]
    alloc = agent.api().wait_allocs(child, lambda a: a and a[0]["ClientStatus"] == "complete" and a[0])
    assert agent.api().logs(alloc["ID"], "t") == "mail you\nhello"


def test_every_place_that_is_interpolated(agent):
    """Constraints, env, driver configuration, services, checks, templates, volumes: with the node's and the task's variables."""
    refs = ["${node.unique.id}", "${node.unique.name}", "${node.datacenter}", "${node.region}", "${node.class}", "${node.pool}",
            "${attr.kernel.name}", "${meta.rack}", "${NOMAD_ALLOC_INDEX}", "${env[\"GIVEN\"]}", "${NOMAD_META_k}"]
    one = task("", Meta={"k": "v"}, Env={
        "GIVEN": "${node.datacenter}-${NOMAD_ALLOC_INDEX}", "UNKNOWN": "${nope}", "STAYS": "${env[\"GIVEN\"]}"},
        Driver="exec", VolumeMounts=[{"Volume": "data", "Destination": "vol-${NOMAD_ALLOC_INDEX}"}],
        Templates=[{"EmbeddedTmpl": "{{ env \"GIVEN\" }} {{ env \"node.class\" }} {{ env \"node.unique.name\" }} {{ env \"attr.kernel.name\" }} {{ env \"meta.rack\" }}", "DestPath": "${NOMAD_TASK_DIR}/x-${NOMAD_META_k}"}],
        Services=[{"Name": "${NOMAD_JOB_NAME}-svc", "Provider": "nomad", "PortLabel": "web", "Tags": ["${node.class}", "${NOMAD_META_k}", "${nope}"]}])
    one["Config"]["args"] = ["-c", "for a in \"$@\"; do echo \"$a\"; done; echo \"$GIVEN|$UNKNOWN|$STAYS\"; cat local/x-v; echo; test -d vol-0 && echo mounted; sleep 300",
                             "sh", *refs]
    body = job("places", one, kind="service", Networks=[{"DynamicPorts": [{"Label": "web"}]}],
               Volumes={"data": {"Name": "data", "Type": "host", "Source": "data"}})
    body["Job"]["Constraints"] = [{"LTarget": "${meta.rack}", "RTarget": "r9", "Operand": "="}, {"LTarget": "${node.class}", "RTarget": "big", "Operand": "="}]
    alloc = run(agent, body, ("running",))
    node = agent.api().get(f"/v1/node/{alloc['NodeID']}")
    until("the last line", lambda: "mounted" in agent.api().logs(alloc["ID"], "t"))
    assert agent.api().logs(alloc["ID"], "t").splitlines() == [
        node["ID"], node["Name"], "dc1", "global", "big", "default", "linux", "r9", "0", "dc1-0", "v",
        "dc1-0|${nope}|${env[\"GIVEN\"]}", f"dc1-0 big {node['Name']} linux r9", "mounted"]
    rows = agent.api().wait("the service", "/v1/service/places-svc", lambda r: r)
    assert rows[0]["Tags"] == ["big", "v", "${nope}"]
    agent.api().delete("/v1/job/places?purge=true")


# ---- events

def stop(agent, name):
    agent.api().delete(f"/v1/job/{name}")


def lifecycle(hook, sidecar=False):
    return {"Lifecycle": {"Hook": hook, "Sidecar": sidecar}}


START = [("Received", "Task received by client"), ("Task Setup", "Building Task Directory")]
RUNS = [*START, ("Started", "Task started by client")]
NO = ("Not Restarting", "Policy allows no restarts")
KILL = [("Killing", "Sent interrupt. Waiting 5s before force killing"), ("Terminated", r"Exit Code: 130, Signal: 2"), ("Killed", "Task successfully killed")]
LEADER = {"Leader": True}
MISSING = {"GetterSource": "http://127.0.0.1:1/x"}
EVENTS = {
    # name: (job, what is done once it runs (or None: it ends), task looked at, its events: exact words, or patterns)
    "ends": (job("ends", task("true")), None, "t", [*RUNS, ("Terminated", "Exit Code: 0")]),
    "fails": (job("fails", task("exit 3")), None, "t", [*RUNS, ("Terminated", "Exit Code: 3"), NO]),
    "signalled-end": (job("signalled-end", task("kill -9 $$")), None, "t", [*RUNS, ("Terminated", "Exit Code: 137, Signal: 9"), NO]),
    "restarts": (job("restarts", task("exit 1"), restart=1), None, "t",
                 [*RUNS, ("Terminated", "Exit Code: 1"), ("Restarting", r"Task restarting in .*s"), ("Started", "Task started by client"),
                  ("Terminated", "Exit Code: 1"), ("Not Restarting", r"Exceeded allowed attempts 1 in interval 1m0s and mode is \"fail\"")]),
    "stopped": (job("stopped", task("exec sleep 300"), kind="service"), stop, "t", [*RUNS, *KILL]),
    "asked-to-restart": (job("asked-to-restart", task("exec sleep 300"), kind="service"),
                         lambda a, n: a.api().put(f"/v1/client/allocation/{alloc_of(a, n)}/restart", {"TaskName": "t"}), "t",
                         [*RUNS, ("Restart Signaled", "User requested task to restart"), ("Terminated", "Exit Code: 130, Signal: 2"),
                          ("Restarting", "Task restarting in 0s"), ("Started", "Task started by client")]),
    "sent-a-signal": (job("sent-a-signal", task("trap 'exit 4' USR1; echo ready; while :; do sleep 0.05; done")),
                      lambda a, n: until("the trap", lambda: a.api().logs(alloc_of(a, n), "t")) and a.api().put(f"/v1/client/allocation/{alloc_of(a, n)}/signal", {"Signal": "SIGUSR1", "Task": "t"}), "t",
                      [*RUNS, ("Signaling", "Task being sent signal SIGUSR1: User sent signal"), ("Terminated", "Exit Code: 4"), NO]),
    "no-program": (job("no-program", {**task(""), "Config": {"command": "/no/such"}}), None, "t",
                   [*START, ("Driver Failure", r".*(no such file|not found).*"), NO]),
    "unknown-variable": (job("unknown-variable", {**task(""), "Config": {"command": "${nope}"}}), None, "t",
                         [*START, ("Failed Validation", r".*There is no variable named \"nope\"\."), ("Not Restarting", "Error was unrecoverable")]),
    "no-artifact": (job("no-artifact", task("true", Artifacts=[MISSING])), None, "t",
                    [*START, ("Downloading Artifacts", "Client is downloading artifacts"), ("Failed Artifact Download", r".+"), NO]),
    "sibling": (job("sibling", task("exec sleep 300"), task("sleep 0.3; exit 2", "bad")), None, "t",
                [*RUNS, ("Sibling Task Failed", "Task's sibling \"bad\" failed"), *KILL]),
    "leader": (job("leader", task("exec sleep 300"), task("sleep 0.3", "head", **LEADER)), None, "t",
               [*RUNS, ("Leader Task Dead", "Leader Task in Group dead"), *KILL]),
    "main-dead": (job("main-dead", task("sleep 0.3", "main"), task("exec sleep 300", **lifecycle("prestart", True))), None, "t",
                  [*RUNS, ("Main Tasks Dead", "Main tasks in the group died"), *KILL]),
    "delayed": (job("delayed", task("exec sleep 300", ShutdownDelay=S // 5), kind="service"), stop, "t",
                [*RUNS, ("Waiting for shutdown delay", "Waiting for shutdown_delay of 200ms before killing the task."), *KILL]),
    "undelayed": (job("undelayed", task("exec sleep 300", ShutdownDelay=60 * S), kind="service"),
                  lambda a, n: a.api().delete(f"/v1/job/{n}?no_shutdown_delay=true"), "t",
                  [*RUNS, ("Skipping shutdown delay", "Skipping shutdown_delay of 1m0s before killing the task."), *KILL]),
    "no-volume": (job("no-volume", task("true", Templates=[{"EmbeddedTmpl": "{{ .x", "DestPath": "local/x"}])), None, "t",
                  [*START, ("Killing", r"Template failed: .+")]),
}


def alloc_of(agent, name):
    return agent.api().get(f"/v1/job/{name}/allocations")[0]["ID"]


@pytest.mark.parametrize("name", EVENTS)
def test_every_event_in_its_words(agent, name):
    body, act, looked_at, wanted = EVENTS[name]
    alloc = run(agent, body, ("running",) if act else ("complete", "failed"))
    if act:
        until("the task to run", lambda: agent.api().get(f"/v1/allocation/{alloc['ID']}")["TaskStates"][looked_at]["State"] == "running")
        act(agent, name)

    def same():
        got = words(agent.api().get(f"/v1/allocation/{alloc['ID']}"), looked_at)
        return len(got) >= len(wanted) and got
    try:
        got = until("the events", same)
    except AssertionError:
        got = words(agent.api().get(f"/v1/allocation/{alloc['ID']}"), looked_at)
    assert [t for t, _ in got] == [t for t, _ in wanted], got
    for (kind, said), (_, text) in zip(got, wanted):
        assert said == text or re.fullmatch(text, said), (kind, said, text)
    if act:
        agent.api().delete(f"/v1/job/{name}?purge=true")


def test_a_schedule_holds_a_task_back(agent):
    never = {"Cron": {"Start": "0 0 1 1 * 2099", "End": "0 1", "Timezone": "UTC"}}
    alloc = run(agent, job("timed", task("exec sleep 300", Schedule=never), task("exec sleep 300", "other"), kind="service"), ("running",))["ID"]
    until("the pause", lambda: agent.cli("alloc", "pause", "-status", alloc, "t").stdout == 'Pause state: "scheduled_pause"\n')
    assert words(agent.api().get(f"/v1/allocation/{alloc}")) == [START[0], ("Pausing", "Pausing due to schedule")]
    agent.api().delete("/v1/job/timed?purge=true")


# ---- identities and the API on the task's socket

def ask(path, url, token=None):
    connection = OnSocket(path)
    connection.request("GET", url, headers={"Authorization": f"Bearer {token}"} if token else {})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def test_identity_files_and_the_task_api(agent):
    one = task("trap 'echo renewed' HUP; while :; do sleep 0.05; done", Identity={"Name": "default", "File": True}, Identities=[
        {"Name": "cloud", "Audience": ["sts.example.com"], "File": True, "TTL": 4 * S, "ChangeMode": "signal", "ChangeSignal": "SIGHUP"},
        {"Name": "placed", "Audience": ["a", "b"], "File": True, "Filepath": "local/here.jwt"}])
    alloc = run(agent, job("who", one, kind="service"), ("running",))
    secrets = f"{agent.data_dir}/alloc/{alloc['ID']}/t/secrets"

    def read(path):
        with open(path, encoding="utf-8") as f:
            return f.read()

    def claims(token):
        import base64
        part = token.split(".")[1]
        return json.loads(base64.urlsafe_b64decode(part + "=" * (-len(part) % 4)))
    own, cloud, placed = read(f"{secrets}/nomad_token"), read(f"{secrets}/nomad_cloud.jwt"), read(f"{secrets[:-7]}local/here.jwt")
    assert claims(own)["nomad_task"] == "t" and claims(own)["nomad_allocation_id"] == alloc["ID"] and "exp" not in claims(own)
    assert claims(cloud)["aud"] in ("sts.example.com", ["sts.example.com"]) and claims(cloud)["exp"] - claims(cloud)["iat"] == 4
    assert claims(placed)["aud"] == ["a", "b"]
    until("the renewal", lambda: read(f"{secrets}/nomad_cloud.jwt") != cloud)
    until("the task to be told", lambda: "renewed" in agent.api().logs(alloc["ID"], "t"))

    sock = f"{secrets}/api.sock"
    assert ask(sock, "/v1/agent/self")[0] == 401
    assert ask(sock, "/v1/jobs", "nonsense")[0] == 403
    status, text = ask(sock, "/v1/job/who", own)
    assert status == 403 and "acl { enabled = false }" in text
    assert ask(sock, "/v1/services", own)[0] == 200
    # The same after the agent has been killed: the task keeps its name of the socket.
    agent.kill()
    agent.start()
    agent.api().wait_leader()
    until("the API to be back on the socket", lambda: connects(sock))
    until("the identity to be taken", lambda: ask(sock, "/v1/services", own)[0] == 200)
    agent.api().delete("/v1/job/who?purge=true")
    agent.api().wait("the end", f"/v1/allocation/{alloc['ID']}", lambda a: a["ClientStatus"] == "complete")
    assert ask_agent(agent, own) in (200, 403)


def connects(path):
    try:
        return ask(path, "/v1/jobs")[0] == 401
    except OSError:
        return False


def ask_agent(agent, token):
    connection = http.client.HTTPConnection(agent.addresses()["http"])
    connection.request("GET", "/v1/jobs", headers={"X-Nomad-Token": token})
    return connection.getresponse().status


# ---- checks

def test_script_checks_run_in_the_task(agent):
    check = {"Name": "alive", "Type": "script", "Command": "/bin/sh", "Args": ["-c", "echo $NOMAD_TASK_NAME $MARK; test ! -e local/bad"],
             "Interval": S, "Timeout": S, "TaskName": "t", "CheckRestart": {"Limit": 1, "Grace": S // 10}}
    body = job("scripted", task("exec sleep 300", Env={"MARK": "m1"}), kind="service", restart=2,
               Services=[{"Name": "scripted", "Provider": "nomad", "PortLabel": "99", "TaskName": "t", "Checks": [check]}])
    alloc = run(agent, body, ("running",))

    def result():
        rows = list(agent.api().get(f"/v1/client/allocation/{alloc['ID']}/checks").values())
        return rows and rows[0]["Status"] != "pending" and rows[0]
    row = until("an answer", result)
    assert (row["Status"], row["Output"].strip()) == ("success", "t m1")
    bad = f"{agent.data_dir}/alloc/{alloc['ID']}/t/local/bad"
    open(bad, "w", encoding="utf-8").close()
    until("the restart", lambda: 'healthcheck: check "alive" unhealthy' in [w for _, w in words(agent.api().get(f"/v1/allocation/{alloc['ID']}"))])
    os.unlink(bad)
    agent.api().delete("/v1/job/scripted?purge=true")


def test_grpc_checks(agent):
    grpc = pytest.importorskip("grpc")
    from concurrent import futures
    state = {"serving": b"\x08\x01"}
    handler = grpc.unary_unary_rpc_method_handler(lambda request, context: state["serving"] if request == b"\x0a\x03web" else b"\x08\x02")
    server = grpc.server(futures.ThreadPoolExecutor(2))
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("grpc.health.v1.Health", {"Check": handler})])
    port = server.add_insecure_port("0.0.0.0:0")
    server.start()
    check = {"Name": "rpc", "Type": "grpc", "GRPCService": "web", "Interval": S, "Timeout": S}
    body = job("rpc", task("exec sleep 300"), kind="service",
               Services=[{"Name": "rpc", "Provider": "nomad", "PortLabel": str(port), "Checks": [check]}])
    alloc = run(agent, body, ("running",))

    def status(wanted):
        rows = list(agent.api().get(f"/v1/client/allocation/{alloc['ID']}/checks").values())
        return rows and rows[0]["Status"] == wanted
    until("a success", lambda: status("success"))
    state["serving"] = b"\x08\x02"
    until("a failure", lambda: status("failure"))
    agent.api().delete("/v1/job/rpc?purge=true")
    server.stop(0)


# ---- data that moves along

# What a task may have made of its directories; then the same questions on both nodes.
FILL = r"""
cd $NOMAD_TASK_DIR
echo one > kept; echo two > $NOMAD_ALLOC_DIR/data/shared
mkdir -m 750 deep; mkdir -p "deep/a b/ä" empty; touch deep/run; chmod 751 deep/run; echo x > "deep/a b/ä/file"
ln -s kept link; ln -s /no/such/place out; ln -s ../../.. up; ln kept twin; mkfifo pipe
chown 1234:4321 deep/run; touch -d @1000000000 kept
head -c 90000000 /dev/urandom > big
head -c 5000 /dev/urandom | dd of=holes bs=1 seek=2000000000 status=none
i=0; while [ $i -lt 3000 ]; do echo $i > empty/$i; i=$((i+1)); done
"""
TELL = r"""
cd $NOMAD_TASK_DIR; ls $NOMAD_SECRETS_DIR
cat kept twin $NOMAD_ALLOC_DIR/data/shared "deep/a b/ä/file"
stat -c '%n %a %u:%g %s' deep deep/run holes; stat -c %Y kept; readlink link out up; ls empty | wc -l
cksum < big; tail -c 5000 holes | cksum; test $(du -k holes | cut -f1) -lt 1000 && echo has holes
test -e pipe || echo no pipe; echo told; exec sleep 300
"""


def test_data_moves_to_another_node_with_its_allocation():
    with Cluster() as cluster:
        cluster.start_servers(1)
        cluster.start_clients(2)
        api = cluster.servers[0].api()
        api.wait("two nodes", "/v1/nodes", lambda nodes: len([n for n in nodes if n["Status"] == "ready"]) == 2)
        body = job("moving", task(f"test -e $NOMAD_TASK_DIR/kept || {{ {FILL} }}; {TELL}"), kind="service",
                   EphemeralDisk={"SizeMB": 150, "Migrate": True, "Sticky": True})
        body["Job"]["TaskGroups"][0]["Migrate"] = {"MaxParallel": 1, "HealthCheck": "task_states", "MinHealthyTime": S // 10, "HealthyDeadline": 60 * S}
        api.put("/v1/jobs", body)
        first = api.wait_allocs("moving", lambda a: a and a[0]["ClientStatus"] == "running" and a[0])
        before = until("the files", lambda: (lambda t: t.endswith("told\n") and t)(api.logs(first["ID"], "t")), 60)
        api.put(f"/v1/node/{first['NodeID']}/drain", {"DrainSpec": {"Deadline": 60 * S}})
        second = api.wait_allocs("moving", lambda a: next((x for x in a if x["ClientStatus"] == "running" and x["NodeID"] != first["NodeID"]), None), 60)
        after = until("the output", lambda: (lambda t: t.endswith("told\n") and t)(api.logs(second["ID"], "t")), 60)
        assert after.splitlines() == [*before.splitlines()[:-1], "no pipe", "told"], api.get(f"/v1/allocation/{second['ID']}")["TaskStates"]
        with pytest.raises(ApiError):
            api.get("/v1/client/allocation/11111111-2222-3333-4444-555555555555/snapshot")


# ---- local state

def logs_now(api, alloc, name):
    """"" while the node is not back with its server."""
    try:
        return api.logs(alloc, name)
    except ApiError:
        return ""


def test_a_damaged_record_costs_no_other_task(agent):
    api = agent.api()
    api.put("/v1/jobs", job("hurt", task("echo $$; exec sleep 300"), task("echo $$; exec sleep 300", "other"), kind="service"))
    api.put("/v1/jobs", job("whole", task("echo $$; exec sleep 300"), kind="service"))
    allocs = {name: api.wait_allocs(name, lambda a: a and a[0]["ClientStatus"] == "running" and a[0]) for name in ("hurt", "whole")}
    until("the pids", lambda: all(logs_now(api, allocs[a]["ID"], t) for a, t in (("hurt", "t"), ("hurt", "other"), ("whole", "t"))))
    agent.kill()
    path = os.path.join(agent.data_dir, "client", "state", "state.log")
    with open(path, "r+b") as f:
        content = bytearray(f.read())
        key = f"task/{allocs['hurt']['ID']}/t".encode()
        places = [m.end() for m in re.finditer(re.escape(key), bytes(content))]
        assert places
        for at in places:
            content[at + 5] ^= 0xff
        f.seek(0)
        f.write(content)
    agent.start()
    api = agent.api()
    api.wait_leader()
    for name, alloc in allocs.items():
        api.wait("it to run", f"/v1/allocation/{alloc['ID']}", lambda a: a["ClientStatus"] == "running" and all(
            t["State"] == "running" for t in a["TaskStates"].values()))
        for one in api.get(f"/v1/allocation/{alloc['ID']}")["TaskStates"]:
            pids = until("the node's session", lambda: logs_now(api, alloc["ID"], one)).split()
            assert len(pids) == 1 and os.path.exists(f"/proc/{pids[0]}"), (name, one, pids)
        api.delete(f"/v1/job/{name}?purge=true")


def test_a_secret_of_the_variables(agent):
    agent.api().put("/v1/var/nomad/jobs/hushed", {"Path": "nomad/jobs/hushed", "Items": {"user": "u", "password": "p"}})
    one = task("echo \"$0 $PASSWORD\"", Env={"PASSWORD": "${secret.db.password}"},
               Secrets=[{"Name": "db", "Provider": "nomad", "Path": "nomad/jobs/hushed"}])
    one["Config"]["args"].append("${secret.db.user}")
    alloc = run(agent, job("hushed", one))
    assert alloc["ClientStatus"] == "complete", words(alloc)
    assert agent.api().logs(alloc["ID"], "t") == "u p\n"
