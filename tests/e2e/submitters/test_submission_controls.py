"""A member's numbers, labels, dependencies and holds, and the cancelling and requeueing of single items."""
import base64
import json
import os

import pytest
from harness import until
from team import needs_machines, team_machines

pytestmark = needs_machines
GATE = "until test -e go; do sleep 0.1; done"


@pytest.fixture(scope="module")
def machine():
    with team_machines() as (one,):
        one.template = one.get(f"/v1/job/{one.detach('one', '-cpus 0.1 true')}?namespace=user.one")
        yield one


@pytest.fixture
def lab(machine):
    machine.sh("one", "rm -f go ran.* log")
    return machine


def call(lab, method, path, body=None, user="one", status=200):
    got, text = lab.call(user, method, f"/v1/{path}{'&' if '?' in path else '?'}namespace=user.one", body)
    assert got == status, text
    return json.loads(text) if got == 200 else text


def register(lab, line, status=200, request=None, **fields):
    """Submits a line for the shell through the API, and returns the job's ID and the reply."""
    job = json.loads(json.dumps(lab.template)) | fields
    job["ID"] = job["Name"] = "job-" + os.urandom(4).hex()
    job["TaskGroups"][0]["Tasks"][0]["Config"]["shell"] = ["/bin/sh", "-c", line]
    environment = base64.b64encode(b"PATH=/usr/bin:/bin\0").decode()
    return job["ID"], call(lab, "PUT", "jobs", {"Job": job, "Environment": environment} | (request or {}), status=status)


def after(job, condition):
    return [{"Name": f"submission.{job}", "Until": condition}]


def ended(lab, job):
    def items():
        found = call(lab, "GET", f"job/{job}/items")
        return found["Status"] not in ("pending", "running") and found
    return until(f"{job} to end", items)


def restart(lab):
    lab.run("systemctl", "restart")
    until("the members' socket", lambda: lab.sh("one", "nomad-lite job status", code=None).returncode == 0)


def files(lab):
    return sorted(path.name for path in (lab.homes / "one").glob("ran.*"))


def test_numbers_and_labels_outlast_a_restart_and_only_their_owner_reads_them(lab):
    array = lab.detach("one", "-cpus 0.1 -each-line - 'exit {}'", before="printf '0\\n3\\n' |")
    number = ended(lab, array)["Number"]
    restart(lab)
    labels = {"name": "two words", "comment": "${node.unique.name}"}
    job, reply = register(lab, "env > log; kill -KILL $$", Meta={f"label.{name}": value for name, value in labels.items()})
    assert reply["Number"] == number + 2
    lab.sh("one", f"nomad-lite job submit -wait -resume {array}", code=1)
    ended(lab, job)
    assert "two words" not in (lab.homes / "one/log").read_text()

    first, second = call(lab, "GET", f"submissions?number={number + 1},{number + 2}")
    assert (first["ID"], first["Number"], first["Status"], second["ID"], second["Labels"]) == (array, number, "failed", job, labels)
    assert [(item["Number"], item["ExitCode"], item["NodeName"]) for item in first["Items"]] == [(number, 0, lab.name), (number + 1, 3, lab.name)]
    assert (second["Items"][0]["Signal"], second["Directory"], second["GPUs"]) == (9, "/var/lib/home/one", 0)
    assert second["SubmitTime"] < second["EndTime"]
    assert call(lab, "GET", "submissions?active=true") == call(lab, "GET", "submissions?since=2200-01-01T00:00:00Z") == []
    call(lab, "GET", "submissions", user="two", status=403)
    assert lab.call("two", "GET", "/v1/submissions?namespace=*") == (200, "[]")


def test_dependencies_and_a_hold_outlast_a_restart(lab):
    first, _ = register(lab, f"{GATE}; test -e ran.completed")
    jobs = {one: register(lab, f"touch ran.{one}", After=after(first, one))[0] for one in ("succeeded", "completed", "failed")}
    held, _ = register(lab, "touch ran.held", request={"Hold": True})
    lab.wait_running("one", first)
    restart(lab)
    waiting = [(one["Reason"], one["Waiting"]) for one in call(lab, "GET", "submissions?active=true")[1:]]
    assert waiting == [(f"waits for job {first} to {goal}", [0]) for goal in ("succeed", "end", "fail")] + [("it is on hold", [0])]
    assert f"waits for job {first} to succeed" in lab.sh("one", f"nomad-lite job status {jobs['succeeded']}").stdout
    assert [row["JobID"] for row in call(lab, "GET", "queue/running")] == [first]

    lab.sh("one", "touch go")
    assert [ended(lab, job)["Status"] for job in jobs.values()] == ["stopped", "complete", "complete"]
    assert f"because job {first} failed" in call(lab, "GET", f"job/{jobs['succeeded']}/verdict")["Reason"]
    assert files(lab) == ["ran.completed", "ran.failed"]
    lab.sh("one", f"nomad-lite job submit -resume {first} && nomad-lite job submit -wait -resume {jobs['succeeded']}")
    lab.sh("one", f"nomad-lite job pause -end {held} && nomad-lite job submit -attach {held}")
    assert files(lab) == ["ran.completed", "ran.failed", "ran.held", "ran.succeeded"]


def test_cancelled_items_stay_cancelled_across_a_restart_until_they_are_resumed(lab):
    line = f"'trap \"exit 0\" TERM; echo {{}} >> log; {GATE}; touch ran.{{}}'"
    job = lab.detach("one", f"-cpus 0.1 -max-parallel 2 -each-line - {line}", before="printf '%s\\n' a b c d |")
    until("two items", lambda: lab.sh("one", "sort log", code=None).stdout == "a\nb\n")
    assert "no item with the input \"x\"" in lab.sh("one", f"nomad-lite job stop -item b -item x {job}", code=1).stderr
    assert "cannot be combined" in lab.sh("one", f"nomad-lite job stop -item b -purge {job}", code=1).stderr
    call(lab, "PUT", f"job/{job}/items/cancel", {"Inputs": ["b"]}, user="two", status=403)
    assert lab.sh("one", f"nomad-lite job stop -item a -item d {job}").stdout == "Cancelled a\nCancelled d\n"
    restart(lab)
    lab.sh("one", f"touch go; nomad-lite job submit -attach {job}", code=3)
    assert [item["Outcome"] for item in ended(lab, job)["Items"]] == ["cancelled", "succeeded", "succeeded", "cancelled"]
    assert "already ended (succeeded)" in lab.sh("one", f"nomad-lite job stop -item b {job}").stderr
    assert files(lab) == ["ran.b", "ran.c"]
    lab.sh("one", f"nomad-lite job submit -wait -resume {job}")
    assert (lab.sh("one", "sort log").stdout.split(), len(files(lab))) == (["a", "a", "b", "c", "d"], 4)


def test_a_requeued_command_starts_again_once_it_has_exited(lab):
    job, _ = register(lab, f"test -e log && exec touch ran.again; trap '{GATE}; exit 1' TERM; echo > log; sleep 1000 & wait")
    until("the first start", (lab.homes / "one/log").exists)
    assert "as a whole" in call(lab, "PUT", f"job/{job}/items/cancel", {"Indexes": [0]}, status=400)
    assert "from 0 to 0" in call(lab, "PUT", f"job/{job}/items/requeue", {"Indexes": [1]}, status=400)
    assert call(lab, "PUT", f"job/{job}/items/requeue", {"Indexes": [0]})["Changed"] == [0]
    restart(lab)
    assert (call(lab, "GET", f"job/{job}/items")["Items"][0]["Stopping"], files(lab)) == (True, [])
    lab.sh("one", "touch go")
    (item,) = ended(lab, job)["Items"]
    assert (item["Outcome"], item["Attempts"], files(lab)) == ("succeeded", 2, ["ran.again"])


@pytest.mark.parametrize("fields, message", [
    ({"After": after("missing", "completed")}, 'job "missing", because it does not exist'),
    ({"After": after("missing", "healthy")}, "succeeded, completed or failed"),
    ({"After": [{"Name": "service.web"}]}, "can wait only for"),
    ({"Meta": {"label.name": "\x1b[2J"}}, "control characters"),
    ({"Meta": {"label.name": "x" * 70000}}, "the limits are"),
])
def test_a_bad_submission_is_not_queued(lab, fields, message):
    job, text = register(lab, "touch ran.bad", status=500 if "healthy" in str(fields) else 400, **fields)
    assert message in text
    call(lab, "GET", f"job/{job}", status=404)
