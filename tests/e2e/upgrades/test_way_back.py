"""`install` and `cluster upgrade` keep the previous program, and return to it when asked or when the new one fails."""
import netns
import pytest
from harness import BINARY, Cluster, until
from installed import CRASHES, ManagedMachine, variant
from private_network import Site, long_test
from releases import LAST_RELEASE

needs_namespaces = pytest.mark.skipif(bool(netns.why_not()), reason=netns.why_not() or "")
JOB = """job "%s" {
  constraint {
    attribute = "${node.unique.name}"
    value     = "%s"
  }
  group "g" {
    network { mode = "bridge" }
    %s
    task "t" {
      run = "echo started; %s"
      resources { memory = 32 }
    }
  }
}
"""
DATABASE = ('service {\nname = "db"\nport = 5432\n}', "echo row > /tmp/row; exec busybox httpd -f -p 5432 -h /tmp")
CALLER = ("", "while :; do busybox wget -qO- http://db:5432/row || echo failed; sleep 0.05; done")


class Calls:
    """A caller that looks up and calls a service 20 times a second."""

    def __init__(self, server, server_name, caller, caller_name):
        self.caller = caller
        server.installed_cli("job", "run", "-detach", "-", given=JOB % ("db", server_name, *DATABASE))
        until("the service", lambda: "5432" in server.installed_cli("service", "info", "db", code=None))
        server.installed_cli("job", "run", "-detach", "-", given=JOB % ("web", caller_name, *CALLER))
        self.failures()

    def lines(self):
        return [line for log in self.caller.root.glob("var/lib/nomad-lite/alloc/*/alloc/logs/t.stdout.0") for line in log.read_text().split()]

    def failures(self):
        """Waits for further calls to succeed, and returns how many have failed so far."""
        before = self.lines().count("row")
        until("calls", lambda: self.lines().count("row") > before + 20)
        return self.lines().count("failed")


@needs_namespaces
def test_one_machine_is_upgraded_and_rolled_back_without_a_failed_call():
    with Site(1) as site:
        a = ManagedMachine(site, "a", f"nl{site.tag}-1")
        newer, broken = variant(site.folder, b"newer"), variant(site.folder, CRASHES)
        a.run(BINARY, "install")
        assert "reserved {\n    memory = " in (a.root / "etc/nomad.d/nomad.hcl").read_text()
        assert "no previous program" in a.installed_cli("install", "-rollback", code=1)
        calls = Calls(a, "a", a, "a")
        failed = calls.failures()

        assert "Every machine runs this program" in a.run(newer, "cluster", "upgrade") and a.runs(newer)
        said = a.run(broken, "cluster", "upgrade", code=1)
        assert "invalid" in said, said
        assert "which is running again" in said and "stopped at a" in said and a.runs(newer)
        # The failed attempt has not replaced the previous program. Nor does one that ends on a full disk, and leaves this link.
        a.run("ln", "/usr/local/bin/nomad-lite", "/usr/local/lib/nomad-lite/replaced")
        a.installed_cli("cluster", "upgrade", "-rollback")
        assert a.runs(BINARY) and "no machine runs this" in a.run(newer, "cluster", "upgrade", "-rollback", code=1)
        assert calls.failures() == failed and calls.lines().count("started") == 2


@needs_namespaces
@pytest.mark.parametrize("also_on_interrupt", ["false", pytest.param("true", marks=long_test)])
def test_a_machine_that_drains_at_shutdown_is_not_drained_by_an_upgrade(also_on_interrupt):
    drains = f"leave_on_terminate = true\nleave_on_interrupt = {also_on_interrupt}\nclient {{\n  drain_on_shutdown {{}}\n}}\n"
    with Site(1) as site:
        a = ManagedMachine(site, "a", f"nl{site.tag}-1", additions=drains)
        a.run(LAST_RELEASE or variant(site.folder, b"older"), "install")
        until("the node", a.ready_nodes)
        a.run_sleeper("web")
        task = until("the task", lambda: a.run("pgrep", "-fx", "sleep 100000", code=None))
        for flags in ([], ["-rollback"]):
            assert "its tasks kept running" in a.run(BINARY, "cluster", "upgrade", *flags)
            assert a.run("pgrep", "-fx", "sleep 100000") == task and a.get("/v1/nodes")[0]["SchedulingEligibility"] == "eligible"

        # Stopping the service still drains, and an installation that has caused that says so.
        systemctl = a.root / "usr/local/sbin/systemctl"
        systemctl.rename(f"{systemctl}-once")
        twice = '[ $1 != restart ] || { systemctl-once restart; until nomad-lite node status | grep -q ready; do :; done; }'
        systemctl.write_text(f'#!/bin/sh\n{twice}\nexec systemctl-once "$@"\n')
        systemctl.chmod(0o755)
        said = a.run(BINARY, "install", code=1)
        assert "ended meanwhile" in said and "the node was drained" in said and "kept running" not in said, said


def test_a_new_cluster_starts_at_the_highest_level():
    with Cluster() as cluster:
        status = cluster.ready().api().get("/v1/operator/upgrade")
        assert status["FeatureLevel"] == status["SupportedLevel"] and not status["FinalizeTime"]
