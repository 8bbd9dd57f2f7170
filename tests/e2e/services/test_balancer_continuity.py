"""Visitors do not notice deployments, failed checks or restarts of the agent."""
import contextlib
import os
import random
import signal
import socket
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from balancer_support import Balancer
from harness import DEADLINE, Cluster, until


@pytest.fixture
def site():
    with Cluster() as cluster:
        site = Balancer(cluster)
        site.deploy("web")
        yield site


@contextlib.contextmanager
def visitor(site):
    """Loads the page and its script in a loop, and yields the versions that it has seen."""
    versions, done = [], threading.Event()

    def visit():
        while not done.is_set():
            version = site.curl("web", "/", "--fail").stdout
            assert site.get("web", f"/assets/app-{version}.js").status == 200
            versions.append(version)

    with ThreadPoolExecutor() as pool:
        result = pool.submit(visit)
        try:
            yield versions
        finally:
            done.set()
            result.result()


def more_visits(versions):
    count = len(versions)
    until("more visits", lambda: len(versions) > count + 3)


def slow_request(site):
    """Starts a request, and returns a function that lets it finish."""
    connection = site.send("web", "/wait/report")
    until("the request to arrive", (site.directory / "report").exists)

    def finish():
        (site.directory / "report.go").touch()
        return connection.getresponse().read()
    return finish


def test_a_deployment_switches_at_once_and_drains(site):
    for name in ("chunk-0a1b2c3d", "private-0a1b2c3d"):
        assert site.get("web", f"/assets/{name}-1.js").status == 200
    assert site.get("web", "/assets/member-0a1b2c3d-1.js", Cookie="session=ann").status == 200
    finish = slow_request(site)
    with visitor(site) as versions:
        more_visits(versions)
        site.deploy("web", version="2")
        switched = time.monotonic()
        assert site.get("web", "/assets/unseen-1.js").body == b"1"
        until("the shutdown delay to pass", lambda: time.monotonic() > switched + 4)
        assert finish() == b"1"
        until("the old instance to stop", lambda: site.running("web") == 1)
        assert time.monotonic() < switched + 28, "draining did not end with the last request"
    assert versions == sorted(versions) and set(versions) == {"1", "2"}
    assert site.curl("web", "/assets/chunk-0a1b2c3d-1.js", "--fail").stdout == "1"
    missing = site.get("web", "/assets/private-0a1b2c3d-1.js")
    assert (missing.status, missing.body) == (404, b"2")
    assert site.get("web", "/assets/member-0a1b2c3d-1.js").status == 404


def test_the_last_instance_stays_when_its_check_fails(site):
    with visitor(site) as versions:
        (site.directory / "sick").touch()
        site.agent.api().wait("the failed check", "/v1/service/web", lambda rows: all(row.get("Unhealthy") for row in rows))
        more_visits(versions)
    assert "no healthy instance" not in site.agent.log()


def test_restarts_of_the_agent_interrupt_nothing(site):
    finish = slow_request(site)
    tunnel = site.send("web", "/socket", Connection="Upgrade", Upgrade="websocket").sock
    assert b" 101 " in tunnel.recv(1000)
    with visitor(site) as versions:
        for stop in (site.agent.terminate, site.agent.kill):
            stop()
            more_visits(versions)
            site.agent.start()
            site.agent.api().wait_leader()
            more_visits(versions)
        tunnel.sendall(b"ping")
        assert (tunnel.recv(4), finish()) == (b"ping", b"1")
        tunnel.close()
        site.deploy("web", version="2")
    until("the previous processes to exit", lambda: len(site.processes()) == 1)


def test_the_process_is_restarted_and_exits_with_an_idle_agent(site):
    [process] = site.processes()
    os.kill(process, signal.SIGKILL)
    until("the restart", lambda: "restarted the load balancer" in site.agent.log())
    assert site.curl("web", "/").stdout == "1"
    site.agent.cli("job", "stop", "-detach", "-no-shutdown-delay", "web")
    until("the job to stop", lambda: site.running("web") == 0)
    site.agent.terminate()
    assert not site.processes()


def served_certificates(site, names):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    served = {}
    for name in names:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", site.https), DEADLINE) as raw, context.wrap_socket(raw, server_hostname=name) as link:
            served[name] = ssl.DER_cert_to_PEM_cert(link.getpeercert(binary_form=True))
    return served


def test_certificates_follow_their_variables_across_restarts(site):
    dice, names, stored = random.Random(1), [f"{letter}.test" for letter in "abcxyz"], {}
    for step in range(30):
        for name in dice.sample(names, dice.randint(1, 2)):
            action, path = dice.choice(["put", "put", "put", "damage", "delete"]), f"certificates/{name[0]}"
            stored.pop(name, None)
            if action == "delete":
                site.agent.cli("var", "purge", path)
                continue
            command = f"openssl req -x509 -newkey ed25519 -nodes -keyout - -subj /CN={name}"
            pem = subprocess.run(command.split(), check=True, capture_output=True, text=True).stdout
            if action == "put":
                stored[name] = pem[pem.index("-----BEGIN CERT"):]
            site.agent.api().put(f"/v1/var/{path}", {"Items": {"certificate": stored.get(name, "damaged"), "key": pem}})
        if step == 10:
            os.kill(site.processes().pop(), signal.SIGKILL)
        if step == 20:
            site.agent.kill()
            site.agent.start()
            site.agent.api().wait_leader()
        until(f"the certificates of step {step}", lambda: served_certificates(site, names) == stored)
    assert site.agent.log().count("restarted the load balancer") <= 1
