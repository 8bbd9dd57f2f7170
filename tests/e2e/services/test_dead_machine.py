"""A deployed site outlives the machine of its only instance, which is also the leader and has built the site's image."""
import subprocess

import netns
from deploy_support import write
from harness import until
from private_network import Place, Site, long_test, within

DOCKERFILE = "FROM local/busybox:1\nEXPOSE 8000\nCMD echo hello > /tmp/index.html; httpd -f -p 8000 -h /tmp\n"


@long_test
def test_a_site_returns_before_its_node_is_down(tmp_path):
    with Site(4) as site:
        visitor = Place(f"nl{site.tag}-4")
        for name in "abc":
            site.machine_with_docker(name)
        site.install(servers=3)
        site.wait_linked()
        leader, *survivors = site.hosts
        until("three voters", lambda: [one["Voter"] for one in leader.api("/v1/operator/raft/configuration")["Servers"]] == [True] * 3)
        leader.cli("operator", "raft", "transfer-leadership", f"-peer-address={leader.address}:4647", check=False)
        until("the leader", lambda: leader.api("/v1/status/leader") == f"{leader.address}:4647")
        others = [node["ID"] for node in leader.api("/v1/nodes") if node["Name"] != leader.name]
        for node in others:
            leader.cli("node", "eligibility", "-disable", node)
        leader.cli("deploy", "-host", "site.test", str(write(tmp_path / "site", {"Dockerfile": DOCKERFILE})))
        for node in others:
            leader.cli("node", "eligibility", "-enable", node)
        for host in survivors:
            images = subprocess.run(["docker", "images", "--format={{.Repository}}"], env=host.environment, capture_output=True, text=True, check=True)
            assert images.stdout.split() == ["local/busybox"]

        def answers():
            return visitor.sh(f"curl -s -m 1 --noproxy '*' -H 'Host: site.test' http://{survivors[0].address}/ || true") == "hello\n"
        until("the site", answers)
        netns.run("ip", "-n", f"nl{site.tag}-hub", "link", "set", "v1", "nomaster")
        leader.kill()
        with within(8):
            until("the site to return", answers)
        token = next(leader.files.glob("*token")).read_text().strip()
        assert "down" not in survivors[0].cli("node", "status", NOMAD_TOKEN=token).stdout
