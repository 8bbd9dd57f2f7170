"""A token for one namespace can take neither the cluster's backups nor another namespace's host names."""

import json
import sys
import types

import pytest
from backup_support import static_volumes
from deploy_support import visit
from harness import Cluster, free_port, until

POLICY = """namespace "*" {
  policy = "write"
  variables {
    path "*" { capabilities = ["read", "write", "destroy", "list"] }
  }
}
host_volume "*" { policy = "write" }
"""


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("volumes"), free_port()
    volumes = static_volumes(shared=folder / "disk/shared", disk=folder / "disk", media=folder / "media")
    with Cluster() as cluster:
        agent = cluster.single("acl {\nenabled = true\n}\n", f'{volumes}network_interface = "lo"\npublish {{\nhttp = "127.0.0.1:{port}"\n}}\n')
        admin = json.loads(until("the bootstrap", lambda: agent.cli("acl", "bootstrap", "-json", check=False).stdout))["SecretID"]
        until("the node", lambda: "ready" in agent.cli("node", "status", token=admin).stdout)
        agent.cli("namespace", "apply", "guest", token=admin)
        agent.cli("acl", "policy", "apply", "guest", "-", token=admin, input=POLICY)
        guest = json.loads(agent.cli("acl", "token", "create", "-json", "-policy", "guest", token=admin).stdout)["SecretID"]
        agent.cli("operator", "store", "apply", "-", token=admin, input='volume {\nname = "shared"\n}\n')
        yield types.SimpleNamespace(agent=agent, admin=admin, guest=guest, port=port)


def error(site, token, *words, text=None):
    """Runs a command, and returns its error, or "" if it succeeds."""
    done = site.agent.cli(*words, token=token, check=False, input=text)
    return done.stderr if done.returncode != 0 else ""


def register(site, token, name, group, namespace="guest"):
    """The job serves a file with the job's name at /page."""
    script = f"echo {name} > page; exec {sys.executable} -m http.server -b 127.0.0.1 $NOMAD_PORT_p"
    task = f'driver = "raw_exec"\nconfig {{\ncommand = "/bin/sh"\nargs = ["-c", "{script}"]\n}}\nresources {{\ncpu = 10\nmemory = 64\n}}'
    text = f'job "{name}" {{\nnamespace = "{namespace}"\ngroup "g" {{\n{group}\nnetwork {{\nport "p" {{}}\n}}\ntask "t" {{\n{task}\n}}\n}}\n}}\n'
    return error(site, token, "job", "run", "-detach", "-", text=text)


def mount(volume):
    return f'count = 0\nvolume "v" {{\ntype = "host"\nsource = "{volume}"\n}}'


def publish(host, path="/"):
    return f'service {{\nport = "p"\npublish {{\nhosts = ["{host}"]\npath = "{path}"\n}}\n}}'


def test_only_a_management_token_uses_the_store_as_a_volume(site):
    for volume in ("shared", "disk"):
        assert "holds the cluster's backups" in register(site, site.guest, "wipe", mount(volume))
        assert "holds the cluster's backups" in error(site, site.guest, "volume", "backup", volume)
    assert register(site, site.admin, "copy", mount("shared")) == ""
    assert register(site, site.guest, "gallery", mount("media")) == ""
    assert 'the job "gallery"' in error(site, site.admin, "operator", "store", "apply", "-", text='volume {\nname = "media"\n}\n')


def test_the_keys_of_the_backups_are_neither_read_nor_deleted_as_variables(site):
    key = site.agent.cli("operator", "api", "-X", "PUT", "/v1/operator/store/key", token=site.admin, input="{}").stdout
    for path in ("nomad/backup-key", "nomad/store"):
        assert "403" in error(site, site.guest, "var", "get", path)
        assert path not in site.agent.cli("var", "list", token=site.guest).stdout
        assert "403" in error(site, site.guest, "var", "purge", path)
        assert "backups cannot be read without" in error(site, site.admin, "var", "purge", path)
        assert error(site, site.admin, "var", "put", "-force", path, "a=b")
        assert error(site, site.admin, "var", "get", path) == ""
    assert site.agent.cli("operator", "api", "-X", "PUT", "/v1/operator/store/key", token=site.admin, input="{}").stdout == key
    site.agent.cli("operator", "api", "-X", "DELETE", "/v1/var/nomad/backup-key?force=true", token=site.admin, input="")
    assert error(site, site.admin, "var", "get", "nomad/backup-key")


def test_a_host_name_belongs_to_its_namespace_until_an_administrator_shares_it(site):
    def page(host):
        return visit(f"http://{host}:{site.port}/page", "127.0.0.1")[1].strip()

    assert register(site, site.guest, "shop", publish("shop.test"), "default") == ""
    until("the site", lambda: page("shop.test") == b"shop")
    for host in ("shop.test", "*.test"):
        assert "another namespace publishes" in register(site, site.guest, "thief", publish(host, "/page"))

    # The servers do not see a name that the node fills in.
    tags = 'tags = ["urlprefix-${NOMAD_META_host}/page", "urlprefix-own.test/"]'
    assert register(site, site.guest, "thief", f'meta {{\nhost = "shop.test"\n}}\nservice {{\nport = "p"\n{tags}\n}}') == ""
    until("the job's own site", lambda: page("own.test") == b"thief")
    until("the route to be left out", lambda: "the name belongs to another namespace" in site.agent.log() and page("shop.test") == b"shop")
    assert "another namespace publishes" in register(site, site.guest, "thief", publish("shop.test", "/page"))
    site.agent.cli("job", "stop", "-purge", "-detach", "-no-shutdown-delay", "-namespace", "guest", "thief", token=site.guest)

    assert register(site, site.admin, "partner", publish("shop.test", "/page")) == ""
    until("the shared name", lambda: page("shop.test") == b"partner")
    assert register(site, site.guest, "partner", publish("shop.test", "/other")) == ""
