"""Persistent step outputs, in a shared directory and in a real S3 store."""
import contextlib
import hashlib
import json
import os
import subprocess
import urllib.request

import pytest
from harness import DEADLINE, ApiError, Cluster, until
from private_network import long_test
from s3_server import KEY, SECRET, S3Server

ONCE = "restart {\n attempts = 0\n }\n reschedule {\n attempts = 0\n unlimited = false\n }"


@pytest.fixture(scope="module")
def agent(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shared")
    with Cluster() as cluster:
        one = cluster.single(client=f'  network_interface = "lo"\n  host_volume "shared" {{\n    path = "{folder}"\n  }}\n')
        one.shared = folder
        one.api().wait_leader()
        one.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        yield one


def use_volume(agent):
    agent.api().put("/v1/operator/store", {"Kind": "volume", "Volume": "shared"})


def run(agent, folder, text, name="flow"):
    path = folder / f"{name}.nomad.hcl"
    path.write_text(text, encoding="utf-8")
    return agent.cli("job", "run", str(path), check=False)


def succeeded(done):
    assert done.returncode == 0, done.stdout + done.stderr


def outputs(agent, job, more=""):
    return {one["Path"]: one["Size"] for one in agent.api().get(f"/v1/job/{job}/outputs{more}")}


def chain(number=0, more=""):
    return f"""job "flow" {{
  type     = "batch"
  in_order = true
  {more}
  task "make" {{
    driver = "raw_exec"
    run    = "echo result {number} > $NOMAD_ALLOC_DIR/a.csv; mkdir local/model; echo 1 > local/model/w; echo said; echo bad >&2"
    output = ["alloc/*.csv", "local/model", "stdout"]
  }}
  task "use" {{
    driver = "raw_exec"
    run    = "cat local/a.csv local/model/w"
    artifact {{
      source = "from::make"
    }}
  }}
}}
"""


def test_files_are_kept_listed_read_and_taken_on(agent, tmp_path):
    use_volume(agent)
    succeeded(run(agent, tmp_path, chain()))
    found = outputs(agent, "flow")
    assert set(found) == {"make/alloc/a.csv", "make/local/model/w", "make/stdout", "make/summary.json"}
    api = agent.api()
    assert api.get("/v1/job/flow/output/make/alloc/a.csv") == "result 0\n"
    assert api.get("/v1/job/flow/output/make/a.csv") == "result 0\n"
    summary = api.get("/v1/job/flow/output/make/summary.json")
    assert summary["Succeeded"] and summary["Tasks"]["make"]["ExitCode"] == 0 and summary["Stderr"] == "bad\n"
    assert {one["Name"]: one["SHA256"] for one in summary["Files"]}["alloc/a.csv"] == hashlib.sha256(b"result 0\n").hexdigest()
    allocs = {a["TaskGroup"]: a for a in api.get("/v1/job/flow/allocations")}
    assert api.logs(allocs["use"]["ID"], "use") == "result 0\n1\n"
    events = [e for e in allocs["make"]["TaskStates"]["make"]["Events"] if e["Type"] == "Keeping outputs"]
    assert len(events) == 2 and "3 files stored" in events[1]["DisplayMessage"], events
    with pytest.raises(ApiError) as missing:
        api.get("/v1/job/flow/output/make/none")
    assert missing.value.status == 404


def test_copies_and_other_jobs(agent, tmp_path):
    use_volume(agent)
    succeeded(run(agent, tmp_path, """job "fit" {
  type = "batch"
  task "fit" {
    driver = "raw_exec"
    each   = ["a", "b"]
    run    = "echo $NOMAD_EACH > local/model"
    output = ["local/model"]
  }
}
""", "fit"))
    succeeded(run(agent, tmp_path, """job "best" {
  type     = "batch"
  in_order = true
  task "best" {
    driver = "raw_exec"
    run    = "cat local/0/model local/1/model"
    artifact {
      source = "from::job.fit/fit/model"
    }
  }
  task "after" {
    driver = "raw_exec"
    run    = "true"
  }
}
""", "best"))
    alloc = next(a for a in agent.api().get("/v1/job/best/allocations") if a["TaskGroup"] == "best")
    assert agent.api().logs(alloc["ID"], "best") == "a\nb\n"


def test_an_output_that_nobody_wrote_fails_the_step(agent, tmp_path):
    use_volume(agent)
    run(agent, tmp_path, f"""job "lazy" {{
  type = "batch"
  task "make" {{
    driver = "raw_exec"
    run    = "true"
    output = ["local/model"]
    {ONCE}
  }}
}}
""", "lazy")
    alloc = agent.api().wait_allocs("lazy", lambda allocs: allocs and allocs[0]["ClientStatus"] == "failed" and allocs)[0]
    assert 'step "make" did not write its declared output "local/model"' in alloc["ClientDescription"]


def test_old_runs_go_and_others_outlive_their_allocations(agent, tmp_path):
    """Case 29."""
    use_volume(agent)
    for number in range(3):
        succeeded(run(agent, tmp_path, chain(number, "retain {\n    runs = 2\n  }").replace('"flow"', '"kept"'), "kept"))
    api = agent.api()
    runs = {one["Run"] for one in api.get("/v1/job/kept/outputs?all=true")}
    assert len(runs) == 2
    assert len(os.listdir(agent.shared / "default" / "kept")) == 2
    api.put("/v1/system/gc")
    until("the allocations to be collected", lambda: (api.put("/v1/system/gc"), not api.get("/v1/job/kept/allocations"))[1])
    for number, version in enumerate(sorted(runs, key=int), 1):
        assert api.get(f"/v1/job/kept/output/make/a.csv?version={version}") == f"result {number}\n"
    with pytest.raises(ApiError) as gone:
        api.get("/v1/job/kept/output/make/a.csv?version=0")
    assert gone.value.status == 404


def use_s3(agent, server):
    agent.api().put("/v1/operator/store", {"Kind": "s3", "Endpoint": server.address, "Bucket": "tests", "Region": "us-east-1", "Prefix": "outputs",
                                           "AccessKeyID": KEY, "SecretAccessKey": SECRET})


def by_curl(server, method, what):
    return subprocess.run(["curl", "-sS", "-X", method, "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY}:{SECRET}", f"{server.address}/tests/{what}"],
                          capture_output=True, text=True, check=True).stdout


def test_s3(agent, tmp_path):
    with S3Server(str(tmp_path)) as server:
        use_s3(agent, server)
        shown = agent.api().get("/v1/operator/store")
        assert shown["Endpoint"] == server.address and SECRET not in json.dumps(shown)
        # Simulate a multipart upload that a lost node abandoned.
        assert "<UploadId>" in by_curl(server, "POST", "outputs/default/away/0000000000000000001.9/make/-/1-x/alloc/big?uploads=")
        for number in range(3):
            succeeded(run(agent, tmp_path, chain(number, "retain {\n    runs = 2\n  }").replace('"flow"', '"away"'), "away"))
        assert "<Upload>" not in by_curl(server, "GET", "?prefix=outputs%2Fdefault%2Faway%2F&uploads=")
        assert "cannot remove old outputs" not in agent.log()
        api = agent.api()
        assert api.get("/v1/job/away/output/make/a.csv") == "result 2\n"
        assert len({one["Run"] for one in api.get("/v1/job/away/outputs?all=true")}) == 2
        # The store may retain empty directories, but their files are deleted.
        assert server.shell("fs.tree /buckets/tests/outputs/default/away").count("a.csv") == 2
        use = next(a for a in api.get("/v1/job/away/allocations") if a["TaskGroup"] == "use")
        assert api.logs(use["ID"], "use").startswith("result ")
        # Nodes have no credentials, and none are logged.
        assert SECRET not in agent.log() and "X-Amz-Signature" not in agent.log() + json.dumps(api.get("/v1/job/away/allocations"))


def test_an_upload_goes_on_after_the_agent_was_killed(agent, tmp_path):
    """Case 27."""
    with S3Server(str(tmp_path)) as server:
        use_s3(agent, server)
        runs = tmp_path / "runs"
        (tmp_path / "big.nomad.hcl").write_text(f"""job "big" {{
  type = "batch"
  task "make" {{
    driver = "raw_exec"
    run    = "echo run >> {runs}; yes 0123456789abcde | head -c 209715200 > $NOMAD_ALLOC_DIR/big"
    output = ["alloc/big"]
    {ONCE}
  }}
}}
""", encoding="utf-8")
        agent.cli("job", "run", "-detach", str(tmp_path / "big.nomad.hcl"))
        alloc = agent.api().wait_allocs("big", lambda allocs: allocs)[0]["ID"]
        progress = os.path.join(agent.data_dir, "alloc", alloc, ".outputs")

        def has_part():
            try:
                with open(progress, "rb") as f:
                    return f.read().count(b"alloc/big") == 2  # once in the job and once as an upload in progress
            except OSError:
                return False
        until("a part to be there", has_part)
        agent.kill()
        assert "summary" not in server.shell("fs.tree /buckets/tests/outputs/default/big")
        agent.start()
        agent.api().wait_leader()
        agent.api().wait_allocs("big", lambda allocs: allocs[0]["ClientStatus"] == "complete")
        assert runs.read_text() == "run\n"
        content = b"0123456789abcde\n" * (209715200 // 16)
        with urllib.request.urlopen(f"http://{agent.addresses()['http']}/v1/job/big/output/make/alloc/big", timeout=DEADLINE) as answer:
            assert hashlib.sha256(answer.read()).digest() == hashlib.sha256(content).digest()
        summary = agent.api().get("/v1/job/big/output/make/summary.json")
        assert {one["Name"]: one["SHA256"] for one in summary["Files"]} == {"alloc/big": hashlib.sha256(content).hexdigest()}


def waits_for_the_store(agent, job):
    def look():
        for alloc in agent.api().get(f"/v1/job/{job}/allocations"):
            for event in alloc["TaskStates"]["make"]["Events"] or [] if alloc["TaskStates"] else []:
                if event["Type"] == "Keeping outputs" and "retrying" in event["DisplayMessage"]:
                    return alloc
        return None
    return until("an event that tells of the store", look)


def one_step(name):
    return f"""job "{name}" {{
  type = "batch"
  task "make" {{
    driver = "raw_exec"
    run    = "echo x > local/x"
    output = ["local/x"]
    {ONCE}
  }}
}}
"""


def test_a_store_that_is_away_for_a_while(agent, tmp_path):
    """Case 28."""
    with S3Server(str(tmp_path)) as server:
        use_s3(agent, server)
        server.stop()
        (tmp_path / "patient.nomad.hcl").write_text(one_step("patient"), encoding="utf-8")
        agent.cli("job", "run", "-detach", str(tmp_path / "patient.nomad.hcl"))
        assert waits_for_the_store(agent, "patient")["ClientStatus"] == "running"
        server.start()
        server.wait_ready()
        agent.api().wait_allocs("patient", lambda allocs: allocs[0]["ClientStatus"] == "complete")
        assert agent.api().get("/v1/job/patient/output/make/x") == "x\n"


@long_test
def test_a_store_that_is_away_for_too_long(tmp_path):
    """Case 28, with a limit of some seconds in place of an hour."""
    with Cluster() as cluster, S3Server(str(tmp_path)) as server:
        one = cluster.single(client='  network_interface = "lo"\n  options = {\n    "outputs.patience" = "2s"\n  }\n')
        api = one.api()
        api.wait_leader()
        api.wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])
        use_s3(one, server)
        server.stop()
        (tmp_path / "late.nomad.hcl").write_text(one_step("late"), encoding="utf-8")
        one.cli("job", "run", "-detach", str(tmp_path / "late.nomad.hcl"))
        alloc = api.wait_allocs("late", lambda allocs: allocs and allocs[0]["ClientStatus"] == "failed" and allocs)[0]
        assert "outputs could not be stored within 2s" in alloc["ClientDescription"]
        keep = f"/v1/client/allocation/{alloc['ID']}/keep"
        with pytest.raises(ApiError):
            api.put(keep)
        server.start()
        server.wait_ready()
        assert "1 file stored" in api.put(keep)["Kept"]
        assert api.get("/v1/job/late/output/make/x") == "x\n"


def test_the_commands(agent, tmp_path):
    store = tmp_path / "store.hcl"
    store.write_text('volume {\n  name = "shared"\n}\n', encoding="utf-8")
    agent.cli("operator", "store", "apply", str(store))
    assert "shared" in agent.cli("operator", "store", "info").stdout
    succeeded(run(agent, tmp_path, chain().replace('"flow"', '"typed"'), "typed"))
    shown = agent.cli("job", "outputs", "typed", "**/*.csv").stdout
    assert "make/alloc/a.csv" in shown and "summary" not in shown
    agent.cli("job", "outputs", "-to", str(tmp_path / "got"), "typed")
    assert (tmp_path / "got/make/local/model/w").read_text() == "1\n"
    make = next(a for a in agent.api().get("/v1/job/typed/allocations") if a["TaskGroup"] == "make")
    assert "3 files stored" in agent.cli("alloc", "keep", make["ID"]).stdout
    assert run(agent, tmp_path, one_step("nothing").replace("local/x\"\n", "alloc/x\"\n", 1), "nothing").returncode == 1
    store.write_text('ftp {\n}\n', encoding="utf-8")
    refused = agent.cli("operator", "store", "apply", str(store), check=False)
    assert refused.returncode == 1 and "must contain exactly one block: nodes, volume or s3" in refused.stderr


@pytest.mark.parametrize("kind", ["volume", "s3"])
def test_the_outputs_of_jobs_that_are_gone_can_be_listed_deleted_and_left_to_expire(agent, tmp_path, kind):
    def listed(*flags):
        return {line.split()[1] for line in agent.cli("operator", "store", "outputs", *flags).stdout.splitlines() if line.startswith("default ")}

    def store(name):
        succeeded(run(agent, tmp_path, chain().replace('"flow"', f'"{name}"'), name))

    gone, kept = f"gone-{kind}", f"kept-{kind}"
    with S3Server(str(tmp_path)) if kind == "s3" else contextlib.nullcontext() as server:
        use_s3(agent, server) if server else use_volume(agent)
        store(gone)
        store(kept)
        (own := agent.shared / "default" / gone / "notes").parent.mkdir(parents=True, exist_ok=True)
        own.write_text("not an output")
        agent.cli("job", "stop", "-purge", gone)
        assert gone in listed() and kept not in listed() and not listed("-older-than", "1d")
        assert outputs(agent, gone), "listing deletes nothing"
        agent.cli("operator", "store", "outputs", "-delete", "-yes")
        assert not listed() and not outputs(agent, gone) and outputs(agent, kept) and own.exists()
        store(gone)
        agent.cli("job", "stop", "-purge", gone)
        agent.cli("operator", "store", "outputs", "-expire-after", "1ms")
        until("the outputs to expire", lambda: not listed())
        agent.cli("operator", "store", "outputs", "-expire-after", "off")
        assert outputs(agent, kept)
