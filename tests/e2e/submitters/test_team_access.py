"""Neither another member nor a wildcard policy reaches a member's job, and a member registers nothing that root would act on."""
import base64
import copy
import json
import re
import shutil
from pathlib import Path

import pytest
from harness import DEADLINE, until
from team import SOCKET, needs_machines, team_machines

pytestmark = needs_machines
SECRET = "q7" * 12
WILDCARD = "".join(f"""namespace "{name}" {{
  policy       = "write"
  capabilities = ["alloc-node-exec", "sentinel-override"]
  variables {{
    path "*" {{ capabilities = ["list", "read", "write", "destroy"] }}
  }}
}}
""" for name in ("*", "user*")) + 'node_pool "*" { policy = "read" }\n' + "".join(
    f'{block} {{ policy = "read" }}\n' for block in ("node", "agent", "operator", "quota", "plugin"))


@pytest.fixture(scope="module")
def lab():
    with team_machines() as (machine,):
        machine.job = machine.detach("one", f"-each-line - 'printenv KEY; sleep 1000; : {SECRET}'", before=f"echo {SECRET} | KEY={SECRET}")
        machine.alloc = machine.wait_running("one", machine.job)
        until("the output", lambda: SECRET in machine.sh("one", f"nomad-lite job logs {machine.job}").stdout)
        shutil.copy(Path(__file__).with_name("walk_routes.py"), machine.homes)
        yield machine


def job_of(lab):
    return lab.get(f"/v1/job/{lab.job}?namespace=user.one")


def responses_of_walk(lab, user, token="", methods=("GET", "PUT", "DELETE")):
    """Requests every route with each of the job's identifiers, except the one that would sign a browser out."""
    evaluation, (node, node_secret) = lab.allocations("one", lab.job)[0]["EvalID"], lab.node_identity()
    values = (lab.job, lab.alloc, evaluation, node, "user.one", "default", f"nomad/private/environments/{lab.job}")
    query = f"task=run&type=stdout&plain=true&path=alloc/logs/run.stdout.0&job={lab.job}&meta=true&all=true&index=1&wait=1ms&log_level=trace"
    routes = lab.get("/v1/openapi.json")["paths"]
    requests = {(method, f"{re.sub(r'{[^}]*}', value, path)}?namespace={ns}&{query}")
                for path, operations in routes.items() for method in methods if method.lower() in operations
                for value in values for ns in ("user.one", "*", "user.two") if (method, path) != ("DELETE", "/v1/submitter/session")}
    assert len(routes) > 200
    job = json.loads(json.dumps(job_of(lab)).replace(SECRET, "changed"))
    body = {"Job": job, "Jobs": [job], "JobID": lab.job, "Diff": True, "Count": 0, "Target": {"Group": "run"}, "Signal": "SIGKILL",
            "Text": SECRET[:6], "Prefix": "", "Context": "all", "EvalIDs": [evaluation], "Indexes": [0]}
    plan = {"socket": SOCKET, "token": token, "requests": sorted(requests), "body": body}
    responses = json.loads(lab.sh(user, "python3 ../walk_routes.py", given=json.dumps(plan), deadline=10 * DEADLINE).stdout)
    assert [one[:3] for one in responses if node_secret in one[3] or f"member:{node}" in one[3]] == []
    return responses


def walk(lab, user, token="", methods=("GET", "PUT", "DELETE")):
    """Returns the responses of the walk that have the secret."""
    responses = responses_of_walk(lab, user, token, methods)
    forms = [SECRET, *(base64.b64encode(SECRET[start:start + 18].encode()).decode() for start in range(2))]
    return [one[:3] for one in responses if any(form in one[3] for form in forms)]


def test_the_walk_finds_the_secret_for_its_owner(lab):
    found = {path.split("?")[0] for _, path, _ in walk(lab, "one", methods=["GET"])}
    assert {f"/v1/job/{lab.job}", f"/v1/client/fs/logs/{lab.alloc}", f"/v1/job/{lab.job}/items", "/v1/submissions"} <= found


@pytest.mark.parametrize("caller", ["member", "browser", "wildcard"])
def test_no_route_shows_or_changes_a_members_job(lab, caller):
    def state():
        return job_of(lab), lab.allocations("one", lab.job), lab.get("/v1/vars?namespace=user.one"), lab.processes_of("one")
    user, token = ("two", "") if caller == "member" else ("other", lab.sign_in("two") if caller == "browser" else lab.token_with(WILDCARD))
    before = state()
    assert walk(lab, user, token) == []
    # The walk cannot open a WebSocket.
    lab.sh(user, f"NOMAD_TOKEN={token} nomad-lite alloc exec -namespace user.one {lab.alloc} true", code=1)
    assert state() == before


@pytest.mark.parametrize("place, key, value", [
    ("job", "Priority", 90), ("job", "Namespace", "user.two"), ("job", "Namespace", "default"), ("job", "Meta", {"log_keep_for": "9999h"}),
    ("job", "Periodic", {"Spec": "* * * * *", "SpecType": "cron"}), ("job", "ParameterizedJob", {}), ("job", "Name", "\x1b[2J"),
    ("group", "Networks", [{"Mode": "bridge"}]), ("group", "Output", ["local/*"]), ("group", "EphemeralDisk", {"Sticky": True}),
    ("group", "Services", [{"Name": "web", "Provider": "nomad"}]),
    ("task", "Driver", "raw_exec"), ("task", "User", "root"), ("task", "Env", {"A": "b"}), ("task", "Identity", {"Env": True}),
    ("task", "Templates", [{"SourcePath": "x", "DestPath": "local/y"}]), ("task", "Artifacts", [{"GetterSource": "http://127.0.0.1:9/x"}]),
    ("task", "Resources", {"CPU": 1}), ("config", "uid", "0"),
])
def test_a_member_can_register_only_a_plain_command(lab, place, key, value):
    allowed = job_of(lab) | {"ID": "copy", "Name": "copy", "Stop": True}
    job = copy.deepcopy(allowed)
    task = job["TaskGroups"][0]["Tasks"][0]
    {"job": job, "group": job["TaskGroups"][0], "task": task, "config": task["Config"]}[place][key] = value
    assert lab.call("one", "PUT", "/v1/jobs", {"Job": job})[0] != 200
    assert lab.call("one", "PUT", "/v1/jobs", {"Job": allowed})[0] == 200
    assert lab.call("one", "DELETE", "/v1/job/copy?namespace=user.one&purge=true")[0] == 200


def test_not_even_a_management_token_registers_a_job_as_a_member(lab):
    for namespace in ("user.one", "default"):
        assert "only a team's members" in lab.refused("job", "run", "-json", "-", given=json.dumps({"Job": job_of(lab) | {"Namespace": namespace}}))


def test_a_filter_cannot_test_a_nodes_secret(lab):
    node, secret = lab.node_identity()
    for route in ("nodes?", "nodes?sort=name&", "nodes/usage?", "node/pool/default/nodes?"):
        right, wrong, found = (lab.get(f"/v1/{route}filter={key}==%22{value}%22") for key, value in (("SecretID", secret), ("SecretID", node), ("ID", node)))
        assert right == wrong != found, route


def test_a_member_can_neither_jump_the_queue_nor_add_items_without_inputs(lab):
    assert lab.call("one", "DELETE", f"/v1/job/{lab.job}?namespace=user.one&eval_priority=100")[0] == 400
    assert lab.call("one", "PUT", "/v1/jobs", {"Job": job_of(lab), "EvalPriority": 100})[0] == 400
    assert "cannot be scaled" in lab.sh("one", f"nomad-lite job scale {lab.job} 5", code=1).stderr


def test_the_history_names_a_members_job_only_to_its_readers(lab):
    def read(token, path):
        status, body = lab.browse(token, "GET", path)
        assert status == 200, body
        return body
    chart, tasks = f"/v1/usage/node/{lab.node_identity()[0]}", "/v1/usage/tasks?namespace=*"
    assert lab.job in json.dumps(lab.get(chart)) and lab.job in read(lab.sign_in("one"), tasks)
    wildcard, two = lab.token_with(WILDCARD), lab.sign_in("two")
    assert lab.job not in read(wildcard, chart) + read(wildcard, tasks) + read(two, tasks)
    assert max(json.loads(read(wildcard, chart))["OtherJobs"]["MemoryBytes"]) > 0
    assert [lab.browse(two, "GET", path)[0] for path in (chart, f"/v1/usage/job/{lab.job}?namespace=user.one")] == [403, 403]


# This comes last, because the walk cancels and reruns the job's item.
def test_the_owners_browser_reads_the_job_but_can_run_no_new_command(lab):
    token, before = lab.sign_in("one"), job_of(lab)
    responses = responses_of_walk(lab, "other", token)
    assert {f"/v1/job/{lab.job}", f"/v1/job/{lab.job}/items"} <= {path.split("?")[0] for _, path, _, text in responses if SECRET in text}
    accepted = {re.sub(r"^/v1/job/.*(/\w+/\w+)$", r"\1", path.split("?")[0]) for method, path, status, _ in responses if method != "GET" and status < 400}
    assert accepted <= {"/v1/jobs/statuses", "/v1/search/fuzzy", "/items/cancel", "/run/cancel", "/run/again"}
    lab.sh("other", f"NOMAD_TOKEN={token} nomad-lite alloc exec -namespace user.one {lab.alloc} true", code=1)
    assert [job["ID"] for job in lab.get("/v1/jobs?namespace=*")] == [lab.job]
    assert (job_of(lab)["Version"], job_of(lab)["TaskGroups"]) == (before["Version"], before["TaskGroups"])
