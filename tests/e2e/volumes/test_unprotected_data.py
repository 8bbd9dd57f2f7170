"""Commands name the data that they do not back up or move."""

import json
import os

import pytest
from harness import Cluster, until
from installed import ON_LOOPBACK, Machine

HOST_VOLUME = 'client {\n  host_volume "%s" {\n    path = "%s"\n  }\n}\n'
DATABASE = """job "db" {
  group "db" {
    ephemeral_disk {
      sticky = true
    }
    volume "data" {
      type   = "host"
      source = "pgdata"
    }
    task "db" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["100000"]
      }
    }
  }
}
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="an installed node needs root")
def test_a_static_volume_is_named_by_cluster_backup_and_node_remove(tmp_path_factory):
    store, data = tmp_path_factory.mktemp("store"), tmp_path_factory.mktemp("data")
    with Cluster() as cluster:
        server = Machine(cluster, "server", ON_LOOPBACK + HOST_VOLUME % ("store", store)).install()
        Machine(cluster, "node", ON_LOOPBACK + HOST_VOLUME % ("pgdata", data)).install(*server.invite())
        until("both nodes", lambda: len(server.ready_nodes()) == 2)
        server.cli("operator", "store", "apply", "-", given='volume {\n  name = "store"\n}\n')
        assert "not included" not in server.cli("cluster", "backup").stdout
        server.cli("job", "run", "-detach", "-", given=DATABASE)
        until("the database", lambda: server.running("db"))

        assert "are not included and need `volume backup -schedule`: pgdata" in server.cli("cluster", "backup").stdout
        warning = server.refused("node", "remove", "node", given="n\n")
        assert 'will not be moved: the static host volume "pgdata", a sticky disk' in warning
        assert server.running("db")


@pytest.mark.skipif(os.geteuid() != 0, reason="an installed node needs root")
def test_writable_mounts_outside_the_backup_are_named_without_failing_anything(tmp_path):
    (tmp_path / "store").mkdir()
    os.mkfifo(tmp_path / "control")
    volumes = ["/srv/pgdata:/a", "/srv/read-only:/b:ro", "local/own:/c", "/var/run/docker.sock:/d", "/dev/dri:/e", f"{tmp_path}/control:/f"]
    job = """job "shop" {
      datacenters = ["nowhere"]
      task "db" {
        driver = "docker"
        config {
          image   = "127.0.0.1:1/db:1"
          volumes = VOLUMES
          mount {
            source = "uploads"
            target = "/g"
          }
        }
      }
    }""".replace("VOLUMES", json.dumps(volumes))

    def named(said):
        return [line.split('"')[1] for line in said.splitlines() if 'of job "shop". Move its data' in line]

    with Cluster() as cluster:
        server = Machine(cluster, "server", ON_LOOPBACK + HOST_VOLUME % ("store", tmp_path / "store")).install()
        until("the node", server.ready_nodes)
        server.cli("operator", "store", "apply", "-", given='volume {\n  name = "store"\n}\n')
        server.cli("job", "run", "-detach", "-", given=job)
        problems = json.loads(server.cli("doctor", "-json", check=False).stdout)["Problems"]
        outputs = ["\n".join(one["Message"] for one in problems if one["Severity"] == "warning")]
        outputs += [server.cli("cluster", "backup", *flags).stdout for flags in ([], ["-status"])]
        assert "pgdata" not in json.dumps(server.get("/v1/overview")["Problems"])
        (tmp_path / "key").write_text(server.cli("cluster", "backup", "-key").stdout)
        server.kill()
        restore = ("install", "-restore", str(tmp_path / "store"), "-key", str(tmp_path / "key"))
        outputs.append(Machine(cluster, "new").install(*restore).cli(*restore).stdout)
        assert [named(said) for said in outputs] == [["/srv/pgdata", "uploads"]] * 4, outputs
