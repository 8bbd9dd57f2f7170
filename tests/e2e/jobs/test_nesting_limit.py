"""Deeply nested values are rejected where they enter, and the cluster keeps working."""
import json

import pytest
from harness import ApiError, Cluster

LIMIT = 48
PARSED = 200
DEPTHS = [1, *range(46, 66), 99, 100, 130, 199, 200, 250, 256, 257, 300, 499, 500, 600]


@pytest.fixture(scope="module")
def api():
    with Cluster() as cluster:
        yield cluster.ready().api()


def nested(depth):
    return '{"a":' * depth + "1" + "}" * depth


def put(api, path, body):
    """Returns the status and the error text."""
    try:
        api.call("PUT", path, body.encode())
    except ApiError as error:
        return error.status, str(error)
    return 200, ""


def job_text(name, policy):
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}}
    group = {"Name": "g", "Scaling": {"Max": 2, "Policy": "POLICY"}, "Tasks": [task]}
    return json.dumps({"Job": {"ID": name, "Type": "batch", "TaskGroups": [group]}}).replace('"POLICY"', policy)


def run_hcl(api, text):
    api.put("/v1/jobs", {"Job": api.put("/v1/jobs/parse", {"JobHCL": text})})


def test_job_routes_accept_or_reject_every_depth(api):
    for depth in DEPTHS:
        job = job_text("deep", nested(depth))
        scale = '{"Target":{"Group":"g"},"Message":"m","Meta":' + nested(depth) + "}"
        for path, body, key in [
            ("/v1/jobs", job, "Policy"),
            ("/v1/job/deep", job, "Policy"),
            ("/v1/job/deep/plan", job, "Policy"),
            ("/v1/validate/job?thorough=true", job, "Policy"),
            ("/v1/job/deep/scale", scale, "Meta"),
        ]:
            status, text = put(api, path, body)
            assert status == (200 if depth <= LIMIT else 400), (path, depth, text)
            assert not LIMIT < depth < 250 or f"{key} is nested more than {LIMIT} levels" in text
    api.wait_allocs("deep", lambda allocs: any(a["ClientStatus"] == "complete" for a in allocs))


def test_job_files_of_every_depth_are_parsed_or_rejected(api):
    for depth in DEPTHS:
        for inner, levels in [("a {\n" * depth + "}\n" * depth, 2 * depth), ("a = " + "[" * depth + "]" * depth, depth)]:
            text = f'job "j" {{\ntask "t" {{\ndriver = "raw_exec"\nconfig {{\n{inner}\n}}\n}}\n}}\n'
            status, message = put(api, "/v1/jobs/parse", json.dumps({"JobHCL": text}))
            assert status == (200 if levels < PARSED else 400), (depth, message)


def test_a_step_that_writes_a_deep_value_fails_alone(api):
    value = "[" * 70 + "]" * 70
    run_hcl(api, f"""job "flow" {{
      type     = "batch"
      in_order = true
      task "a" {{ run = "echo 'x={value}' >> $NOMAD_VALUES" }}
      task "b" {{ run = "true" }}
    }}""")
    failed = api.wait_allocs("flow", lambda allocs: [a for a in allocs if a["ClientStatus"] == "failed"])
    assert f"is nested more than {LIMIT} levels" in json.dumps(failed)
    run_hcl(api, 'job "plain" {\ntype = "batch"\ntask "t" { run = "true" }\n}\n')
    api.wait_allocs("plain", lambda allocs: any(a["ClientStatus"] == "complete" for a in allocs))
