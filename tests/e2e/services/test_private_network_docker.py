"""Containers on two machines, each with its own Docker engine. Both are servers."""
import concurrent.futures
import re
import threading
from pathlib import Path

import official_images
import pytest
from deploy_support import edit, write
from harness import ROOT, until
from private_network import Place, Site, long_test

pytestmark = long_test
SERVE = "echo %s > /tmp/index.html; httpd -p %s -h /tmp"
FETCH = "until wget -qO- http://%s/; do sleep 0.5; done"
SHOP = """mkdir /tmp/cgi-bin
cat > /tmp/cgi-bin/index.cgi <<END
#!/bin/sh
echo
psql -qAtc 'create table if not exists visits (); insert into visits default values; select count(*) from visits'
END
chmod +x /tmp/cgi-bin/index.cgi
trap exit TERM
httpd -f -p 8080 -h /tmp & wait
"""
LIMITS = "resources: {limits: {memory: 32M}, reservations: {cpus: '0.01'}}"
PROJECT = f"""services:
  db:
    image: local/busybox:1
    command: [sh, -c, "echo $$NOMAD_JOB_ID > /data/index.html; httpd -f -p 5432 -h /data"]
    ports: ["5432:5432"]
    volumes: ["data:/data"]
    healthcheck: {{test: "wget -qO- http://127.0.0.1:5432/", interval: 3s}}
    deploy: {{{LIMITS}}}
  migrate:
    image: local/busybox:1
    command: [wget, -qO-, "http://db:5432/"]
    depends_on: {{db: {{condition: service_healthy}}}}
    deploy: {{{LIMITS}}}
  web:
    build: web
    ports: ["8000:8000"]
    stop_grace_period: 1s
    depends_on: {{migrate: {{condition: service_completed_successfully}}}}
    deploy: {{replicas: 2, {LIMITS}}}
  worker:
    build: web
    stop_grace_period: 1s
    depends_on: [web]
    deploy: {{{LIMITS}}}
volumes: {{data: }}
"""
WEB = "FROM local/busybox:1\nCMD echo one $(wget -qO- http://db:5432/) > /tmp/index.html; httpd -f -p 8000 -h /tmp\n"


@pytest.fixture(scope="module", name="site")
def a_site():
    with Site(3) as site:
        site.outsider = Place(f"nl{site.tag}-3")
        for name in "ab":
            site.machine_with_docker(name)
        site.install(servers=2)
        site.hosts[1].environment["NOMAD_TOKEN"] = next(site.server.files.glob("*token")).read_text().strip()
        site.wait_linked()
        yield site


@pytest.fixture(autouse=True)
def stop_jobs(site):
    yield
    for job in site.server.api("/v1/jobs"):
        site.server.api(f"/v1/job/{job['ID']}", "DELETE")


def visit(site, name):
    return site.outsider.sh(f"curl -s --noproxy '*' -H 'Host: {name}' http://10.9.0.1/").strip()


def shell(script):
    return f'image = "local/busybox:1"\ncommand = "sh"\nargs = ["-c", "{script}; sleep 3600"]'


def test_tasks_in_every_network_reach_each_other(site):
    names = [f"{driver}-{mode}-{node}" for driver in ("docker", "exec") for mode in ("bridge", "host") for node in "ab"]
    for name in names:
        site.submit(site.job(name, None, "", group="count = 0"))
    for name in names:
        driver, mode, node = name.split("-")
        # A task in the host network has the host's resolvers, so it calls the addresses.
        targets = [site.address(other) for other in names] if (driver, mode) == ("exec", "host") else names
        script = "; ".join([SERVE % (name, "$NOMAD_PORT_p"), *(FETCH % target for target in targets)])
        config = f'ports = ["p"]\n{shell(script)}' if driver == "docker" else f'command = "busybox"\nargs = ["sh", "-c", "{script}; sleep 3600"]'
        site.submit(site.job(name, node, "", mode=mode, task=f'driver = "{driver}"\nconfig {{\n{config}\n}}'))
    for name in names:
        site.output(site.allocs(name)[0], "\n".join(names))


def test_the_connect_example_runs(site, tmp_path):
    site.server.cli("job", "init", "-connect", str(tmp_path / "mesh.hcl"))
    scripts = [FETCH % "$NOMAD_UPSTREAM_ADDR_count_api", SERVE % ("counted", "127.0.0.1:9001")]
    text = re.sub(r'image = ".*"', lambda _: shell(scripts.pop()), (tmp_path / "mesh.hcl").read_text())
    site.submit(text.replace('job "mesh" {', 'job "mesh" {\nconstraint { distinct_hosts = true }'))
    api, dashboard = site.allocs("mesh", 2)
    site.output(dashboard, "counted")
    assert api.record["NodeID"] != dashboard.record["NodeID"]


def test_the_example_of_the_manual_survives_maintenance(site, tmp_path):
    for host in site.hosts:
        host.engine.load(official_images.postgres(name="postgres:17-trixie"))
        host.engine.load(official_images.application("example/shop:1", {"shop": SHOP}, ["sh", "/shop"], PGUSER="postgres"))
    text = re.search(r"```hcl\n(# shop.*?)```", Path(ROOT, "docs/guides/network.md").read_text(), re.S)[1]
    assert len(text.splitlines()) < 40
    follower = next(host for host in site.hosts if host.address not in site.server.api("/v1/status/leader"))
    assert "Warning" not in follower.cli("job", "run", "-", given=text).stderr
    (db, *webs), address = site.allocs("shop", 3), site.address("shop-db")
    assert {web.record["NodeName"] for web in webs} == {"a", "b"}
    home, other = sorted(site.hosts, key=lambda host: host.name != db.record["NodeName"])
    until("the first visit", lambda: visit(site, "shop.example.org") == "1")

    # Even a neighbor that routes the private and bridge addresses to the node gets no connection.
    site.outsider.sh(f"ip route replace default via {home.address}")
    home.sh("iptables -P FORWARD ACCEPT")

    def assert_closed():
        for caller in (site.outsider, home):
            for target in (home.address, address, db.address, db.status["Address"]):
                with pytest.raises((ConnectionRefusedError, TimeoutError)):
                    caller.connect(target, 5432, timeout=2).close()
    assert_closed()
    done, counts = threading.Event(), []

    def keep_visiting():
        while not done.wait(1):
            counts.append(visit(site, "shop.example.org"))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        visits = pool.submit(keep_visiting)
        try:
            follower.cli("job", "run", "-", given=text.replace('PGHOST = "db"', 'PGHOST = "db.virtual.nomad"'))
            other.cli("node", "drain", "-enable", "-self", "-yes")
            assert {alloc.record["NodeName"] for alloc in site.allocs("shop", 3)} == {home.name}
            other.cli("node", "eligibility", "-enable", "-self")
            for host in site.hosts:
                host.kill()
            for host in site.hosts:
                host.start()
            until("garbage collection", lambda: follower.cli("system", "gc", check=False) and len(site.server.api("/v1/job/shop/allocations")) == 3)
            assert_closed()
        finally:
            done.set()
        visits.result()
    assert counts and counts == [str(number + 2) for number in range(len(counts))]
    assert site.allocs("shop", 3)[0].id == db.id

    follower.cli("job", "stop", "-purge", "shop")
    follower.cli("system", "gc")
    site.submit(text)
    until("the same data", lambda: visit(site, "shop.example.org") == str(len(counts) + 2))
    assert site.address("shop-db") == address
    home.sh("iptables -P FORWARD DROP")


def test_deploy_spreads_a_compose_project(site, tmp_path):
    project = write(tmp_path / "notes", {"compose.yaml": PROJECT, "web/Dockerfile": WEB})
    assert "the database port 5432 is closed" in site.server.cli("deploy", "-spread", "-host", "notes.localhost", str(project)).stderr
    db, *webs, _ = site.allocs("notes", 4)
    assert visit(site, "notes.localhost") == "one notes" and {web.record["NodeName"] for web in webs} == {"a", "b"}
    assert {site.outsider.call(host.address, 5432) for host in site.hosts} == {site.server.call(db.address, 5432)} == {"refused"}

    edit(project / "web/Dockerfile", "one", "two")
    site.server.cli("deploy", "-spread", str(project))
    assert site.allocs("notes", 4)[0].id == db.id and visit(site, "notes.localhost") == "two notes"
    url = site.server.cli("deploy", "-preview=try", "-no-build", str(project)).stdout
    assert site.outsider.sh(f"curl -s --noproxy '*' {url}") == "two notes-try\n"


def test_a_stack_spreads_and_updates_one_service(site, tmp_path):
    def deploy(version):
        (tmp_path / "stack.yml").write_text(f"""services:
  web: {{image: "local/busybox:1", command: [sh, -c, "{FETCH % 'db:5432'}; sleep 360{version}"], stop_grace_period: 1s, deploy: {{replicas: 3, {LIMITS}}}}}
  db: {{image: "local/busybox:1", command: [sh, -c, "{SERVE % ('rows', 5432)} -f"], volumes: ["data:/data"], deploy: {{{LIMITS}}}}}
volumes: {{data: }}
""")
        text = site.server.cli("job", "import", "compose", "-spread", "-name", "stack", str(tmp_path / "stack.yml")).stdout
        site.submit(text.replace("update {", "update {\nmax_parallel = 3"))
        return site.allocs("stack", 4)
    db, *webs = deploy(1)
    for web in webs:
        site.output(web, "rows")
    assert {web.record["NodeName"] for web in webs} == {"a", "b"}
    assert site.server.call(site.address("stack-db"), 5432) == "refused"
    assert deploy(2)[0].id == db.id
