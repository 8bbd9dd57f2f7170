"""Members see their commands and each other's cores, and an administrator limits and totals them."""
import json
import re
from datetime import datetime

import pytest
from harness import Cluster, until
from team import needs_machines, team_machines

pytestmark = needs_machines
QUOTA = 'name = "{}"\nlimit {{\n  region = "{}"\n  region_limit {{\n    cores = 1\n  }}\n}}\n'
WAITS = "until test -e go-{}; do sleep 0.1; done"
HOUR_NS = 3600 * 10**9


@pytest.fixture(scope="module")
def machine():
    with team_machines() as (one,):
        one.cli("quota", "apply", "-", given=QUOTA.format("member", "global"))
        yield one


@pytest.fixture
def lab(machine):
    yield machine
    machine.cli("user", "limits", "-quota", "", "-time", "0")
    for job in machine.get("/v1/jobs?namespace=*"):
        if job["Status"] != "dead":
            machine.cli("job", "stop", "-detach", "-namespace", job["Namespace"], job["ID"])
    until("the jobs to end", lambda: machine.get("/v1/queue/running?namespace=*") == [])


def array(lab, user, inputs, flags=""):
    return lab.detach(user, f"-memory 32M {flags} -each-line - '{WAITS}'", before=f"printf '%s\\n' {inputs} |")


def outcomes(lab, user, job):
    return [item["Outcome"] for item in lab.get(f"/v1/job/{job}/items?namespace=user.{user}")["Items"]]


def wait_started(lab, user, job, count):
    def started():
        return [item for item in lab.get(f"/v1/job/{job}/items?namespace=user.{user}")["Items"] if item["Outcome"] == "running" and item["StartTime"]]
    until(f"{count} running items", lambda: len(started()) == count)


def time_limit(lab, user, job):
    return lab.get(f"/v1/job/{job}?namespace=user.{user}")["TaskGroups"][0]["MaxRunDuration"]


def restart(lab):
    lab.run("systemctl", "restart")
    lab.wait_for_team()


def test_each_member_has_the_default_quota_from_their_first_job(lab):
    assert [one["Name"] for one in lab.get("/v1/namespaces")] == ["default"]
    lab.cli("user", "limits", "-quota", "member", "-time", "1h")
    restart(lab)
    assert lab.sh("two", "nomad-lite user limits").stdout == "Default Quota    = member\nLongest Run Time = 1h\n"
    # Two such items fit in the quota of one core, and the machine has room for more.
    first = array(lab, "one", "a b c", "-cpus 0.34")
    wait_started(lab, "one", first, 2)
    until("the quota to hold the third item", lambda: "quota" in lab.sh("one", f"nomad-lite queue jobs {first}").stdout)
    second = array(lab, "two", "a", "-cpus 0.34")
    wait_started(lab, "two", second, 1)
    assert outcomes(lab, "one", first) == ["running", "running", "waiting"]
    assert time_limit(lab, "two", second) == HOUR_NS
    assert "the team's default" in lab.refused("quota", "delete", "member")
    lab.cli("job", "stop", "-namespace", "user.two", second)
    lab.cli("user", "limits", "-quota", "")
    wait_started(lab, "one", first, 3)
    assert lab.get("/v1/submitter/limits") == {"Quota": "", "MaxRunTime": HOUR_NS}


def test_a_members_own_quota_replaces_the_default(lab):
    lab.cli("user", "limits", "-quota", "member")
    job = array(lab, "one", "a b c", "-cpus 0.34")
    wait_started(lab, "one", job, 2)
    lab.cli("quota", "apply", "-", given=QUOTA.format("large", "global").replace("cores = 1", "cores = 2"))
    lab.cli("namespace", "apply", "-quota", "large", "user.one")
    wait_started(lab, "one", job, 3)
    lab.cli("namespace", "apply", "-quota", "", "user.one")


def test_new_limits_spare_running_jobs_and_end_new_ones(lab):
    old = array(lab, "one", "d e f", "-cpus 0.34")
    wait_started(lab, "one", old, 3)
    lab.cli("user", "limits", "-quota", "member", "-time", "1s")
    lab.sh("one", f"nomad-lite job submit -resume {old} -retries 1")
    assert "timed out after 1s" in lab.here("two", "-cpus 0.1 'sleep 1000'", code=124).stderr
    refusal = lab.here("two", "-time 2s 'touch ran'", code=None)
    assert refusal.returncode != 0 and "longest run time is 1s" in refusal.stderr
    assert not any(one["ID"].startswith("touch") for one in lab.get("/v1/jobs?namespace=user.two"))
    assert time_limit(lab, "one", old) is None
    lab.sh("one", f"touch go-d go-e go-f; nomad-lite job submit -attach {old}")
    assert {item["Attempts"] for item in lab.get(f"/v1/job/{old}/items?namespace=user.one")["Items"]} == {1}
    lab.sh("one", f"nomad-lite job submit -resume {old}")
    assert time_limit(lab, "one", old) == 10**9


def test_only_the_same_work_keeps_its_old_time_limit(lab):
    old = array(lab, "one", "g", "-cpus 0.1")
    wait_started(lab, "one", old, 1)
    lab.cli("user", "limits", "-time", "1h")
    job = lab.get(f"/v1/job/{old}?namespace=user.one")
    job["TaskGroups"][0]["Each"] = ["other"]
    assert lab.call("one", "PUT", "/v1/jobs", {"Job": job})[0] == 200
    assert time_limit(lab, "one", old) == HOUR_NS


def test_bad_limits_change_nothing(lab):
    lab.cli("quota", "apply", "-", given=QUOTA.format("elsewhere", "west"))
    for flags, message in ((("-quota", "typo", "-time", "1h"), "does not exist"), (("-quota", "elsewhere"), "limits no jobs in region"),
                           (("-quota", "member", "-time", "-1h"), "from one second"), (("-time", "soon"), "soon")):
        assert message in lab.refused("user", "limits", *flags)
    assert "Permission denied" in lab.sh("one", "nomad-lite user limits -time 1000h", code=1).stderr
    assert lab.get("/v1/submitter/limits") == {"Quota": "", "MaxRunTime": 0}


def test_the_owner_sees_the_command_and_the_others_see_the_cores(lab):
    lab.sh("one", "mkdir private-directory")
    job = lab.detach("one", f"-gpus 1 -time 2h -max-parallel 1 -each-line - '{WAITS}'", before="cd private-directory; printf 'secret-1\\nsecret-2' |")
    words = lab.detach("two", "-cpus 0.25 -- sh -c $'sleep 1000\\n: \\e[2J'")
    wait_started(lab, "one", job, 1)
    wait_started(lab, "two", words, 1)
    restart(lab)
    status = lab.sh("one", f"nomad-lite job status {job}").stdout
    assert f"Command    = {WAITS}\nDirectory  = /var/lib/home/one/private-directory\nTime Limit = 2h\n" in status
    assert re.search(r"Running Inputs\nInput +Started +Allocation\nsecret-1 +\w+ ago +\w{8}\n\n", status)
    assert "= sh -c 'sleep 1000\\n:  [2J'\n" in lab.cli("job", "status", "-namespace", "user.two", words).stdout

    listed = lab.sh("two", "nomad-lite queue jobs -running").stdout
    held = re.search(rf"^{job} +user.one +one +gpu1 +1 +(\d+) +(\S+) +\w+ ago +(\S+)$", listed, re.MULTILINE)
    assert held and re.search(rf"^{words} +user.two +two +gpu1 +1 +\d+ \(0.25\) +- +\w+ ago +no limit$", listed, re.MULTILINE), listed
    alloc = lab.get(f"/v1/allocation/{lab.wait_running('one', job)}")
    resources = alloc["AllocatedResources"]["Tasks"]["run"]
    assert ([int(held[1])], [held[2]]) == (resources["Cpu"]["ItemCores"]["Cores"], resources["Devices"][0]["DeviceIDs"])
    started = datetime.fromisoformat(alloc["TaskStates"]["run"]["StartedAt"])
    assert abs((datetime.fromisoformat(held[3]) - started).total_seconds() - 7200) < 1
    assert words not in lab.sh("one", f"nomad-lite queue jobs -running {job}").stdout
    assert "No job" in lab.sh("one", "nomad-lite queue jobs -running typo", code=1).stderr
    seen = lab.sh("two", f"""nomad-lite queue jobs -running -json; nomad-lite job runs -usage -json
        nomad-lite job status -namespace user.one {job} 2>&1""", code=1).stdout
    assert job in seen and not re.search("secret|private|go-", seen)


def test_hours_count_what_was_held_and_outlast_the_job(lab):
    def totals(output):
        return {one["User"]: (one["CoreHours"] * 3600, one["GPUHours"] * 3600) for one in json.loads(output.stdout)}
    before = totals(lab.cli("job", "runs", "-usage", "-json")).get("two", (0, 0))
    job = array(lab, "two", "idle", "-cpus 0.5 -gpus 2")
    wait_started(lab, "two", job, 1)
    until("the running item to count", lambda: totals(lab.cli("job", "runs", "-usage", "-json"))["two"][1] > before[1] + 1)
    lab.sh("two", f"touch go-idle; nomad-lite job submit -attach {job}")
    (item,) = lab.get(f"/v1/job/{job}/items?namespace=user.two")["Items"]
    took = (item["EndTime"] - item["StartTime"]) / 1e9
    lab.sh("two", f"nomad-lite job stop -purge {job}")
    restart(lab)
    own = totals(lab.sh("two", "nomad-lite job runs -usage -since 1h -json"))
    assert own == {"two": pytest.approx((before[0] + took / 2, before[1] + took * 2))}
    assert re.search(r"^Namespace +User +Runs +Core Hours +GPU Hours\n(.*\n)?user.two +two +\d+ +0\.\d\d +0\.\d\d$", lab.cli("job", "runs", "-usage").stdout)
    assert "-since" in lab.sh("two", "nomad-lite job runs -usage -since yesterday", code=1).stderr


def test_an_isolated_command_is_shown_as_it_was_typed(lab):
    (lab.homes / "one/upload").mkdir()
    (lab.homes / "one/upload/a.csv").touch()
    for words, shown in ((["echo ${HOME} {}"], "echo ${HOME} {}"), (["--", "echo", "a b", "out/{}"], "echo 'a b' out/{}")):
        job = lab.cli("job", "submit", "-upload", "/var/lib/home/one/upload", "-each", "*.csv", *words).stdout.strip()
        assert f"Command = {shown}\nResults = nomad-lite job items {job}\n\n" in lab.cli("job", "status", job).stdout


def test_limits_are_rejected_where_they_would_have_no_effect():
    with Cluster() as cluster:
        agent = cluster.ready()
        until("the rejection", lambda: "has no team" in agent.cli("user", "limits", "-time", "1h", check=False).stderr)
        assert agent.api().get("/v1/submitter/limits")["MaxRunTime"] == 0
