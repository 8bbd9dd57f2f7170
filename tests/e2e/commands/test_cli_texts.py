"""What scripts written for Nomad's command line wait for: exit codes, and the words of its answers and refusals, row by row.

A row is the command's words, its exit code, and texts of which each must be in what it prints ("out: " for standard output alone).
"""
import contextlib
import json
import os
import re
import shlex
import socket
import subprocess

import pytest
from harness import BINARY, DEADLINE, RAW_EXEC, Cluster, until

NOBODY = "26470238-5CF2-438F-8772-DC67CFB0705C"

SLEEPER = """
job "%s" {
  type = "service"
  group "group1" {
    count = 1
    update {
      min_healthy_time = "0s"
    }
    task "task1" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["3600"]
      }
      resources {
        cpu    = 10
        memory = 16
      }
    }
  }
}
"""

# Too many words: the sentence, then where help is.
MISUSE = [
    "acl auth-method create", "acl binding-rule create", "acl policy list", "acl role create", "acl token list", "agent-info", "alloc checks",
    "alloc fs", "alloc logs", "alloc restart", "alloc signal", "alloc status", "alloc stop", "deployment fail", "deployment list",
    "deployment pause", "deployment promote", "deployment resume", "deployment status", "deployment unblock", "eval list", "eval status", "job allocs",
    "job deployments", "job dispatch", "job eval", "job history", "job init", "job inspect", "job periodic force", "job plan", "job promote",
    "job restart", "job revert", "job run", "job start", "job validate", "namespace apply", "namespace delete",
    "namespace inspect", "namespace list", "namespace status", "node drain -enable", "node eligibility -enable", "node pool init", "node status",
    "operator scheduler get-config", "operator snapshot restore", "operator snapshot save", "plugin status", "quota apply", "quota delete", "quota init",
    "quota inspect", "quota list", "quota status", "server members", "service list", "system gc", "var get", "var init", "var purge", "volume status",
]

# Nobody answers at that address.
NO_SERVER = [
    ("agent-info", "Error querying agent info"), ("alloc checks foobar", "Error querying allocation"), ("alloc exec foobar ls", "Error querying allocation"),
    ("alloc fs foobar", "Error querying allocation"), ("alloc logs foobar", "Error querying allocation"), ("alloc restart foobar", "Error querying allocation"),
    ("alloc signal foobar", "Error querying allocation"), ("alloc status foobar", "Error querying allocation"), ("alloc stop foobar", "Error querying allocation"),
    ("deployment fail 12", "Error retrieving deployment"), ("deployment list", "Error retrieving deployments"),
    ("deployment pause 12", "Error retrieving deployment"), ("deployment promote 12", "Error retrieving deployment"),
    ("deployment resume 12", "Error retrieving deployment"), ("deployment status 12", "Error retrieving deployment"),
    ("deployment status", "Error retrieving deployments"), ("deployment unblock 12", "Error retrieving deployment"),
    (f"eval status {NOBODY}", "Error querying evaluation"), ("job allocs foo", "Error querying job prefix"), ("job deployments foo", "Error querying job prefix"),
    ("job dispatch foo", "Error querying job prefix"), ("job history foo", "Error querying job prefix"), ("job inspect nope", "Error querying job prefix"),
    ("job periodic force 12", "Error querying job prefix"), ("job promote 12", "Error querying job prefix"), ("job revert foo 1", "Error querying job prefix"),
    ("job start foo", "Error querying job prefix"), ("job status", "Error querying jobs"), ("job stop nope", "Error querying job prefix"),
    ("namespace apply foo", "Error"), ("namespace delete foo", "deleting namespace"), ("namespace inspect foo", "retrieving namespace"),
    ("namespace list", "Error retrieving namespaces"), ("namespace status foo", "retrieving namespace"), ("node config -servers", "Error querying server list"),
    (f"node drain -enable {NOBODY}", "Error toggling"), (f"node eligibility -enable {NOBODY}", "Error"), ("node status", "Error querying node status"),
    ("operator metrics", "unsupported protocol scheme"), ("quota delete foo", "deleting quota"), ("quota inspect foo", "retrieving quota"),
    ("quota list", "Error retrieving quotas"), ("quota status foo", "retrieving quota"), ("server members", "Error querying servers"),
    ("var get foo", "retrieving variable"), ("var lock foo true", "unsupported protocol scheme"), ("var purge foo", "purging variable"),
    ("var put foo a=b", "Error creating variable"),
]

ROWS = [
    # What is not there.
    *((f"{c} {NOBODY}{more}", 1, "No allocation(s) with prefix or id") for c, more in (
        ("alloc checks", ""), ("alloc exec", " ls"), ("alloc fs", ""), ("alloc logs", ""), ("alloc restart", ""), ("alloc signal", ""),
        ("alloc status", ""), ("alloc stop", ""))),
    *((f"{c} 2", 1, "must contain at least two characters") for c in (
        "alloc checks", "alloc fs", "alloc logs", "alloc restart", "alloc signal", "alloc status", "alloc stop", "node drain -enable",
        "node eligibility -enable", "node status")),
    *((f"{c} 123", 1, "No allocation(s) with prefix or id") for c in ("alloc fs", "alloc logs", "alloc restart", "alloc status", "alloc stop")),
    *((f"{c} {NOBODY}", 1, "No node(s) with prefix or id") for c in ("node drain -enable", "node eligibility -enable", "node identity get", "node status")),
    (f"eval status {NOBODY}", 1, "No evaluation(s) with prefix or id"),
    *((f"{c} nope{more}", 1, 'No job(s) with prefix or ID "nope" found') for c, more in (
        ("job allocs", ""), ("job deployments", ""), ("job history", ""), ("job inspect", ""), ("job revert", " 1"), ("job start", ""), ("job stop", ""),
        ("job tag apply -name=a", ""), ("job tag unset -name=a", ""))),
    # Lists and single things, whole, short and as data.
    ("job status", 0, "out: job1_sfx", "out: job2_sfx"), ("job status job2_sfx", 0, "out: Summary", "out: Allocations"),
    ("job status -evals job2_sfx", 0, "out: Evaluations"), ("job status -verbose job1", 0, "out: Evaluations", "out: Node Name"),
    ("job status job", 1, "job1_sfx", "job2_sfx"), ("job status -short job2", 0, "out: job2_sfx"), ("job allocs job1_sfx", 0, "out: running"),
    ("job inspect -json -t {{.ID}}", 1, "Both json and template formatting are not allowed"),
    ("alloc status -json -t {{.ID}}", 1, "Both json and template formatting are not allowed"),
    ("node status -json -t {{.ID}}", 1, "Both json and template formatting are not allowed"),
    (f"eval status -json -t {{{{.ID}}}} {NOBODY}", 1, "Both json and template formatting are not allowed"),
    ("node status", 0, "out: ready"), ("node status -self", 0, "out: Allocated Resources"),
    ("node status -quiet -verbose", 1, "-quiet cannot be used with -verbose or -json"), ("node status -quiet -json", 1, "-quiet cannot be used with -verbose or -json"),
    ("alloc status", 1, "This command takes one of the following argument conditions"), ("alloc status -t '{{range .}}{{.JobID}} {{end}}'", 0, "out: job1_sfx"),
    ("deployment status", 0, "out: Job Version"), ("deployment list", 0, "out: job1_sfx"),
    ("deployment status -monitor -json 12", 1, "The monitor flag cannot be used with the '-json' or '-t' flags"),
    ("server members", 0, "out: alive"), ("server members -detailed", 0, "out: Tags"), ("server members -t '{{range .}}{{ .Status }}{{end}}'", 0, "out: alive"),
    ("agent-info -json", 0, "out: config"), ("agent-info -t {{.Stats.raft}}", 0, "out: last_log_index"),
    ("agent-info", 0, "out: last_contact = 0", "out: protocol_version_max = 3", "out: health_score = 0", "out: encrypted = false"),
    ("check -min-peers 5", 2, "out: known peers: 0, is less than expected number of peers: 5"),
    ("eval list -verbose -per-page 1", 0, "out: nomad eval list -verbose -per-page 1 -page-token "),
    ("eval list -filter 'JobID != \"x\"' -per-page 1", 0, "out: nomad eval list -filter 'JobID != \"x\"' -per-page 1 -page-token "),
    ("namespace list", 0, "out: default", "out: Default shared namespace"), ("namespace list -json", 0, "out: CreateIndex"),
    # Changes of jobs.
    ("job run /unicorns/leprechauns", 1, "Error getting job struct"), ("job plan /unicorns/leprechauns", 255, "Error getting job struct"),
    ("job validate /unicorns/leprechauns", 1, "Error getting job struct"), ("job run https://{closed}/foo", 1, "Error getting jobfile"),
    ("job run {empty}", 1, "Error submitting job"), ("job plan {empty}", 255, "Error during plan"), ("job validate {empty}", 1, "Job validation errors"),
    ("job run {broken}", 1, "Error getting job struct"), ("job run -check-index=bad {sleeper}", 1, "parsing check-index"),
    ("job plan -json-output -t {{.}} {sleeper}", 255, "Both -json-output and -t formatting are not allowed"),
    ("job plan {sleeper}", 1, "out: Job Modify Index: 0"), ("job run -output {sleeper}", 0, 'out: "Type": "service"'),
    ("job dispatch foo /unicorns/leprechauns", 1, "Error reading input data"), ("job periodic force job1_sfx", 1, "No periodic job(s)"),
    ("job eval", 1, "This command takes one argument"), ("job eval -force-reschedule -detach job1_sfx", 0, "out: Created eval ID"),
    ("job scaling-events", 1, "This command takes one argument: <job_id>"), ("job scaling-events job1_sfx", 0, "out: No events found"),
    ("job start", 1, "This command takes one argument: <job>"), ("job stop -some -bad -args", 1, "flag provided but not defined: -some"),
    ("job revert job1_sfx", 1, "This command takes two arguments"),
    ("job revert job1_sfx none", 1, "Error retrieving job versions", "tag none not found"),
    ("job tag apply job1_sfx", 1, "name is required"), ("job tag apply -name=test -version=abc job1_sfx", 1, "Error parsing version"),
    ("job tag apply -name=test -version=0 job1_sfx", 0, 'out: Job version 0 tagged with name "test"'),
    ("job history job1_sfx", 0, "out: Tag Name    = test"), ("job history -p -diff-tag none job1_sfx", 1, 'tag "none" not found'),
    ("job tag apply -name=test3 -version=999 job1_sfx", 1, "version 999 not found"), ("job history -p -diff-version 4 job1_sfx", 1, "version 4 not found"),
    ("job tag unset job1_sfx", 1, "name is required"), ("job tag unset -name=none job1_sfx", 1, 'tag "none" not found'),
    ("job tag unset -name=test job1_sfx", 0, 'out: Tag "test" removed from job "job1_sfx"'),
    ("job restart -on-error=maybe job1_sfx", 1, "valid options are"), ("job restart job1_sfx", 0, "out: Restarting running tasks in allocation"),
    # Allocations.
    ("alloc exec", 1, "An allocation ID is required"), ("alloc exec -job", 1, "A job ID is required"), ("alloc exec 26470238", 1, "A command is required"),
    ("alloc fs", 1, "allocation ID is required"), ("alloc fs -job", 1, "job ID is required"), ("alloc logs", 1, "An allocation ID is required"),
    ("alloc logs -job", 1, "A job ID is required"), ("alloc signal", 1, "This command takes up to two arguments"),
    ("alloc signal some bad args", 1, "This command takes up to two arguments"),
    ("alloc exec -task=none1 -job job2_sfx ls", 1, "Could not find task named: none1"), ("alloc restart {alloc} none", 1, "Could not find task named"),
    # Nodes.
    ("node drain -enable -disable x", 1, "flag must be set"), ("node drain 123", 1, "flag must be set"), ("node drain -self -monitor", 0, "No drain strategy set"),
    ("node drain -disable -force 123", 1, "combined with flags configuring drain strategy"),
    ("node drain -enable -deadline=10s -force 123", 1, "deadline can't be combined with"), ("node drain -enable -force -no-deadline 123", 1, "mutually exclusive"),
    ("node drain -enable -deadline=0s 123", 1, "positive"), ("node drain -enable -deadline=-1s 123", 1, "positive"),
    ("node pool init some bad args", 1, "This command takes no arguments or one"), ("node intro create pretty-please", 1, "This command takes no arguments"),
    ("node intro create -ttl=1millennium", 1, "Error parsing TTL"), ("node intro create -ttl=100h", 0, "out: introduction token:"),
    # Operators.
    ("operator scheduler get-config", 0, "out: Scheduler Algorithm               = binpack", "out: Preemption SysBatch Scheduler     = false"),
    ("operator scheduler get-config -yaml", 1, "out: Usage: nomad operator scheduler get-config", "flag provided but not defined: -yaml"),
    ("operator scheduler set-config -pause-eval-broker=false -check-index=1000000", 1, "check-index 1000000 does not match does not match current state"),
    ("operator raft remove-peer", 1, "Missing peer id required"), ("operator raft remove-peer -peer-id=nope", 1, 'id "nope" was not found in the Raft configuration'),
    ("operator root keyring remove zzzzzzzz", 1, "No encryption key(s)"), ("operator root keyring remove ''", 1, "This command requires one argument"),
    ("operator snapshot inspect /none/foo", 1, "no such file"), ("operator snapshot restore /unicorns/leprechauns", 1, "no such file"),
    ("operator snapshot save /unicorns/leprechauns", 1, "no such file"), ("operator snapshot inspect {broken}", 1, "Error inspecting snapshot"),
    ("operator autopilot get-config", 0, "out: CleanupDeadServers = true"), ("system gc now", 0, '"now" ignored'), ("operator autopilot health", 0, "out: Healthy"),
    # A check-and-set needs the index of what nobody has changed yet.
    ("operator autopilot get-config -t '{{if .ModifyIndex}}set{{end}}'", 0, "out: set"),
    ("operator api /v1/status/leader", 0, "out: :"), ("plugin status -type=not-a-plugin", 1, "Unsupported plugin type: not-a-plugin"),
    ("scaling policy info one two", 1, "This command takes one of the following argument conditions"), ("scaling policy list", 0, "out: No policies found"),
    ("license get", 1, "Nomad Enterprise only endpoint"), ("eval delete", 1, "Error validating command args and flags"),
    (f"eval delete {NOBODY}", 1, "Eval broker is not paused"), ("system gc", 0), ("system reconcile summaries", 0),
    # Variables, services, volumes.
    ("var put -in=json test/var k1=v1", 0, "out: test/var", "out: k1"), ("var get -out=table test/var", 0, "out: Path        = test/var"),
    ("var purge -check-index=a foo", 1, 'Invalid -check-index value "a"'), ("var purge -check-index=1 test/var", 1, "Check-and-Set conflict", "Your provided check-index (1)"),
    ("var put -check-index=1 test/var a=b", 1, "Check-and-Set conflict", "Your provided check-index (1)"),
    ("var get -out=go-template foo", 1, "template"), ("var lock foo", 1, "Not enough arguments (expected >2, got 1)"),
    ("var lock -ttl=2 bar foo", 1, "Invalid TTL: time"), ("var lock -delay=2 bar foo", 1, "Invalid Lock Delay: time"),
    ("service delete", 1, "This command takes two arguments: <service_name> and <service_id>"),
    (f"volume status -type host -node {NOBODY} {NOBODY}", 1, "-node or -node-pool options can only be used when no ID is provided"),
    (f"volume status -type host {NOBODY}", 1, "Error listing host volumes: no volumes with prefix or ID"),
    (f"volume delete -type host {NOBODY}", 1, "no such volume"),
    # The program itself.
    ("version", 0, "out: Nomad v"), ("nonsense", 127, "out: Usage: nomad"), ("job nonsense", 1, "out: Usage: nomad job"), ("job", 1, "out: Usage: nomad job"),
]

ACL_ROWS = [
    ("acl auth-method create", 1, "ACL auth method name must be specified using the -name flag"),
    ("acl auth-method create -name=foobar -token-locality=global -max-token-ttl=3600s", 1, "ACL auth method type must be set to"),
    ("acl auth-method create -name=foobar -type=OIDC -token-locality=global -max-token-ttl=3600s", 1, "Must provide ACL auth method config in JSON format"),
    ("acl auth-method update", 1, "This command takes one argument"), ("acl auth-method update none", 1, "ACL auth-method not found"),
    ("acl binding-rule list", 0, "out: No ACL binding rules found"), ("acl binding-rule delete none", 1, "ACL binding rule not found"),
    (f"acl binding-rule info {NOBODY}", 1, "ACL binding rule not found"), ("acl binding-rule info", 1, "This command takes one argument: <acl_binding_rule_id>"),
    ("acl binding-rule update none", 1, "ACL binding rule not found"),
    ("acl role list", 0, "out: No ACL roles found"), ("acl role create", 1, "ACL role name must be specified using the -name flag"),
    ("acl role create -name=foobar", 1, "At least one policy name must be specified using the -policy flag"),
    ("acl role delete none", 1, "ACL role not found"), (f"acl role info {NOBODY}", 1, "ACL role not found"), ("acl role info", 1, "This command takes one argument: <acl_role_id>"),
    ("acl role update none", 1, "ACL role not found"),
    ("acl policy apply test-policy {policy}", 0, 'out: Successfully wrote "test-policy" ACL policy!'), ("acl policy list -json", 0, "out: CreateIndex"),
    ("acl role create -name=role -policy=test-policy -description=all", 0, "out: Name         = role", "out: Policies     = test-policy"),
    ("acl role info -by-name role", 0, "out: Description  = all"), ("acl role update {role}", 1, "Please provide at least one flag to update the ACL role"),
    ("acl role update -no-merge {role}", 1, "ACL role name must be specified using the -name flag"),
    ("acl role delete {role}", 0, "successfully deleted"),
    ("acl token create -policy=test-policy -type=client", 0, "out: [test-policy]", "out: Expiry Time  = <none>"),
    ("acl token list -json", 0, "out: CreateIndex"), ("acl policy self", 0, "out: This is a management token. No individual policies are assigned."),
    ("acl policy delete test-policy", 0, "out: Successfully deleted test-policy policy"),
    ("acl token self -token=foo", 1, "Error fetching"), ("job status -token=foo", 1, "Permission denied", "unknown to the servers"),
    ("login", 1, "Must specify an auth method name, no default found"), ("login -method there-is-no-such-method", 1, "method there-is-no-such-method not found in the state store."),
]


@contextlib.contextmanager
def closed_port():
    """An address that refuses connections and that nobody else can take meanwhile."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{held.getsockname()[1]}"


def run(address, words, **variables):
    environment = {k: v for k, v in os.environ.items() if not k.startswith("NOMAD_")} | {"NOMAD_ADDR": address} | variables
    nomad = os.path.join(os.path.dirname(BINARY), "nomad")
    return subprocess.run([nomad, *shlex.split(words)], env=environment, capture_output=True, text=True, timeout=DEADLINE, check=False, stdin=subprocess.DEVNULL)


def misses(address, row, **variables):
    """What a row wanted and did not get."""
    words, code, *wanted = row
    done = run(address, words, **variables)
    lacking = [w for w in wanted if (w[5:] not in done.stdout if w.startswith("out: ") else w not in done.stdout + done.stderr)]
    if done.returncode == code and not lacking:
        return []
    return [f"{words}\n    exit {done.returncode}, wanted {code} and {lacking}\n    out: {done.stdout[:300]!r}\n    err: {done.stderr[:300]!r}"]


def check(rows, address, **variables):
    found = [m for row in rows for m in misses(address, row, **variables)]
    assert not found, f"{len(found)} of {len(rows)} rows:\n" + "\n".join(found)


def test_too_many_words():
    check([(f"{c} some bad args more", 255 if c == "job plan" else 1, f"For additional help try 'nomad {c.split(' -')[0]} -help'") for c in MISUSE], "nope")


def test_no_server_there():
    check([(c, 1, text) for c, text in NO_SERVER], "nope")


def test_answers_and_refusals(tmp_path):
    files = {"empty": 'job "job1" {}', "broken": "nope", "sleeper": SLEEPER % "other"}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    with Cluster() as cluster:
        agent = cluster.single(RAW_EXEC)
        api = agent.api()
        api.wait_leader()
        api.wait("a ready node", "/v1/nodes", lambda n: [x for x in n if x["Status"] == "ready"])
        address = "http://" + agent.addresses()["http"]
        assert "No running jobs" in run(address, "job status").stdout
        for job in ("job1_sfx", "job2_sfx"):
            (tmp_path / job).write_text(SLEEPER % job)
            assert run(address, f"job run {tmp_path / job}").returncode == 0
        alloc = api.get("/v1/job/job1_sfx/allocations")[0]["ID"]

        def filled(words, closed):
            for name, value in {**{n: str(tmp_path / n) for n in files}, "alloc": alloc, "closed": closed}.items():
                words = words.replace("{" + name + "}", value)
            return words
        with closed_port() as closed:
            check([(filled(words, closed), *rest) for words, *rest in ROWS], address)


def test_rights(tmp_path):
    policy = tmp_path / "policy"
    policy.write_text('namespace "default" {\n  capabilities = ["read-job"]\n}\n')
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n" + RAW_EXEC)
        agent.api().wait_leader()
        address = "http://" + agent.addresses()["http"]
        assert "no token was given" in run(address, "job status").stderr
        first = json.loads(until("the first token", lambda: run(address, "acl bootstrap -json").stdout))["SecretID"]
        found = []
        for words, *rest in ACL_ROWS:
            if "{role}" in words:
                words = words.replace("{role}", json.loads(run(address, "acl role list -json", NOMAD_TOKEN=first).stdout)[0]["ID"])
            found += misses(address, (words.replace("{policy}", str(policy)), *rest), NOMAD_TOKEN=first)
        assert not found, "\n".join(found)

        # A token that may read jobs and not list them still finds one by its whole id.
        (tmp_path / "job").write_text(SLEEPER % "private")
        assert run(address, f"job run -detach {tmp_path / 'job'}", NOMAD_TOKEN=first).returncode == 0
        assert run(address, f"acl policy apply reader {policy}", NOMAD_TOKEN=first).returncode == 0
        made = run(address, "acl token create -policy reader -name r", NOMAD_TOKEN=first).stdout
        reader = re.search(r"Secret ID += (\S+)", made)[1]
        check([("job status private", 0, "out: Allocations"), ("job status priv", 1, "job not found"), ("job status", 1, "Permission denied", "its policies (reader)")],
              address, NOMAD_TOKEN=reader)


@pytest.mark.parametrize("variable,flag,value", [("NOMAD_ADDR", "address", None), ("NOMAD_NAMESPACE", "namespace", "*"), ("NOMAD_REGION", "region", "global")])
def test_variables_and_flags_say_the_same(variable, flag, value):
    with Cluster() as cluster:
        agent = cluster.single()
        agent.api().wait_leader()
        address = "http://" + agent.addresses()["http"]
        value = value or address
        by_variable = run("" if flag == "address" else address, "job status", **{variable: value})
        with closed_port() as closed:
            by_flag = run(f"http://{closed}" if flag == "address" else address, f"job status -{flag}='{value}'")
        assert (by_variable.stdout, by_variable.returncode) == (by_flag.stdout, 0) == ("No running jobs\n", 0)
