#!/usr/bin/env python3
"""Compares the load balancer with nginx, HAProxy and Caddy, over TLS on loopback, with the same instances and the same load.

It needs the packages nginx, haproxy, caddy and nghttp2-client. The load, the proxies and the instances share the machine, so the main result is
requests per CPU-second of the proxy. Each round measures every proxy in turn, and the median is reported.
"""
import argparse
import contextlib
import functools
import itertools
import json
import os
import shutil
import socket
import ssl
import statistics
import subprocess
import sys
import time
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "tests", "e2e"))
parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("binary", nargs="?", default=os.path.join(HERE, "..", "build", "release", "bin", "nomad-lite"))
parser.add_argument("--seconds", type=int, default=3)
parser.add_argument("--rounds", type=int, default=3)
parser.add_argument("--connections", type=int, default=64, help="concurrent requests; HTTP/2 sends 8 per connection")
parser.add_argument("--certificates", type=int, nargs="*", default=[50, 5000], help="the numbers of certificates at which to time adding one")
args = parser.parse_args()
os.environ["NOMAD_LITE"] = os.path.abspath(args.binary)  # The import below reads it.
from harness import Api, Cluster, command_of, free_port, processes_in, until  # type: ignore[import-not-found]  # noqa: E402

HOST = "bench.test"
SIZES = (200, 1_000_000)
NGINX = """daemon off;
error_log stderr crit;
pid {directory}/{name}.pid;
events {{ worker_connections 4096; }}
http {{
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  keepalive_requests 1000000000;
"""
NGINX_COMMAND = "nginx -p {directory} -e stderr -c"
# The command and the configuration of each program.
PROGRAMS = {
    "instances": (NGINX_COMMAND, NGINX + """  sendfile on; tcp_nopush on; open_file_cache max=10;
  server {{ listen 127.0.0.1:{one}; listen 127.0.0.1:{two}; root {directory}; }}
}}
"""),
    "nginx": (NGINX_COMMAND, "worker_processes 2;\n" + NGINX + """
  upstream web {{ server 127.0.0.1:{one}; server 127.0.0.1:{two}; keepalive 64; keepalive_requests 1000000000; }}
  server {{
    listen 127.0.0.1:{nginx} ssl http2; ssl_protocols TLSv1.3; ssl_certificate {pem}; ssl_certificate_key {pem};
    location / {{
      proxy_pass http://web; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $host;
      proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-Forwarded-Host $host; proxy_set_header X-Forwarded-Proto $scheme;
      proxy_max_temp_file_size 0; proxy_buffers 8 16k;
    }}
  }}
}}
"""),
    "haproxy": ("haproxy -q -f", """global
  nbthread 2
  maxconn 1000
listen web
  mode http
  bind 127.0.0.1:{haproxy} ssl crt {pem} alpn h2,http/1.1
  option forwardfor
  http-request set-header X-Forwarded-Proto https
  http-reuse always
  server one 127.0.0.1:{one}
  server two 127.0.0.1:{two}
"""),
    "caddy": ("env HOME={directory} GOMAXPROCS=2 caddy run --adapter caddyfile --config", """{{
  admin off
  auto_https off
}}
https://:{caddy} {{
  bind 127.0.0.1
  tls {pem} {pem}
  reverse_proxy 127.0.0.1:{one} 127.0.0.1:{two}
}}
"""),
}


def cpu_seconds(pids: set[int]) -> float:
    return sum(int(path.read_text().split()[0]) for pid in pids for path in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def make_certificate(host: str) -> str:
    """Returns the key and the certificate in one PEM text."""
    command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout - -subj /CN={host} -addext subjectAltName=DNS:{host}"
    return subprocess.run(command.split(), check=True, capture_output=True, text=True).stdout


def responds(port: int, host: str, pem: str) -> bool:
    context = ssl.create_default_context(cadata=pem)
    try:
        with socket.create_connection(("127.0.0.1", port), 5) as raw, context.wrap_socket(raw, server_hostname=host) as secure:
            secure.sendall(f"GET /{SIZES[0]} HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
            return secure.recv(100).startswith(b"HTTP/1.1 200")
    except OSError:
        return False


def measure(port: int, pids: set[int], protocol: str, size: int, log: Path) -> tuple[float, float, float]:
    """Returns the requests per CPU-second, the requests per second, and the 99th percentile in milliseconds."""
    load = ["--h1", f"-c{args.connections}"] if protocol == "HTTP/1.1" else [f"-c{max(args.connections // 8, 1)}", "-m8"]
    log.unlink(missing_ok=True)
    before = cpu_seconds(pids)
    done = subprocess.run(["h2load", *load, f"-D{args.seconds}", f"--log-file={log}", f"--connect-to=127.0.0.1:{port}", f"https://{HOST}/{size}"],
                          capture_output=True, text=True, check=True)
    times = sorted(int(line.split()[2]) for line in log.read_text().splitlines())
    if not times or " 0 failed, 0 errored" not in done.stdout:
        sys.exit(done.stdout + done.stderr)
    return len(times) / (cpu_seconds(pids) - before), len(times) / args.seconds, times[len(times) * 99 // 100] / 1000


def store_certificate(api: Api, name: str, pem: str) -> None:
    api.put(f"/v1/var/certificates/{name}", {"Items": {"certificate": pem[pem.index("-----BEGIN CERT"):], "key": pem}})


def time_certificate_changes(api: Api, port: int, pids: set[int]) -> None:
    filler = make_certificate("filler.test")
    for previous, count in itertools.pairwise([0, *args.certificates]):
        for number in range(previous, count):
            store_certificate(api, f"filler-{number}", filler)
        # The first change also waits for the certificates above, which the median ignores.
        samples = []
        for name in (f"added-{count}-{number}" for number in range(21)):
            pem = make_certificate(name)
            started, before = time.monotonic(), cpu_seconds(pids)
            store_certificate(api, name, pem)
            until("the certificate", functools.partial(responds, port, name, pem), 600)
            samples.append((time.monotonic() - started, cpu_seconds(pids) - before))
        elapsed, cpu = map(statistics.median, zip(*samples, strict=True))
        print(json.dumps({"certificates": count, "change_ms": round(1000 * elapsed), "change_cpu_ms": round(1000 * cpu, 1)}))


def main() -> None:
    if not all(map(shutil.which, ("nginx", "haproxy", "caddy", "h2load"))):
        sys.exit("a program is missing: apt install nginx haproxy caddy nghttp2-client")
    with Cluster() as cluster, contextlib.ExitStack() as cleanup:
        directory, pem = Path(cluster.folder), make_certificate(HOST)
        directory.chmod(0o755)
        (directory / "site.pem").write_text(pem)
        for size in SIZES:
            (directory / str(size)).write_bytes(b"x" * size)
        ports = {name: free_port() for name in ("one", "two", "nomad-lite", "nginx", "haproxy", "caddy")}
        for name, (command, template) in PROGRAMS.items():
            (directory / f"{name}.conf").write_text(template.format(directory=directory, name=name, pem=directory / "site.pem", **ports))
            log = cleanup.enter_context((directory / f"{name}.log").open("w"))
            program = cleanup.enter_context(subprocess.Popen([*command.format(directory=directory).split(), f"{directory}/{name}.conf"], stderr=log))
            cleanup.callback(program.terminate)
        agent = cluster.ready(client=f'publish {{\n https = "127.0.0.1:{ports["nomad-lite"]}"\n}}\n')
        store_certificate(agent.api(), "site", pem)
        # The instances are already running, so the job only registers their addresses.
        services = [{"Name": "web", "Provider": "nomad", "PortLabel": str(ports[name]), "Address": "127.0.0.1", "Publish": [{}]} for name in ("one", "two")]
        task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["3600"]}}
        agent.api().put("/v1/jobs", {"Job": {"ID": "web", "TaskGroups": [{"Name": "g", "Services": services, "Tasks": [task]}]}})
        pids = {}
        for name in ("nomad-lite", "nginx", "haproxy", "caddy"):
            until(f"a response from {name}", functools.partial(responds, ports[name], HOST, pem))
            pids[name] = processes_in(f"{directory}/{name}.conf")
        pids["nomad-lite"] = {pid for pid in processes_in(cluster.folder) if "load-balancer-process" in command_of(pid)}
        for protocol, size in itertools.product(("HTTP/1.1", "HTTP/2"), SIZES):
            rounds = [{name: measure(ports[name], pids[name], protocol, size, directory / "requests") for name in pids} for _ in range(args.rounds)]
            for name in pids:
                per_cpu, rate, p99 = map(statistics.median, zip(*(one[name] for one in rounds), strict=True))
                print(json.dumps({"protocol": protocol, "bytes": size, "proxy": name, "per_cpu_second": round(per_cpu), "per_second": round(rate),
                                  "p99_ms": round(p99, 1)}), flush=True)
        time_certificate_changes(agent.api(), ports["nomad-lite"], pids["nomad-lite"] | {agent.popen.pid})


main()
