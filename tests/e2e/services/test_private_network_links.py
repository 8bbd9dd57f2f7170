"""The private network on difficult networks, and when it is enabled, disabled or damaged."""
import os
import socket
import sys
import time
from pathlib import Path

import netns
import pytest
from harness import BINARY, DEADLINE, ROOT, earlier_release, stop_leftovers, until
from private_network import CHECK, Site, long_test, say, within

sys.path.append(f"{ROOT}/tools")
import pidfd  # noqa: E402


def inherited_file(pid, path):
    """Shares a process's open file and its lock, as each of its children does between fork and exec."""
    (number,) = [int(link.name) for link in Path(f"/proc/{pid}/fd").iterdir() if os.path.realpath(link) == path]
    with open(pidfd.open_process(pid), "rb") as process:
        return open(pidfd.duplicate(process.fileno(), number), "rb")


def test_an_existing_cluster_enables_and_disables_it():
    with Site(3) as site:
        a, b, c = site.machine("a"), site.machine("b"), site.machine("c")
        a.sh("ip route add 10.74.0.0/16 dev eth0")
        b.sh("ip link set eth0 mtu 1400")
        # The agent of this machine finds no nft.
        c.before += ["unshare", "--mount", "sh", "-c", 'mount --bind /dev/null "$(command -v nft)" && exec "$@"', "sh"]
        site.install(network=False)
        old = site.run("old", "b", "")
        assert "nomad-net" not in b.sh("ip link") and old.address is None and not b.key.parent.exists()
        assert "network enable" in a.refused("job", "run", "-", given=site.job("x", None, 'allow = ["web"]'))

        a.cli("network", "enable")
        until("the link", lambda: site.links() == {"a": {"direct": 1}, "b": {"direct": 1}, "c": None} and site.status()["MTU"] == 1320)
        assert site.status()["Range"] == "10.184.0.0/13"
        until("the reason", lambda: "node c: the program nft is missing; install the package nftables" in site.status()["Problems"])
        site.run("ordinary", "c", mode="host")
        caller, new = site.run("caller", "a"), site.run("new", "b", "")
        caller.reaches(site.address("old"), old)
        caller.reaches(site.address("new"), new)
        for kind, size in ((socket.SOCK_STREAM, 10_000_000), (socket.SOCK_DGRAM, 4000)):
            with caller.connect(site.address("new"), kind=kind, timeout=DEADLINE) as link:
                assert len(say(link, "x" * size)[2]) == size

        for job in ("caller", "new"):
            a.cli("job", "stop", "-detach", "-no-shutdown-delay", job)
        with inherited_file(b.popen.pid, f"/run/{b.router.namespace}.lock"):
            a.cli("network", "disable")
            until("the routers to go", lambda: not any("nomad-net" in host.sh("ip link") or Path("/run/netns", host.router.namespace).exists() for host in (a, b)))
        a.cli("network", "enable", "-range", "10.72.0.0/13")
        until("the overlap", lambda: "node a: its route to 10.74.0.0/16 overlaps" in a.cli("network", "status", check=False).stdout)
        assert site.run("unconnected", "a").address is None
        assert site.allocs("old")[0].id == old.id


def test_allowed_callers_are_attached_and_stay_on_the_network():
    with Site(2) as site:
        a = site.machine("a")
        site.machine("outside", "client {\nprivate_network {\nenabled = false\n}\n}\n")
        site.install(network=False)
        old = site.run("web", "a")
        a.cli("network", "enable")
        until("the network", lambda: site.links()["a"] is not None)
        database = site.run("db", "a", 'allow = ["job:web", "job:pinned"]')
        web = until("the caller's successor", lambda: [one for one in site.allocs("web") if one.address])[0]
        assert old.address is None
        web.reaches(site.address("db"), database)
        assert a.api("/v1/job/web/verdict")["Cause"] != "cut-off"

        site.submit(site.job("pinned", "outside"))
        verdict = until("the verdict", lambda: (now := a.api("/v1/job/pinned/verdict"))["Problem"] and now)
        assert "outside the private network" in verdict["Reason"] and "network status" in verdict["Help"], verdict
        assert "-endpoint must be" in a.refused("network", "peer", "add", "-endpoint", "x\nPostUp = y:1", "laptop")
        assert "Endpoint = vpn.example.org:4649\n" in a.cli("network", "peer", "add", "-endpoint", "vpn.example.org:4649", "laptop").stdout


@long_test
def test_an_upgraded_machine_is_unchanged_without_the_network():
    """With NL_OLD_BINARY (see test_upgrade.py), that release installs the machine."""
    with Site(1) as site:
        a = site.server = site.machine("a")
        a.cli("install", program=earlier_release("3e21768") or BINARY)
        a.start()
        until("the node", a.ready_nodes)
        old = site.run("old", "a", "", mode="host")
        before = a.network_state()
        a.terminate()
        a.install()
        site.run("upgraded", "a", mode="host")
        assert site.status()["Enabled"] is False and a.network_state() == before

        a.cli("cluster", "upgrade", "-finalize")
        a.cli("network", "enable")
        a.reaches(site.address("old"), old)
        assert a.network_state() != before
        a.cli("network", "disable")
        until("the earlier state", lambda: a.network_state() == before and not Path("/run/netns", a.router.namespace).exists())
        assert site.allocs("old")[0].record["TaskStates"]["t"]["StartedAt"] == old.record["TaskStates"]["t"]["StartedAt"]


@long_test
def test_nodes_behind_nat_use_the_relay():
    with Site(3) as site:
        a = site.machine("a", 'client {\npublish {\nhttp = "0.0.0.0:80"\n}\n}\n')
        site.machine("b", nat="")
        site.machine("c", nat="random")
        site.install()
        one, two = site.run("one", "b", "publish {}"), site.run("two", "c", "")
        with within(60):
            one.reaches(site.address("two"), two)
            two.reaches(site.address("one"), one)
        assert "1 direct, 1 relayed" in a.cli("network", "status").stdout
        until("the published service", lambda: one.id in a.sh("curl -s --noproxy '*' http://10.9.0.1/"))


@pytest.mark.parametrize("balancer, node", [("require_encryption = false", ""), ("", "client {\nprivate_network {\nenabled = false\n}\n}\n")],
                         ids=["allowed", "opted-out"])
def test_the_load_balancer_uses_clear_text_where_the_configuration_says_so(balancer, node):
    with Site(2) as site:
        a, b = site.machine("a", f'client {{\npublish {{\nhttp = "0.0.0.0:80"\n{balancer}\n}}\n}}\n'), site.machine("b", node)
        b.sh("iptables -A INPUT -i eth0 -p udp -j DROP; iptables -A OUTPUT -o eth0 -p udp -j DROP")
        site.install()
        web = site.run("web", "b", 'publish {\nallow_ips = ["10.9.0.0/24"]\n}')
        until("the published service", lambda: web.id in a.sh("curl -s --noproxy '*' http://10.9.0.1/"))


def test_the_load_balancer_waits_for_the_link():
    def problems():
        return " ".join(one["Verdict"]["Reason"] for one in a.api("/v1/overview")["Problems"] or [])

    def request():
        return a.sh("curl -s --noproxy '*' http://10.9.0.1/confidential")

    with Site(2) as site:
        a, b = site.machine("a", 'client {\npublish {\nhttp = "0.0.0.0:80"\ninstance_wait = "0s"\n}\n}\n'), site.machine("b")
        b.sh("iptables -A INPUT -i eth0 -p udp -j DROP; iptables -A OUTPUT -o eth0 -p udp -j DROP")
        site.install()
        web = site.run("web", "b", "publish {}")
        with a.capture() as packets:
            until("the condition", lambda: "sends no requests to b" in problems())
            assert web.id not in request()
            b.sh("iptables -F INPUT; iptables -F OUTPUT")
            until("the published service", lambda: web.id in request())
        assert packets and b"confidential" not in packets
        until("the condition's end", lambda: "sends no requests" not in problems())


@long_test
def test_links_recover_and_a_lost_node_is_removed():
    with Site(2) as site:
        a, b = site.machine("a"), site.machine("b")
        b.sh("iptables -A INPUT -i eth0 -p udp -j DROP; iptables -A OUTPUT -o eth0 -p udp -j DROP")
        site.install()
        caller, web, address = site.run("caller", "a"), site.run("web", "b", ""), site.address("web")
        until("the problem", lambda: "node b: it has no link to a; allow UDP port 4649 between them" in site.status()["Problems"])
        a.refused("network", "status")
        assert [one["Kind"] for one in a.api("/v1/overview")["Problems"]] == ["link"] and "UDP port 4649" in a.cli("top", "-once").stdout
        with a.capture() as packets:
            assert caller.call(address, text="confidential", kind=socket.SOCK_DGRAM, timeout=1) == "silent"
        assert b"confidential" not in packets
        b.sh("iptables -F INPUT; iptables -F OUTPUT")
        caller.reaches(address, web)

        b.router.sh(f"ip link delete {b.tunnel}")
        caller.reaches(address, web)

        old_peers = a.router.sh(f"wg show {a.tunnel} peers")
        b.terminate()
        b.key.unlink()
        b.start()
        with within(30):
            until("the new key", lambda: a.router.sh(f"wg show {a.tunnel} peers") != old_peers)
            caller.reaches(address, web)

        with caller.connect(address, timeout=DEADLINE) as link:
            b.sh("ip address flush dev eth0; ip address add 10.9.0.12/24 dev eth0")
            with within(30):
                caller.reaches(address, web)
            assert say(link)[0] == web.id
        until("the new endpoint", lambda: site.status()["Nodes"][1]["Endpoint"] == "10.9.0.12:4649")
        assert site.allocs("web")[0].record["TaskStates"]["t"]["StartedAt"] == web.record["TaskStates"]["t"]["StartedAt"]

        # A reboot ends all processes and namespaces.
        b.kill()
        stop_leftovers(str(b.root))
        b.sh("ip link delete nomad-net; ip address flush dev eth0; ip address add 10.9.0.22/24 dev eth0")
        for namespace in (b.router.namespace, web.id):
            netns.run("ip", "netns", "delete", namespace)
        b.start()
        with within(30):
            until("the rebooted node at its new address", lambda: caller.call(address, timeout=2) not in ("refused", "silent"))

        with caller.connect(address, timeout=1) as link:
            spare = site.run("spare", "a", 'name = "web"', group_name="web")
            b.sh("ip link set eth0 down")
            until("the connection to be reset", lambda: say(link) == ["refused"])
        assert {caller.call(address) for _ in range(20)} == {spare.id}
        a.api(f"/v1/node/{web.record['NodeID']}/purge", "PUT")
        until("the key to be withdrawn", lambda: not a.router.sh(f"wg show {a.tunnel} peers"))


def test_a_check_passes_after_a_change_of_address():
    with Site(2) as site:
        a, b = site.machine("a"), site.machine("b")
        site.install()
        web = site.run("web", "b", CHECK)
        # The old address stays on the link, and is silent.
        b.sh("ip address flush dev eth0; ip address add 10.9.0.12/24 dev eth0; ip neighbor add 10.9.0.2 lladdr 02:00:00:00:00:01 dev eth0")
        changed = time.time()

        def later_result():
            return next(one["Status"] for one in a.api(f"/v1/client/allocation/{web.id}/checks").values() if one["Timestamp"] > changed + 1)

        assert until("a check after the change", lambda: later_result() in ("success", "failure") and later_result()) == "success"


def test_an_allocation_keeps_its_address_if_the_agent_dies_right_after_joining():
    with Site(2) as site:
        a = site.machine("a")
        site.install()
        caller = site.run("caller", "a")
        site.submit(site.job("web", "b", ""))
        b = site.machine("b").install(*a.invite())
        until("the task to start", lambda: 'task "t" started' in b.log())
        b.kill()
        b.start()
        until("the service to be registered again", lambda: "registered at" in b.log().partition("reattached")[2])
        caller.reaches(site.address("web"), site.allocs("web")[0])
