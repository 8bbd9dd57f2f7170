"""Installed machines in network namespaces that share a private network, and sockets inside their allocations."""
import contextlib
import http.client
import json
import os
import socket
import ssl
import subprocess
import time
from pathlib import Path

import dns_client
import netns
import pytest
from driver_support import busybox_layer
from engines import CONTAINERD_STORE, RealEngine, current_docker
from harness import DEADLINE, slowdown, until
from installed import Machine

long_test = pytest.mark.skipif("NL_LONG" not in os.environ, reason="takes minutes: NL_LONG=1")

# Answers each line or datagram with its allocation's ID, the caller's address and the input. HTTP fails after the line "fail".
SERVER = r'''
import os, socket, sys, threading
address, own, status = (sys.argv[1], int(sys.argv[2])), os.environ["NOMAD_ALLOC_ID"].encode(), [b"200"]
def talk(link, caller):
    with link, link.makefile("rb") as lines:
        for line in lines:
            if line.startswith(b"GET "):
                while lines.readline().strip():
                    pass
                return link.sendall(b"HTTP/1.0 " + status[0] + b" X\r\n\r\n" + own + b" " + caller[0].encode() + b"\n")
            status[0] = b"500" if line == b"fail\n" else status[0]
            link.sendall(b" ".join([own, caller[0].encode(), line]))
def datagrams(udp):
    udp.bind(address)
    while True:
        data, caller = udp.recvfrom(9000)
        udp.sendto(b" ".join([own, caller[0].encode(), data]), caller)
threading.Thread(target=datagrams, args=[socket.socket(type=socket.SOCK_DGRAM)], daemon=True).start()
tcp = socket.create_server(address)
while True:
    threading.Thread(target=talk, args=tcp.accept(), daemon=True).start()
'''
CHECK = 'check {\ntype = "http"\npath = "/"\ninterval = "1s"\ntimeout = "5s"\n}\n'


@contextlib.contextmanager
def within(seconds):
    """Asserts a time limit, but only with NL_LONG, because the regular suite runs on busy machines."""
    start = time.monotonic()
    yield
    elapsed = time.monotonic() - start
    print(f"took {elapsed:.1f} s of {seconds} s")
    assert "NL_LONG" not in os.environ or elapsed < seconds * slowdown()


class Place:
    """A network namespace that the test opens sockets and runs commands in."""

    def __init__(self, namespace):
        self.namespace = namespace

    def entered(self):
        return netns.entered(self.namespace)

    def sh(self, script):
        with self.entered():
            done = subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=False, timeout=DEADLINE)
        assert done.returncode == 0, f"{script}: {done.stderr}"
        return done.stdout

    def connect(self, address, port=80, kind=socket.SOCK_STREAM, timeout=None, source=None):
        with self.entered(), contextlib.ExitStack() as cleanup:
            link = cleanup.enter_context(socket.socket(type=kind))
            link.settimeout(timeout or 10 * slowdown())
            if source:
                link.bind((source, 0))
            link.connect((address, port))
            cleanup.pop_all()
        return link

    def call(self, address, port=80, text="hello", **options):
        """Returns the ID of the allocation that answers, or "refused" or "silent"."""
        try:
            with self.connect(address, port, **options) as link:
                return say(link, text)[0]
        except ConnectionError:
            return "refused"
        except OSError:
            return "silent"

    def reaches(self, address, alloc, port=80, deadline=DEADLINE):
        until(f"{address} to lead to {alloc.id}", lambda: self.call(address, port, timeout=2) == alloc.id, deadline)

    def resolve(self, server, name):
        with self.entered():
            return dns_client.ask((server, 53), name).values()


def say(link, text="hello"):
    """Returns the words of the response, or ["refused"] or ["silent"]."""
    try:
        link.sendall(text.encode() + b"\n")
        with link.makefile("rb") as lines:
            return lines.readline().decode().split() or ["refused"]
    except ConnectionError:
        return ["refused"]
    except OSError:
        return ["silent"]


class Alloc(Place):
    def __init__(self, record):
        super().__init__(record["ID"])
        self.id, self.record, self.status = record["ID"], record, record.get("NetworkStatus") or {}
        self.address = self.status.get("PrivateAddress")

    def lookup(self, name):
        return self.resolve(self.status["DNS"]["Servers"][0], name)


class Host(Machine, Place):
    def __init__(self, site, name, namespace, address, config=""):
        Machine.__init__(self, site, name, config, ("nsenter", f"--net=/run/netns/{namespace}"))
        Place.__init__(self, namespace)
        self.address = address
        self.router = Place(f"nomad-router-{os.stat(f'/run/netns/{namespace}').st_ino}")
        self.tunnel = "nlwg" + self.router.namespace.split("-")[-1]
        self.key = self.root / "var/lib/nomad-lite/client/private-network/key"

    def api(self, path, method="GET", body=None):
        link = http.client.HTTPSConnection("127.0.0.1", 4646, timeout=DEADLINE, context=ssl.create_default_context(cafile=self.files / "ca.pem"))
        with self.entered(), contextlib.closing(link):
            link.request(method, path, body and json.dumps(body), headers={"X-Nomad-Token": next(self.files.glob("*token")).read_text().strip()})
            response = link.getresponse()
            return json.loads(response.read()) if response.status == 200 else None

    def network_state(self):
        """Returns the machine's interfaces, routes and firewall rules."""
        return self.sh("ip -brief link | cut -d ' ' -f 1; ip -4 route show table all; ip rule; nft --stateless list ruleset")

    @contextlib.contextmanager
    def capture(self):
        """Yields a buffer that holds the packets of eth0 once the block has ended."""
        packets = bytearray()
        with self.entered():
            tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        with tap:
            tap.bind(("eth0", 3))
            yield packets
            with contextlib.suppress(BlockingIOError):
                while True:
                    packets += tap.recv(65536, socket.MSG_DONTWAIT)


class Site(netns.NetCluster):
    """Machines on one bridge. The first is the server."""

    def __init__(self, count):
        super().__init__()
        self.subnet, self.hosts, self.engines = "10.9.0", [], []
        self.make_namespaces(count)
        self.script = Path(self.folder, "server.py")
        self.script.write_text(SERVER)

    def __exit__(self, kind, value, trace):
        for engine in self.engines:
            engine.process.terminate()
        for engine in self.engines:
            engine.process.wait(DEADLINE)
        for host in self.hosts:
            self.namespaces[:0] = [host.router.namespace, *(path.name for path in host.root.glob("var/lib/nomad-lite/alloc/*-*"))]
            Path(f"/run/{host.router.namespace}.lock").unlink(missing_ok=True)
            Path(f"/run/wireguard/{host.tunnel}.sock").unlink(missing_ok=True)
        super().__exit__(kind, value, trace)

    def behind_nat(self, number, flags=""):
        """Turns a machine into a NAT gateway, and returns the namespace behind it."""
        inner = Place(f"nl{self.tag}-lan{number}")
        netns.run("ip", "netns", "add", inner.namespace)
        self.namespaces.append(inner.namespace)
        Place(f"nl{self.tag}-{number}").sh(f"""ip link add lan up type veth peer name eth0 netns {inner.namespace}
            ip address add 192.168.{number}.1/24 dev lan; sysctl -w net.ipv4.ip_forward=1
            nft 'table ip nat {{ chain out {{ type nat hook postrouting priority 100; oifname eth0 masquerade {flags}; }}
                                 chain in {{ type filter hook input priority 0; iifname eth0 drop; }}; }}'""")
        inner.sh(f"ip link set lo up; ip link set eth0 up; ip address add 192.168.{number}.2/24 dev eth0; ip route add default via 192.168.{number}.1")
        return inner

    def machine(self, name, config="", nat=None):
        number = len(self.hosts) + 1
        if nat is None:
            self.hosts.append(Host(self, name, f"nl{self.tag}-{number}", f"{self.subnet}.{number}", config))
        else:
            self.hosts.append(Host(self, name, self.behind_nat(number, nat).namespace, f"192.168.{number}.2", config))
        return self.hosts[-1]

    def machine_with_engine(self, name, config="", plugin="", containerd_store=False):
        """Adds a machine with its own Docker engine. `plugin` is added to the driver's configuration."""
        root = Path(self.folder, "d" + name)
        root.mkdir()
        endpoint = f"unix://{root}/docker.sock"
        host = self.machine(name, config + f'plugin "docker" {{\nconfig {{\nendpoint = "{endpoint}"\n{plugin}}}\n}}\n')
        host.environment["DOCKER_HOST"] = endpoint
        flags, before = ["--shutdown-timeout=1"], host.before
        if containerd_store:
            host.environment["PATH"] = f"{current_docker()}:{os.environ['PATH']}"
            flags, before = [*flags, CONTAINERD_STORE, "--storage-driver=native"], [*before, "env", "PATH=" + host.environment["PATH"]]
        host.engine = RealEngine("docker", str(root), flags, before)
        self.engines.append(host.engine)
        return host

    def machine_with_docker(self, name):
        """Adds a machine with a load balancer and an engine that has the image local/busybox:1."""
        host = self.machine_with_engine(name, 'client {\npublish {\nhttp = "0.0.0.0:80"\n}\n}\n')
        subprocess.run(["docker", "import", "-", "local/busybox:1"], env=host.environment, input=busybox_layer(), check=True)
        host.sh("iptables -P FORWARD DROP")
        return host

    def install(self, network=True, servers=1):
        self.server = self.hosts[0].install_first(network)
        until("the private network", lambda: not network or self.status()["Ready"])
        for host in self.hosts[1:]:
            host.install(*self.server.invite(*["-server"] * (host in self.hosts[:servers])))
        until("all nodes", lambda: len(self.server.ready_nodes()) == len(self.hosts))

    def status(self):
        return self.server.api("/v1/network") or {}

    def links(self):
        return {node["Name"]: node.get("LinkCounts") for node in self.status().get("Nodes", [])}

    def wait_linked(self):
        until("direct links", lambda: list(self.links().values()) == [{"direct": len(self.hosts) - 1}] * len(self.hosts))

    def address(self, service):
        return until(f"the address of {service}", lambda: next((one["Address"] for one in self.status()["Services"] if one["Name"] == service), None))

    def job(self, name, node=None, service=None, port="p", mode="bridge", bind="0.0.0.0", task=None, group="", top="", group_name="g"):
        """Returns a job that runs SERVER if it has the lines of a `service` block, and otherwise sleeps."""
        command = ["/bin/sleep", "3600"] if service is None else ["/usr/bin/python3", "-SE", str(self.script), bind, "${NOMAD_PORT_p}" if port == "p" else port]
        task = task or f'driver = "raw_exec"\nconfig {{\ncommand = "{command[0]}"\nargs = {json.dumps(command[1:])}\n}}'
        if node:
            group += f'\nconstraint {{\nattribute = "${{node.unique.name}}"\nvalue = "{node}"\n}}'
        if service is not None:
            group += f'\nservice {{\nport = "{port}"\n{service}\n' + (f'name = "{name}"\n}}' if group_name == "g" else "}")
        return f"""job "{name}" {{\n{top}\ngroup "{group_name}" {{\n{group}\nnetwork {{\nmode = "{mode}"\nport "p" {{}}\n}}
            task "t" {{\n{task}\nresources {{\ncpu = 10\nmemory = 64\n}}\n}}\n}}\n}}\n"""

    def submit(self, text):
        done = self.server.cli("job", "run", "-detach", "-", given=text)
        return done.stdout + done.stderr

    def allocs(self, job, count=1, namespace="default"):
        """Waits until this many allocations of the newest version run."""
        version = self.server.api(f"/v1/job/{job}?namespace={namespace}")["Version"]

        def running():
            found = [one for one in self.server.api(f"/v1/job/{job}/allocations?namespace={namespace}")
                     if (one["ClientStatus"], one["DesiredStatus"], one["JobVersion"]) == ("running", "run", version)]
            return len(found) == count and sorted(found, key=lambda one: one["Name"])
        return [Alloc(self.server.api(f"/v1/allocation/{one['ID']}")) for one in until(f"{job} to run", running)]

    def run(self, name, node=None, service=None, namespace="default", **options):
        self.submit(self.job(name, node, service, top=f'namespace = "{namespace}"', **options))
        return self.allocs(name, 1, namespace)[0]

    def output(self, alloc, wanted):
        until(f"{alloc.id} to print {wanted}", lambda: wanted in "".join(
            log.read_text() for host in self.hosts for log in host.root.glob(f"var/lib/nomad-lite/alloc/{alloc.id}/alloc/logs/*.stdout.0")))
