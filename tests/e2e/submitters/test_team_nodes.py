"""Teams on several machines, and on a machine that is upgraded. tests/package/debian13.sh covers NFS."""
import hashlib
import hmac

from harness import BINARY, until
from releases import LAST_RELEASE, needs_last_release
from team import SOCKET, UIDS, needs_machines, team_machines

pytestmark = needs_machines


def test_a_job_runs_on_another_node_only_with_trust_its_directory_and_its_uid():
    with team_machines(2) as (first, second):
        second.run(BINARY, *first.invite(), "-users", "lab")
        first.wait_for_team("gpu2")
        node, secret = second.node_identity()
        claim = f"member:{node}:{UIDS['one']}:one"
        proof = f"{claim}:{hmac.new(secret.encode(), claim.encode(), hashlib.sha256).hexdigest()}"

        def assert_untrusted():
            assert "user trust gpu2" in until("the refusal", lambda: (text := second.here("one", "true", code=1).stderr) and "trust" in text and text)
            assert "user trust gpu2" in first.here("one", "-node gpu2 true", code=1).stderr
            assert "not trusted" in second.refused("job", "status", "-namespace", "user.one", NOMAD_TOKEN=proof)
        assert_untrusted()
        own_request = ("operator", "api", "-X", "PUT", "-H", "x-nomad-lite-own-request: 1", f"/v1/submitter/trust/{node}")
        assert "Permission denied" in second.cli(*own_request, NOMAD_TOKEN=secret, check=False).stdout

        first.cli("user", "trust", "gpu2")
        assert [machine.here("one", "hostname").stdout for machine in (first, second)] == ["gpu1\n", "gpu2\n"]
        assert "Permission denied" in second.refused("job", "status", "-namespace", "user.one", NOMAD_TOKEN=proof), "a proof works only through the socket"
        remote = "-node gpu2 'hostname >> ran'"

        def assert_waits(reason, before=""):
            job = first.detach("one", remote, before=before)
            until(reason, lambda: reason in first.sh("one", f"nomad-lite job status {job}").stdout)
            first.sh("one", f"nomad-lite job stop {job}")
        assert_waits("node gpu2 lacks the file system of /var/lib/home/one.")
        assert_waits("node gpu2 lacks the file system of /var/lib/home/one/new.", before="mkdir new; cd new;")
        assert not (second.homes / "one/ran").exists()
        second.run("mount", "--bind", first.homes / "one", "/var/lib/home/one")
        first.here("one", remote)

        second.run("sed", "-i", "s/^one:x:4711/one:x:4799/", "/etc/passwd")
        assert_waits("on node gpu2, user one has UID 4799")
        assert "UID 4799 on node gpu2" in second.here("one", "true", code=1).stderr
        assert (first.homes / "one/ran").read_text() == "gpu2\n"
        second.run("sed", "-i", "s/^one:x:4799/one:x:4711/", "/etc/passwd")

        first.cli("node", "eligibility", "-disable", node)
        waiting = first.sh("one", "seq 2 | nomad-lite job submit -here -node gpu2 -each-line - true", code=2).stdout.strip()
        first.cli("user", "distrust", "gpu2")
        first.cli("node", "eligibility", "-enable", node)
        assert_untrusted()
        first.cli("user", "trust", "gpu2")
        first.sh("one", f"nomad-lite job wait {waiting}", deadline=20)
        first.cli("operator", "api", "-X", "PUT", f"/v1/node/{node}/purge")
        first.wait_for_team("gpu2")
        assert_untrusted()


@needs_last_release
def test_a_team_is_opt_in_after_an_upgrade():
    with team_machines(2, install=False) as (first, second):
        first.run(LAST_RELEASE, "install")
        until("the node", first.ready_nodes)
        first.run_sleeper("service")
        alloc = until("the service", lambda: first.running("service"))["gpu1"]
        first.run(BINARY, "install")
        first.run("test", "!", "-e", SOCKET)
        assert "install -users" in first.here("one", "true", code=1).stderr
        assert first.cli("job", "submit", "-wait", "id -un; test ! -e /var/lib/home").stdout == "nobody\n"

        second.run(LAST_RELEASE, *first.invite())
        until("the older node", lambda: len(first.ready_nodes()) == 2)
        assert "groupadd" in first.installed_cli("install", "-users", "nosuchgroup", code=1)
        assert "raw_exec" in first.installed_cli("install", "-users", "lab")
        assert first.here("one", "'id -un'").stdout == "one\n"
        assert "has no team" in first.refused("user", "trust", "gpu2")
        assert len(first.cli("alloc", "logs", alloc).stdout.split()) == 1 and first.running("service") == {"gpu1": alloc}

        first.installed_cli("install", "-users", "")
        first.run("test", "!", "-e", SOCKET)
