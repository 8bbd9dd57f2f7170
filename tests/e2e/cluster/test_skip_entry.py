"""A log entry that crashes servers, and the recovery with `operator raft skip-entry`."""
import contextlib
import json
import re
import subprocess

import pytest
from harness import BINARY, DEADLINE, ApiError, Cluster, until

pytestmark = pytest.mark.usefixtures("planted_faults")
FAULT = "NOMAD_LITE_INJECT_FAULT"
ADVICE = re.compile(r"log entry (\d+) \(namespace upsert\) has crashed this server repeatedly.*run `nomad-lite (operator raft skip-entry [^`]+)`")


@pytest.fixture
def cluster(monkeypatch, planted_faults):
    """Three servers that crash when they apply an entry with the word "poison"."""
    monkeypatch.setenv(FAULT, "apply:crash:poison")
    with Cluster() as started:
        started.start_servers(3)
        write(started, "before")
        wait_for_state(started.servers, "before")
        yield started


def offline(*words):
    return subprocess.run([BINARY, *map(str, words)], capture_output=True, text=True, timeout=DEADLINE, check=False)


def write(cluster, namespace):
    def attempt():
        with contextlib.suppress(ApiError, OSError):
            cluster.leader().api().put("/v1/namespace", {"Name": namespace})
            return True
    until(f"namespace {namespace} to be written", attempt)


def namespaces(server):
    """Returns the namespaces in this server's local state."""
    with contextlib.suppress(ApiError, OSError, AssertionError):
        return {one["Name"] for one in server.api().get("/v1/namespaces?stale")} - {"default"}


def restart_exited(servers):
    """Acts as the service manager."""
    for server in servers:
        if not server.alive():
            server.start()


def wait_for_state(servers, *expected):
    def agree():
        restart_exited(servers)
        return all(namespaces(server) == set(expected) for server in servers)
    until(f"all servers to have exactly {expected}", agree)


def send_poison(cluster):
    with contextlib.suppress(ApiError, OSError):
        cluster.leader().api().put("/v1/namespace", {"Name": "poison"})


def crash_until_advised(servers):
    """Returns the command that each server's last message names, with all of them stopped."""
    def advised():
        restart_exited(servers)
        return all(ADVICE.search(server.log()) for server in servers)
    until("the servers to stop with advice", advised)
    for server in servers:
        server.kill()
    found = [ADVICE.findall(server.log())[-1] for server in servers]
    assert len({index for index, _ in found}) == 1
    return [command.split() for _, command in found]


def test_the_advised_command_recovers_the_cluster_and_a_server_that_was_down(cluster):
    down = next(server for server in cluster.servers if server is not cluster.leader())
    down.terminate()
    crashed = [server for server in cluster.servers if server is not down]
    send_poison(cluster)
    for command in crash_until_advised(crashed):
        done = offline(*command)
        assert done.returncode == 0 and "(namespace upsert) is marked to be skipped" in done.stdout, done.stderr
    state = json.loads(offline("operator", "raft", "state", crashed[0].data_dir).stdout)
    assert {one["Name"] for one in state["Namespaces"]} == {"default", "before"}
    restart_exited(crashed)
    write(cluster, "after")
    # Once the leader has dropped the entry from its log, no other server can receive it.
    until("a snapshot", lambda: int(cluster.leader().api().get("/v1/agent/self")["stats"]["raft"]["last_snapshot_index"]))
    wait_for_state(cluster.servers, "before", "after")
    assert "crashed" not in down.log() and "log entry" not in down.log()
    for server in cluster.servers:
        server.kill()
    wait_for_state(cluster.servers, "before", "after")


def test_running_the_command_on_a_majority_is_enough(cluster):
    send_poison(cluster)
    for command in crash_until_advised(cluster.servers)[:2]:
        assert offline(*command).returncode == 0

    def written():
        restart_exited(cluster.servers)
        with contextlib.suppress(ApiError, OSError):
            cluster.servers[0].api().put("/v1/namespace", {"Name": "after"})
            return True
    until("the cluster to accept writes", written)
    wait_for_state(cluster.servers, "before", "after")


def test_a_server_that_applied_the_entry_undoes_it(cluster, monkeypatch):
    immune, *crashing = cluster.servers
    immune.terminate()
    with monkeypatch.context() as environment:
        environment.delenv(FAULT)
        immune.start()
    wait_for_state(cluster.servers, "before")
    send_poison(cluster)
    commands = crash_until_advised(crashing)
    until("the entry to be applied", lambda: namespaces(immune) == {"before", "poison"})
    immune.terminate()
    for command in commands:
        assert offline(*command[:3], "-force", *command[3:]).returncode == 0
    restart_exited(crashing)
    write(cluster, "after")
    monkeypatch.delenv(FAULT)
    wait_for_state(cluster.servers, "before", "after")


def test_one_server_cannot_skip_an_entry_that_the_others_apply(cluster):
    write(cluster, "second")
    wait_for_state(cluster.servers, "before", "second")
    follower = next(server for server in cluster.servers if server is not cluster.leader())
    follower.terminate()
    log = json.loads(offline("operator", "raft", "logs", follower.data_dir).stdout)
    applied = next(entry["Index"] for entry in log if entry.get("CommandType") == "namespace upsert")
    refused = offline("operator", "raft", "skip-entry", "-index", applied, follower.data_dir)
    assert refused.returncode == 1 and f"a server has applied entry {applied}" in refused.stderr
    assert offline("operator", "raft", "skip-entry", "-index", 1, follower.data_dir).returncode == 1
    # This log does not reach the entry yet, so the mistake shows only when the server runs.
    for ahead in (1, 2):  # An election can take one of these indexes.
        assert offline("operator", "raft", "skip-entry", "-index", log[-1]["Index"] + ahead, follower.data_dir).returncode == 0
    later = ["third", "fourth", "fifth"]
    for name in later:
        write(cluster, name)
    wait_for_state(cluster.servers, "before", "second", *later)
    assert "is not skipped: another server has applied it" in follower.log()
