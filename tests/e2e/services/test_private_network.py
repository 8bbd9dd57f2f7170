"""Names, balancing, access rules, Connect and peers on one cluster of three machines."""
import base64
import concurrent.futures
import re
import socket
import tarfile
import threading
import time
from pathlib import Path

import pytest
from harness import until
from private_network import CHECK, Site, long_test, say, within

FAST_UPDATE = 'update {\nmin_healthy_time = "100ms"\n}\n'


@pytest.fixture(scope="module", name="site")
def a_site():
    with Site(4) as site:
        for name in "abc":
            host = site.machine(name, 'client {\npublish {\nhttp = "0.0.0.0:80"\n}\n}\n' * (name == "a"))
            host.sh("""iptables -P FORWARD DROP; sysctl -w net.ipv4.conf.all.rp_filter=1
                nft 'table ip wall { chain in { type filter hook input priority 0; iifname eth0 ip protocol udp ct state new drop; }; }'""")
        site.install()
        site.wait_linked()
        site.server.cli("namespace", "apply", "ops")
        site.caller = site.run("caller", "a")
        site.web = site.run("web", "b", CHECK)
        site.caller.reaches(site.address("web"), site.web)
        yield site


def test_machines_link_through_stateful_firewalls(site):
    text = site.server.cli("network", "status").stdout
    assert len(set(re.findall(r"^[abc] +ready +(10\.73\.\d+\.0/24) +10\.9\.0\.\d:4649 +2 direct$", text, re.M))) == 3, text
    assert re.search(r"^c +direct", site.server.cli("network", "status", "b").stdout, re.M)


def test_service_info_shows_the_service_address(site):
    header, row = site.server.cli("service", "info", "web").stdout.splitlines()
    assert header.endswith("Service Address") and row.split()[-1] == site.address("web")
    assert f"Service Address = {site.address('web')}\n" in site.server.cli("service", "info", "-verbose", "web").stdout


def test_a_task_calls_a_name_over_an_encrypted_link(site):
    script = "for name in web web.virtual.nomad; do echo $name $NOMAD_PRIVATE_IP $(busybox wget -qO- http://$name/); done; sleep 3600"
    alloc = site.run("fetch", "a", task=f'run = "{script}"')
    for name in ("web", "web.virtual.nomad"):
        site.output(alloc, f"{name} {alloc.address} {site.web.id} {alloc.address}")
    with site.server.capture() as packets:
        assert site.caller.call(site.address("web"), text="confidential" * 100) == site.web.id
    assert len(packets) > 2400 and b"confidential" not in packets


def test_service_names_precede_other_search_domains(site):
    site.submit(site.job("searching", "a").replace("network {", 'network {\ndns {\nsearches = ["corp.example"]\n}'))
    [alloc] = site.allocs("searching")
    assert site.server.api(f"/v1/allocation/{alloc.id}")["NetworkStatus"]["DNS"]["Searches"] == ["virtual.nomad", "corp.example"]


def test_the_host_network_calls_and_is_called(site):
    alloc = site.run("plain", "b", "", mode="host", bind="10.9.0.2")
    for caller in (site.caller, site.web, *site.hosts):
        caller.reaches(site.address("plain"), alloc)
        caller.reaches(site.address("web"), site.web)


def test_calls_are_balanced_over_healthy_instances(site):
    site.submit(site.job("trio", None, CHECK, port="p", group="count = 3"))
    allocs, address = site.allocs("trio", 3), site.address("trio")
    allocs[0].reaches(address, allocs[0])
    until("all instances in DNS", lambda: site.caller.lookup("all.trio.virtual.nomad") == sorted(one.address for one in allocs))
    healthy = {one.id for one in allocs}
    until("calls to reach all instances", lambda: {site.caller.call(address) for _ in range(60)} == healthy)
    while healthy:
        with site.caller.connect(address) as link:
            failed, source, _ = say(link, "fail")
        assert source == site.caller.address
        healthy.remove(failed)
        # The next check fails within a second.
        with within(1 + 2):
            until("calls to reach exactly the healthy instances", lambda: {site.caller.call(address) for _ in range(60)} == (healthy or {"refused"}))
    with within(1):
        assert site.caller.call(address) == "refused"


def test_calls_avoid_a_silent_node_before_it_is_down(site):
    spread = 'count = 2\nconstraint {\ndistinct_hosts = true\n}\nconstraint {\nattribute = "${node.unique.name}"\noperator = "!="\nvalue = "a"\n}'
    site.submit(site.job("pair", None, CHECK, port="p", group=spread))
    allocs, address = site.allocs("pair", 2), site.address("pair")
    until("calls to reach both instances", lambda: {site.caller.call(address) for _ in range(30)} == {one.id for one in allocs})
    # Only the tunnel is cut, so the servers never give the node up.
    site.hosts[2].sh("nft 'table ip cut { chain in { type filter hook input priority -1; udp dport 4649 drop; }; }'")
    try:
        def only_one():
            first = site.caller.call(address)
            return first in {one.id for one in allocs} and all(site.caller.call(address) == first for _ in range(20))
        with within(10):
            until("calls to reach only the other instance", only_one)
    finally:
        site.hosts[2].sh("nft delete table ip cut")
    until("calls to reach both instances again", lambda: {site.caller.call(address) for _ in range(30)} == {one.id for one in allocs})


def test_a_rolling_update_fails_no_call(site):
    site.submit(site.job("roll", "b", CHECK, group=f"count = 2\n{FAST_UPDATE}"))
    old, address, done, seen = site.allocs("roll", 2), site.address("roll"), threading.Event(), set()
    for alloc in old:
        site.caller.reaches(address, alloc)

    def keep_calling():
        while not done.wait(0.02):
            seen.add(site.caller.call(address))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        calls = pool.submit(keep_calling)
        try:
            site.submit(site.job("roll", "c", CHECK, group=f'count = 2\n{FAST_UPDATE}meta {{\nv = "2"\n}}'))
            new = site.allocs("roll", 2)
            until("calls to the new instances", lambda: {one.id for one in new} <= seen)
        finally:
            done.set()
        calls.result()
    assert seen <= {one.id for one in old + new}


def test_tcp_drains_and_udp_moves_to_the_replacement(site):
    site.submit(site.job("udp", "b", "", group="count = 0"))
    address = site.address("udp")
    with site.caller.connect(address, kind=socket.SOCK_DGRAM, timeout=0.5) as udp:
        assert say(udp)[0] in ("refused", "silent")
        first = site.run("udp", "b", "", group='shutdown_delay = "10m"')
        with within(5):
            until("the first instance", lambda: say(udp)[0] == first.id)
        site.caller.reaches(address, first)
        with site.caller.connect(address) as tcp:
            site.server.cli("job", "stop", "-detach", "udp")
            second = site.run("udp", "c", "name = \"udp\"", group_name="other")
            with within(5):
                until("the replacement", lambda: say(udp)[0] == second.id)
            assert say(tcp)[0] == first.id


def test_each_job_has_its_own_short_names(site):
    for job in ("red", "blue"):
        alloc = site.run(job, "c", "", group_name="db")
        assert alloc.lookup("db.virtual.nomad") == [site.address(f"{job}-db")]
    assert site.caller.lookup("web.service.nomad") == ["10.9.0.2"]
    assert site.caller.lookup("db.virtual.nomad") == []


def test_namespaces_are_separate_unless_allowed(site):
    inner, address = site.run("inner", "b", "", port="7000"), site.address("inner")
    site.caller.reaches(address, inner)
    outsiders = [site.run(f"ops-{node}", node, namespace="ops") for node in "ab"]
    assert [one.call(address) for one in (*outsiders, site.server)] == ["refused"] * 3
    assert outsiders[0].lookup("inner.virtual.default.ns.nomad") == [address]
    metrics = site.run("metrics", "b", 'allow = ["ops/*"]')
    outsiders[0].reaches(site.address("metrics"), metrics)
    assert site.caller.call(site.address("metrics")) == "refused"


def test_allow_closes_every_path_and_changes_in_place(site):
    db, address = site.run("sql", "c", 'allow = ["web", "job:caller"]\n' + CHECK), site.address("sql")
    site.web.reaches(address, db)
    site.caller.reaches(address, db)
    other, port = site.run("other", "c"), db.record["AllocatedResources"]["Shared"]["Ports"][0]["Value"]
    for target in (address, db.address, db.status["Address"], "10.9.0.3"):
        with within(3):
            assert other.call(target, port) == "refused", target
    assert [host.call("10.9.0.3", port) for host in site.hosts] == ["refused"] * 3
    until("the rejection", lambda: 'other.g[0] called sql; add "job:other"' in site.server.cli("alloc", "status", db.id).stdout)

    # If the router forwarded this datagram, the response would arrive at the address's real owner.
    other.sh(f"ip address add {site.web.address}/32 dev private")
    with site.web.connect(db.address, port, socket.SOCK_DGRAM) as real:
        with other.entered(), socket.socket(type=socket.SOCK_DGRAM) as borrowed:
            borrowed.bind(real.getsockname())
            borrowed.sendto(b"borrowed\n", (db.address, port))
        assert say(real, "own")[2] == "own"

    with site.caller.connect(address) as removed, site.web.connect(address) as kept:
        assert site.run("sql", "c", 'allow = ["web"]\n' + CHECK).id == db.id
        # If the change falls between a request and its response, only the next request is reset.
        removed.settimeout(1)
        with within(5):
            until("the connection to end", lambda: say(removed) == ["refused"])
        assert say(kept)[0] == db.id


def test_invalid_input_is_explained(site):
    for job, message in ((site.job("x", None, 'allow = ["web"]', mode="host"), "bridge"), (site.job("x", None, 'allow = ["a b"]'), "invalid entry"),
                         (site.job("x", None, "allow = []"), "at least one caller")):
        assert message in site.server.refused("job", "validate", "-", given=job)
    for words, message in ((["enable", "-range", "10.8.0.0/13"], "disable it before"), (["enable", "-mtu", "1"], "576"), (["disable"], "in use by"),
                           (["peer", "add", "a b"], "invalid peer name"), (["peer", "delete", "nobody"], "not found")):
        assert message in site.server.refused("network", *words)


@pytest.mark.parametrize(("runs", "periodic"), [(3, False), pytest.param(50, True, marks=long_test)])
def test_new_runs_of_an_allowed_job_connect_at_once(site, runs, periodic):
    name, store = f"backup{runs}", f"store{runs}"
    alloc = site.run(store, "b", f'allow = ["job:{name}", "job:caller"]')
    site.caller.reaches(site.address(store), alloc)
    task = f'driver = "raw_exec"\nconfig {{\ncommand = "busybox"\nargs = ["wget", "-qO-", "http://{site.address(store)}/"]\n}}'
    trigger = 'periodic {\ncrons = ["0 0 29 2 *"]\n}' if periodic else "parameterized {}"
    site.submit(site.job(name, "a", task=task, top=f'type = "batch"\n{trigger}', group="restart {\nattempts = 0\n}"))

    def launch():
        # A periodic run is named after the second of its launch, so not every call adds one.
        site.server.cli("job", *(["periodic", "force"] if periodic else ["dispatch"]), "-detach", name)
        return len(site.server.api(f"/v1/jobs?prefix={name}/"))
    for count in range(runs):
        until("another run", lambda count=count: launch() > count)
    until("every run to succeed",
          lambda: [one["ClientStatus"] for one in site.server.api("/v1/allocations") if one["JobID"].startswith(name + "/")] == ["complete"] * runs)


def test_connect_needs_no_proxy(site):
    sidecar = "connect {\nsidecar_service {\nproxy {\n%s\n}\n}\n}\n"
    api = site.run("count-api", "b", sidecar % "transparent_proxy {}" + CHECK.replace("type", "expose = true\ntype"), port="9001", bind="127.0.0.1")
    dashboard = site.run("dashboard", "c", sidecar % 'upstreams {\ndestination_name = "count-api"\nlocal_bind_port = 8080\n}')
    assert list(api.record["TaskStates"]) == ["t"]
    dashboard.reaches("127.0.0.1", api, 8080)
    with dashboard.connect(dashboard.lookup("count-api.virtual.consul")[0]) as link:
        assert say(link)[:2] == [api.id, "127.0.0.1"]
    gateway = 'connect {\ngateway {\ningress {\nlistener {\nport = 8080\nprotocol = "tcp"\nservice {\nname = "web"\n}\n}\n}\n}\n}'
    assert "publish" in site.submit(site.job("gateway", None, gateway))
    until("a failed placement", lambda: any(one.get("FailedTGAllocs") for one in site.server.api("/v1/job/gateway/evaluations")))


@pytest.mark.parametrize(("name", "mode", "allow"), [("closed", "bridge", 'allow = ["web"]'), ("open", "bridge", ""), ("host", "host", "")])
def test_the_load_balancer_uses_the_tunnel(site, name, mode, allow):
    alloc = site.run(name, "b", f'{allow}\npublish {{\nhosts = ["{name}.test"]\n}}', mode=mode)
    expected = [alloc.id, site.caller.status["DNS"]["Servers"][0]]
    until("a call from the router", lambda: site.hosts[2].sh(f"curl -s --noproxy '*' -H 'Host: {name}.test' http://10.9.0.1/").split() == expected)


def test_a_laptop_joins_from_behind_nat(site):
    laptop, path = site.behind_nat(4), Path(site.folder, f"lap{site.tag}.conf")
    site.server.sh("nft delete table ip wall")
    text = site.server.cli("network", "peer", "add", "-node", "a", "-ttl", "1h", "laptop").stdout
    # The DNS line would change this machine's resolvers.
    path.write_text(re.sub(r"DNS = .*\n", "", text))
    laptop.sh(f"cd {site.folder}; wg-quick up {path} > wg-quick.log 2>&1")
    laptop.reaches(site.address("web"), site.web)
    assert laptop.resolve(re.search(r"DNS = (.*),", text)[1], "web.virtual.nomad") == [site.address("web")]
    admin = site.run("admin", "b", 'allow = ["job:caller"]')
    site.caller.reaches(site.address("admin"), admin)
    assert laptop.call(site.address("admin")) == "refused"
    site.run("admin", "b", 'allow = ["peer:laptop"]')
    laptop.reaches(site.address("admin"), admin)
    site.server.cli("network", "peer", "delete", "laptop")
    until("the laptop to lose access", lambda: laptop.call(site.address("web"), timeout=1) == "silent")
    laptop.sh(f"wg-quick down {path}")


@pytest.mark.parametrize(("event", "service", "port"), [("restart", CHECK, "p"), ("restart", 'allow = ["job:caller"]\n' + CHECK, "7000"), ("reload", CHECK, "p")],
                         ids=["restart", "restart-closed", "reload"])
def test_an_instance_is_untouched_by_an_agent_restart_or_a_firewall_reload(site, event, service, port):
    name, host = f"{event}-{port}", site.hosts[1]
    alloc = site.run(name, "b", service.replace("check {", "check {\nsuccess_before_passing = 2"), port=port)
    site.caller.reaches(site.address(name), alloc)
    before = site.server.api(f"/v1/service/{name}")
    if event == "restart":
        host.kill()
        host.start()
    since = time.time()

    def has_been_checked():
        if event == "reload":
            host.sh("nft flush table ip nat")
        responses.append(site.caller.call(site.address(name)))
        return any(check["Timestamp"] > since + 2 for check in (site.server.api(f"/v1/client/allocation/{alloc.id}/checks") or {}).values())
    responses = []
    until("further checks", has_been_checked)
    assert set(responses) == {alloc.id}
    assert site.server.api(f"/v1/service/{name}") == before


def test_traffic_continues_without_agents_and_host_rules(site):
    a, b, _ = site.hosts
    address = site.address("web")
    with site.caller.connect(address) as link:
        for step in (a.kill, b.kill, lambda: [host.sh("nft flush ruleset") for host in (a, b)], b.start, a.start):
            step()
            assert say(link)[0] == site.web.id
            assert site.caller.lookup("web.virtual.nomad") == [address]
            assert site.caller.call(address) == site.web.id
        late = site.run("late", "b", "", port="7000")
        site.caller.reaches(site.address("late"), late)
        assert a.call(site.address("late")) == "refused"
        assert (say(link)[0], site.address("web")) == (site.web.id, address)


def test_a_failed_save_of_the_directory_is_repeated(site):
    host = site.hosts[2]
    saved = host.key.with_name("directory")
    saved.unlink()
    saved.mkdir()
    alloc = site.run("unsaved", "c")
    # A later change must not be what saves it.
    until("two failures", lambda: host.log().count("failed to save the private network's state") >= 2)
    saved.rmdir()
    until("the saved address", lambda: saved.exists() and alloc.id.encode() in saved.read_bytes())


def test_private_keys_stay_on_their_nodes(site, tmp_path):
    site.server.cli("operator", "snapshot", "save", str(tmp_path / "snapshot"))
    with tarfile.open(tmp_path / "snapshot") as archive:
        snapshot = archive.extractfile("state.bin").read()
    paths = ["/v1/network", "/v1/agent/self", *(f"/v1/node/{node['ID']}" for node in site.server.api("/v1/nodes"))]
    visible = snapshot + (site.logs() + str([site.server.api(path) for path in paths])).encode()
    for host in site.hosts:
        key = host.key.read_bytes()
        # Finding the public key shows that the search can find a key.
        assert base64.b64decode(host.sh(f"base64 {host.key} | wg pubkey")) in snapshot
        assert not any(form in visible for form in (key, key.hex().encode(), base64.b64encode(key)))
        assert host.key.stat().st_mode & 0o077 == 0
