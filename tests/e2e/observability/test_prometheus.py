"""Prometheus discovers a service through nomad_sd_configs and scrapes it."""
import json
import os
import shutil
import subprocess
import urllib.request

import pytest
from harness import Cluster, free_port, until
from http_api.test_go_client import go_program

PROMETHEUS = shutil.which("prometheus")
# Debian leaves nomad_sd_configs out because the Go client of Nomad is no package there, and fits two others to the older clients that are.
TAKEN_BACK = ["82-Revert_openstack-gophercloud_API_change.patch", "81-Revert_switch_to_go_zookeeper.patch", "08-Disable_nomad.patch"]
# A task that is a web server with one metric, on the port it was given.
SERVER = """
import http.server, os
class H(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = b"tasks_answer 42\\n"
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *a):
        pass
http.server.HTTPServer(("127.0.0.1", int(os.environ["NOMAD_PORT_http"])), H).serve_forever()
"""


@pytest.fixture(scope="module")
def found():
    """An agent, and the two instances of a service that can be scraped."""
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        api.wait_leader()
        job = {"Job": {"ID": "web", "Name": "web", "Type": "service", "Datacenters": ["*"], "TaskGroups": [{
            "Name": "grp", "Count": 2,
            "Networks": [{"Mode": "host", "DynamicPorts": [{"Label": "http"}]}],
            "Services": [{"Name": "scraped", "PortLabel": "http", "Provider": "nomad", "Address": "127.0.0.1", "Tags": ["blue", "metrics"]}],
            "Tasks": [{"Name": "main", "Driver": "raw_exec", "Config": {"command": "/usr/bin/python3", "args": ["-c", SERVER]},
                       "Resources": {"CPU": 20, "MemoryMB": 64}}]}]}}
        api.put("/v1/jobs", job)
        yield agent, api.wait("two instances", "/v1/service/scraped", lambda seen: seen if len(seen) == 2 else None)


def debian_source(directory):
    """Debian's source package of the Prometheus that is installed, its patches applied but for what takes the discovery out."""
    archives = subprocess.run(["apt-get", "indextargets", "--format", "$(REPO_URI) $(CODENAME) $(COMPONENT)", "Created-By: Packages", "Origin: Debian"],
                              capture_output=True, text=True, check=True).stdout
    (directory / "lists" / "partial").mkdir(parents=True)
    (directory / "sources.list").write_text("".join(f"deb-src {line}\n" for line in archives.splitlines()))
    apt = ["apt-get", "-qq", "-o", f"Dir::Etc::SourceList={directory}/sources.list", "-o", "Dir::Etc::SourceParts=/dev/null",
           "-o", f"Dir::State::Lists={directory}/lists", "-o", f"Dir::Cache={directory}", "-o", "APT::Sandbox::User=root"]
    version = subprocess.run(["dpkg-query", "-W", "-f", "${Version}", "prometheus"], capture_output=True, text=True, check=True).stdout
    for command in (["update"], ["source", f"prometheus={version}"]):
        done = subprocess.run(apt + command, cwd=directory, capture_output=True, text=True, timeout=300, check=False)
        assert done.returncode == 0, f"cannot download the source package of Prometheus: {done.stderr}"
    (source,) = directory.glob("prometheus-*/")
    for name in TAKEN_BACK:
        with open(source / "debian" / "patches" / name, encoding="utf-8") as patch:
            subprocess.run(["patch", "-p1", "--reverse"], stdin=patch, cwd=source, capture_output=True, check=True)
    # The other discovery plugins are half of the code to compile.
    (source / "plugins" / "plugins.go").write_text('package plugins\n\nimport _ "github.com/prometheus/prometheus/discovery/nomad"\n')
    return source


def prometheus_that_knows_nomad(config, directory):
    """Debian's program if it was built with nomad_sd_configs, else the same built with it: its source has it, and a patch of Debian takes it out."""
    if PROMETHEUS is None:
        pytest.skip("Debian's package prometheus is not installed")
    checked = subprocess.run(["promtool", "check", "config", str(config)], capture_output=True, text=True, check=False)
    if "nomad_sd_configs not found" not in checked.stdout + checked.stderr:
        assert checked.returncode == 0, checked.stdout + checked.stderr
        return PROMETHEUS
    (directory / "debian").mkdir()
    return go_program(debian_source(directory / "debian"), directory, "./cmd/prometheus")


@pytest.mark.skipif("NL_LONG" not in os.environ, reason="takes minutes: NL_LONG=1")
def test_discovers_and_scrapes_a_service(found, tmp_path):
    agent, services = found
    port = free_port()
    config = tmp_path / "prometheus.yml"
    config.write_text(f"""
scrape_configs:
  - job_name: found
    scrape_interval: 1s
    nomad_sd_configs:
      - server: http://{agent.addresses()["http"]}
        refresh_interval: 1s
    relabel_configs:
      - source_labels: [__meta_nomad_service]
        regex: scraped
        action: keep
      - source_labels: [__meta_nomad_tags]
        target_label: tags
      - source_labels: [__meta_nomad_node_id]
        target_label: node
""")
    program = prometheus_that_knows_nomad(config, tmp_path)
    with open(tmp_path / "log", "wb") as log:
        process = subprocess.Popen(
            [program, f"--config.file={config}", f"--storage.tsdb.path={tmp_path / 'data'}", f"--web.listen-address=127.0.0.1:{port}"],
            stdout=log, stderr=log, env=dict(os.environ, GOMAXPROCS="1"))
    try:
        def ask(query):
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/query?query={query}", timeout=10) as answer:
                    return json.load(answer)["data"]["result"]
            except OSError:
                return []
        rows = until("both instances to be scraped", lambda: (lambda r: r if len(r) == 2 else None)(ask("tasks_answer")), deadline=120)
    finally:
        process.kill()
        process.wait()
    assert {r["metric"]["instance"] for r in rows} == {f"{s['Address']}:{s['Port']}" for s in services}
    assert all(r["value"][1] == "42" and r["metric"]["tags"] == ",blue,metrics," for r in rows)
    assert {r["metric"]["node"] for r in rows} == {s["NodeID"] for s in services}
