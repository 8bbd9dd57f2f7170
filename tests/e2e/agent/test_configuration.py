"""What the configuration of servers and clients says is what they do, and what it cannot say is told."""
import json
import socket

import pytest
from harness import ApiError, Cluster, until

SECOND = 1_000_000_000
SERVER = """
  job_default_priority = 60
  job_max_priority = 200
  job_max_count = 3
  enable_event_broker = false
  redundancy_zone = "a"
  default_scheduler_config {
    scheduler_algorithm = "spread"
  }
  search {
    fuzzy_enabled = false
  }
"""
AGENT = """
autopilot {
  cleanup_dead_servers = false
}
ui {
  enabled = false
}
"""
PLUGIN = """#!/bin/sh
if [ "$1" = fingerprint ]; then
  echo '{"type": "secrets", "version": "1.2.3"}'
elif [ "$2" = none ]; then
  echo '{"error": "there is nothing"}'
else
  echo "{\\"result\\": {\\"path\\": \\"$2\\", \\"mood\\": \\"$MOOD $NOMAD_JOB_ID\\"}}"
fi
"""


def job(name, command, count=1, group=None, **task):
    return {"Job": {"ID": name, "Name": name, "Type": "service", "Datacenters": ["*"], "TaskGroups": [{
        "Name": "g", "Count": count, "RestartPolicy": {"Attempts": 0, "Interval": 60 * SECOND, "Delay": SECOND, "Mode": "fail"}, **(group or {}),
        "Tasks": [{"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", command]},
                   "Resources": {"CPU": 20, "MemoryMB": 16}, **task}]}]}}


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    """A server and a client, and the socket that the client's figures are sent to."""
    folder = tmp_path_factory.mktemp("plugins")
    (folder / "secrets").mkdir()
    plugin = folder / "secrets" / "moods"
    plugin.write_text(PLUGIN)
    plugin.chmod(0o755)
    figures = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    figures.bind(("127.0.0.1", 0))
    figures.settimeout(30)
    with Cluster() as cluster:
        server, = cluster.start_servers(1, more=lambda _: SERVER, agent=AGENT)
        client, = cluster.start_clients(
            1, client=f'  node_max_allocs = 2\n  disable_remote_exec = true\n  common_plugin_dir = "{folder}"\n'
                      "  template {\n    disable_file_sandbox = true\n  }\n",
            more=f'telemetry {{\n  datadog_address = "127.0.0.1:{figures.getsockname()[1]}"\n  datadog_tags = ["team:x"]\n}}\n')
        api = server.api()
        api.wait_leader()
        api.wait("the plugin to be known", "/v1/nodes", lambda n: n and n[0]["Status"] == "ready")
        yield server, client, figures
    figures.close()


def refused(call, *arguments):
    with pytest.raises(ApiError) as error:
        call(*arguments)
    return error.value.status, error.value.text


def test_a_new_cluster_begins_with_what_its_servers_say(world):
    api = world[0].api()
    assert api.wait("the scheduler's", "/v1/operator/scheduler/configuration",
                    lambda c: c["SchedulerConfig"]["SchedulerAlgorithm"] == "spread")
    assert api.wait("autopilot's", "/v1/operator/autopilot/configuration", lambda c: c["CleanupDeadServers"] is False)


def test_bounds_of_jobs(world):
    api = world[0].api()
    api.put("/v1/jobs", job("plain", "exit 0", count=0))
    assert api.get("/v1/job/plain")["Priority"] == 60
    urgent = job("urgent", "exit 0", count=0)
    urgent["Job"]["Priority"] = 150
    api.put("/v1/jobs", urgent)
    urgent["Job"]["Priority"] = 201
    assert "job priority must be between [1, 200]" in refused(api.put, "/v1/jobs", urgent)[1]
    assert "greater than configured job_max_count: 4 > 3" in refused(api.put, "/v1/jobs", job("many", "exit 0", count=4))[1]


def test_what_is_switched_off_says_so(world):
    server = world[0]
    api = server.api()
    assert "enable_event_broker" in refused(api.get, "/v1/event/stream")[1]
    assert refused(api.put, "/v1/search/fuzzy", {"Text": "web", "Context": "all"}) == (500, "fuzzy search is not enabled")
    assert refused(api.get, "/ui/")[0] == 404


def test_a_setting_without_effect_is_named(world):
    server = world[0]
    assert "server.redundancy_zone has no effect" in server.log()


def test_figures_are_sent_on(world):
    figures = world[2]
    lines = until("a figure of the client", lambda: [
        line for line in figures.recv(65536).decode().splitlines() if line.startswith("nomad.runtime.num_goroutines:")])
    name, kind, tags = lines[0].split("|")
    assert float(name.split(":")[1]) > 1 and kind == "g" and "team:x" in tags


def test_the_node_of_an_agent_is_the_one_it_speaks_of(world):
    api = world[1].api()
    mine = api.get("/v1/agent/self")["stats"]["client"]["node_id"]
    api.put("/v1/client/metadata", {"Meta": {"mood": "good"}})
    assert api.get("/v1/client/metadata")["Dynamic"] == {"mood": "good"}
    assert world[0].api().get(f"/v1/client/metadata?node_id={mine}")["Dynamic"] == {"mood": "good"}
    assert api.get("/v1/client/stats")["Memory"]["Total"] > 0
    assert refused(world[0].api().get, "/v1/client/stats") == (400, "No local Node and node_id not provided")


def test_an_agent_that_is_a_client_knows_the_servers(world):
    api = world[1].api()
    for path in ("/v1/agent/members", "/v1/status/peers", "/v1/status/leader", "/v1/regions"):
        assert api.get(path) == world[0].api().get(path) not in ([], "")
    figures = api.wait("a heartbeat", "/v1/agent/self", lambda a: a["stats"]["client"]["last_heartbeat"] != "never" and a["stats"]["client"])
    assert figures["heartbeat_ttl"].endswith("s") and figures["last_heartbeat"].endswith("s") and figures["num_allocations"] == "0"


def test_a_node_takes_no_more_than_it_may_and_nobody_enters(world):
    server = world[0]
    api = server.api()
    api.put("/v1/jobs", job("three", "exec sleep 1000", count=3))
    running = api.wait_allocs("three", lambda a: [x for x in a if x["ClientStatus"] == "running"] if len(a) == 2 and all(
        x["ClientStatus"] == "running" for x in a) else None)
    blocked = api.wait("an evaluation to wait", "/v1/job/three/evaluations", lambda e: [x for x in e if x["Status"] == "blocked"])
    assert blocked[0]["FailedTGAllocs"]["g"]["DimensionExhausted"] == {"max allocation exceeded": 1}
    done = server.cli("alloc", "exec", running[0]["ID"], "true", check=False)
    assert done.returncode != 0 and "Permission denied" in done.stdout + done.stderr
    api.delete("/v1/job/three?purge=true")
    api.wait("their end", "/v1/allocations", lambda a: all(x["ClientStatus"] != "running" for x in a))


def test_secrets_of_a_plugin_and_files_of_the_node(world):
    api = world[0].api()
    node = api.wait("the plugin", "/v1/nodes?os=true", lambda n: n)[0]["ID"]
    api.wait("the plugin", f"/v1/node/{node}", lambda n: n["Attributes"].get("plugins.secrets.moods.version") == "1.2.3")
    secret = {"Name": "s", "Provider": "moods", "Path": "some/path", "Env": {"MOOD": "good"}}
    later = {"Name": "t", "Provider": "moods", "Path": "other", "Env": {"MOOD": "${secret.s.mood} ${NOMAD_TASK_NAME}"}}
    api.put("/v1/jobs", job(
        "moody", 'echo "$WHERE $HOW"; cat local/copy; exec sleep 1000', Secrets=[secret, later], Env={"WHERE": "${secret.s.path}", "HOW": "${secret.t.mood}"},
        Templates=[{"SourcePath": "/etc/hostname", "DestPath": "local/copy"}]))
    alloc = api.wait_allocs("moody", lambda a: a and a[0]["ClientStatus"] == "running" and a[0])
    with open("/etc/hostname", encoding="utf-8") as f:
        wanted = "some/path good moody t moody\n" + f.read()
    until("its words", lambda: api.logs(alloc["ID"], "t") == wanted)
    api.delete("/v1/job/moody?purge=true")
    secret["Path"] = "none"
    api.put("/v1/jobs", job("sad", "exit 0", Secrets=[secret]))
    alloc = api.wait_allocs("sad", lambda a: a and a[0]["ClientStatus"] == "failed" and a[0])
    assert "there is nothing" in json.dumps(alloc["TaskStates"]["t"]["Events"])


def test_a_policy_bound_to_a_job_lets_its_templates_read():
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n")
        agent.api().wait_leader()
        token = agent.api().put("/v1/acl/bootstrap")["SecretID"]

        def nomad(*arguments, text=None):
            return agent.cli(*arguments, token=token, input=text).stdout

        nomad("var", "put", "shared/db", "user=ann")
        nomad("acl", "policy", "apply", "-namespace", "default", "-job", "reader", "shared", "-",
              text='namespace "default" {\n  variables {\n    path "shared/*" {\n      capabilities = ["read", "list"]\n    }\n  }\n}\n')
        source = """job "%s" {
  group "g" {
    restart {
      attempts = 0
      mode     = "fail"
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "cat local/x; echo $USER_OF_DB; exec sleep 1000"]
      }
      secret "db" {
        provider = "nomad"
        path     = "shared/db"
      }
      env {
        USER_OF_DB = "${secret.db.user}"
      }
      template {
        destination = "local/x"
        data        = <<EOF
{{ range nomadVarList "shared" }}{{ . }} {{ end }}{{ with nomadVar "shared/db" }}{{ .user }}{{ end }}
EOF
      }
    }
  }
}
"""
        for name in ("reader", "stranger"):
            nomad("job", "run", "-detach", "-", text=source % name)
        until("the reader to have read", lambda: "shared/db ann\nann\n" in nomad("alloc", "logs", "-job", "reader", "t"))
        until("the stranger to be refused", lambda: "Permission denied" in nomad("operator", "api", "/v1/job/stranger/allocations"))


def test_a_stray_key_in_a_block_with_a_label_is_named_and_a_typo_refused(tmp_path):
    with Cluster() as cluster:
        agent = cluster.ready('plugin "docker" {\n  pull_activity_timeout = "15m"\n}\n', f'host_volume "v" {{\n  path = "{tmp_path}"\n  owner = "me"\n}}\n')
        for said in (agent.cli("config", "validate", agent.config_path).stderr, until("the warnings", lambda: "plugin.docker" in agent.log() and agent.log())):
            assert "plugin.docker.pull_activity_timeout has no effect: plugin options belong in the config block" in said
            assert "client.host_volume.v.owner has no effect: unknown setting" in said
        (tmp_path / "typo.hcl").write_text('plugin "docker" {\n  confg {}\n}\n')
        assert 'did you mean "config"' in agent.cli("config", "validate", str(tmp_path / "typo.hcl"), check=False).stderr
