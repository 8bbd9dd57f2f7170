"""Tests the http driver against a fake server on loopback, which the agent's plugin block allows."""
import os
import socket

import pytest
from driver_support import events, finished, job, output, purge, refusal, restart, run, start_agent, stop, wait_driver
from harness import ROOT, Cluster, until
from http_stand_in import StandIn
from marks import needs_exec

EXAMPLES = os.path.join(ROOT, "examples")
ALLOWED = 'plugin "http" {\n  config {\n    egress_allow = ["127.0.0.0/8"]\n    response_max_mb = 1\n  }\n}\n'


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        node = start_agent(cluster, extra=ALLOWED, client='  network_interface = "lo"\n')
        wait_driver(node, "http")
        yield node


def ask(agent, name, config, **more):
    """Allocation, exit code and events of a job that sends one request."""
    alloc, state = finished(agent, run(agent, job(name, "http", config, **more)))
    codes = [e["ExitCode"] for e in state["Events"] if e["Type"] == "Terminated"]
    return alloc["ID"], codes[-1] if codes else None, " ".join(words for _, words in events(agent, alloc["ID"]))


def test_tries_again_with_the_same_key(agent):
    with StandIn((503, {"Retry-After": "1"}, b"", 0), (503, {}, b"", 0), (200, {}, b"closed\n", 0)) as server:
        alloc, code, said = ask(agent, "close", {"url": server.url + "/close", "method": "post", "body": '{"month":1}',
                                                 "headers": {"Authorization": "Bearer s3cret", "Content-Type": "application/json"}})
        assert code == 0, said
        assert [one.method for one in server.asked] == ["POST"] * 3
        assert len(set(server.keys())) == 1 and len(server.keys()[0]) == 36
        assert server.asked[2].body == b'{"month":1}' and server.asked[2].headers["Authorization"] == "Bearer s3cret"
    assert output(agent, alloc) == "closed\n"
    assert "answered with status 200, request 3" in said and "s3cret" not in said
    text, _ = agent.api().call("GET", f"/v1/client/fs/cat/{alloc}?path=t/local/response")
    assert text == "closed\n"
    assert output(agent, alloc, "stderr").count("; sending attempt 2 of 6 in 1 s") >= 1
    purge(agent, "close")


def test_each_run_has_a_key_of_its_own(agent):
    with StandIn() as server:
        for name in ("key-a", "key-b"):
            assert ask(agent, name, {"url": server.url})[1] == 0
        assert ask(agent, "key-c", {"url": server.url, "headers": {"Idempotency-Key": "mine"}})[1] == 0
        assert len(set(server.keys())) == 3 and server.keys()[2] == "mine"


def test_the_key_stays_when_the_task_is_started_again(agent):
    with StandIn((400, {}, b"", 0), (200, {}, b"", 0)) as server:
        again = {"RestartPolicy": {"Attempts": 1, "Interval": 60 * 10**9, "Delay": 10**7, "Mode": "fail"}}
        _, code, said = ask(agent, "again", {"url": server.url}, group=again)
        assert code == 0, said
        assert len(server.keys()) == 2 and len(set(server.keys())) == 1


@pytest.mark.parametrize("name,answer,config,requests,words", [
    ("missing", (404, {}, b"no such page", 0), {}, 1, "returned status 404, expected 2xx"),
    ("late-post", (200, {}, b"", 30), {"method": "POST", "timeout": "200ms"}, 1, "no response from http://127.0.0.1"),
    ("late-get", (200, {}, b"", 30), {"timeout": "200ms", "retries": 1}, 2, "(2 requests)"),
    ("broken-post", (500, {}, b"", 0), {"method": "POST"}, 1, "returned status 500"),
    ("repeatable-post", (500, {}, b"", 0), {"method": "POST", "repeatable": True, "retries": 1}, 2, "returned status 500"),
    ("pause", (503, {"Retry-After": "7200"}, b"", 0), {}, 1, "the server requested a retry after 7200 s"),
    ("moved", (302, {"Location": "/there"}, b"", 0), {}, 1, "set redirects = 1 to follow it"),
    ("endless", (200, {}, b"x" * (2 << 20), 0), {}, 1, "exceeds the limit of 1048576 bytes"),
])
def test_what_fails_says_why(agent, name, answer, config, requests, words):
    with StandIn(answer) as server:
        _, code, said = ask(agent, name, {"url": server.url + "/path?token=s3cret", **config})
        assert (code, len(server.asked)) == (1, requests), said
    assert words in said and "s3cret" not in said, said


def test_ends_of_other_tasks_are_told_whatever_they_leave(agent):
    # Opening a FIFO for reading blocks until it has a writer.
    left = {"command": "/bin/sh", "args": ["-c", 'mkfifo "$NOMAD_SECRETS_DIR/http.result"']}
    _, state = finished(agent, run(agent, job("fifo", "raw_exec", left)))
    assert not state["Failed"]
    with StandIn() as server:
        assert ask(agent, "next", {"url": server.url})[1] == 0


def test_expected_statuses(agent):
    with StandIn((404, {}, b"", 0)) as server:
        assert ask(agent, "gone", {"url": server.url, "expect": ["2xx", "404"]})[1] == 0


def test_redirects_take_no_secrets_elsewhere(agent):
    with StandIn() as other, StandIn((307, {"Location": other.url + "/there"}, b"", 0)) as server:
        _, code, said = ask(agent, "redirect", {"url": server.url, "method": "PUT", "body": "x", "redirects": 1,
                                                "headers": {"X-Api-Key": "s3cret", "Content-Type": "text/plain"}})
        assert code == 0, said
        assert "X-Api-Key" in server.asked[0].headers and "X-Api-Key" not in other.asked[0].headers
        assert (other.asked[0].method, other.asked[0].path, other.asked[0].body) == ("PUT", "/there", b"x")
        assert other.asked[0].headers["Content-Type"] == "text/plain"


def test_nobody_listens(agent):
    with socket.socket() as held:
        # Binding without listening reserves the port and refuses connections.
        held.bind(("127.0.0.1", 0))
        _, code, said = ask(agent, "closed", {"url": f"http://127.0.0.1:{held.getsockname()[1]}", "method": "POST", "retries": 1})
    assert code == 1 and "cannot connect to" in said and "(2 requests)" in said


def test_a_file_is_sent(agent):
    with StandIn() as server:
        _, code, said = ask(agent, "upload", {"url": server.url, "body_file": "local/rows"},
                            Templates=[{"EmbeddedTmpl": "a,b\n", "DestPath": "local/rows"}])
        assert code == 0, said
        assert (server.asked[0].method, server.asked[0].body) == ("POST", b"a,b\n")


def test_the_end_of_the_agent_repeats_nothing(agent):
    with StandIn((200, {}, b"slow", 8)) as server:
        name = run(agent, job("slow", "http", {"url": server.url, "method": "POST"}))
        until("the request", lambda: server.asked)
        restart(agent)
        alloc, state = finished(agent, name)
        assert not state["Failed"] and len(server.asked) == 1
        assert output(agent, alloc["ID"]) == "slow"


def test_stop(agent):
    with StandIn((200, {}, b"", 60)) as server:
        name = run(agent, job("stopped", "http", {"url": server.url}))
        until("the request", lambda: server.asked)
        stop(agent, name, 10)


@pytest.mark.parametrize("config,words", [
    ({}, "url"),
    ({"url": "HOST/close"}, "url must be a URL such as"),
    ({"url": "ftp://HOST/x"}, "url must be a URL such as"),
    ({"url": "http://HOST/", "expect": ["ok"]}, 'expect must list HTTP statuses such as "200" or "2xx", got "ok"'),
    ({"url": "http://HOST/", "retries": -1}, "retries must be a number from 0 to"),
    ({"url": "http://HOST/", "header": {"A": "b"}}, "headers"),
    ({"url": "http://HOST/", "headers": {"A": "b\r\nC: d"}}, "line break"),
    ({"url": "http://HOST/", "body": "x", "body_file": "local/x"}, "only one of body and body_file"),
])
def test_bad_configurations(agent, config, words):
    with StandIn() as server:
        if "url" in config:
            config = {**config, "url": config["url"].replace("HOST", server.url.removeprefix("http://"))}
        assert words in refusal(agent, job("bad", "http", config))
        assert not server.asked


def test_validation_names_the_place(agent, tmp_path):
    file = tmp_path / "close.nomad.hcl"
    file.write_text('job "close" {\n  type = "batch"\n  group "g" {\n    task "t" {\n      driver = "http"\n      config {\n'
                    '        url = "billing.example"\n      }\n    }\n  }\n}\n', encoding="utf-8")
    done = agent.cli("job", "validate", str(file), check=False)
    assert done.returncode == 1
    assert "url must be a URL" in done.stdout + done.stderr and "close.nomad.hcl:7" in done.stdout + done.stderr


def test_the_status_is_a_value_of_the_step(agent, tmp_path):
    with StandIn((201, {}, b"", 0)) as server:
        file = tmp_path / "flow.nomad.hcl"
        file.write_text(f'job "flow" {{\n  type = "batch"\n  in_order = true\n  task "ask" {{\n    driver = "http"\n    config {{\n'
                        f'      url = "{server.url}"\n    }}\n  }}\n  task "tell" {{\n    driver = "raw_exec"\n    config {{\n'
                        '      command = "/bin/sh"\n      args = ["-c", "test \\"$NOMAD_FROM_ask_status\\" = 201"]\n    }\n  }\n}\n', encoding="utf-8")
        done = agent.cli("job", "run", str(file), check=False)
        assert done.returncode == 0, done.stdout + done.stderr


@needs_exec
def test_examples(agent):
    with StandIn((200, {}, b"hello\n", 0)) as server:
        agent.cli("job", "run", "-var", f"url={server.url}", f"{EXAMPLES}/drivers/http.nomad.hcl")
        alloc = agent.api().wait_allocs("http", lambda a: a and a[0]["ClientStatus"] == "complete" and a[0])
        assert output(agent, alloc["ID"], task="http") == "hello\n"
        agent.cli("job", "run", "-var", f"url={server.url}", f"{EXAMPLES}/workflows/billing.nomad.hcl")
        agent.cli("job", "periodic", "force", "billing", check=False)
        run_of = agent.api().wait("the launch", "/v1/runs?job=billing&steps=true", lambda runs: runs and runs[0]["Status"] != "running" and runs[0])
        assert {step["Name"]: step["State"] for step in run_of["Steps"]} == {"close": "succeeded", "report": "succeeded"}, run_of
        assert server.asked[-1].method == "POST"


def test_nobody_else_sends_it_again_unless_the_job_says_so(agent):
    request = job("once", "http", {"url": "http://HOST"})
    group = request["Job"]["TaskGroups"][0]
    del group["RestartPolicy"], group["ReschedulePolicy"]
    with StandIn((404, {}, b"", 0)) as server:
        group["Tasks"][0]["Config"]["url"] = server.url
        run(agent, request)
        stored = agent.api().get("/v1/job/once")["TaskGroups"][0]
        assert (stored["RestartPolicy"]["Attempts"], stored["ReschedulePolicy"]["Attempts"]) == (0, 0)
        finished(agent, "once")
        assert len(server.asked) == 1


def test_loopback_is_closed_unless_the_owner_opens_it():
    with Cluster() as cluster, StandIn() as server:
        node = start_agent(cluster, client='  network_interface = "lo"\n')
        wait_driver(node, "http")
        _, code, said = ask(node, "inside", {"url": server.url})
        assert code == 1 and not server.asked
        assert "the egress policy of this node does not allow 127.0.0.1" in said and "egress_allow" in said
