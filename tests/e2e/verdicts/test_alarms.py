"""What needs an operator, and what does not."""
import json
import subprocess

from harness import BINARY, DEADLINE, Cluster, free_port, until
from marks import needs_exec
from private_network import long_test

RECEIVER = 'notify "%s" {\n type = "command"\n command = ["/bin/sh", "-c", "%s"]\n}\n'
PROJECT = """job "shop" {
  update { min_healthy_time = "1s" }
  group "db" {
    volume "data" {
      type   = "host"
      source = "data"
      create = true
      sticky = true
    }
    task "db" {
      driver = "raw_exec"
      run    = "exec python3 -m http.server -b 127.0.0.1 PORT"
    }
  }
  group "web" {
    after = ["db"]
    constraint {
      attribute = "${node.unique.name}"
      value     = "client2"
    }
    network {
      port "db" { static = PORT }
    }
    service {
      port    = "db"
      address = "127.0.0.1"
      check {
        type     = "tcp"
        interval = "1s"
        timeout  = "1s"
      }
    }
    task "web" {
      driver = "raw_exec"
      run    = "exec sleep 100000"
    }
  }
}
"""


def problems(agent):
    return {one["ID"]: one["Verdict"]["Cause"] for one in agent.api().get("/v1/overview")["Problems"] or []}


@long_test
def test_only_a_failure_that_nobody_saw_is_notified_and_a_broken_receiver_is_a_problem(tmp_path):
    messages, repaired, gate = tmp_path / "messages", tmp_path / "repaired", tmp_path / "gate"
    messages.touch()
    with Cluster() as cluster:
        agent = cluster.ready(RECEIVER % ("ops", f"cat >> {messages}") + RECEIVER % ("broken", f"cat; test -e {repaired}"))
        submit = ["job", "submit", "-address", "http://" + agent.addresses()["http"], "-driver=raw_exec"]
        assert agent.cli(*submit, "-wait", "exit 7", check=False).returncode == 7
        assert agent.cli(*submit, "-wait", "-each", str(messages), "exit 7 {}", check=False).returncode == 1
        detached = agent.cli(*submit, "false").stdout.strip()
        with subprocess.Popen([BINARY, *submit, "-wait", f"until [ -e {gate} ]; do sleep 0.1; done; false"]) as command:
            abandoned = agent.api().wait("the job", "/v1/jobs?prefix=until", lambda jobs: jobs[0]["ID"])
            command.kill()
        gate.touch()
        until("both notifications", lambda: abandoned in messages.read_text() and detached in messages.read_text(), 2 * DEADLINE)
        until("the receiver's condition", lambda: "notify/broken" in problems(agent))
        seen = [job["ID"] for job in agent.api().get("/v1/jobs?prefix=exit")]
        assert len(seen) == 2 and not any(job in messages.read_text() + json.dumps(problems(agent)) for job in seen)
        repaired.touch()
        agent.cli("operator", "notify", "test")
        until("the condition's end", lambda: "notify/broken" not in problems(agent))


@needs_exec
def test_a_full_volume_disk_is_a_problem():
    with Cluster() as cluster:
        volumes = f"{cluster.folder}/volumes"
        subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", "size=1m", "tmpfs", volumes], check=True)
        subprocess.run(["fallocate", "-l", "1m", f"{volumes}/filler"], check=True)
        # The setting is meant for the agent's own disk, and is more than this one can ever have.
        agent = cluster.ready('client {\n options = { "disk.min_free" = "2MB" }\n}\n', client=f'host_volumes_dir = "{volumes}"\n')
        until("the condition", lambda: "volume-disk-full" in problems(agent).values())
        subprocess.run(["rm", f"{volumes}/filler"], check=True)
        until("its end", lambda: "volume-disk-full" not in problems(agent).values())


def test_a_deployment_is_no_finished_run_and_a_missing_database_comes_before_failing_checks(tmp_path):
    messages = tmp_path / "messages"
    messages.touch()
    with Cluster() as cluster:
        (server,) = cluster.start_servers(1, agent=RECEIVER % ("ops", f"cat >> {messages}"))
        api = cluster.leader().api()
        cluster.start_clients(1)
        home = api.wait("the node", "/v1/nodes", lambda nodes: nodes[0]["Status"] == "ready" and nodes[0]["ID"])
        server.cli("job", "run", "-detach", "-", input=PROJECT.replace("PORT", str(free_port())))
        api.wait_allocs("shop", lambda allocs: allocs[0]["ClientStatus"] == "running")
        cluster.start_clients(1)
        until("the deployment", lambda: api.get("/v1/job/shop/deployment")["Status"] == "successful")
        server.cli("node", "drain", "-enable", "-force", "-yes", "-detach", home)

        def with_failing_check():
            return [one["Verdict"] for one in api.get("/v1/overview")["Problems"] or [] if one["ID"] == "shop" and "check" in one["Verdict"]["Reason"]]

        (verdict,) = until("the failing check", with_failing_check, 2 * DEADLINE)
        assert verdict["Reason"].startswith('cannot place an allocation (group "db")') and "client1" in verdict["Help"], verdict
        server.cli("operator", "notify", "test")
        assert "run-finished" not in until("a later notification", messages.read_text)
