"""`doctor` and the node's status report a machine's problems, and the commands that they print fix them."""
from machine_scripts import on_machine, web_job
from manual_pages import writing
from private_network import long_test

SERVER_WITH_WRONG_CLOCK = """import http.server, ssl
class Handler(http.server.BaseHTTPRequestHandler):
    def date_time_string(self, timestamp=None):
        return "Mon, 01 Jan 2024 00:00:00 GMT"
server = http.server.HTTPServer(("127.0.0.1", 9000), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("/var/lib/nomad-lite/cluster/agent.pem")
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
"""


def test_blocked_ports_a_stopped_agent_and_a_wrong_clock_are_reported():
    on_machine(writing("clock.py", SERVER_WITH_WRONG_CLOCK), """sudo nomad-lite install
        nomad-lite doctor
        eval "other nomad-lite $(nomad-lite cluster invite | grep -o 'install -join.*')"
        start_other operator api -X GET /v1/status/leader
        eventually "prints 'other.*ready' nomad-lite node status"
        other nomad-lite doctor
        other iptables -P INPUT DROP
        prints 'dport 4646 -j ACCEPT' other nomad-lite doctor -local
        other iptables -P INPUT ACCEPT
        other iptables -A INPUT -p tcp --dport 20000:32000 -j REJECT --reject-with icmp-host-prohibited
        prints 'ports of the node at 10.1.0.5 are unreachable' nomad-lite doctor
        iptables -A INPUT -i eth0 -p tcp --syn --dport 4647 -j REJECT --reject-with icmp-host-prohibited
        eventually "prints 'server at 10.0.0.5:4647 is unreachable' other nomad-lite doctor"
        kill $agent; wait $agent || true
        fails nomad-lite doctor
        python3 clock.py 2> /dev/null &
        echo 127.0.0.1:4647 127.0.0.1:9000 > /var/lib/nomad-lite/cluster/servers
        eventually "prints 'agent does not respond.*clock is [0-9]+ seconds ahead' nomad-lite doctor"
        """)


@long_test
def test_a_blocked_cluster_port_is_a_condition_once_another_machine_needs_it():
    on_machine("""iptables -A INPUT -i lo -j ACCEPT
        iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
        iptables -P INPUT DROP
        sudo nomad-lite install
        eventually "prints firewall-ports nomad-lite node status -self"
        fails prints firewall nomad-lite top -once
        iptables -P INPUT ACCEPT
        eval "other nomad-lite $(nomad-lite cluster invite | grep -o 'install -join.*')"
        start_other operator api -X GET /v1/status/leader
        eventually "prints 'other.*ready' nomad-lite node status"
        iptables -P INPUT DROP
        eventually "prints 'firewall blocks 4647.*dport 4647 -j ACCEPT' nomad-lite top -once"
        """)


def test_a_full_disk_stops_placements_until_space_is_freed():
    on_machine(
        web_job("before", 8080, "host", kind="system"), web_job("web", 8081, "host"), web_job("system", 8082, "host", kind="system"),
        """mkdir disk; mount -t tmpfs -o size=100m none disk
        echo "client { alloc_dir = \\"$PWD/disk\\" }" > /etc/nomad.d/disk.hcl
        printf 'notify "file" {\\ntype = "command"\\ncommand = ["/usr/bin/tee", "-a", "%s"]\\n}\\n' $PWD/notices > /etc/nomad.d/notify.hcl
        sudo nomad-lite install
        start_job before; running=$(alloc_of before)
        fallocate -l 97M disk/ballast
        eventually "prints 'Error .disk-full' nomad-lite node status -self"
        prints unhealthy nomad-lite node status -verdict
        fails nomad-lite doctor
        sed -i s/hello/updated/ before.hcl
        for job in before system web; do nomad-lite job run -detach $job.hcl; done
        eventually "prints 'disk is nearly full.*free disk space' nomad-lite job status -verdict -explain web"
        eventually "prints 'nearly full' cat notices"
        api /v1/allocations "map(select(.DesiredStatus == \\"run\\").ID) == [\\"$running\\"]"
        rm disk/ballast
        eventually 'alloc_of web && alloc_of system && prints updated curl -s http://10.0.0.5:8080'
        fails prints disk-full nomad-lite node status -self
        for job in before system web; do stop_job $job; done""")


def test_a_noexec_data_directory():
    on_machine("""mount -t tmpfs -o noexec,mode=711 none root/var/lib/nomad-lite
        nomad-lite install
        prints 'mounted noexec' nomad-lite agent -config /etc/nomad.d
        apply_fixes noexec -local
        systemctl start nomad-lite""")


def test_allocations_on_a_former_address():
    on_machine(web_job("web", 8080), """sudo nomad-lite install
        start_job web
        kill $agent; wait $agent || true
        ip -4 address flush dev eth0; ip address add 10.0.0.6/24 dev eth0; ip route replace default dev eth0
        systemctl start nomad-lite
        eventually "prints 'alloc stop' nomad-lite node status -self"
        apply_fixes old-address
        eventually "other $GET http://10.0.0.6:8080"
        stop_job web""")


def test_missing_tools_and_an_overlapping_subnet():
    on_machine("""nomad-lite install
        hide nft iptables-restore
        ip route add 172.26.0.0/16 dev eth0
        prints 'need nftables or iptables.*overlaps the network of eth0' nomad-lite doctor -local
        echo 'client { options = { "doctor.ignore" = "dns, bridge-subnet" } }' > /etc/nomad.d/ignore.hcl
        fails prints overlaps nomad-lite doctor -local""")


def test_an_exec_task_keeps_its_resolver_when_the_machine_replaces_its_own():
    on_machine(web_job("web", 8080), """sed -i 's/raw_exec/exec/; s/echo hello > index.html; exec busybox[^"]*/trap exit TERM; sleep 600 \\& wait/' web.hcl
        sudo nomad-lite install
        start_job web
        echo 'nameserver 127.0.0.53' > /etc/new; mv /etc/new /etc/resolv.conf
        prints 'nameserver 172.26.64.1' nomad-lite alloc exec -job web cat /etc/resolv.conf
        stop_job web""")


def test_an_exec_task_reads_a_resolver_file_that_is_a_symlink():
    on_machine(web_job("web", 8080, mode="host"), """sed -i 's/raw_exec/exec/; s/echo hello > index.html; exec busybox[^"]*/trap exit TERM; sleep 600 \\& wait/' web.hcl
        mkdir /run/NetworkManager; cp /etc/resolv.conf /run/NetworkManager; ln -sf /run/NetworkManager/resolv.conf /etc/resolv.conf
        sudo nomad-lite install
        start_job web
        prints 'nameserver 10.1.0.5' nomad-lite alloc exec -job web cat /etc/resolv.conf
        stop_job web""")
