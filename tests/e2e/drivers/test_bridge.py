"""The built-in bridge network with real firewalls, as another machine sees it."""
import os

import pytest
from harness import earlier_release
from machine_scripts import on_machine, web_job

OLD = earlier_release("3e21768")
# The other machine has no route to the bridge subnet, so replies prove that traffic is masqueraded.
WITHOUT_PLUGINS = """echo 'client { cni_path = "/nonexistent" }' > /etc/nomad.d/cni.hcl
other ip route add blackhole 172.26.64.0/20
nsenter --target $other_network --net busybox httpd -f -p 9000 -h www &
"""
CONNECTED = """eventually "other $GET http://10.0.0.5:8080"
$GET http://10.0.0.5:8080
eventually "inside web $GET http://10.1.0.5:9000"
eventually "inside web dig @172.26.64.1 missing.service.nomad > /dev/null"
"""
NOTHING_REMAINS = """eventually 'fails prints 172.26 ls /var/lib/cni/networks/nomad'
eventually 'fails prints veth ip link show master nomad'
fails prints 'dport|masquerade|MASQUERADE' nft list ruleset
"""
TOOLS = {"iptables": "iptables -P FORWARD DROP", "nftables": "hide iptables-restore"}


@pytest.mark.parametrize("tool", TOOLS)
def test_ports_work_without_plugins_and_after_a_firewall_reload(tool):
    on_machine(
        WITHOUT_PLUGINS, TOOLS[tool], web_job("web", 8080), web_job("local", 8081, port_options='host_network = "loopback"'),
        """echo 'client { bridge_network_hairpin_mode = true }' > /etc/nomad.d/hairpin.hcl
        ip link set eth0 mtu 1400
        sudo nomad-lite install
        start_job web; start_job local""",
        CONNECTED,
        """eventually "$GET http://127.0.0.1:8081"
        fails other $GET http://10.0.0.5:8081
        inside local $GET http://10.0.0.5:8080
        inside web $GET http://10.0.0.5:8080
        prints 'mtu 1400' inside web ip link show eth0
        systemctl restart nomad-lite
        stop_job local
        eventually 'fails prints 8081 nft list ruleset'
        nft flush ruleset""",
        CONNECTED, "stop_job web", NOTHING_REMAINS)


@pytest.mark.parametrize("tool", ["iptables", "nftables"])
def test_only_mapped_ports_are_open_and_the_bridge_is_repaired(tool):
    on_machine(
        "hide iptables-restore" if tool == "nftables" else "", web_job("web", 8080), web_job("next", 8081),
        """other ip route add 172.26.64.0/20 via 10.0.0.5 dev eth0-peer onlink
        sudo nomad-lite install
        start_job web
        eventually "other $GET http://10.0.0.5:8080"
        $GET http://172.26.64.2:8000
        fails other $GET --max-time 1 http://172.26.64.2:8000
        ip link delete nomad; echo 0 > /proc/sys/net/ipv4/ip_forward; rm /var/lib/cni/networks/nomad/*
        eventually "other $GET --max-time 1 http://10.0.0.5:8080 && [ -e /var/lib/cni/networks/nomad/172.26.64.2 ]"
        rm /var/lib/cni/networks/nomad/*
        start_job next
        prints 172.26.64.3/ inside next ip address
        echo 'client { bridge_network_routed = true }' > /etc/nomad.d/routed.hcl
        systemctl restart nomad-lite
        eventually "other $GET --max-time 1 http://172.26.64.2:8000"
        stop_job web; stop_job next""")


def test_a_steady_udp_sender_reaches_a_new_allocation():
    on_machine(web_job("first", 8081), web_job("web", 8080), """sudo nomad-lite install
        start_job first
        nsenter --target $other_network --net bash -c 'exec 2> /dev/null > /dev/udp/10.0.0.5/8080; while :; do echo x; sleep 0.1; done' &
        eventually "prints 'UdpNoPorts +[1-9]' nstat -asz UdpNoPorts"
        start_job web
        eventually "prints 'UdpNoPorts +[1-9]' inside web nstat -asz UdpNoPorts"
        stop_job web; stop_job first""")


def test_ufw_does_not_block_the_bridge_and_doctor_opens_the_clusters_ports():
    on_machine(
        WITHOUT_PLUGINS, web_job("web", 8080),
        """sed -i '/^IPT_SYSCTL/d' /etc/default/ufw
        ufw logging off; ufw --force enable
        sudo nomad-lite install
        start_job web""",
        CONNECTED,
        """fails other $GET -k --max-time 1 https://10.0.0.5:4646/v1/status/leader
        eventually "prints 'sudo ufw allow 20000:32000/tcp' nomad-lite node status -self"
        ufw allow in on nomad-net; ufw allow in on docker0
        prints 'ufw allow 4646/tcp.*ufw allow in on nomad-net' nomad-lite doctor -local
        apply_fixes firewall
        other $GET -k https://10.0.0.5:4646/v1/status/leader
        fails prints firewall- nomad-lite doctor
        stop_job web""")


def test_doctor_fixes_an_nftables_policy_that_drops_everything():
    on_machine(
        WITHOUT_PLUGINS, TOOLS["nftables"], web_job("web", 8080),
        """nft add table inet filter
        nft add chain inet filter forward '{ type filter hook forward priority 0; policy drop; }'
        nft add chain inet filter input '{ type filter hook input priority 0; policy drop; iif lo accept; ct state established accept; }'
        sudo nomad-lite install
        apply_fixes firewall
        fails prints firewall- nomad-lite doctor
        start_job web""",
        CONNECTED, "stop_job web")


@pytest.mark.parametrize("tool", TOOLS)
def test_a_mapping_to_a_wrong_address_is_repaired_once(tool):
    corrupt = {"iptables": "iptables-save | sed 's/:8000$/:8001/' | iptables-restore",
               "nftables": "(echo flush ruleset; nft list ruleset | sed 's/:8000$/:8001/') > rules; nft -f rules"}
    on_machine(TOOLS[tool], web_job("web", 8080), "sudo nomad-lite install; start_job web", 'eventually "other $GET http://10.0.0.5:8080"', corrupt[tool],
               """eventually 'grep -q "restored the firewall rules" agent.log'
        other $GET http://10.0.0.5:8080
        # The check that repairs the deleted leases has compared the rules again before.
        rm -r /var/lib/cni/networks/nomad
        eventually 'prints 172.26 ls /var/lib/cni/networks/nomad'
        rm -r /var/lib/cni/networks/nomad
        eventually 'prints 172.26 ls /var/lib/cni/networks/nomad'
        [ "$(grep -c "restored the firewall rules" agent.log)" = 1 ]
        stop_job web""")


@pytest.mark.parametrize("tool", TOOLS)
def test_a_machine_with_only_ipv6(tool):
    on_machine(TOOLS[tool], web_job("web", 8080), """ip -4 address flush dev eth0
        ip address add 3fff::1/64 dev eth0 nodad; other ip address add 3fff::2/64 dev eth0-peer nodad
        ip -6 route add default via 3fff::2
        sudo nomad-lite install
        eventually "other $GET -k 'https://[3fff::1]:4646/v1/status/leader'"
        start_job web
        eventually "other $GET 'http://[3fff::1]:8080'"
        stop_job web""", NOTHING_REMAINS)


@pytest.mark.skipif(not OLD, reason="NL_OLD_BINARY names no older program")
def test_an_allocation_that_a_release_attached_with_cni_plugins_is_removed():
    on_machine(web_job("old", 8081), web_job("web", 8080), f"""iptables -P FORWARD DROP
        mkdir release; ln -s {os.path.abspath(OLD)} release/nomad-lite
        rm /etc/nomad.d/network.hcl
        release/nomad-lite install
        PATH=$PWD/release:$PATH systemctl start nomad-lite
        start_job old
        prints CNI-DN- iptables-save
        systemctl restart nomad-lite
        start_job web
        eventually "other $GET http://10.0.0.5:8081 && other $GET http://10.0.0.5:8080"
        inside old $GET http://10.0.0.5:8080
        stop_job old
        eventually 'fails prints "CNI-DN-|172.26.64.2" iptables-save && [ ! -e /var/lib/cni/networks/nomad/172.26.64.2 ]'
        other $GET http://10.0.0.5:8080
        stop_job web""")
