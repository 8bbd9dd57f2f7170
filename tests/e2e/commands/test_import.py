"""`operator import` between this program and Nomad, and between two clusters of this program; each object is compared with what it was.

NL_NOMAD names a `nomad` program; without it only the second part runs.
"""
import json
import os
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from access.test_acl import TokenApi, answered
from harness import BINARY, DEADLINE, Agent, Api, Cluster, Process, free_port, until
from upgrades.test_released_data import different

NOMAD = os.environ.get("NL_NOMAD")
ACL = "acl {\n  enabled = true\n}\n"
SOURCE = """job "web" {
  group "g" {
    count = 0
    update {
      auto_revert = true
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["1000"]
      }
      template {
        data        = "{{ with nomadVar \\"app/a\\" }}{{ .word }}{{ end }}"
        destination = "local/word"
      }
    }
  }
}
"""


class Nomad(Process):
    """HashiCorp's own agent on loopback, a server and client in one."""

    def __init__(self, cluster):
        self.name, self.port = "nomad", free_port()
        data, config = os.path.join(cluster.folder, "nomad"), os.path.join(cluster.folder, "nomad.hcl")
        with open(config, "w", encoding="utf-8") as f:
            f.write(f'data_dir = "{data}"\nbind_addr = "127.0.0.1"\nports {{\n  http = {self.port}\n  rpc = {free_port()}\n  serf = {free_port()}\n}}\n'
                    'disable_update_check = true\nadvertise {\n  http = "127.0.0.1"\n  rpc = "127.0.0.1"\n  serf = "127.0.0.1"\n}\n'
                    f"server {{\n  enabled = true\n  bootstrap_expect = 1\n}}\n{ACL}")
        super().__init__(["agent", "-config", config], cluster.folder, "nomad")

    def start(self):
        self.arguments[0] = NOMAD
        super().start()

    def addresses(self):
        return {"http": f"127.0.0.1:{self.port}"}


def manager(agent):
    """Provides access with the bootstrap token."""
    api = Api(agent.addresses()["http"])
    api.wait_leader()
    token = until("the first token", lambda: answered(lambda: api.put("/v1/acl/bootstrap")))["SecretID"]
    api = TokenApi(api.address, token)
    until("the keyring", lambda: answered(lambda: api.put("/v1/var/first", {"Path": "first", "Items": {"a": "b"}})))
    return api


def batch(name, **more):
    return {"ID": name, "Name": name, "Type": "batch", "Datacenters": ["*"], "TaskGroups": [{"Name": "g", "Count": 1, "Tasks": [
        {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}}]}], **more}


def fill(api, quotas):
    if quotas:
        api.put("/v1/quota", {"Name": "team", "Limits": [{"Region": "global", "RegionLimit": {"CPU": 2500, "Cores": -1}}]})
    api.put("/v1/namespace", {"Name": "apps", "Description": "d", "Meta": {"team": "a"}, "Capabilities": {"DisabledTaskDrivers": ["docker"]},
                              "Quota": "team" if quotas else ""})
    api.put("/v1/node/pools", {"Name": "gpu", "Description": "cards", "Meta": {"a": "b"}})
    api.put("/v1/acl/policy/dev", {"Name": "dev", "Description": "d", "Rules": 'namespace "apps" {\n  policy = "write"\n}\n'})
    api.put("/v1/acl/role", {"Name": "devs", "Description": "r", "Policies": [{"Name": "dev"}]})
    for number in range(3):
        path = f"app/a{number or ''}"
        api.put(f"/v1/var/{path}?namespace=apps", {"Namespace": "apps", "Path": path, "Items": {"word": "swordfish", "n": str(number)}})
    web = api.put("/v1/jobs/parse", {"JobHCL": SOURCE, "Canonicalize": True})
    api.put("/v1/jobs", {"Job": web, "Submission": {"Source": SOURCE, "Format": "hcl2"}})
    api.put("/v1/jobs?namespace=apps", {"Job": batch("greet", Namespace="apps", ParameterizedJob={"MetaRequired": ["who"]})})
    api.put("/v1/jobs", {"Job": batch("nightly", Periodic={"Enabled": True, "SpecType": "cron", "Spec": "0 0 1 1 *"})})
    api.put("/v1/jobs", {"Job": batch("gone")})
    api.delete("/v1/job/gone")


PATHS = ["/v1/namespace/apps", "/v1/node/pool/gpu", "/v1/acl/policy/dev", "/v1/acl/role/name/devs", "/v1/var/app/a?namespace=apps",
         "/v1/var/app/a1?namespace=apps", "/v1/var/app/a2?namespace=apps", "/v1/job/web", "/v1/job/greet?namespace=apps", "/v1/job/nightly",
         "/v1/job/web/submission?version=0"]
SERVERS_OWN = {"NomadTokenID", "CreateIndex", "ModifyIndex", "JobModifyIndex", "CreateTime", "ModifyTime", "SubmitTime", "Hash", "Status", "StatusDescription",
               "Stable", "Version", "RulesJSON", "JobIndex"}


def written_part(value, top=True):
    """Returns the user-supplied fields, without those that a server adds."""
    if isinstance(value, dict):
        return {k: written_part(v, False) for k, v in value.items() if k not in SERVERS_OWN and not (top and k == "ID" and "Policies" in value)}
    return [written_part(v, False) for v in value] if isinstance(value, list) else value


def copy(source, target, *flags, token=None):
    """Runs the import; its exit code, and its table by kind and name."""
    environment = {k: v for k, v in os.environ.items() if not k.startswith("NOMAD_")}
    environment |= {"NOMAD_ADDR": f"http://{target.address}", "NOMAD_TOKEN": token or target.token, "NOMAD_FROM_TOKEN": source.token}
    done = subprocess.run([BINARY, "operator", "import", f"-from=http://{source.address}", *flags], env=environment,
                          capture_output=True, text=True, timeout=DEADLINE, check=False)
    rows = [line.split(None, 2) for line in done.stdout.splitlines()[1:] if line and not line.startswith("Nothing")]
    return done.returncode, {f"{kind} {name}": what for kind, name, what in rows}, done.stderr


@pytest.mark.parametrize("source", [pytest.param("nomad", marks=pytest.mark.skipif(not NOMAD, reason="NL_NOMAD names no nomad")), "nomad-lite"])
def test_a_cluster_is_copied(source):
    with Cluster() as cluster:
        ports = "ports {\n  http = 0\n  rpc = 0\n  serf = 0\n}\nserver {\n  enabled = true\n  bootstrap_expect = 1\n}\n" + ACL
        old = Nomad(cluster) if source == "nomad" else Agent(cluster, "old", ports)
        cluster.servers += [old, new := Agent(cluster, "new", ports)]
        old, new = manager(old), manager(new)
        quotas = source == "nomad-lite"  # Nomad's free edition has none
        fill(old, quotas)

        code, shown, error = copy(old, new)
        assert code == 0, error
        assert shown["job default/web"] == "would be created" and shown["job default/gone"].startswith("not copied: the job is stopped")
        assert [j["ID"] for j in new.get("/v1/jobs?namespace=*")] == [] and len(new.get("/v1/namespaces")) == 1

        code, shown, error = copy(old, new, "-only=quota", "-only=namespace", "-only=variable/apps/app/a", "-apply")
        assert code == 0 and set(shown) - {"quota team"} == {"namespace apps", "namespace default", "variable apps/app/a"}, (shown, error)
        new.put("/v1/var/app/a?namespace=apps", {"Namespace": "apps", "Path": "app/a", "Items": {"word": "mine"}})
        code, shown, error = copy(old, new, "-apply")
        assert code == 0 and shown["variable apps/app/a"].startswith("differs; left unchanged"), (shown, error)
        assert new.get("/v1/var/app/a?namespace=apps")["Items"] == {"word": "mine"}
        code, shown, error = copy(old, new, "-apply", "-overwrite")
        assert code == 0 and shown["variable apps/app/a"] == "replaced", (shown, error)
        for path in PATHS + ["/v1/quota/team"] * quotas:
            assert different(written_part(old.get(path)), written_part(new.get(path)), path) == []
        code, shown, _ = copy(old, new)
        assert code == 0 and {what for what in shown.values() if not what.startswith("not copied")} == {"identical in both clusters"}, shown

        # Stop the job in the source first, so that it does not run twice. Naming it in -only starts it in the target.
        code, shown, error = copy(old, new, "-only=job/default/gone", "-apply")
        assert code == 0 and shown == {"job default/gone": "created"}, (shown, error)
        assert not new.get("/v1/job/gone")["Stop"]

        # Copy back, with a new namespace and its job. Nomad Community Edition receives the namespace without its quota.
        old.delete("/v1/job/web?purge=true")
        old.delete("/v1/var/app/a?namespace=apps")
        new.put("/v1/quota", {"Name": "late", "Limits": [{"Region": "global", "RegionLimit": {"CPU": 100}}]})
        new.put("/v1/namespace", {"Name": "late", "Quota": "late"})
        new.put("/v1/jobs?namespace=late", {"Job": batch("greet", Namespace="late", ParameterizedJob={})})
        code, shown, error = copy(new, old, "-apply")
        assert shown["quota late"].startswith("created" if quotas else "not copied") and shown["job late/greet"] == "created", (shown, error)
        assert old.get("/v1/namespace/late").get("Quota", "") == ("late" if quotas else "")
        assert code == 0 and shown["job default/web"] == "created" and shown["variable apps/app/a"] == "created", (shown, error)
        assert old.get("/v1/job/web")["TaskGroups"][0]["Tasks"][0]["Config"] == new.get("/v1/job/web")["TaskGroups"][0]["Tasks"][0]["Config"]
        assert old.get("/v1/var/app/a?namespace=apps")["Items"] == {"word": "swordfish", "n": "0"}


def test_who_may_not_is_told():
    with Cluster() as cluster:
        agent = cluster.single(ACL)
        api = manager(agent)
        refused = TokenApi(api.address, "no-such-token")
        code, shown, error = copy(refused, api)
        assert code == 1 and not shown and "403" in error and "Error reading from" in error


def quota(name, **limit):
    """Returns a quota in the format of Nomad Enterprise."""
    everything = {"CPU": 0, "Cores": 0, "MemoryMB": 0, "MemoryMaxMB": 0, "Devices": None, "NUMA": None, "SecretsMB": 0,
                  "Storage": {"VariablesMB": 0, "HostVolumesMB": 0}, "NodePools": None}
    return {"Name": name, "Description": "d", "CreateIndex": 8, "ModifyIndex": 56, "Limits": [
        {"Region": "global", "RegionLimit": everything | limit, "VariablesLimit": 0, "Hash": "NLOoV2WBU8ieJIrYXXx8NRb5C2xU61pVVWRDLEIMxlU="}]}


def namespace(name, under):
    return {"Name": name, "Description": "", "Quota": under, "Capabilities": None, "NodePoolConfiguration": None, "VaultConfiguration": None,
            "ConsulConfiguration": None, "Meta": None, "Hash": "ooDMLkAZ5Tz1NVnZBEHnTq8ygWwuiUyt6Rh0dB7RgKw=", "CreateIndex": 9, "ModifyIndex": 57}


RECORDED = {
    "/v1/quotas": [quota("team", CPU=2500, MemoryMB=1000, Devices=[{"Name": "nvidia/gpu", "Count": 1, "Constraints": None, "Affinities": None}]),
                   quota("sockets", NUMA={"Affinity": "require", "Devices": None})],
    "/v1/namespaces": [namespace("dev", "team"), namespace("research", "sockets")],
}


class Recorded(BaseHTTPRequestHandler):
    def do_GET(self):
        text = json.dumps(RECORDED.get(self.path.split("?")[0], [])).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


def test_quotas_of_nomads_paid_edition():
    """Nomad Community Edition has no quotas, so a fake server sends the responses of Nomad Enterprise."""
    with Cluster() as cluster, ThreadingHTTPServer(("127.0.0.1", 0), Recorded) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        old = TokenApi(f"127.0.0.1:{server.server_port}", "")
        new = manager(cluster.single(ACL))
        code, shown, error = copy(old, new, "-apply")
        assert code == 1 and shown["quota team"] == shown["namespace dev"] == "created", (shown, error)
        # An unsupported limit is reported, and the objects that depend on it are not copied.
        assert shown["quota sockets"].startswith("REJECTED") and "numa" in shown["quota sockets"], shown
        assert shown["namespace research"].startswith("REJECTED") and "sockets" in shown["namespace research"], shown
        limit = new.get("/v1/quota/team")["Limits"][0]["RegionLimit"]
        assert (limit["CPU"], limit["MemoryMB"], limit["Devices"][0]["Count"]) == (2500, 1000, 1)
        assert new.get("/v1/namespace/dev")["Quota"] == "team"
        code, shown, error = copy(old, new)
        assert shown["quota team"] == shown["namespace dev"] == "identical in both clusters", (shown, error)
        server.shutdown()
