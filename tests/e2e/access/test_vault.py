"""Tasks and a real OpenBao: they log in with their identities, read secrets, see changes, and leave no token behind.

OpenBao runs in its dev mode on loopback, in memory; it fetches the cluster's keys by itself, as `setup vault` tells it to.
"""
import json
import os
import subprocess
import sys
import urllib.error
import urllib.request

import pytest
from harness import BINARY, DEADLINE, ApiError, Cluster, free_port, until

BAO = os.path.join(os.path.dirname(sys.executable), "bao")
ROOT = "root-pl4nted"  # part of every secret here: it may show up nowhere
POLL = "  template {\n    vault_default_lease_duration = \"1s\"\n    vault_retry {\n      backoff = \"100ms\"\n      max_backoff = \"500ms\"\n    }\n  }\n"


class Bao:
    """An OpenBao server in development mode."""

    def __init__(self, folder):
        self.folder = folder
        self.address = f"http://127.0.0.1:{free_port()}"
        self.environment = dict(os.environ, VAULT_ADDR=self.address, VAULT_TOKEN=ROOT, BAO_ADDR=self.address, BAO_TOKEN=ROOT, HOME=folder)
        self.popen = None
        self.start()

    def start(self):
        with open(os.path.join(self.folder, "bao.log"), "ab") as log:
            self.popen = subprocess.Popen(
                [BAO, "server", "-dev", f"-dev-listen-address={self.address[7:]}", f"-dev-root-token-id={ROOT}", "-dev-no-store-token"],
                stdout=log, stderr=log, stdin=subprocess.DEVNULL, env=self.environment)
        until("OpenBao to answer", self.answers)

    def answers(self):
        try:
            return self.call("GET", "sys/seal-status")
        except OSError:
            return None

    def stop(self):
        self.popen.terminate()
        self.popen.wait()

    def call(self, method, path, body=None):
        request = urllib.request.Request(f"{self.address}/v1/{path}", data=None if body is None else json.dumps(body).encode(), method=method,
                                         headers={"X-Vault-Token": ROOT})
        with urllib.request.urlopen(request, timeout=20) as answer:
            text = answer.read()
        return json.loads(text) if text else {}

    def write(self, path, **data):
        return self.call("PUT", path, data)

    def alive(self, accessor):
        try:
            return self.write("auth/token/lookup-accessor", accessor=accessor)["data"]
        except urllib.error.HTTPError:
            return None

    def tokens(self):
        """Display names of the tokens that tasks got."""
        found = [self.alive(a) for a in self.call("GET", "auth/token/accessors?list=true")["data"]["keys"]]
        return [t for t in found if t and t["path"] == "auth/jwt-nomad/login"]


@pytest.fixture(scope="module")
def world():
    with Cluster() as cluster:
        bao = Bao(cluster.folder)
        try:
            agent = cluster.single(client=POLL, more=f"""
vault {{
  enabled = true
  address = "{bao.address}"
  default_identity {{
    aud = ["vault.io"]
    ttl = "1h"
    extra_claims {{
      unique_id = "${{job.region}}:${{job.id}}"
    }}
  }}
}}
""")
            agent.api().wait_leader()
            agent.api().wait("a node that has Vault", "/v1/nodes", lambda nodes: nodes and agent.api().get(
                f"/v1/node/{nodes[0]['ID']}")["Attributes"].get("vault.version"))
            jwks = f"-jwks-url=http://{agent.addresses()['http']}/.well-known/jwks.json"
            done = subprocess.run([BINARY, "setup", "vault", "-y", jwks], env=bao.environment, capture_output=True, text=True, timeout=DEADLINE, check=False)
            assert done.returncode == 0, done.stdout + done.stderr
            assert done.stdout.count("[✔] Created") == 3
            yield agent, bao
        finally:
            bao.stop()


def job(name, hcl, kind="service"):
    return f"""
job "{name}" {{
  type = "{kind}"
  group "g" {{
    restart {{
      attempts = 1
      delay    = "100ms"
      interval = "1h"
      mode     = "fail"
    }}
    reschedule {{
      attempts  = 0
      unlimited = false
    }}
    task "t" {{
      driver = "raw_exec"
      {hcl}
      resources {{
        cpu    = 20
        memory = 16
      }}
    }}
  }}
}}
"""


def submit(agent, name, hcl, kind="service"):
    parsed = agent.api().put("/v1/jobs/parse", {"JobHCL": job(name, hcl, kind), "Canonicalize": True})
    return agent.api().put("/v1/jobs", {"Job": parsed})


def alloc_of(agent, name, *status):
    alloc = agent.api().wait_allocs(name, lambda a: a and a[0]["ClientStatus"] in status and a[0])
    return agent.api().get(f"/v1/allocation/{alloc['ID']}")


def events(alloc):
    return [f"{e['Type']}: {e['DisplayMessage']}" for e in alloc["TaskStates"]["t"]["Events"]]


def test_a_task_reads_its_secret_sees_it_change_and_its_token_ends_with_it(world):
    agent, bao = world
    bao.write("secret/data/default/web/db", data={"user": "ann-pl4nted"})
    submit(agent, "web", """
      config {
        command = "/bin/sh"
        args    = ["-c", "cat secrets/vault_token; echo; echo $VAULT_TOKEN; cat local/db; echo; exec sleep 300"]
      }
      vault {}
      template {
        data        = "{{ with secret \\"secret/default/web/db\\" }}{{ .Data.data.user }} {{ .Data.metadata.version }}{{ end }}"
        destination = "local/db"
      }""")
    alloc = alloc_of(agent, "web", "running")
    first = until("the task's output", lambda: (t := agent.api().logs(alloc["ID"], "t")).count("\n") == 3 and t).splitlines()
    assert first[0] == first[1] and first[0].startswith("s."), "the token is in its file and in the environment"
    assert first[2] == "ann-pl4nted 1"
    own = [t for t in bao.tokens() if t["meta"]["nomad_job_id"] == "web"]
    assert len(own) == 1 and own[0]["policies"] == ["default", "nomad-workloads"]

    bao.write("secret/data/default/web/db", data={"user": "bob-pl4nted"})
    until("the new value", lambda: agent.api().logs(alloc["ID"], "t").endswith("bob-pl4nted 2\n"))
    # The event reaches the servers a moment later.
    restarted = "Restart Signaled: Template with change_mode restart re-rendered"
    until("the restart to be told", lambda: restarted in events(agent.api().get(f"/v1/allocation/{alloc['ID']}")))

    agent.api().delete("/v1/job/web")
    until("its token to be revoked", lambda: not [t for t in bao.tokens() if t["meta"]["nomad_job_id"] == "web"])


def test_a_role_that_is_missing_and_a_token_that_is_revoked(world):
    agent, bao = world
    body = """
      config {
        command = "/bin/sh"
        args    = ["-c", "trap 'echo told' HUP; echo ready; while :; do sleep 0.1; done"]
      }
      vault {
        role        = "short"
        change_mode = "signal"
        env         = false
      }"""
    submit(agent, "early", body)
    # The error gives the cause and the fix. The restart policy controls retries.
    alloc = alloc_of(agent, "early", "failed")
    assert any('role "short" could not be found; create the role in Vault' in e for e in events(alloc)), events(alloc)

    role = bao.call("GET", "auth/jwt-nomad/role/nomad-workloads")["data"]
    claims = role["claim_mappings"] | {"/extra_claims/unique_id": "unique_id", "vault_role": "asked_for"}
    bao.write("auth/jwt-nomad/role/short", **(role | {"token_period": 4, "claim_mappings": claims}))
    submit(agent, "signalled", body)
    alloc = alloc_of(agent, "signalled", "running")
    until("the task to be ready", lambda: "ready" in agent.api().logs(alloc["ID"], "t"))
    mine = next(t for t in bao.tokens() if t["meta"]["nomad_job_id"] == "signalled")
    assert mine["meta"]["unique_id"] == "global:signalled" and mine["meta"]["asked_for"] == "short"
    bao.write("auth/token/revoke-accessor", accessor=mine["accessor"])
    until("the signal", lambda: "told" in agent.api().logs(alloc["ID"], "t"))
    assert agent.api().get(f"/v1/allocation/{alloc['ID']}")["TaskStates"]["t"]["Restarts"] == 0
    agent.api().delete("/v1/job/signalled")


def test_secret_blocks_and_certificates(world):
    agent, bao = world
    bao.write("sys/mounts/kv1", type="kv", options={"version": "1"})
    bao.write("kv1/app", colour="blue-pl4nted")
    bao.write("sys/mounts/pki", type="pki")
    bao.write("pki/root/generate/internal", common_name="test authority", ttl="24h")
    bao.write("pki/roles/web", allow_any_name=True, max_ttl="1h")
    bao.write("sys/policies/acl/more", policy='path "kv1/*" { capabilities = ["read"] } path "pki/issue/web" { capabilities = ["update"] }')
    role = bao.call("GET", "auth/jwt-nomad/role/nomad-workloads")["data"]
    bao.write("auth/jwt-nomad/role/more", **(role | {"token_policies": ["nomad-workloads", "more"]}))
    submit(agent, "more", """
      config {
        command = "/bin/sh"
        args    = ["-c", "echo $COLOUR; cat local/all; test -e secrets/vault_token || echo no file; echo [$VAULT_TOKEN]"]
      }
      env {
        COLOUR = "${secret.app.colour}"
      }
      vault {
        role         = "more"
        disable_file = true
        env          = false
      }
      secret "app" {
        provider = "vault"
        path     = "kv1/app"
      }
      template {
        data        = "{{ with pkiCert \\"pki/issue/web\\" \\"common_name=a.example.test\\" }}{{ .Cert }}{{ .Key }}{{ .CA }}{{ end }}"
        destination = "local/all"
      }""", kind="batch")
    alloc = alloc_of(agent, "more", "complete", "failed")
    assert alloc["ClientStatus"] == "complete", events(alloc)
    lines = agent.api().logs(alloc["ID"], "t").splitlines()
    assert lines[0] == "blue-pl4nted" and lines[-2:] == ["no file", "[]"]
    assert sum(line.startswith("-----BEGIN") for line in lines) == 3


def test_what_the_job_gets_and_what_is_refused(world):
    agent, _ = world
    stored = agent.api().get("/v1/job/web?namespace=default")
    group = stored["TaskGroups"][0]
    identity = next(i for i in group["Tasks"][0]["Identities"] if i["Name"] == "vault_default")
    assert identity["Audience"] == ["vault.io"] and identity["TTL"] == 3600 * 10**9 and not identity["Env"]
    assert {"LTarget": "${attr.vault.version}", "RTarget": ">= 0.6.1", "Operand": "semver"} in group["Constraints"]
    with pytest.raises(ApiError, match='Vault \\\\?"eu\\\\?" not enabled but used in the job'):
        submit(agent, "else", 'config {\n  command = "true"\n}\nvault {\n  cluster = "eu"\n}')


def test_a_task_waits_for_a_vault_that_is_away_and_no_secret_is_told(world):
    agent, bao = world
    bao.stop()
    submit(agent, "late", 'config {\n  command = "/bin/sh"\n  args = ["-c", "exec sleep 300"]\n}\nvault {}')
    pending = agent.api().wait_allocs("late", lambda a: a and any(
        e["Type"] == "Vault" for e in (a[0]["TaskStates"] or {}).get("t", {}).get("Events") or []) and a[0])
    assert pending["ClientStatus"] == "pending"
    told = next(e["DisplayMessage"] for e in pending["TaskStates"]["t"]["Events"] if e["Type"] == "Vault")
    assert 'Vault "default" cannot be reached' in told and "check the vault block" in told
    seen = [agent.log()]
    for path in ("/v1/allocations?task_states=true", "/v1/jobs", "/v1/metrics", "/v1/agent/self", "/v1/evaluations", "/v1/nodes", "/v1/deployments"):
        seen.append(json.dumps(agent.api().get(path)))
    for alloc in agent.api().get("/v1/allocations"):
        seen.append(json.dumps(agent.api().get(f"/v1/allocation/{alloc['ID']}")))
    assert "pl4nted" not in "".join(seen)
    assert "eyJ" not in "".join(seen), "an identity"
    agent.api().delete("/v1/job/late")


def test_setup_vault_takes_back_what_it_made(world):
    agent, bao = world
    bao.start()
    environment = bao.environment | {"NOMAD_ADDR": "http://" + agent.addresses()["http"]}

    def run(*more):
        return subprocess.run([BINARY, "setup", "vault", *more], env=environment, capture_output=True, text=True, timeout=DEADLINE, check=False,
                              stdin=subprocess.DEVNULL)

    assert run("-destroy", "-y").stdout == "Nothing to delete.\n", "OpenBao began anew"
    assert run("-y", f"-jwks-url=http://127.0.0.1:{free_port()}/nothing").returncode == 1
    jwks = f"-jwks-url=http://{agent.addresses()['http']}/.well-known/jwks.json"
    assert run("-y", jwks).returncode == 0
    assert run("-y", jwks).stdout.count("already") == 3
    assert run("-destroy", "-y").stdout.count("Deleted") == 3
    assert "-y" in run().stderr
    assert run("-check").stdout == "Nomad cluster is ready to use workload identities with Vault.\n"
