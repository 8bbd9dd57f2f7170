"""Federation of separate clusters: one join connects two regions, and any agent forwards requests."""
import json
import subprocess
import threading
import urllib.request

import pytest
from harness import BINARY, DEADLINE, Agent, ApiError, Cluster, free_port, until
from private_network import long_test

JOB = {"ID": "far", "Name": "far", "Type": "service", "Datacenters": ["*"], "Update": {"MaxParallel": 0}, "TaskGroups": [{"Name": "grp", "Count": 1, "Tasks": [{
    "Name": "main", "Driver": "raw_exec", "Resources": {"CPU": 20, "MemoryMB": 16},
    "Config": {"command": "/bin/sh", "args": ["-c", "echo said; while :; do sleep 0.1; done"]}}]}]}


class Region(Cluster):
    """Servers and clients of one region; the names of agents are unique among regions."""

    def __init__(self, name, agent=""):
        super().__init__()
        self.name = name
        self.more = f'region = "{name}"\n{agent}'

    def begin(self, servers=3, clients=0):
        self.start_servers(servers, agent=self.more)
        if clients:
            self.start_clients(clients, more=self.more)
        self.leader()
        return self

    def restart(self, server):
        server.start()
        until("the server to answer", lambda: server.addresses())


def members(agent):
    return {m["Name"]: m["Status"] for m in agent.api().get("/v1/agent/members")["Members"]}


def know_each_other(*regions):
    """Checks that every server knows all regions."""
    everyone = {f"{server.name}.{region.name}" for region in regions for server in region.servers}
    for region in regions:
        for server in region.servers:
            until(f"{server.name} of {region.name} to know {sorted(everyone)}",
                  lambda server=server: set(members(server)) == everyone)


@pytest.fixture(scope="module")
def regions():
    with Region("east") as east, Region("west") as west:
        east.begin(3, 1)
        west.begin(3, 1)
        done = east.servers[0].cli("server", "join", f"127.0.0.1:{west.rpc_ports[0]}")
        assert "Joined 1 servers successfully" in done.stdout
        know_each_other(east, west)
        yield east, west


def test_one_join_makes_both_known_everywhere(regions):
    east, west = regions
    for agent in (*east.servers, *west.servers, *east.clients, *west.clients):
        assert agent.api().get("/v1/regions") == ["east", "west"]
    shown = west.servers[1].cli("server", "members").stdout.splitlines()
    assert len(shown) == 7
    leaders = [line.split() for line in shown[1:] if line.split()[4] == "true"]
    assert sorted(line[-1] for line in leaders) == ["east", "west"]


def test_any_agent_reaches_the_other_region(regions):
    east, west = regions
    for agent in (*east.servers, *east.clients):
        api = agent.api()
        assert api.get("/v1/status/leader?region=west") == west.leader().addresses()["rpc"]
        assert len(api.get("/v1/status/peers?region=west")) == 3
        nodes = api.wait("a node of west", "/v1/nodes?region=west", lambda seen: seen)
        assert nodes[0]["Name"] == west.clients[0].name
        assert api.get("/v1/agent/host?region=west") is not None
        with pytest.raises(ApiError) as error:
            api.get("/v1/nodes?region=nowhere")
        assert (error.value.status, error.value.text) == (500, "No path to region")


def test_a_job_goes_to_the_region_in_its_file(regions, tmp_path):
    east, west = regions
    # Submit through a client agent of the other region, with the region set only in the body.
    agent = east.clients[0]
    api = agent.api()
    api.put("/v1/jobs", {"Job": {**JOB, "Region": "west"}})
    far = west.servers[0].api()
    alloc = far.wait_allocs("far", lambda allocs: next((a for a in allocs if a["ClientStatus"] == "running"), None))
    with pytest.raises(ApiError):
        api.get("/v1/job/far")
    assert api.get("/v1/job/far?region=west")["Region"] == "west"

    # Logs, a command in the task, the agent's log: all through the wrong region.
    for asked in (*east.servers, agent):
        logs = until("the log", lambda asked=asked: asked.cli("alloc", "logs", "-region", "west", alloc["ID"]).stdout)
        assert logs == "said\n"
        done = asked.cli("alloc", "exec", "-region", "west", "-i=false", "-t=false", alloc["ID"], "/bin/sh", "-c", "echo out; exit 3", check=False)
        assert (done.returncode, done.stdout) == (3, "out\n")

    # A forwarded blocking query waits in the remote region until a write wakes it.
    index = api.call("GET", "/v1/job/far?region=west")[1]
    answers = []
    waits = threading.Thread(target=lambda: answers.append(api.call("GET", f"/v1/job/far?region=west&index={index}&wait=60s")))
    waits.start()
    agent.cli("job", "scale", "-region", "west", "-detach", "far", "grp", "2")
    waits.join(30)
    assert answers[0][0]["TaskGroups"][0]["Count"] == 2 and answers[0][1] > index

    # The event stream of the other region.
    request = urllib.request.urlopen(f"http://{agent.addresses()['http']}/v1/event/stream?region=west&topic=Job", timeout=DEADLINE)
    with request as stream:
        east.servers[1].cli("job", "stop", "-region", "west", "-detach", "far")
        for line in stream:
            if line.strip() not in (b"", b"{}"):
                assert json.loads(line)["Events"][0]["Key"] == "far"
                break

    path = tmp_path / "file.nomad.hcl"
    path.write_text('job "file" {\n  region = "west"\n  type = "batch"\n  group "grp" {\n    task "main" {\n      driver = "raw_exec"\n'
                    '      config {\n        command = "/bin/true"\n      }\n    }\n  }\n}\n')
    east.servers[0].cli("job", "run", str(path))
    assert far.get("/v1/job/file")["Region"] == "west"


def test_monitor_of_the_other_region(regions):
    east, west = regions
    server = west.leader()
    agent = east.clients[0]
    url = f"http://{agent.addresses()['http']}/v1/agent/monitor?region=west&log_level=debug&server_id={server.name}.west"
    with urllib.request.urlopen(url, timeout=DEADLINE) as stream:
        server.api().get("/v1/regions")  # Each request is a line at that level.
        seen = b""
        while b'"Data"' not in seen:
            more = stream.read1(4096)
            assert more, seen
            seen += more


def test_a_dead_server_costs_no_error(regions):
    east, west = regions
    api = east.servers[0].api()
    for number in range(3):
        victim = west.servers[number]
        victim.kill()
        for i in range(5):
            api.put("/v1/namespace?region=west", {"Name": f"n{number}-{i}"})
            assert api.get(f"/v1/namespace/n{number}-{i}?region=west")["Name"] == f"n{number}-{i}"
        west.restart(victim)
        west.leader()
    # Also kill each server of the requesting region once.
    for victim in east.servers:
        victim.kill()
        other = next(s for s in east.servers if s.alive())
        assert other.api().wait("west", "/v1/status/leader?region=west", lambda seen: seen)
        east.restart(victim)
        east.leader()


@long_test
def test_a_new_server_becomes_known_and_a_removed_region_is_forgotten():
    with Region("north") as north, Region("south") as south, Region("third") as third:
        north.begin(1)
        south.begin(1)
        third.begin(1)
        # In a chain of regions, the outer two discover each other through the middle one.
        north.servers[0].cli("server", "join", f"127.0.0.1:{south.rpc_ports[0]}")
        third.servers[0].cli("server", "join", f"127.0.0.1:{south.rpc_ports[0]}")
        know_each_other(north, south, third)
        port = free_port()
        south.servers.append(Agent(
            south, "newcomer", f"ports {{\n  http = 0\n  rpc = {port}\n  serf = {port}\n}}\nserver {{\n  enabled = true\n"
            f"  server_join {{\n    retry_join = [\"127.0.0.1:{south.rpc_ports[0]}\"]\n  }}\n}}\n{south.more}"))
        know_each_other(north, south, third)

        # Remove the region on one server. All servers forget it, and gossip does not restore it.
        third.servers[0].kill()
        north.servers[0].cli("server", "force-leave", "-prune", "server1.third")
        assert north.servers[0].api().get("/v1/regions") == ["north", "south"]
        with pytest.raises(ApiError) as error:
            north.servers[0].api().get("/v1/jobs?region=third")
        assert error.value.text == "No path to region"
        # South accepts the removal after its leader has had no contact for 30 s. Each election restarts that timer.
        until("the region to be forgotten", lambda: south.servers[0].api().get("/v1/regions") == ["north", "south"], deadline=180)
        assert north.servers[0].api().get("/v1/regions") == ["north", "south"]


def test_retry_join_may_name_another_region():
    with Region("one") as one, Region("two") as two:
        one.begin(1)
        port = free_port()
        two.servers.append(Agent(
            two, "server1", f"ports {{\n  http = 0\n  rpc = {port}\n  serf = {port}\n}}\nserver {{\n  enabled = true\n  bootstrap_expect = 1\n"
            f"  server_join {{\n    retry_join = [\"127.0.0.1:{one.rpc_ports[0]}\"]\n  }}\n}}\n{two.more}"))
        know_each_other(one, two)


def test_a_server_that_does_not_know_the_key_is_in_no_region():
    """The join is rejected regardless of which side has the key."""
    def start(region, block="", join="", expect=1):
        port = free_port()
        region.rpc_ports = [port]
        region.servers.append(Agent(
            region, f"{region.name}1", f"ports {{\n  http = 0\n  rpc = {port}\n  serf = {port}\n}}\nserver {{\n  enabled = true\n"
            f"  bootstrap_expect = {expect}\n{block}  server_join {{\n    retry_join = [{join}]\n  }}\n}}\n{region.more}"))
        return region.servers[0]

    key = subprocess.run([BINARY, "operator", "gossip", "keyring", "generate"], check=True, capture_output=True, text=True).stdout.strip()
    encrypt = f'  encrypt = "{key}"\n'
    with Region("one") as one, Region("two") as two, Region("stranger") as stranger, Region("one") as lonely:
        alone = start(stranger)
        alone.api().wait_leader()
        there = f"127.0.0.1:{stranger.rpc_ports[0]}"
        first = start(one, encrypt, join=f'"{there}"')
        second = start(two, encrypt)
        # A server that has not bootstrapped tries to join a server in its region that has no key.
        waiting = start(lonely, encrypt, expect=3)
        for agent in (first, second):
            agent.api().wait_leader()
        refusal = "has no gossip key: server.encrypt must be the same on all servers"
        for agent in (first, second, waiting):
            done = agent.cli("server", "join", there, check=False)
            assert done.returncode == 1 and refusal in done.stderr, done.stdout + done.stderr
        assert refusal in first.log()
        assert alone.cli("server", "join", f"127.0.0.1:{two.rpc_ports[0]}", check=False).returncode == 1

        first.cli("server", "join", f"127.0.0.1:{two.rpc_ports[0]}")
        know_each_other(one, two)
        assert set(members(alone)) == {"stranger1.stranger"}
        for server in (first, second):
            with pytest.raises(ApiError):
                server.api().get("/v1/jobs?region=stranger")


def test_a_region_whose_only_server_leaves_has_left():
    with Region("here") as here, Region("gone", "leave_on_terminate = true\n") as gone:
        here.begin(1)
        gone.begin(1)
        here.servers[0].cli("server", "join", f"127.0.0.1:{gone.rpc_ports[0]}")
        know_each_other(here, gone)
        assert gone.servers[0].terminate() == 0
        until("its leave to be known", lambda: set(members(here.servers[0])) == {"server1.here"}, deadline=5)
        assert here.servers[0].api().get("/v1/regions") == ["here"]
        gone.restart(gone.servers[0])
        until("the region to be back", lambda: here.servers[0].api().get("/v1/regions") == ["gone", "here"])


def test_certificates_name_their_region(tmp_path):
    """TLS with verify_server_hostname: each region's servers are held to server.<region>.nomad."""
    def tls(*arguments):
        subprocess.run([BINARY, "tls", *arguments], cwd=tmp_path, check=True, capture_output=True)
    tls("ca", "create")
    for region in ("red", "blue", "green"):
        tls("cert", "create", "-server", "-region", region)

    def block(region, named=None):
        return (f'tls {{\n  rpc = true\n  verify_server_hostname = true\n  ca_file = "{tmp_path}/nomad-agent-ca.pem"\n'
                f'  cert_file = "{tmp_path}/{named or region}-server-nomad.pem"\n  key_file = "{tmp_path}/{named or region}-server-nomad-key.pem"\n}}\n')
    with Region("red", block("red")) as red, Region("blue", block("blue")) as blue:
        red.begin(1)
        blue.begin(1)
        red.servers[0].cli("server", "join", f"127.0.0.1:{blue.rpc_ports[0]}")
        know_each_other(red, blue)
        assert red.servers[0].api().get("/v1/status/leader?region=blue") == blue.servers[0].addresses()["rpc"]
        assert blue.servers[0].api().get("/v1/status/leader?region=red") == red.servers[0].addresses()["rpc"]
        # Red and green learn of each other only through the periodic exchange of server lists.
        with Region("green", block("green")) as green:
            green.begin(1)
            green.servers[0].cli("server", "join", f"127.0.0.1:{blue.rpc_ports[0]}")
            know_each_other(red, blue, green)



@long_test
def test_a_region_that_came_back_and_died_stays_failed_although_another_saw_it_leave():
    with Region("here") as here, Region("gone", "leave_on_terminate = true\n") as gone, Region("late") as late:
        (first,), (leaver,), (witness,) = (region.begin(1).servers for region in (here, gone, late))
        first.cli("server", "join", f"127.0.0.1:{gone.rpc_ports[0]}", f"127.0.0.1:{late.rpc_ports[0]}")
        know_each_other(here, gone, late)
        leaver.terminate()
        until("its leave to be known", lambda: "server1.gone" not in members(first) | members(witness))
        witness.kill()
        gone.restart(leaver)
        until("its return", lambda: members(first).get("server1.gone") == "alive")
        leaver.kill()
        until("both to fail", lambda: members(first).get("server1.gone") == members(first)["server1.late"] == "failed", deadline=60)
        late.restart(witness)
        until("the witness's report", lambda: members(first)["server1.late"] == "alive")
        first.api().put("/v1/namespace/later", {"Name": "later"})  # It is applied after all that the report has caused.
        assert members(first).get("server1.gone") == "failed"
