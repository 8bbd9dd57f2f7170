"""Typical Docker jobs against a real engine, on a node that configures only `volumes`."""
import os
import shutil
import subprocess
import tempfile
import textwrap

import pytest
from driver_support import events, kill_process, output, purge, run, start_agent, wait_driver, wait_output
from engines import IMAGE, RealEngine, usable
from harness import Cluster, until

QUIET = '  options = {\n    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"\n  }\n'

pytestmark = pytest.mark.skipif(bool(usable("docker")), reason=usable("docker"))


@pytest.fixture(scope="module")
def place():
    folder = tempfile.mkdtemp(prefix="nomad-lite-jobs-")
    engine = None
    try:
        engine = RealEngine("docker", folder)
        engine.load_image()
        with Cluster() as cluster:
            agent = start_agent(cluster, f'plugin "docker" {{\n  config {{\n    endpoint = "unix://{engine.socket}"\n    volumes {{\n      enabled = true\n'
                                '    }\n    allow_security_opts = ["label=disable"]\n  }\n}\n', client=QUIET)
            wait_driver(agent, "docker")
            yield engine, agent, folder
    finally:
        if engine:
            engine.stop()
        subprocess.run(f"grep {folder} /proc/self/mounts | cut -d' ' -f2 | sort -r | xargs -r -n1 umount -l", shell=True, check=False)
        shutil.rmtree(folder, ignore_errors=True)


def started(agent, name, config, of_group="", of_task=""):
    """Registers an HCL job with one task, and returns its allocation once it is running or finished."""
    text = f'''
job "{name}" {{
  type = "service"
  group "g" {{
    {of_group}
    task "t" {{
      driver = "docker"
      {of_task}
      config {{
        image = "{IMAGE}"
{textwrap.indent(textwrap.dedent(config), "        ")}
      }}
      resources {{
        cpu    = 50
        memory = 32
      }}
    }}
  }}
}}
'''
    run(agent, {"Job": agent.api().put("/v1/jobs/parse", {"JobHCL": text, "Canonicalize": True})})
    alloc = agent.api().wait_allocs(name, lambda a: a and a[0]["ClientStatus"] != "pending" and a[0], 60)
    assert alloc["ClientStatus"] != "failed", events(agent, alloc["ID"])
    return alloc["ID"]


def test_an_agent_that_watches_the_node(place):
    """As node-exporter, cadvisor and log shippers are run."""
    engine, agent, _ = place
    alloc = started(agent, "watcher", '''
        command      = "/bin/sh"
        args         = ["-c", "ls /rootfs/etc/passwd; ls /host/proc/1/status; test -S /rootfs${meta.socket} || echo no socket; ls /sys/class/net; echo done; sleep 600"]
        network_mode = "host"
        devices = [
          {
            host_path = "/dev/null"
            container_path = "/dev/kmsg2"
          }
        ]
        security_opt = ["label=disable"]
        volumes      = ["/:/rootfs:ro", "/proc:/host/proc:ro", "/sys:/sys:ro"]
        '''.replace("${meta.socket}", engine.socket))
    text = wait_output(agent, alloc, "done")
    assert "/rootfs/etc/passwd\n/host/proc/1/status\nno socket\n" in text, text
    assert all(link in text for link in os.listdir("/sys/class/net")), text
    purge(agent, "watcher")


def test_a_server_with_most_of_the_options(place):
    engine, agent, folder = place
    os.makedirs(folder + "/site", exist_ok=True)
    with open(folder + "/site/index.html", "w", encoding="utf-8") as f:
        f.write("hello\n")
    alloc = started(agent, "options", f'''
        entrypoint   = ["/bin/sh", "-c"]
        args         = [
          "cat /data/index.html; ulimit -n; cat /proc/sys/net/core/somaxconn; grep db /etc/hosts; cat /etc/resolv.conf; df /scratch | tail -1; echo done; sleep 600"
        ]
        network_mode = "none"
        hostname     = "web"
        extra_hosts  = ["db:10.0.0.5"]
        dns_servers  = ["192.0.2.53"]
        image_pull_timeout = "10m"
        labels = {{
          "com.example.team" = "blue"
        }}
        logging {{
          type = "json-file"
          config {{
            max-size = "1m"
          }}
        }}
        mount {{
          type     = "bind"
          source   = "{folder}/site"
          target   = "/data"
          readonly = true
        }}
        mounts = [
          {{
            type          = "tmpfs"
            target        = "/scratch"
            tmpfs_options = {{ size = 1048576 }}
          }}
        ]
        ulimit {{
          nofile = "2048:4096"
        }}
        sysctl = {{
          "net.core.somaxconn" = "16384"
        }}
        healthchecks {{
          disable = true
        }}
        ''')
    text = wait_output(agent, alloc, "done")
    assert text.startswith("hello\n2048\n16384\n"), text
    assert "10.0.0.5" in text and "192.0.2.53" in text and "1024" in text, text
    purge(agent, "options")


def test_a_service_is_found_at_its_containers_address(place):
    engine, agent, _ = place
    made = engine.call("POST", "/networks/create", '{"Name": "backend", "Driver": "bridge", "IPAM": {"Config": [{"Subnet": "172.30.206.0/24"}]}}')
    assert "Id" in made, made
    try:
        alloc = started(agent, "backend", '''
            command      = "/bin/sh"
            args         = ["-c", "mkdir -p /tmp/w; echo ok > /tmp/w/index.html; exec httpd -f -p 8080 -h /tmp/w"]
            network_mode = "backend"
            ''', '''
            network {
              port "http" {
                to = 8080
              }
            }''', '''
            service {
              name         = "backend"
              provider     = "nomad"
              port         = "http"
              address_mode = "driver"
            }''')
        found = agent.api().wait("the service", "/v1/service/backend", lambda s: s)
        assert found[0]["Address"].startswith("172.30.206.") and found[0]["Port"] == 8080, (found, output(agent, alloc))
    finally:
        purge(agent, "backend")
        until("the containers to go", lambda: not engine.containers())
        engine.call("DELETE", "/networks/backend")


def test_what_is_wrong_is_told_with_what_mends_it(place):
    engine, agent, _ = place
    run(agent, {"Job": agent.api().put("/v1/jobs/parse", {"Canonicalize": True, "JobHCL": f'''
job "wrong" {{
  type = "batch"
  group "g" {{
    restart {{
      attempts = 0
      mode     = "fail"
    }}
    task "t" {{
      driver = "docker"
      config {{
        image        = "{IMAGE}"
        command      = "no-such-program"
        network_mode = "none"
      }}
    }}
  }}
}}
'''})})
    alloc = agent.api().wait_allocs("wrong", lambda a: a and a[0]["ClientStatus"] == "failed" and a[0], 60)
    failure = next(text for kind, text in events(agent, alloc["ID"]) if kind == "Driver Failure")
    assert "no-such-program" in failure and "the image does not have the command" in failure, failure
    purge(agent, "wrong")
    kill_process(engine.process)
    agent.api().wait("word of the engine", "/v1/nodes", lambda n: "check that the engine is running" in n[0]["Drivers"]["docker"]["HealthDescription"], 60)
    engine.start()
