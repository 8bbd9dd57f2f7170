"""Very large numbers and durations keep their sign. Users write them to mean "never"."""
import datetime

import pytest
from harness import ApiError, Cluster

INT64_MAX = 2**63 - 1
FOREVER = "2562047h"


@pytest.fixture(scope="module", name="agent")
def an_agent():
    with Cluster() as cluster:
        yield cluster.ready(f'server {{\n  heartbeat_grace = "{FOREVER}"\n  max_heartbeats_per_second = 1e30\n}}\n')


@pytest.mark.parametrize("deadline", [FOREVER, INT64_MAX, 2**64 - 1, 1e300])
def test_a_distant_deadline_does_not_force_a_drain(agent, deadline):
    api = agent.api()
    node = "/v1/node/" + api.get("/v1/nodes")[0]["ID"]
    api.put(node + "/drain", {"MarkEligible": True})
    task = {"Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["3600"]}}
    api.put("/v1/jobs", {"Job": {"ID": "export", "Type": "batch", "TaskGroups": [{"Name": "g", "Tasks": [task]}]}})
    api.wait_allocs("export", lambda allocs: [one for one in allocs if (one["DesiredStatus"], one["ClientStatus"]) == ("run", "running")])

    if deadline == FOREVER:
        agent.cli("node", "drain", "-self", "-enable", "-detach", "-deadline", deadline)
    else:
        api.put(node + "/drain", {"DrainSpec": {"Deadline": deadline}})

    drain = api.get(node)["DrainStrategy"]
    assert drain and drain["Deadline"] > 0, "the drain was forced"
    assert int(drain["ForceDeadline"][:4]) >= datetime.datetime.now(datetime.UTC).year + 99
    assert [one["DesiredStatus"] for one in api.get("/v1/job/export/allocations")] == ["run"]


def test_a_job_file_still_rejects_such_a_duration(agent):
    text = f'job "j" {{\n group "g" {{\n task "t" {{\n run = "true"\n shutdown_delay = "{FOREVER}"\n}}\n}}\n}}\n'
    with pytest.raises(ApiError, match="100 years"):
        agent.api().put("/v1/jobs", {"Job": agent.api().put("/v1/jobs/parse", {"JobHCL": text})})


@pytest.mark.parametrize("size", ["10000PiB", "1e30", "inf", "nan"])
def test_an_impossible_volume_size_is_rejected(agent, size):
    done = agent.cli("volume", "create", "-", input=f'type = "host"\nname = "v"\nplugin_id = "mkdir"\ncapacity_min = "{size}"\n', check=False)
    assert done.returncode == 1 and "less than 8 EiB" in done.stderr
