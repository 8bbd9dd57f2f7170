"""Small requests that would expand to gigabytes or compute for minutes. The agent has a memory limit, so a regression fails quickly."""
import re
import resource
from pathlib import Path

import pytest
from driver_support import events, job, run, running
from harness import SLOWDOWN, ApiError, Cluster

MEMORY_LIMIT = 4 << 30


@pytest.fixture(scope="module", name="agent")
def an_agent():
    with Cluster() as cluster:
        agent = cluster.ready()
        if SLOWDOWN == 1:  # Sanitizers reserve terabytes of address space.
            resource.prlimit(agent.popen.pid, resource.RLIMIT_DATA, (MEMORY_LIMIT, MEMORY_LIMIT))
        other = running(agent, run(agent, job("other", "raw_exec", {"command": "/bin/sleep", "args": ["600"]})))
        yield agent
        assert [(a["ID"], a["ClientStatus"]) for a in agent.api().get("/v1/job/other/allocations")] == [(other["ID"], "running")]


def short_job(name, **task):
    return job(name, "raw_exec", {"command": "/bin/true"}, **task)


def test_variables_that_multiply_each_other_fail_their_task(agent):
    references = "${NOMAD_META_m}" * 1000
    run(agent, short_job("growing", Meta={"m": references}, Env={"E": references}))
    [failed] = agent.api().wait_allocs("growing", lambda allocs: [a for a in allocs if a["ClientStatus"] == "failed"])
    assert any("expand to more than 8 MiB" in text for _, text in events(agent, failed["ID"]))


@pytest.mark.parametrize("route", ["/v1/jobs", "/v1/job/wide/plan", "/v1/validate/job"])
def test_a_large_constraint_is_not_copied_into_many_groups(agent, route):
    body = short_job("wide")
    [group] = body["Job"]["TaskGroups"]
    body["Job"]["TaskGroups"] = [{**group, "Name": f"g{number}"} for number in range(3000)]
    body["Job"]["Constraints"] = [{"LTarget": "${meta.a}", "Operand": "=", "RTarget": "a" * 1_000_000}]
    with pytest.raises(ApiError, match="400 .*the limit is 256 MiB"):
        agent.api().put(route, body)


def test_a_long_setting_is_not_copied_into_many_groups_of_a_job_file(agent):
    source = """
        job "j" {
          update { health_check = join("", [for i in range(500) : format("%9999s", "")]) }
          dynamic "group" {
            for_each = range(1000)
            labels   = ["g${group.value}"]
            content {}
          }
        }"""
    with pytest.raises(ApiError, match="400 .*the limit is 256 MiB"):
        agent.api().put("/v1/jobs/parse", {"JobHCL": source, "Canonicalize": True})


def test_a_long_list_is_rejected_before_it_is_decoded(agent):
    with pytest.raises(ApiError, match="400 .*the limit is 500000"):
        agent.api().put("/v1/jobs", b'{"Job":{"ID":"j","TaskGroups":[{"Tasks":[' + b"0," * 500_000 + b"0]}]}}")


@pytest.mark.parametrize(("route", "body", "limit"), [
    ("/v1/jobs", lambda: b'{"Job":{"Datacenters":[' + b"0," * 10_000_000 + b"0]}}", "500000"),
    ("/v1/jobs", lambda: b'{"Job":{"Meta":{' + b'"":0,' * 4_000_000 + b'"":0}}}', "2000000"),
    ("/v1/jobs/parse", lambda: {"JobHCL": 'job "j" { datacenters = [' + "0," * 7_000_000 + "] }"}, "1000000 tokens"),
    ("/v1/jobs", lambda: short_job("j", Templates=[{"DestPath": "local/t", "EmbeddedTmpl": "a" * (9 << 20)}]), "8388608"),
], ids=["list", "object", "job file", "template"])
def test_a_limit_applies_while_reading(agent, route, body, limit):
    status = Path(f"/proc/{agent.popen.pid}/status")

    def peak_megabytes():
        return int(re.search(r"VmHWM:\s*(\d+)", status.read_text())[1]) >> 10
    status.with_name("clear_refs").write_text("5")
    before = peak_megabytes()
    with pytest.raises(ApiError, match=f"(?s)400 .*{limit}"):
        agent.api().put(route, body())
    assert SLOWDOWN > 2 or peak_megabytes() - before < 200


def test_a_backfill_of_a_large_job_is_limited_to_what_fits_into_the_log(agent):
    body = short_job("hourly", Meta={"m": "a" * 5_000_000})
    body["Job"]["Periodic"] = {"Enabled": True, "SpecType": "cron", "Specs": ["0 * * * * 2020"]}
    run(agent, body)
    with pytest.raises(ApiError, match="400 more than 3 runs are missing"):
        agent.api().put("/v1/job/hourly/backfill", {"From": "2020-01-01", "To": "2020-02-01"})
