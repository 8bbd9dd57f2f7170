"""Other machines reach a site with a password or an address list only through a load balancer."""

import shutil

import pytest
from harness import until
from private_network import CHECK, Place, Site

OFFICE = 'publish {\nhosts = ["%s.test"]\nallow_ips = ["10.9.0.3"]\n}\n'


def host_port(alloc):
    return alloc.record["AllocatedResources"]["Shared"]["Ports"][0]["Value"]


def test_a_node_that_cannot_close_the_port_says_so(tmp_path):
    (tmp_path / "nft").write_text("#!/bin/sh\nexit 1\n")
    (tmp_path / "nft").chmod(0o755)
    with Site(1) as site:
        a = site.machine("a")
        a.before += ["unshare", "--mount", "--propagation=slave", "sh", "-c", f'mount --bind {tmp_path}/nft {shutil.which("nft")}; exec "$@"', "sh"]
        site.install(network=False)
        site.run("wiki", "a", OFFICE % "wiki", mode="host")
        until("the condition", lambda: "Other machines can reach sites" in a.cli("top", "-once", check=False).stdout)


@pytest.mark.parametrize("network", [True, False])
def test_the_port_of_an_instance_is_closed_to_other_machines(network):
    def is_closed(alloc):
        return stranger.call(b.address, host_port(alloc), timeout=1) == "silent"

    def is_served(name, alloc):
        return alloc.id in stranger.sh(f"curl -s --noproxy '*' -H 'Host: {name}.test' http://{a.address}/")

    with Site(3) as site:
        a, b = site.machine("a", 'client {\npublish {\nhttp = "0.0.0.0:80"\n}\n}\n'), site.machine("b")
        stranger = Place(f"nl{site.tag}-3")
        site.install(network)
        fixed = site.job("fixed", "b", OFFICE % "fixed", mode="host").replace('port "p" {}', 'port "p" {\nstatic = 8080\n}')
        site.submit(fixed)
        sites = {mode: site.run(mode, "b", OFFICE % mode + CHECK, mode=mode) for mode in ("host", "bridge")}
        for name, alloc in sites.items():
            until(f"{name} to be served", lambda name=name, alloc=alloc: is_served(name, alloc))
            until(f"{name} to be closed", lambda alloc=alloc: is_closed(alloc))
            assert b.call(b.address, host_port(alloc)) == alloc.id
            assert is_served(name, alloc)
        stranger.reaches(b.address, site.allocs("fixed")[0], 8080)
        if network:
            caller = site.run("caller", "a")
            for name, alloc in sites.items():
                caller.reaches(site.address(name), alloc)

        b.terminate()
        assert is_closed(sites["host"])
        b.sh("nft flush ruleset")
        b.start()
        until("the rules to return", lambda: is_closed(sites["host"]))

        site.submit(site.job("host", "b", 'publish {\nhosts = ["host.test"]\n}\n' + CHECK, mode="host"))
        stranger.reaches(b.address, sites["host"], host_port(sites["host"]))
        a.cli("job", "stop", "-detach", "-no-shutdown-delay", "bridge")
        until("the rules to go", lambda: "nomad_sites" not in b.sh("nft list tables"))
