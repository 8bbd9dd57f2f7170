"""Commands that newcomers type without reading the manual, and requests that other people's clients send."""
import hashlib
import json
import re
import urllib.request

import pytest
from harness import Cluster, until


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        yield cluster.ready()


def task(name, script, more=""):
    return f'task "{name}" {{\n driver = "raw_exec"\n config {{\n command = "/bin/sh"\n args = ["-c", "{script}"]\n}}\n{more}}}\n'


def test_logs_by_time_count_stream_and_task(agent):
    # The task pauses because times have a resolution of one second.
    tasks = task("web", "echo one; until [ -s ../alloc/logs/web.stdout.0 ]; do sleep 0.1; done; sleep 1.1; echo two >&2; "
                        "until [ -s ../alloc/logs/web.stderr.0 ]; do sleep 0.1; done; sleep 1.1; echo three; printf four") + task("db", "true")
    agent.cli("job", "run", "-detach", "-", input=f'job "logs" {{\n type = "batch"\n group "g" {{\n{tasks}}}\n}}\n')
    agent.api().wait("the job to finish", "/v1/job/logs", lambda job: job["Status"] == "dead")

    def logs(*flags):
        return [line.split() for line in agent.cli("job", "logs", *flags, "logs").stdout.splitlines()]
    lines = logs("-since", "2d")
    assert [line[1:] for line in lines] == [["g/web", word] for word in ("one", "two", "three", "four")]
    assert logs("-since", lines[1][0]) == lines[1:] == logs("-n", "3", "-timestamps") == logs("-since", lines[1][0][:19])
    assert logs("-stderr") == [["g/web", "two"]] and logs("-task", "db") == [] and logs("-f", "-n", "1", "-stdout") == [["g/web", "four"]]
    assert "must be a duration" in agent.cli("job", "logs", "-since", "soon", "logs", check=False).stderr
    assert "log-times" not in agent.cli("alloc", "fs", "-job", "logs").stdout
    agent.cli("system", "gc")
    until("the retained logs", lambda: not agent.api().get("/v1/jobs?prefix=logs") and
          agent.cli("job", "logs", "-since", "1h", "logs", check=False).stdout.split() == sum(lines, []))


def test_rollback_skips_failed_and_scaled_versions(agent):
    def run(script, *flags):
        agent.cli("job", "run", *flags, "-", input=f'job "web" {{\n update {{\n min_healthy_time = "0s"\n}}\n{script}}}\n')
    run(task("t", "exec sleep 600"))
    assert "no earlier version" in agent.cli("job", "rollback", "web", check=False).stderr
    run(task("t", "true", 'constraint {\n attribute = "${node.class}"\n value = "none"\n}\n'), "-detach")
    run(task("t", "exec sleep 700"))
    agent.cli("job", "scale", "-detach", "web", "2")
    assert "from version 3 to version 0" in agent.cli("job", "rollback", "-detach", "web").stdout
    assert "sleep 600" in json.dumps(agent.api().get("/v1/job/web"))


def test_lists_show_the_product_version(agent):
    # A build from a source archive has no revision.
    version, revision = re.search(r"nomad-lite v(\S+)\n(?:Revision (\S+))?", agent.cli("version").stdout).groups("")
    for command in ("server members", "node status -verbose", "operator autopilot health"):
        assert f"+lite.{version}.{revision}".rstrip(".") + " " in agent.cli(*command.split()).stdout
    status = json.loads(agent.cli("cluster", "status", "-json").stdout)
    assert [(one["Version"], one["Revision"]) for one in status["Servers"] + status["Nodes"]] == [(version, revision)] * 2 and status["Servers"][0]["Leader"]


def test_the_registry_lists_repositories_and_pages_of_tags(agent):
    def call(method, path, body=None):
        request = urllib.request.Request(f"http://{agent.addresses()['http']}{path}", body, {"Content-Type": "application/json"}, method=method)
        with urllib.request.urlopen(request) as response:
            return json.loads(response.read() or "{}"), response.headers["Link"]
    config = b'{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[]}}'
    digest = "sha256:" + hashlib.sha256(config).hexdigest()
    call("POST", f"/v2/default/app/blobs/uploads/?digest={digest}", config)
    manifest = {"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "layers": [],
                "config": {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": digest, "size": len(config)}}
    for tag in "abc":
        call("PUT", f"/v2/default/app/manifests/{tag}", json.dumps(manifest).encode())
    page, link = call("GET", "/v2/default/app/tags/list?n=2")
    assert page["tags"] == ["a", "b"] and call("GET", link[1:link.index(">")]) == ({"name": "default/app", "tags": ["c"]}, None)
    assert call("GET", "/v2/_catalog") == ({"repositories": ["default/app"]}, None)


def test_a_quota_limits_the_volumes_of_a_node_pool(agent, tmp_path):
    pools = [{"NodePool": "default", "Storage": {"HostVolumesMB": 50}}, {"NodePool": "other", "Storage": {"HostVolumesMB": 1}}]
    agent.api().put("/v1/quota/q", {"Name": "q", "Limits": [{"Region": "global", "RegionLimit": {"NodePools": pools}}]})
    agent.cli("namespace", "apply", "-quota", "q", "small")
    [node] = agent.api().get("/v1/nodes")

    def register(name):
        (tmp_path / name).mkdir()
        volume = f'type = "host"\nnamespace = "small"\nname = "{name}"\nnode_id = "{node["ID"]}"\nhost_path = "{tmp_path / name}"\ncapacity = "30MiB"\n'
        return agent.cli("volume", "register", "-", input=volume, check=False)
    assert register("a").returncode == 0
    assert 'allows 50 MiB of dynamic host volumes in node pool "default"' in register("b").stderr


def test_hints_and_a_multiregion_job_of_one_region_with_acls():
    with Cluster() as cluster:
        secured = cluster.single("acl {\n  enabled = true\n}\n")
        root = until("a token", lambda: secured.cli("acl", "bootstrap", "-t", "{{.SecretID}}", check=False).stdout.strip())

        def cli(*arguments, **more):
            return secured.cli(*arguments, token=root, **more)
        assert "token_max_expiration_ttl" in cli("acl", "token", "create", "-type", "management", "-ttl", "2160h", check=False).stderr
        template = 'template {\n data = "{{ with nomadVar \\"other\\" }}{{ .k }}{{ end }}"\n destination = "local/f"\n}\n'
        cli("job", "run", "-", input=f'job "dump" {{\n type = "batch"\n periodic {{\n crons = ["0 3 1 1 *"]\n}}\n{task("t", "true", template)}}}\n')
        cli("job", "periodic", "force", "-detach", "dump")
        cli("job", "run", "-detach", "-", input=f'job "m" {{\n multiregion {{\n region "global" {{\n}}\n}}\n{task("t", "exec sleep 600")}}}\n')
        until("the job to run", lambda: "running" in cli("job", "allocs", "m").stdout)
        cli("job", "stop", "-global", "-detach", "m")

        def hint():
            status = cli("job", "status", "-verdict", "dump/")
            return re.search(r"at (nomad/jobs/\S+)", status.stdout + status.stderr)
        assert until("the hint", hint)[1] == "nomad/jobs/dump."
