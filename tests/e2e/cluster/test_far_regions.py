"""Three regions, each with three servers and two clients in network namespaces, and an 80 ms round trip between them. Acknowledged writes survive the loss of
links, leaders and regions. NL_LONG=1 adds the one-minute failover of a job that must not run in two regions.
"""
import http.client
import itertools
import json
import os
import random
import subprocess
import threading
import time
from contextlib import ExitStack, suppress
from types import SimpleNamespace

import pytest
from harness import BINARY, DEADLINE, NO_CLOUD, RAW_EXEC, Process, until
from long_wire import LongWire
from netns import HTTP_PORT, RPC_PORT, SIM, Clients, History, NetCluster, enter, why_not

LONG = os.environ.get("NL_LONG") == "1"
MISSING = why_not() or next((f"there is no {path}" for path in ("/dev/net/tun", SIM) if not os.path.exists(path)), None)
pytestmark = pytest.mark.skipif(MISSING is not None, reason=str(MISSING))

ONE_WAY = 0.04
SECOND = 10**9
KEY = "cg8StVXbQJ0gPvMd9o7yrg=="  # So that regions let each other in.
TOKEN = "9184ec35-65d4-9258-61e3-0c066d0a45c5"  # A management token of all regions.
NAMES = ("east", "north", "west")
ACL = f'acl {{\n  enabled = true\n  replication_token = "{TOKEN}"\n}}\n'


class Client(Process):
    """A client agent in its namespace."""

    def __init__(self, region, number):
        self.namespace = f"nl{region.tag}-{number}"
        self.name = f"client{number}"
        path = os.path.join(region.folder, self.name + ".hcl")
        servers = ", ".join(f'"{s.address}:{RPC_PORT}"' for s in region.servers)
        with open(path, "w", encoding="utf-8") as f:
            f.write(f'region = "{region.name}"\nname = "{self.name}"\ndata_dir = "{os.path.join(region.folder, self.name)}"\n'
                    f'bind_addr = "127.0.0.1"\nclient {{\n  enabled = true\n  servers = [{servers}]\n}}\n{ACL}{NO_CLOUD}{RAW_EXEC}')
        super().__init__(["agent", "-config", path], region.folder, self.name)

    def start(self):
        with open(self.log_path, "ab") as log:
            self.popen = subprocess.Popen(["ip", "netns", "exec", self.namespace, *self.arguments],
                                          stdout=log, stderr=log, stdin=subprocess.DEVNULL)


class Region(NetCluster):
    prefix = 16

    def __init__(self, name, number, net):
        super().__init__()
        self.name = name
        self.subnet = f"10.{net}.{number}"
        self.make_namespaces(5)

    def begin(self):
        self.start_servers(3, extra=f'region = "{self.name}"\n{ACL}', block=f'  encrypt = "{KEY}"\n  authoritative_region = "{NAMES[0]}"\n')
        self.leader()
        self.clients = [Client(self, number) for number in (4, 5)]

    def lose(self):
        for server in self.servers:
            server.popen.kill()
        for server in self.servers:
            server.kill()

    def restore(self):
        for server in self.servers:
            server.start()
        self.leader()


def inside(agent, work):
    """Returns the result of work() in the agent's namespace, or None if the agent does not respond."""
    out = []

    def enter_and_work():
        enter(agent.namespace)
        with suppress(OSError, http.client.HTTPException):
            out.append(work())
    thread = threading.Thread(target=enter_and_work, daemon=True)
    thread.start()
    thread.join()
    return out[0] if out else None


def send(method, path, body=None, token=TOKEN, timeout=60.0):
    """Sends a request to the agent of the current namespace, and returns the unread response."""
    link = http.client.HTTPConnection("127.0.0.1", HTTP_PORT, timeout=timeout)
    link.request(method, path, body=None if body is None else json.dumps(body), headers={"X-Nomad-Token": token} if token else {})
    return link.getresponse()


def ask(agent, method, path, body=None, token=TOKEN):
    """Returns the response's status and body, or None."""
    def work():
        answer = send(method, path, body, token)
        return answer.status, answer.read().decode()
    return inside(agent, work)


def read(agent, path):
    answer = ask(agent, "GET", path)
    return json.loads(answer[1]) if answer and answer[0] == 200 else None


def write(agent, path, body=None, method="PUT"):
    answer = ask(agent, method, path, body)
    assert answer and answer[0] == 200, answer
    return json.loads(answer[1]) if answer[1] else None


def cli(agent, *words):
    environment = dict(os.environ, NOMAD_TOKEN=TOKEN)
    return subprocess.run(["ip", "netns", "exec", agent.namespace, BINARY, *words], env=environment, capture_output=True, text=True, timeout=DEADLINE, check=False)


def gauges(agent, name):
    """Returns gauge values, keyed by the `region` label if there is one."""
    found = [gauge for gauge in (read(agent, "/v1/metrics") or {"Gauges": []})["Gauges"] if gauge["Name"] == f"nomad.nomad.{name}"]
    return {gauge["Labels"].get("region"): gauge["Value"] for gauge in found}


def running(region, job):
    """Queries the region for the job's running allocations."""
    allocs = read(region.servers[0], f"/v1/job/{job}/allocations") or []
    return [alloc for alloc in allocs if alloc["ClientStatus"] == "running"]


class Load:
    """Clients that send numbered writes in sequence, and record which were acknowledged."""

    def __init__(self, agents, request):
        """`request` maps a number to a path and a body."""
        self.request, self.numbers = request, itertools.count(1)
        self.acknowledged, self.refused = set(), 0
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(agent,)) for agent in agents]
        for thread in self.threads:
            thread.start()

    def work(self, agent):
        enter(agent.namespace)
        while not self.stop.is_set():
            number = str(next(self.numbers))
            try:
                status = send("PUT", *self.request(number), timeout=DEADLINE).status
            except (OSError, http.client.HTTPException):
                status = 0
            if status == 200:
                self.acknowledged.add(number)
            else:
                self.refused += 1
            self.stop.wait(0.05)

    def end(self):
        self.stop.set()
        for thread in self.threads:
            thread.join()


def job(name, script="while :; do sleep 0.2; done", **more):
    return {"ID": name, "Name": name, "Type": "service", "Datacenters": ["*"], "TaskGroups": [{
        "Name": "grp", "Count": 2, "RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False},
        "Tasks": [{"Name": "main", "Driver": "raw_exec", "Resources": {"CPU": 20, "MemoryMB": 16},
                   "Config": {"command": "/bin/sh", "args": ["-c", script]}}]}], **more}


def of_regions(*names, **block):
    return {"Regions": [{"Name": name} for name in names], **block}


def dispatch(number):
    return "/v1/job/runs/dispatch?region=west", {"Meta": {"number": number}}


def registration(number):
    """Every second job uses failover, so it is accepted while another region is unreachable."""
    failover = {"Failover": {"LostAfter": 3600 * SECOND}} if int(number) % 2 else {}
    return "/v1/jobs", {"Job": job(f"shared{number}", Datacenters=["nowhere"], Multiregion=of_regions(*NAMES, **failover))}


def policy(number):
    return f"/v1/acl/policy/p{number}", {"Name": f"p{number}", "Rules": 'namespace "*" {\n  policy = "read"\n}\n'}


@pytest.fixture(scope="module")
def world():
    net = random.randrange(170, 250)
    with ExitStack() as stack:
        regions = [stack.enter_context(Region(name, number, net)) for number, name in enumerate(NAMES, 1)]
        wire = stack.enter_context(LongWire(regions, ONE_WAY))
        east, north, west = regions
        east.begin()
        assert ask(east.leader(), "PUT", "/v1/acl/bootstrap", {"BootstrapSecret": TOKEN}, token="")[0] == 200
        north.begin()
        west.begin()
        # Two joins connect three regions: the outer two discover each other through the middle one.
        for region in (north, west):
            assert write(east.servers[0], f"/v1/agent/join?address={region.servers[0].address}")["num_joined"] == 1
        everybody = [agent for region in regions for agent in region.servers + region.clients]
        know_all(everybody)
        yield SimpleNamespace(east=east, north=north, west=west, regions=regions, wire=wire, everybody=everybody)


def know_all(agents):
    for agent in agents:
        until(f"{agent.name} to know all regions", lambda agent=agent: read(agent, "/v1/regions") == list(NAMES))
        until(f"{agent.name} to know all servers", lambda agent=agent: len((read(agent, "/v1/agent/members") or {"Members": []})["Members"]) == 9)


def test_any_agent_reaches_the_far_region(world):
    east, west = world.east, world.west
    for agent in (east.clients[0], east.servers[1]):
        begin = time.monotonic()
        assert read(agent, "/v1/status/leader?region=west") == f"{west.leader().address}:{RPC_PORT}"
        assert time.monotonic() - begin >= 2 * ONE_WAY
    agent = east.clients[0]
    write(agent, "/v1/jobs?region=west", {"Job": job("hello", "echo hello; while :; do sleep 0.2; done", Update={"MaxParallel": 0})})
    alloc = until("both to run", lambda: len(found := running(west, "hello")) == 2 and found)[0]["ID"]
    until("the log", lambda: cli(agent, "alloc", "logs", "-region", "west", alloc).stdout == "hello\n")
    done = cli(agent, "alloc", "exec", "-region", "west", "-i=false", "-t=false", alloc, "/bin/sh", "-c", "echo out; exit 3")
    assert (done.returncode, done.stdout) == (3, "out\n"), done.stderr

    # A write in a remote region wakes a blocking query and the event stream.
    def wait_for_change():
        first = send("GET", "/v1/job/hello?region=west")
        first.read()
        changed = send("GET", f"/v1/job/hello?region=west&index={first.getheader('X-Nomad-Index')}&wait=50s")
        return json.loads(changed.read())["TaskGroups"][0]["Count"]

    def wait_for_event():
        events = send("GET", "/v1/event/stream?region=west&topic=Job:hello")
        while True:
            line = events.readline()
            if line.strip() not in (b"", b"{}"):
                return json.loads(line)["Events"][0]["Key"]
    seen = []
    waiting = [threading.Thread(target=lambda work=work: seen.append(inside(agent, work)), daemon=True) for work in (wait_for_change, wait_for_event)]
    for thread in waiting:
        thread.start()
    counts = itertools.cycle((1, 2))
    until("both to be told", lambda: write(east.servers[2], "/v1/job/hello/scale?region=west", {"Count": next(counts), "Target": {"Group": "grp"}})
          and len(seen) == 2)
    assert set(seen) <= {1, 2, "hello"} and "hello" in seen
    write(agent, "/v1/job/hello?region=west&purge=true", method="DELETE")

    shown = [line.split() for line in cli(agent, "server", "members").stdout.splitlines()[1:]]
    assert sorted(line[-1] for line in shown if line[4] == "true") == list(NAMES)
    own = east.leader()
    until("the distance to be measured", lambda: all(gauges(own, "region.round_trip").get(name, 0) >= 2000 * ONE_WAY for name in ("north", "west")))


def test_nothing_acknowledged_is_lost(world):
    east, north, west, wire = world.east, world.north, world.west, world.wire
    write(east.servers[0], "/v1/jobs?region=west", {"Job": job("runs", Type="batch", Datacenters=["nowhere"], ParameterizedJob={"MetaRequired": ["number"]})})
    dispatches = Load([east.servers[0], east.servers[1], east.clients[1]], dispatch)
    shared = Load([east.clients[0], north.clients[0]], registration)
    policies = Load([west.clients[0], north.clients[1]], policy)
    history = History()
    clients = [Clients(region, history, per_server=1, query="?region=east", token=TOKEN) for region in (north, west)]

    def goes_on(what):
        for load in (dispatches, shared, policies):
            seen = len(load.acknowledged)
            until(f"{load.request.__name__} to go on after {what}", lambda load=load, seen=seen: len(load.acknowledged) > seen + 3)
        seen = history.acknowledged
        until(f"reads and writes to go on after {what}", lambda: history.acknowledged > seen + 20)
    goes_on("the start")
    for region in (west, east):
        leader = region.leader()
        leader.kill()
        goes_on(f"the loss of the leader in {region.name}")
        leader.start()

    wire.sever(east, west)
    until("the link to be missed", lambda: (ask(east.servers[2], "GET", "/v1/jobs?region=west") or [0])[0] == 500)
    # The other regions continue independently.
    assert read(east.servers[0], "/v1/status/leader?region=north")
    assert read(north.servers[0], "/v1/status/leader?region=west")
    write(east.servers[0], "/v1/namespace", {"Name": "alone"})
    assert ask(west.servers[0], "PUT", "/v1/namespace", {"Name": "alone"})[0] == 500
    write(west.servers[0], "/v1/acl/token", {"Name": "own", "Type": "management"})
    wire.heal()
    goes_on("the link's return")

    west.lose()
    until("the region to be missed", lambda: (ask(east.servers[2], "GET", "/v1/jobs?region=west") or [0])[0] == 500)
    assert read(east.servers[0], "/v1/status/leader?region=north")
    write(east.servers[0], "/v1/namespace", {"Name": "meanwhile"})
    west.restore()
    goes_on("the region's return")
    for load in (dispatches, shared, policies, *clients):
        load.end()

    print(history.check(east.folder))
    # Every acknowledged dispatch exists, and none is duplicated.
    children = until("the list of runs", lambda: read(west.servers[0], "/v1/jobs?prefix=runs/dispatch&meta=true"))
    numbers = [child["Meta"]["number"] for child in children]
    assert len(numbers) == len(set(numbers))
    assert dispatches.acknowledged <= set(numbers)
    wanted = {f"shared{number}" for number in shared.acknowledged}
    rules = {f"p{number}" for number in policies.acknowledged}
    assert len(wanted) > 20 and len(rules) > 20
    spaces = {space["Name"]: space["Description"] for space in read(east.servers[0], "/v1/namespaces")}
    assert {"alone", "meanwhile"} <= spaces.keys()
    for region in world.regions:
        server = region.leader()
        until(f"{region.name} to have every job", lambda server=server: wanted <= {known["ID"] for known in read(server, "/v1/jobs?prefix=shared") or []})
        until(f"{region.name} to have every policy", lambda server=server: rules <= {known["Name"] for known in read(server, "/v1/acl/policies") or []})
        until(f"{region.name} to have the last namespaces",
              lambda server=server: {space["Name"]: space["Description"] for space in read(server, "/v1/namespaces") or []} == spaces)
        until("no job to be missing anywhere", lambda server=server: set(gauges(server, "region.jobs_missing").values()) == {0})
        if region is not east:
            until("a fresh copy", lambda server=server: gauges(server, "access_replication.age_seconds").get(None, 9) < 5)
    for load in (dispatches, shared, policies):
        print(f"{load.request.__name__}: {len(load.acknowledged)} acknowledged, {load.refused} refused")


def statuses(world, name):
    """Returns the statuses of the job's deployments, in the order of the region names."""
    return [(read(region.servers[0], f"/v1/job/{name}/deployment") or {"Status": "none"})["Status"] for region in world.regions]


def test_regions_take_turns_whatever_is_lost(world):
    east, north, west, wire = world.east, world.north, world.west, world.wire
    order = (west, north, east)

    def submit(agent, script):
        write(agent, "/v1/jobs", {"Job": job(
            "site", script, Multiregion=of_regions(*(region.name for region in order), Strategy={"MaxParallel": 1}),
            Update={"MaxParallel": 2, "HealthCheck": "task_states", "MinHealthyTime": SECOND, "HealthyDeadline": 20 * SECOND, "ProgressDeadline": 60 * SECOND})})

    # The last region is not notified that the second has finished, and the first loses its leader.
    submit(north.clients[0], "while :; do sleep 0.2; done")
    wire.sever(north, east)
    lost = west.leader()
    lost.kill()
    until("two regions to be done", lambda: [(read(region.leader(), "/v1/job/site/deployment") or {}).get("Status") for region in order]
          == ["blocked", "blocked", "pending"])
    lost.start()
    wire.heal()
    until("all to be done", lambda: statuses(world, "site") == ["successful"] * 3)
    began, healthy = [], []
    for region in order:
        allocs = [read(region.servers[0], f"/v1/allocation/{alloc['ID']}") for alloc in running(region, "site")]
        assert len(allocs) == 2
        began.append(min(alloc["CreateTime"] for alloc in allocs))
        healthy.append(max(alloc["ModifyTime"] for alloc in allocs if alloc["DeploymentStatus"]["Healthy"]))
    assert healthy[0] <= began[1] and healthy[1] <= began[2]

    # A failure in the second region stops the deployment in the third. The first waits for an operator.
    submit(east.clients[0], '[ "$NOMAD_REGION" = north ] && exit 1; while :; do sleep 0.2; done')
    until("the failure to be known", lambda: statuses(world, "site") == ["failed", "failed", "blocked"])
    waiting = read(west.servers[0], "/v1/job/site/deployment")["ID"]
    done = cli(east.clients[0], "deployment", "unblock", "-region", "west", "-detach", waiting)
    assert done.returncode == 0, done.stderr
    until("the first region to be done", lambda: statuses(world, "site")[2] == "successful")

    # A stop reaches an unreachable region after it reconnects.
    wire.sever(west, east)
    wire.sever(west, north)
    assert cli(north.clients[0], "job", "stop", "-global", "-yes", "-detach", "site").returncode == 0
    until("the others to stop", lambda: not running(east, "site") and not running(north, "site"))
    assert len(running(west, "site")) == 2
    wire.heal()
    until("the region that was away to stop", lambda: not running(west, "site"))


def test_the_next_region_takes_over_from_one_that_is_cut_off(world):
    east, north, west, wire = world.east, world.north, world.west, world.wire
    order = ("west", "north", "east")
    write(east.clients[0], "/v1/jobs", {"Job": job("loose", Multiregion=of_regions(*order, Failover={"LostAfter": 10 * SECOND}))})
    names = ["loose"]

    def beats(name, region):
        """A file to which each task of the job adds the time while it runs there."""
        return os.path.join(east.folder, f"{name}-{region}")
    if LONG:
        names.append("strict")
        # A launch must not run twice either.
        for name, kind in (("strict", {}), ("launched", {"Type": "batch", "Periodic": {
                "Enabled": True, "SpecType": "cron", "Spec": "* * * * * * *", "ProhibitOverlap": True}})):
            write(east.clients[0], "/v1/jobs", {"Job": job(
                name, f"while :; do date +%s%N >> {beats(name, '$NOMAD_REGION')}; sleep 0.1; done",
                Multiregion=of_regions(*order, Failover={"LostAfter": 45 * SECOND, "StopAfter": 30 * SECOND}), **kind)})
        until("a launch", lambda: os.path.exists(beats("launched", "west")))
    for name in names:
        until(f"{name} to run in the first region", lambda name=name: len(running(west, name)) == 2)
    wire.sever(west, east)
    wire.sever(west, north)
    until("the next region to run it", lambda: len(running(north, "loose")) == 2)
    # Both regions run the job, and its status reports that.
    assert len(running(west, "loose")) == 2 and not running(east, "loose")
    assert read(north.servers[0], "/v1/job/loose/regions")["MayRunIn"] == ["west"]
    assert "may also still be running in west" in cli(north.clients[0], "job", "status", "loose").stdout
    if LONG:
        until("the first region to stop what must not run twice", lambda: not running(west, "strict"))
        until("the next region to run it", lambda: len(running(north, "strict")) == 2, 120)
        until("a launch there", lambda: os.path.exists(beats("launched", "north")))
        assert "failed" in cli(east.clients[0], "server", "members").stdout
    wire.heal()
    until("the first region to yield", lambda: not running(west, "loose"))
    for name in names:
        until(f"{name} to be known to run in one region", lambda name=name: [
            read(region.servers[0], f"/v1/job/{name}/regions")["RunsIn"] for region in world.regions] == ["north"] * 3)
        assert len(running(north, name)) == 2 and not running(east, name)
        until("nothing to be left elsewhere", lambda name=name: not read(north.servers[0], f"/v1/job/{name}/regions").get("MayRunIn"))
    if LONG:
        for name in ("strict", "launched"):
            times = {}
            for region in ("west", "north"):
                with open(beats(name, region), encoding="ascii") as f:
                    times[region] = [int(line) for line in f]
            assert not os.path.exists(beats(name, "east"))
            assert max(times["west"]) < min(times["north"])
            print(f"{name}: {(min(times['north']) - max(times['west'])) / SECOND:.1f} s between the last beat in one region and the first in the next")


def test_a_region_that_is_gone_is_forgotten(world):
    east, north, west = world.east, world.north, world.west
    west.lose()
    for server in west.servers:
        assert cli(north.clients[0], "server", "force-leave", f"{server.name}.west").returncode == 0
    # Regions that did not receive the request wait until the region has been unreachable from them for 30 s.
    others = [agent for region in ((east, north) if LONG else (north,)) for agent in region.servers + region.clients]
    for agent in others:
        until(f"{agent.name} to forget the region", lambda agent=agent: read(agent, "/v1/regions") == ["east", "north"])
        assert ask(agent, "GET", "/v1/jobs?region=west") == (500, "No path to region")
    # A server that is still running rejoins automatically.
    west.restore()
    know_all(world.everybody)
    write(north.clients[0], "/v1/acl/policy/last", policy("last")[1] | {"Name": "last"})
    until("the region to follow again", lambda: read(west.servers[0], "/v1/acl/policy/last"))
