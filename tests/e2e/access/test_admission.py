"""Admission policies apply to every route that submits jobs or volumes, and the manual's example works."""

import re
import subprocess

import pytest
from access.test_acl import TokenApi, bootstrap
from harness import BINARY, DEADLINE, ROOT, Api, ApiError, Cluster
from manual_pages import block_of

# Rejects marked jobs. A batch queue command is stored in its job's metadata.
MARKED = """
main = rule {
  (job.meta["seal"] else "") is not "broken" and
  all values(job.meta) as v { v not matches "forbidden" } and
  all job.task_groups as g { g.count < 7 }
}
"""
REFUSED = 'Rule "main"'


def job(name, **more):
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}}
    return {"Job": {"ID": name, "Name": name, "Type": "batch", "Datacenters": ["*"], "TaskGroups": [{"Name": "g", "Count": 1, "Tasks": [task]}], **more}}


def policy(api, text, level, name="marked", scope="submit-job"):
    return api.put(f"/v1/sentinel/policy/{name}", {"Name": name, "Scope": scope, "EnforcementLevel": level, "Policy": text})


def refusal(call, *arguments):
    with pytest.raises(ApiError) as error:
        call(*arguments)
    assert error.value.status == 500, error.value
    return str(error.value)


def test_every_door_asks(tmp_path):
    with Cluster() as cluster:
        agent = cluster.single()
        api = agent.api()
        api.wait_leader()
        broken = {"Meta": {"seal": "broken"}}
        api.put("/v1/jobs", job("old", **broken))
        api.put("/v1/jobs", job("old", Meta={"seal": "whole"}))
        api.put("/v1/jobs", job("sealed", ParameterizedJob={"MetaOptional": ["seal"]}))
        api.put("/v1/jobs", job("nightly", Periodic={"Enabled": True, "SpecType": "cron", "Spec": "0 0 1 1 *"}, **broken))
        api.put("/v1/jobs", job("often", Periodic={"Enabled": True, "SpecType": "cron", "Spec": "* * * * * * *"}, **broken))
        file = tmp_path / "marked.sentinel"
        file.write_text(MARKED)
        assert agent.cli("sentinel", "list").stdout == "No policies found\n"
        wrote = agent.cli("sentinel", "apply", "-scope", "submit-job", "-level", "hard-mandatory", "marked", str(file))
        assert wrote.stdout == 'Successfully wrote "marked" Sentinel policy!\n'
        assert "marked  submit-job  hard-mandatory" in agent.cli("sentinel", "list").stdout
        assert agent.cli("sentinel", "read", "-raw", "marked").stdout.strip() == MARKED.strip()

        assert REFUSED in refusal(api.put, "/v1/jobs", job("new", **broken))
        assert REFUSED in refusal(api.put, "/v1/job/new/plan", job("new", **broken))
        batch = api.put("/v1/jobs/batch", {"Jobs": [job("new", **broken), job("fine")]})
        assert REFUSED in batch["Results"][0]["Error"] and batch["Results"][1]["Error"] == ""
        assert "g.count < 7" in refusal(api.put, "/v1/job/old/scale", {"Count": 7, "Target": {"Group": "g"}})
        assert REFUSED in refusal(api.put, "/v1/job/sealed/dispatch", {"Meta": {"seal": "broken"}})
        assert api.put("/v1/job/sealed/dispatch", {"Meta": {"seal": "whole"}})["DispatchedJobID"]
        assert REFUSED in refusal(api.put, "/v1/job/old/revert", {"JobID": "old", "JobVersion": 0})
        assert REFUSED in refusal(api.put, "/v1/job/nightly/periodic/force")
        source = tmp_path / "new.nomad.hcl"
        source.write_text(
            'job "new" {\n  meta {\n    seal = "broken"\n  }\n  group "g" {\n    task "t" {\n      driver = "raw_exec"\n'
            '      config {\n        command = "/bin/true"\n      }\n    }\n  }\n}\n'
        )
        ran = agent.cli("job", "run", str(source), check=False)
        assert ran.returncode == 1 and 'job.meta["seal"]' in ran.stderr and "broken" in ran.stderr
        # The batch queue, over its own gRPC and its dashboard's route.
        queue = ["job", "-a", "http://" + agent.addresses()["rpc"], "submit"]
        sent = subprocess.run([BINARY, *queue, "echo forbidden"], capture_output=True, text=True, timeout=DEADLINE, check=False)
        assert sent.returncode != 0 and REFUSED in sent.stdout + sent.stderr
        assert subprocess.run([BINARY, *queue, "echo fine"], capture_output=True, text=True, timeout=DEADLINE, check=False).returncode == 0
        with pytest.raises(ApiError, match="Rule"):
            api.put("/api/jobs", {"command": "echo forbidden"})
        # A periodic launch that a policy rejects does not run, and the job reports the reason.
        api.wait(
            "a refused launch", "/v1/job/often/evaluations", lambda evals: any(e["Status"] == "failed" and "launch rejected" in e["StatusDescription"] for e in evals)
        )
        assert "new" not in [j["ID"] for j in api.get("/v1/jobs")]

        policy(api, MARKED, "advisory")
        assert "allowed failure based on level" in api.put("/v1/jobs", job("new", **broken))["Warnings"]
        policy(api, 'main = rule { volume.name is not "tmp" and node.status is "ready" }', "hard-mandatory", "volumes", "submit-host-volume")
        volume = {
            "Name": "tmp",
            "NodeID": api.get("/v1/nodes")[0]["ID"],
            "HostPath": str(tmp_path),
            "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}],
        }
        assert 'volume.name is "tmp"' in refusal(api.put, "/v1/volume/host/register", {"Volume": volume})
        assert api.put("/v1/volume/host/register", {"Volume": dict(volume, Name="data")})["Volume"]["Name"] == "data"
        with pytest.raises(ApiError, match='did you mean "job"'):
            policy(api, "main = rule { jobs.priority < 9 }", "advisory", "wrong")
        agent.cli("sentinel", "delete", "marked")
        # Policies are persistent state, so they survive a restart.
        agent.terminate()
        agent.start()
        api = agent.api()
        api.wait_leader()
        assert [p["Name"] for p in api.get("/v1/sentinel/policies")] == ["volumes"]


def test_who_may_write_and_override():
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n")
        root = TokenApi(agent.addresses()["http"], bootstrap(Api(agent.addresses()["http"]))["SecretID"])

        def token(name, rules):
            root.put(f"/v1/acl/policy/{name}", {"Name": name, "Rules": rules})
            return TokenApi(root.address, root.put("/v1/acl/token", {"Name": name, "Type": "client", "Policies": [name]})["SecretID"])

        plain = token("plain", 'namespace "default" { policy = "write" }')
        chief = token("chief", 'namespace "default" {\n  policy = "write"\n  capabilities = ["sentinel-override"]\n}\nsentinel { policy = "read" }')
        text = 'main = rule { nomad_acl_token.name is "nobody" and nomad_acl_token.secret_id is empty }'
        with pytest.raises(ApiError, match="sentinel-submit"):
            policy(chief, text, "soft-mandatory")
        policy(root, text, "soft-mandatory")
        assert len(chief.get("/v1/sentinel/policies")) == 1
        with pytest.raises(ApiError, match="sentinel-read"):
            plain.get("/v1/sentinel/policies")
        assert 'nomad_acl_token.name is "chief"' in refusal(chief.put, "/v1/jobs", job("j"))
        with pytest.raises(ApiError, match="sentinel-override"):
            plain.put("/v1/jobs", dict(job("j"), PolicyOverride=True))
        assert "(overridden)" in chief.put("/v1/jobs", dict(job("j"), PolicyOverride=True))["Warnings"]
        # Each command that a policy can reject accepts the override flag.
        chief.put("/v1/jobs", dict(job("dispatched", ParameterizedJob={}), PolicyOverride=True))
        chief.put("/v1/jobs", dict(job("launched", Periodic={"Enabled": True, "SpecType": "cron", "Spec": "0 0 1 1 *"}), PolicyOverride=True))
        chief.put("/v1/jobs", dict(job("j", Priority=60), PolicyOverride=True))
        for command, *of in (["dispatch", "dispatched"], ["periodic force", "launched"], ["scale", "j", "2"], ["revert", "j", "0"]):
            refused = agent.cli("job", *command.split(), "-detach", *of, check=False, token=chief.token)
            assert refused.returncode == 1 and REFUSED in refused.stderr, refused
            agent.cli("job", *command.split(), "-detach", "-policy-override", *of, token=chief.token)
        policy(root, text, "hard-mandatory")
        assert REFUSED in refusal(chief.put, "/v1/jobs", dict(job("j"), PolicyOverride=True))


def test_the_manual(tmp_path):
    with open(f"{ROOT}/docs/guides/admission-policies.md", encoding="utf-8") as f:
        blocks = [re.sub(r"^    ", "", block, flags=re.M) for block in re.findall(r"\n\n?((?:    .*\n|\n(?=    ))+)", f.read())]
    source, command, answer = blocks[0], blocks[1].split(), block_of("admission-policies.md", "1 error(s) occurred")
    (tmp_path / "drivers.sentinel").write_text(source)
    with open(f"{ROOT}/docs/tutorials/first-day.md", encoding="utf-8") as f:
        web = re.search(r"```hcl\n(.*?)```", f.read(), re.S).group(1)
    (tmp_path / "web.nomad.hcl").write_text(web)

    def run():
        return subprocess.run([BINARY, *command[1:]], capture_output=True, text=True, timeout=20, check=False, cwd=tmp_path)

    passed = run()
    assert (passed.returncode, passed.stdout) == (0, "PASS - drivers.sentinel\n"), passed.stderr
    (tmp_path / "web.nomad.hcl").write_text(web.replace('"exec"', '"raw_exec"'))
    failed = run()
    told = answer[answer.index("FALSE") :].strip().replace("drivers:", "drivers.sentinel:")
    assert failed.returncode == 1 and told in failed.stdout, failed.stdout
