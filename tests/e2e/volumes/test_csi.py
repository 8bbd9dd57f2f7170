"""CSI volumes on one node with a real plugin, above all where Nomad gets stuck or is unsafe. Lost nodes: test_csi_moves.py."""
import json
import os
import re
import subprocess
import urllib.error
import urllib.request

import pytest
from csi_support import (
    NS,
    Storage,
    create,
    job,
    mounts_below,
    needs_root,
    user,
    volume_path,
    wait_event,
    wait_free,
    wait_plugin,
    wait_problem,
    wait_status,
    wait_unmounted,
)
from harness import DEADLINE, NO_CLOUD, ROOT, Api, ApiError, Cluster, Process, free_port, until

pytestmark = needs_root
ONCE = {"RestartPolicy": {"Attempts": 0, "Mode": "fail"}, "ReschedulePolicy": {"Attempts": 0, "Unlimited": False}}
WHOLE_LIFE = ["ControllerPublishVolume", "NodeStageVolume", "NodePublishVolume", "NodeUnpublishVolume", "NodeUnstageVolume", "ControllerUnpublishVolume"]


@pytest.fixture(scope="module")
def shared():
    with Cluster() as cluster:
        agent, storage = cluster.ready(), Storage(cluster)
        agent.api().put("/v1/jobs", storage.plugin_job())
        yield agent, storage


@pytest.fixture
def site(shared):
    agent, storage = shared
    storage.faults()
    wait_plugin(agent.api())
    return agent, agent.api(), storage


def stop(api, name):
    api.delete(f"/v1/job/{name}")


def test_the_page_of_the_manual(site, tmp_path):
    agent, api, storage = site
    with open(os.path.join(ROOT, "docs", "guides", "csi-volumes.md"), encoding="utf-8") as f:
        page = f.read()
    files = dict(re.findall(r"```hcl\n# ([\w.]+)\n(.*?)```", page, re.S))
    for name, text in files.items():
        # The page's plugin and database are images, which no test can fetch.
        (tmp_path / name).write_text(text.replace('plugin_id = "nfs"', 'plugin_id = "disks"'))
        if name.endswith(".nomad.hcl"):
            agent.cli("job", "validate", name, cwd=tmp_path)
    assert "disks  folders.test  1/1" in agent.cli("plugin", "status").stdout
    assert agent.cli("volume", "create", "db.volume.hcl", cwd=tmp_path).stdout == "Created external volume vol-db with ID db\n"
    agent.cli("job", "run", "-detach", "db.nomad.hcl", cwd=tmp_path)
    alloc = wait_status(api, "db", "running")[0]
    until("the task's file", lambda: os.path.exists(storage.file("db", "log")))
    shown = agent.cli("volume", "status", "db").stdout
    assert re.search(rf"Claims\nAlloc ID +Job ID +Node +Mode +State +Claimed\n{alloc['ID'][:8]} +db +node1 +write +held +\w+ ago", shown)
    assert "volume in use: db" in agent.cli("volume", "delete", "db", check=False).stderr
    for command in ("delete", "deregister"):
        assert "give its full ID" in agent.cli("volume", command, "d", check=False).stderr

    (tmp_path / "db.volume.hcl").write_text((tmp_path / "db.volume.hcl").read_text().replace("10GiB", "20GiB"))
    agent.cli("volume", "create", "db.volume.hcl", cwd=tmp_path)
    assert api.get(volume_path("db"))["Capacity"] == 20 << 30

    agent.cli("job", "stop", "-detach", "db")
    wait_status(api, "db", "complete")
    agent.cli("volume", "delete", "db")
    assert storage.methods("db") == [*WHOLE_LIFE[:3], "ControllerExpandVolume", "NodeExpandVolume", *WHOLE_LIFE[3:], "DeleteVolume"]
    assert not os.listdir(os.path.join(agent.data_dir, "client", "csi", "monolith", "disks", "per-alloc"))


@pytest.mark.parametrize("flags", [[], ["-json"]])
def test_the_example_specification_is_one(site, tmp_path, flags):
    agent, _, _ = site
    agent.cli("volume", "init", "-type", "csi", *flags, "spec", cwd=tmp_path)
    text = (tmp_path / "spec").read_text().replace("my-plugin", "disks").replace("example", f"example{len(flags)}")
    (tmp_path / "spec").write_text(re.sub(r"(?m)^# (?=(mount_options|topology_request|secrets|parameters| |}))", "", text))
    assert agent.cli("volume", "create", "spec", cwd=tmp_path).stderr == ""
    shown = agent.cli("volume", "status", f"example{len(flags)}").stdout
    assert "10 GiB" in shown and (flags or ("fs_type: ext4 flags: [REDACTED]" in shown and "zone=a" in shown))


def test_a_claim_stays_until_the_volume_is_unmounted(site):
    agent, api, storage = site
    create(api, "busy")
    api.put("/v1/jobs", user("busy", "busy"))
    alloc = wait_status(api, "busy", "running")[0]
    refusal = agent.cli("volume", "detach", "busy", alloc["NodeID"], check=False)
    assert refusal.returncode == 1 and alloc["ID"] in refusal.stderr

    storage.faults(NodeUnpublishVolume={"code": "INTERNAL"})
    stop(api, "busy")
    assert wait_problem(api, "busy", "the disk is on fire")["State"] == "unmounting"
    wait_event(api, "busy", "could not be unmounted")
    shown = agent.cli("volume", "status", "busy").stdout
    assert "waiting for node node1 to unmount it" in shown and f"volume detach busy {alloc['NodeID'][:8]}" in shown
    assert storage.attached("busy") == ["node1"]

    storage.faults()
    wait_free(api, "busy")
    assert storage.methods("busy") == WHOLE_LIFE


def test_detach_frees_what_a_node_cannot_unmount(site):
    agent, api, storage = site
    create(api, "forced")
    api.put("/v1/jobs", user("forced", "forced"))
    node = wait_status(api, "forced", "running")[0]["NodeID"]
    storage.faults(NodeUnpublishVolume={"code": "INTERNAL"})
    stop(api, "forced")
    wait_problem(api, "forced", "the disk is on fire")
    agent.cli("volume", "detach", "forced", node[:8])
    assert api.get(volume_path("forced"))["Claims"] == [] and storage.attached("forced") == []
    storage.faults()
    wait_unmounted(agent, "forced")

    # An attachment that another tool created is also removed.
    open(os.path.join(storage.folder, "volumes", "vol-forced", "on", "node1"), "w").close()
    agent.cli("volume", "detach", "forced", node)
    assert storage.attached("forced") == []


def test_a_restarted_agent_knows_who_shares_a_stage(site):
    agent, api, storage = site
    create(api, "shared", "multi-node-multi-writer")
    for name in ("first", "second"):
        api.put("/v1/jobs", user(name, "shared", mode="multi-node-multi-writer"))
        wait_status(api, name, "running")
    agent.kill()
    agent.start()
    api = agent.api()
    api.wait_leader()
    stop(api, "first")
    api.wait("one claim", volume_path("shared"), lambda volume: len(volume["Claims"]) == 1)
    assert storage.methods("shared")[-1] == "NodeUnpublishVolume" and storage.methods("shared").count("NodePublishVolume") == 2
    assert wait_status(api, "second", "running")[0]["TaskStates"]["t"]["Restarts"] == 0
    stop(api, "second")
    wait_free(api, "shared")
    assert storage.methods("shared")[-3:] == WHOLE_LIFE[3:]


def test_an_allocation_waits_for_a_plugin_that_restarts(site):
    _, api, storage = site
    create(api, "patient")
    storage.faults(NodeStageVolume={"exit": True})
    api.put("/v1/jobs", user("patient", "patient", **ONCE))
    until("the plugin's end", lambda: storage.calls("patient", "EXIT"))
    storage.faults()
    wait_status(api, "patient", "running")
    stop(api, "patient")
    wait_free(api, "patient")


def test_claims_wait_for_a_plugin_that_is_stopped(site):
    agent, api, storage = site
    create(api, "left")
    api.put("/v1/jobs", user("left", "left"))
    wait_status(api, "left", "running")
    assert "CSI plugin of 1 volume in use" in agent.cli("job", "stop", "-detach", "disks-monolith").stderr
    wait_status(api, "disks-monolith", "complete")
    stop(api, "left")
    wait_problem(api, "left", "CSI plugin disks is not running on this node")
    api.put("/v1/system/gc")
    assert api.get(volume_path("left"))["WriteAllocs"]
    api.put("/v1/jobs", storage.plugin_job())
    wait_free(api, "left")
    assert storage.methods("left") == WHOLE_LIFE


def test_a_failure_that_may_pass_is_tried_again_and_another_is_told(site):
    _, api, storage = site
    create(api, "flaky")
    storage.faults(**{method: {"code": "UNAVAILABLE", "times": 4} for method in WHOLE_LIFE})
    api.put("/v1/jobs", user("flaky", "flaky", "true", "batch", **ONCE))
    wait_status(api, "flaky", "complete")
    wait_free(api, "flaky")
    assert storage.methods("flaky") == WHOLE_LIFE
    for method in ("ControllerPublishVolume", "NodePublishVolume"):
        storage.faults(**{method: {"code": "INVALID_ARGUMENT"}})
        api.put("/v1/jobs", user(method, "flaky", "true", "batch", **ONCE))
        assert f"{method}: the disk is on fire" in wait_status(api, method, "failed")[0]["ClientDescription"]
        wait_free(api, "flaky")
        assert storage.attached("flaky") == []
    storage.faults(NodePublishVolume={"idle": True})
    api.put("/v1/jobs", user("idle", "flaky", "true", "batch", **ONCE))
    assert "nothing is mounted at" in wait_status(api, "idle", "failed")[0]["ClientDescription"]
    wait_free(api, "flaky")


def test_an_attach_that_hangs_holds_up_no_other_volume(site):
    _, api, storage = site
    create(api, "hung")
    create(api, "quick")
    storage.faults(ControllerPublishVolume={"hold": True, "volume": "vol-hung"})
    api.put("/v1/jobs", user("hung", "hung", "true", "batch"))
    until("the attach", lambda: storage.calls("hung", "HELD"))
    api.put("/v1/jobs", user("quick", "quick", "true", "batch"))
    wait_status(api, "quick", "complete")
    wait_free(api, "quick")
    assert [claim["State"] for claim in api.get(volume_path("hung"))["Claims"]] == ["attaching"]
    storage.faults()
    wait_status(api, "hung", "complete")
    wait_free(api, "hung")


def test_many_jobs_take_one_volume_in_turn(site):
    _, api, storage = site
    create(api, "turns")
    for number in range(10):
        api.put("/v1/jobs", user(f"turn{number}", "turns", "mkdir /vol/lock && echo x >> /vol/log && rmdir /vol/lock", "batch", **ONCE))
    for number in range(10):
        wait_status(api, f"turn{number}", "complete")
    wait_free(api, "turns")
    assert storage.methods("turns", None) == WHOLE_LIFE * 10


def test_a_writer_waits_for_a_reader_and_says_so(site):
    _, api, storage = site
    create(api, "read")
    api.put("/v1/jobs", user("reader", "read", "touch /vol/by-reader; echo tried; exec sleep 3000", volume={"ReadOnly": True}))
    reader = wait_status(api, "reader", "running")[0]
    until("the reader's try", lambda: "tried" in api.logs(reader["ID"], "t"))
    api.put("/v1/jobs", user("writer", "read", "touch /vol/by-writer", "batch", **ONCE))
    assert wait_event(api, "writer", f"Waiting for volume read: held by allocation {reader['ID'][:8]} on node node1")["ClientStatus"] == "pending"
    stop(api, "reader")
    wait_status(api, "writer", "complete")
    assert os.listdir(storage.file("read", "")) == ["by-writer"]
    wait_free(api, "read")


def test_each_allocation_has_its_own_device_and_waits_for_it(site):
    _, api, storage = site
    create(api, "raw[0]", attachment="block-device")
    own = {"PerAlloc": True, "AttachmentMode": "block-device"}
    api.put("/v1/jobs", user("raw", "raw", "echo $NOMAD_ALLOC_INDEX > /vol", "batch", volume=own, Count=2, **ONCE))
    api.wait("the reason", "/v1/job/raw/evaluations", lambda evals: "missing CSI volume(s) raw[1]" in json.dumps(evals))
    create(api, "raw[1]", attachment="block-device")
    wait_status(api, "raw", "complete", 2)
    for index in range(2):
        wait_free(api, f"raw[{index}]")
        with open(storage.file(f"raw[{index}]", "device")) as device:
            assert device.read() == f"{index}\n"


def test_what_cannot_work_says_why(site):
    _, api, _ = site
    create(api, "far", RequestedTopologies={"Required": [{"Segments": {"host": "elsewhere"}}]})
    api.put("/v1/jobs", user("far", "far"))
    api.wait("the reason", "/v1/job/far/evaluations", lambda evals: "did not meet topology requirement" in json.dumps(evals))

    create(api, "plain")
    plain = user("plain", "plain", "true", "batch", **ONCE)
    plain["Job"]["TaskGroups"][0]["Tasks"][0]["Driver"] = "raw_exec"
    api.put("/v1/jobs", plain)
    assert "no task supports CSI" in wait_status(api, "plain", "failed")[0]["ClientDescription"]
    wait_free(api, "plain")

    mute = {"Driver": "raw_exec", "Config": {"command": "sleep", "args": ["3000"]}, "CSIPluginConfig": {"ID": "mute", "Type": "node", "HealthTimeout": NS // 2}}
    api.put("/v1/jobs", job("mute", "service", mute, **ONCE))
    wait_event(api, "mute", "was not ready within its health_timeout of 500ms")
    wait_status(api, "mute", "failed")
    with pytest.raises(ApiError, match="plugin has no controller"):
        create(api, "none", plugin="mute")
    with pytest.raises(ApiError, match='unknown access mode "all"'):
        create(api, "none", "all")


def test_a_name_leads_no_mount_out_of_its_folder(site):
    agent, api, _ = site
    odd = {"ID": "../../odd", "Name": "odd", "PluginID": "disks", "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]}
    api.put("/v1/volume/csi/odd/create", {"Volumes": [odd]})
    api.put("/v1/jobs", user("odd", "../../odd"))
    wait_status(api, "odd", "running")
    assert len([point for point in mounts_below(os.path.join(agent.data_dir, "client", "csi", "monolith", "disks")) if "/..%2F..%2Fodd/" in point]) == 2
    stop(api, "odd")
    wait_unmounted(agent, "..%2F..%2Fodd")


def test_secrets_reach_the_plugin_and_nothing_else(site):
    agent, api, storage = site
    secret = "correct-horse-battery"
    assert secret not in json.dumps(create(api, "locked", Secrets={"password": secret}))
    old = api.get("/v1/operator/keyring/keys")[0]["KeyID"]
    api.put("/v1/operator/keyring/rotate?full=true")
    api.wait("all to be encrypted anew", "/v1/operator/keyring/keys", lambda keys: [key for key in keys if key["KeyID"] == old and key["State"] == "inactive"])
    api.delete(f"/v1/operator/keyring/key/{old}?force=true")
    create(api, "locked")  # An update that leaves them out keeps them.
    api.put("/v1/jobs", user("locked", "locked", "true", "batch", **ONCE))
    wait_status(api, "locked", "complete")
    wait_free(api, "locked")
    told = [call["method"] for call in storage.calls("locked") if call["request"].get("secrets") == {"password": secret}]
    assert told == [*WHOLE_LIFE[:3], "ControllerUnpublishVolume"]
    # 1: all was read, and nothing found.
    assert subprocess.run(["grep", "-rla", "-D", "skip", "--exclude-dir=csi", secret, agent.data_dir, agent.log_path], check=False).returncode == 1


def test_a_volume_of_a_file_server_is_not_deleted_under_its_user(site):
    _, api, storage = site
    api.put("/v1/jobs", storage.plugin_job("files", flags=["--no-attach"]))
    wait_plugin(api, "files")
    create(api, "nfs", plugin="files")
    api.put("/v1/jobs", user("nfs", "nfs"))
    wait_status(api, "nfs", "running")
    with pytest.raises(ApiError, match="volume in use: nfs"):
        api.delete(volume_path("nfs") + "/delete")
    stop(api, "nfs")
    wait_free(api, "nfs")
    assert storage.methods("nfs", None) == WHOLE_LIFE[1:-1]


def test_a_plugin_that_is_run_without_its_controller_needs_none(site, tmp_path):
    agent, api, storage = site
    api.put("/v1/jobs", storage.plugin_job("bare", "node", ["--no-attach"]))
    assert not wait_plugin(api, "bare", controllers=0)["ControllerRequired"]
    create(api, "export")
    (tmp_path / "spec").write_text('id = "mine"\nplugin_id = "bare"\nexternal_id = "vol-export"\ncontext {\n  "a.b/c" = 1\n}\n'
                                   'capability {\n  access_mode = "single-node-writer"\n  attachment_mode = "file-system"\n}\n')
    agent.cli("volume", "register", "spec", cwd=tmp_path)
    api.put("/v1/jobs", user("mine", "mine", "true", "batch", **ONCE))
    wait_status(api, "mine", "complete")
    wait_free(api, "mine")
    assert storage.methods("export", None) == WHOLE_LIFE[1:-1]
    assert storage.calls("export")[0]["request"]["volume_context"] == {"a.b/c": "1"}


def test_a_dev_agent_unmounts_before_it_removes_its_folder(monkeypatch):
    with Cluster() as cluster:
        storage, port = Storage(cluster), free_port()
        with open(cluster.folder + "/dev.hcl", "w") as f:
            f.write(f"{NO_CLOUD}ports {{\n  http = {port}\n  rpc = 0\n  serf = 0\n}}\n")
        # The socket's path has to stay short.
        monkeypatch.setenv("TMPDIR", "/tmp")
        agent = Process(["agent", "-dev", "-config", f.name], cluster.folder, "dev")
        agent.name = "dev"
        cluster.servers.append(agent)
        api = Api(f"127.0.0.1:{port}")
        api.wait("a ready node", "/v1/nodes", lambda nodes: [node for node in nodes if node["Status"] == "ready"])
        api.put("/v1/jobs", storage.plugin_job())
        wait_plugin(api)
        create(api, "kept")
        api.put("/v1/jobs", user("app", "kept", "touch /vol/file; exec sleep 3000"))
        until("the task's file", lambda: os.path.exists(storage.file("kept", "file")))
        agent.terminate()
        assert storage.methods("kept")[:5] == WHOLE_LIFE[:5] and os.path.exists(storage.file("kept", "file"))


def test_rights():
    with Cluster() as cluster:
        agent, storage = cluster.single("acl {\n  enabled = true\n}\n"), Storage(cluster)
        agent.api().wait_leader()
        root = agent.api().put("/v1/acl/bootstrap")["SecretID"]

        def ask(token, method, path, body=None):
            request = urllib.request.Request(f"http://{agent.addresses()['http']}{path}", json.dumps(body).encode(), {"X-Nomad-Token": token}, method=method)
            try:
                with urllib.request.urlopen(request, timeout=DEADLINE) as answer:
                    return answer.status, answer.read().decode()
            except urllib.error.HTTPError as error:
                return error.code, error.read().decode()

        def token(name, rules):
            assert ask(root, "PUT", f"/v1/acl/policy/{name}", {"Name": name, "Rules": rules})[0] == 200
            return json.loads(ask(root, "PUT", "/v1/acl/token", {"Type": "client", "Policies": [name]})[1])["SecretID"]

        plugins = 'plugin { policy = "read" }\n'
        writer = token("writer", 'namespace "default" { policy = "write" }\n')
        reader = token("reader", 'namespace "default" { policy = "read" }\n' + plugins)
        both = token("both", 'namespace "default" { policy = "write" }\n' + plugins)
        volume = {"Volumes": [{"ID": "v", "PluginID": "none", "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]}]}
        for method, path, body in [("PUT", "/v1/volume/csi/v/create", volume), ("PUT", "/v1/volumes", volume), ("DELETE", "/v1/volume/csi/v", None),
                                   ("DELETE", "/v1/volume/csi/v/delete", None), ("DELETE", "/v1/volume/csi/v/detach?node=n", None),
                                   ("PUT", "/v1/volumes/snapshot", {}), ("DELETE", "/v1/volumes/snapshot", None), ("PUT", "/v1/jobs", user("u", "v"))]:
            assert [ask(who, method, path, body)[0] == 403 for who in (writer, reader, both)] == [True, True, False], path
        status, text = ask(both, "PUT", "/v1/jobs", storage.plugin_job())
        assert status == 403 and "csi-register-plugin" in text
