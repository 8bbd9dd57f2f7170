"""An upgrade from the last release names what the new defaults would break, however the machine is upgraded, and the printed step works."""
import netns
import pytest
from harness import BINARY, until
from installed import ManagedMachine
from private_network import Site
from releases import LAST_RELEASE, needs_last_release

pytestmark = [needs_last_release, pytest.mark.skipif(bool(netns.why_not()), reason=netns.why_not() or "")]

JOB = """job "%s" {
  group "g" {
    task "t" {
      driver = "%s"
      config {
        command = "/bin/sh"
        args    = ["-c", "%s"]
      }
    }
  }
}
"""
DROPS_PRIVILEGES = "echo page > local/index; exec setpriv --reuid daemon sleep 100000"


def machine_of(site, name, number):
    return ManagedMachine(site, name, f"nl{site.tag}-{number}")


def run_job(machine, *fields):
    (machine.root / "job.hcl").write_text(JOB % fields)
    machine.installed_cli("job", "run", "-detach", machine.root / "job.hcl")


def add_printed_lines(machine, said):
    (machine.config.parent / "zz-allowed.hcl").write_text("".join(line + "\n" for line in said.splitlines() if line.startswith("    ")))


def test_a_task_that_drops_its_privileges_keeps_its_files_after_the_printed_step():
    with Site(1) as site:
        a = machine_of(site, "a", 1)
        a.run(LAST_RELEASE, "install")
        until("the node", a.ready_nodes)
        run_job(a, "web", "raw_exec", DROPS_PRIVILEGES)
        task = until("the task", lambda: a.run("pgrep", "-u", "daemon", "-fx", "sleep 100000", code=None)).strip()
        page = a.run("readlink", f"/proc/{task}/cwd").strip() + "/local/index"

        said = a.run(BINARY, "install", code=1)
        assert '"raw_exec.dropped_users" = "daemon"' in said and a.runs(LAST_RELEASE), said
        add_printed_lines(a, said)
        a.run(BINARY, "install")
        assert a.run("setpriv", "--reuid", "daemon", "cat", page) == "page\n"
        assert "Permission denied" in a.run("setpriv", "--reuid", "bin", "cat", page, code=1)


def test_the_user_of_a_running_task_keeps_its_own_secrets_and_reaches_no_others():
    with Site(1) as site:
        a = machine_of(site, "a", 1)
        a.run(LAST_RELEASE, "install")
        until("the node", a.ready_nodes)
        job = JOB % ("own", "raw_exec", "echo word > secrets/own; exec sleep 100001")
        (a.root / "job.hcl").write_text(job.replace("config {", 'user = "daemon"\nconfig {'))
        a.installed_cli("job", "run", "-detach", a.root / "job.hcl")
        task = until("the task", lambda: a.run("pgrep", "-u", "daemon", "-fx", "sleep 100001", code=None)).strip()
        directory = a.run("readlink", f"/proc/{task}/cwd").strip()

        a.run(BINARY, "install")
        as_user = ("setpriv", "--reuid", "daemon")
        until("the refusal", lambda: "Permission denied" in a.run(*as_user, "ls", f"{directory}/../../.secrets/.", code=None))
        assert a.run(*as_user, "cat", f"{directory}/secrets/own") == "word\n"
        a.installed_cli("job", "stop", "-purge", "-yes", "own")
        until("the removal", lambda: "No such file" in a.installed_cli("system", "gc") + a.run("ls", directory, code=None))


def test_neither_a_stopped_agent_nor_a_missing_token_skips_the_check():
    with Site(2) as site:
        a, b = machine_of(site, "a", 1), machine_of(site, "b", 2)
        a.run(LAST_RELEASE, "install")
        b.run(LAST_RELEASE, *a.invite())
        until("the nodes", lambda: len(a.ready_nodes()) == 2)
        run_job(a, "reader", "exec", "cat /etc/nomad.d/nomad.hcl; exec sleep 100000")
        a.run("systemctl", "stop", "nomad-lite")
        for machine in (a, b):
            said = machine.run(BINARY, "install", code=1)
            assert "would find /etc/nomad.d empty" in said and "the agent was upgraded" in said and machine.runs(BINARY), said
        # The agent that already runs the new program must get the printed lines too.
        add_printed_lines(b, said)
        assert "up to date" not in b.run(BINARY, "install")
        assert "up to date" in b.run(BINARY, "install")
        (b.config.parent / "zz-allowed.hcl").unlink()
        assert "up to date" not in b.run(BINARY, "install")
