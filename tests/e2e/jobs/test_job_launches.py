"""Launches that repeat, multiply or never come: cycles through `after`, backfills with scaling, forced launches of dispatched jobs."""
import urllib.parse

import pytest
from harness import ApiError, Cluster


@pytest.fixture(scope="module")
def api():
    with Cluster() as cluster:
        yield cluster.ready().api()


def batch(name, group=None, **more):
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/true"}, "Resources": {"CPU": 20, "MemoryMB": 16}}
    return {"Job": {"ID": name, "Type": "batch", "TaskGroups": [{"Name": "g", "Tasks": [task], **(group or {})}], **more}}


def after(name, other, **more):
    return batch(name, Periodic={"Enabled": True, "After": [{"Name": f"job.{other}"}]}, **more)


def test_a_cycle_of_launches_is_rejected(api):
    with pytest.raises(ApiError, match="forms a cycle"):
        api.put("/v1/jobs", after("self", "self"))
    api.put("/v1/namespace", {"Name": "other"})
    api.put("/v1/jobs", after("first", "second"))
    api.put("/v1/jobs", after("second", "third@other"))
    with pytest.raises(ApiError, match="forms a cycle"):
        api.put("/v1/jobs", after("third", "first@default", Namespace="other"))
    api.put("/v1/jobs", after("third", "first"))
    api.delete("/v1/job/second")
    api.put("/v1/jobs", after("third", "first@default", Namespace="other"))


def test_a_job_that_waits_for_itself_is_rejected(api):
    own = {"After": [{"Name": "job.waits"}]}
    for job in (batch("waits", **own), batch("waits", own)):
        with pytest.raises(ApiError, match="wait for itself"):
            api.put("/v1/jobs", job)


def test_a_job_that_was_dispatched_with_a_token_can_be_forced_twice(api):
    api.put("/v1/jobs", batch("both", Periodic={"Enabled": True, "Specs": ["0 0 1 1 *"]}, ParameterizedJob={}))
    child = api.put("/v1/job/both/dispatch?idempotency_token=x")["DispatchedJobID"]
    for _ in range(2):
        api.put(f"/v1/job/{urllib.parse.quote(child, safe='')}/periodic/force")
    assert sum(job["ParentID"] == child for job in api.get("/v1/jobs")) == 2


def test_backfilled_launches_with_scaling_are_collected(api):
    api.put("/v1/jobs", batch("report", {"Scaling": {"Max": 3}}, Periodic={"Enabled": True, "Specs": ["0 0 * * *"]}))
    api.put("/v1/job/report/backfill", {"From": "2026-03-01", "To": "2026-03-04", "MaxParallel": 4})
    assert len({policy["ID"] for policy in api.get("/v1/scaling/policies")}) == 5
    api.wait("the launches to end", "/v1/jobs?prefix=report/", lambda jobs: [job["Status"] for job in jobs] == ["dead"] * 4)
    api.put("/v1/system/gc")
    api.wait("their policies to be removed", "/v1/scaling/policies", lambda policies: len(policies) == 1)
