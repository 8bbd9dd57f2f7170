"""Job files with typical contents, encodings and typos: valid ones run, and errors are reported before submission."""
import json
import os
import re
import socket
import subprocess
import sys

import pytest
from harness import ROOT, Cluster

CORPUS = os.path.join(ROOT, "tests", "recorded", "jobspec")

# docs/reference/differences.md: secrets are not doubled, reserved ports are kept, dynamic blocks work in a task's configuration.
DIFFERENT = {"group-secret-and-task-secret", "group-network-modes", "dynamic-in-config"}
# Multi-region jobs need no license here, and the change_mode error lists one more mode. The unit test compares the rest of these messages.
VALIDATED_DIFFERENTLY = {"job-multiregion", "refused-task-rules"}

WEB = """job "web" {
  group "g" {
    network {
      port "http" {}
    }
    service {
      name = "web"
      port = "%s"
      check {
        type     = "tcp"
        port     = "http"
        interval = "1s"
        timeout  = "1s"
      }
    }
    task "t" {
      driver = "%s"
      config {
        %s = "/usr/bin/python3"
        args    = ["-m", "http.server", "${NOMAD_PORT_http}", "--bind", "${NOMAD_IP_http}"]
      }
      resources {
        cpu    = 20
        memory = 50
      }
    }
  }
}
"""


@pytest.fixture(scope="module")
def agent():
    with Cluster() as cluster:
        one = cluster.single()
        one.api().wait_leader()
        yield one


def said(done):
    return done.stdout + done.stderr


def test_a_service_without_a_provider_is_served_where_no_consul_is(agent, tmp_path):
    path = tmp_path / "web.nomad.hcl"
    path.write_text(WEB % ("http", "raw_exec", "command"), encoding="utf-8")
    assert "successful" in agent.cli("job", "validate", str(path)).stdout
    agent.cli("job", "run", "-detach", str(path))
    api = agent.api()
    listed = api.wait("the service", "/v1/service/web", lambda found: found)
    assert listed[0]["JobID"] == "web" and listed[0]["Port"] > 0
    alloc = api.wait_allocs("web", lambda found: found and found[0])
    api.wait("its check", f"/v1/client/allocation/{alloc['ID']}/checks",
             lambda checks: checks and all(c["Status"] == "success" for c in checks.values()))
    # Clients see the provider that Nomad's default gives, and the job copied from its own cluster runs here.
    job = api.get("/v1/job/web")
    group = job["TaskGroups"][0]
    assert group["Services"][0]["Provider"] == "consul"
    group["Constraints"] = [{"LTarget": "${attr.consul.version}", "RTarget": ">= 1.8.0", "Operand": "semver"}]
    job.update(ID="copy", Name="copy")
    api.put("/v1/jobs", {"Job": job})
    api.wait_allocs("copy", lambda found: found and found[0]["ClientStatus"] == "running")
    for name in ("web", "copy"):
        api.delete(f"/v1/job/{name}?purge=true")


@pytest.mark.parametrize("port,driver,command,wanted", [
    ("htpp", "raw_exec", "command", 'service "web" has port "htpp", which is not defined in the group\'s network; did you mean "http"?'),
    ("http", "raw_exec", "comand", 'driver "raw_exec" has no option "comand" in the config block; did you mean "command"?'),
])
def test_mistakes_are_told_before_anything_runs(agent, tmp_path, port, driver, command, wanted):
    path = tmp_path / "web.hcl"
    path.write_text(WEB % (port, driver, command), encoding="utf-8")
    for words in (("job", "validate"), ("job", "run", "-detach"), ("job", "plan")):
        done = agent.cli(*words, str(path), check=False)
        assert done.returncode != 0 and wanted in said(done), said(done)
    assert not [j for j in agent.api().get("/v1/jobs") if j["ID"] == "web"]


def test_an_unknown_driver_gets_a_suggestion(agent, tmp_path):
    path = tmp_path / "web.hcl"
    path.write_text(WEB % ("http", "rawexec", "command"), encoding="utf-8")
    done = agent.cli("job", "validate", str(path))
    assert 'did you mean "raw_exec"?' in said(done)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-be-mark"])
def test_files_in_windows_encodings_are_read(agent, tmp_path, encoding):
    text = (WEB % ("http", "raw_exec", "command")).replace("\n", "\r\n")
    path = tmp_path / "web.hcl"
    path.write_bytes(b"\xfe\xff" + text.encode("utf-16-be") if encoding.endswith("mark") else text.encode(encoding))
    assert "successful" in agent.cli("job", "validate", str(path)).stdout
    values = tmp_path / "values.hcl"
    values.write_bytes('name = "caf\u00e9"\r\n'.encode("utf-16"))
    path.write_text('variable "name" {}\njob "a" {\n  meta {\n    name = var.name\n  }\n}\n', encoding="utf-8")
    assert "caf\u00e9" in agent.cli("job", "run", "-output", "-var-file", str(values), str(path)).stdout


def test_a_file_with_carriage_returns_alone_is_read(agent, tmp_path):
    path = tmp_path / "web.hcl"
    path.write_bytes((WEB % ("http", "raw_exec", "command")).replace("\n", "\r").encode())
    assert "successful" in agent.cli("job", "validate", str(path)).stdout


def test_a_job_is_checked_where_no_server_answers(agent, tmp_path):
    path = tmp_path / "web.hcl"
    path.write_text(WEB % ("http", "raw_exec", "command"), encoding="utf-8")
    with socket.socket() as closed:
        # Binding without listening reserves the port and refuses connections.
        closed.bind(("127.0.0.1", 0))
        nowhere = f"-address=http://127.0.0.1:{closed.getsockname()[1]}"
        done = agent.cli("job", "validate", nowhere, str(path))
        assert "validated locally" in done.stdout and "Job validation successful" in done.stdout
        path.write_text(WEB % ("htttp", "raw_exec", "comand"), encoding="utf-8")
        done = agent.cli("job", "validate", nowhere, str(path), check=False)
        assert done.returncode == 1 and "htttp" in done.stderr and "comand" in done.stderr


def test_warnings_stand_beside_errors(agent, tmp_path):
    path = tmp_path / "web.hcl"
    path.write_text(WEB % ("htttp", "raw_exec", "command"), encoding="utf-8")
    done = agent.cli("job", "validate", str(path), check=False)
    assert done.returncode == 1 and "Job validation errors" in done.stderr
    assert "shutdown_delay" in done.stderr, "a warning of the same job"


def test_what_cannot_be_read_is_named_with_its_cure(agent, tmp_path):
    path = tmp_path / "a.hcl"
    for content, wanted in [
        ('job "a" {\n  name = "caf\u00e9"\n}\n'.encode("cp1252"), "a.hcl:2,14: Invalid character encoding"),
        ('job "a" {\n  name\u00a0= "b"\n}\n'.encode(), "no-break space"),
        ("job \u201ca\u201d {\n}\n".encode(), "Curly quotes"),
        ('job "a" {}\n'.encode("utf-16-le"), "UTF-16 without a byte order mark"),
    ]:
        path.write_bytes(content)
        for words in (("job", "validate"), ("acl", "policy", "apply", "p"), ("fmt",)):
            done = agent.cli(*words, str(path), check=False)
            assert done.returncode != 0, words
            assert wanted in said(done) or words[0] == "acl", said(done)


def test_json_of_the_wrong_type_is_told_with_its_place(agent, tmp_path):
    path = tmp_path / "a.json"
    path.write_text('\ufeff{"Job": {"ID": "a",\n "TaskGroups": [{"Name": "g",\n  "Count": "2"}]}}', encoding="utf-8")
    done = agent.cli("job", "run", "-json", str(path), check=False)
    assert done.returncode == 1 and "a.json:3,12: json: cannot unmarshal string" in said(done), said(done)
    path.write_text('{"Job": {"ID": "a",}}', encoding="utf-8")
    done = agent.cli("job", "run", "-json", str(path), check=False)
    assert done.returncode == 1 and "a.json:1,20" in said(done), said(done)


def test_a_script_saved_by_windows(agent, tmp_path):
    """A script in the job file gets Unix line endings. An included file is left unchanged."""
    path = tmp_path / "script.hcl"
    path.write_bytes(b'job "script" {\r\n  group "g" {\r\n    task "t" {\r\n      driver = "raw_exec"\r\n      config {\r\n'
                     b'        command = "local/run.sh"\r\n      }\r\n      template {\r\n        destination = "local/run.sh"\r\n'
                     b'        perms       = "755"\r\n        data        = <<EOT\r\n#!/bin/sh\r\necho a\r\nEOT\r\n'
                     b'      }\r\n    }\r\n  }\r\n}\r\n')
    job = json.loads(agent.cli("job", "run", "-output", str(path)).stdout)["Job"]
    assert job["TaskGroups"][0]["Tasks"][0]["Templates"][0]["EmbeddedTmpl"] == "#!/bin/sh\necho a\n"
    script = tmp_path / "run.sh"
    script.write_bytes(b"#!/bin/sh\r\necho a\r\n")
    path.write_bytes(path.read_bytes().replace(b"<<EOT\r\n#!/bin/sh\r\necho a\r\nEOT", f'file("{script}")'.encode()))
    assert "Windows line endings" in said(agent.cli("job", "validate", str(path)))


def test_recorded_job_files(agent):
    """Compares parsing, defaults, validation and error positions with responses recorded from Nomad."""
    done = subprocess.run([sys.executable, os.path.join(CORPUS, "check.py"), "http://" + agent.addresses()["http"]],
                          capture_output=True, text=True, timeout=300, check=False)
    print(done.stdout, done.stderr)
    lines = done.stdout.splitlines()
    assert re.fullmatch(r"\d+/\d+; positions \d+/\d+", lines[-1]), done.stderr
    other = [line for line in lines[:-2] if line.split()[0] not in DIFFERENT
             and not (line.split()[0] in VALIDATED_DIFFERENTLY and line.split()[1] == "validate:")]
    assert not other, "\n".join(other)
