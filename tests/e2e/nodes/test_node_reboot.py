"""After a reboot, tasks start again with everything that was prepared for them.

The reboot is simulated by removing processes, mounts, network namespaces and the boot ID. tests/package/check_reboot.py uses a virtual machine.
"""
import os
import pathlib
import shutil
import subprocess

import pytest
from driver_support import job, run, running, start_agent, wait_output, wait_ready
from harness import Cluster, stop_leftovers, until
from manual_pages import AGENT, run_script, writing

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="mounts are made by root"),
    pytest.mark.skipif(not shutil.which("runc") and not shutil.which("crun"), reason="no OCI runtime is installed"),
]
BRIDGE = f"nlboot{os.getpid() % 100000}"
NETWORK = os.path.exists("/usr/lib/cni/bridge") and shutil.which("iptables")

# Each task prints its run count and what it finds. Restarts after failures are disabled, to show that a reboot does not count as a failure.
JOB = """
job "back" {
  type = "batch"
  parameterized {
    payload = "required"
  }
  group "rooted" {
    restart {
      attempts = 0
    }
    %(network)s
    volume "data" {
      type   = "host"
      source = "data"
    }
    task "t" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "%(say)s; echo $(ls /srv) $(grep -o eth0 /proc/net/dev); exec sleep 900"]
      }
      volume_mount {
        volume      = "data"
        destination = "/srv"
      }
      %(prepared)s
    }
  }
  group "plain" {
    restart {
      attempts = 0
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "%(say)s; exec sleep 900"]
      }
      %(prepared)s
    }
  }
}
"""
SAY = ("echo >> $NOMAD_ALLOC_DIR/data/n; echo \\\"$(wc -l < $NOMAD_ALLOC_DIR/data/n): $(cat $NOMAD_SECRETS_DIR/word) $FROM_TEMPLATE"
       " $(cut -c1-3 $NOMAD_SECRETS_DIR/nomad_token) $($NOMAD_TASK_DIR/payload)\\\"")
PREPARED = """
      identity {
        file = true
      }
      dispatch_payload {
        file = "payload"
      }
      template {
        data        = "word"
        destination = "secrets/word"
      }
      template {
        data        = "FROM_TEMPLATE=variable"
        destination = "secrets/env"
        env         = true
      }
      resources {
        cpu    = 50
        memory = 64
      }
"""


def switch_off(agent, allocs):
    agent.kill()
    stop_leftovers(agent.data_dir)
    for alloc in allocs:
        if os.path.exists(f"/run/netns/{alloc}"):
            subprocess.run(["umount", f"/run/netns/{alloc}"], check=True)
            os.unlink(f"/run/netns/{alloc}")
    with open(os.path.join(agent.data_dir, "client", "boot_id"), "w", encoding="utf-8") as f:
        f.write("another boot\n")


def below_mounts(folder):
    """Reads every file on the disk, including those hidden by mounts."""
    bare = folder + ".bare"
    os.makedirs(bare)
    subprocess.run(["mount", "--bind", folder, bare], check=True)
    try:
        return subprocess.run(["grep", "-rIl", "--exclude-dir=logs", "^word$", bare], capture_output=True, text=True, check=False).stdout
    finally:
        subprocess.run(["umount", bare], check=True)
        os.rmdir(bare)


def test_tasks_are_back_with_all_that_was_prepared_for_them():
    with Cluster() as cluster:
        volume = os.path.join(cluster.folder, "volume")
        os.makedirs(volume)
        with open(volume + "/kept", "w", encoding="utf-8") as f:
            f.write("data\n")
        agent = start_agent(cluster, client=f'  bridge_network_name = "{BRIDGE}"\n  bridge_network_subnet = "172.30.203.0/24"\n'
                            f'  host_volume "data" {{\n    path = "{volume}"\n  }}\n')
        try:
            network = 'network {\n      mode = "bridge"\n      port "web" {\n        to = 80\n      }\n    }' if NETWORK else ""
            text = JOB % {"network": network, "say": SAY, "prepared": PREPARED}
            agent.api().put("/v1/jobs", {"Job": agent.api().put("/v1/jobs/parse", {"JobHCL": text, "Canonicalize": True})})
            payload = "IyEvYmluL3NoCmVjaG8gcGF5bG9hZAo="  # a script that says "payload"
            name = agent.api().put("/v1/job/back/dispatch", {"Payload": payload})["DispatchedJobID"]
            allocs = agent.api().wait_allocs(name, lambda a: len(a) == 2 and all(x["ClientStatus"] == "running" for x in a) and a)
            expected = {"rooted": "word variable eyJ payload\nkept" + (" eth0" if NETWORK else ""), "plain": "word variable eyJ payload"}
            for one in allocs:
                wait_output(agent, one["ID"], "^1: " + expected[one["TaskGroup"]])
            switch_off(agent, [one["ID"] for one in allocs])
            agent.start()
            wait_ready(agent)
            for one in allocs:
                wait_output(agent, one["ID"], "(?m)^2: " + expected[one["TaskGroup"]])
                # The output can arrive before the node's report.
                state = agent.api().wait("the task to run again", f"/v1/allocation/{one['ID']}",
                                         lambda alloc: alloc["TaskStates"]["t"]["State"] == "running" and alloc["TaskStates"]["t"])
                assert state["Restarts"] == 0, state
            assert below_mounts(os.path.join(agent.data_dir, "alloc")) == ""
            agent.api().delete(f"/v1/job/{name}?purge=true")
            until("the tasks to end", lambda: not agent.api().get("/v1/allocations") or all(
                a["ClientStatus"] == "complete" for a in agent.api().get("/v1/allocations")))
        finally:
            subprocess.run(["ip", "link", "del", BRIDGE], check=False, capture_output=True)


def test_no_task_starts_without_the_servers_even_if_the_agent_restarts_again():
    with Cluster() as cluster:
        (server,), (node,) = cluster.start_servers(1), cluster.start_clients(1)
        server.api().wait("a ready node", "/v1/nodes", lambda nodes: [n for n in nodes if n["Status"] == "ready"])

        def starts(name):
            path = pathlib.Path(cluster.folder, name)
            return len(path.read_text(encoding="utf-8").splitlines()) if path.exists() else 0

        for kind in ("service", "system"):
            config = {"command": "/bin/sh", "args": ["-c", f"echo >> {cluster.folder}/{kind}; exec sleep 600"]}
            running(server, run(server, job(kind, "raw_exec", config, kind, group={"ReschedulePolicy": None})))
        until("both tasks", lambda: starts("service") == starts("system") == 1)
        server.kill()
        switch_off(node, [])
        for expected in (2, 3):
            node.start()
            # The system job does not wait, and so shows that the node has restored its allocations.
            until("the system job", lambda expected=expected: starts("system") == expected)
            node.kill()
            stop_leftovers(node.data_dir)
        assert starts("service") == 1
        server.start()
        node.start()
        until("the service", lambda: starts("service") == 2)


DEAF = """
job "deaf" {
  task "t" {
    driver       = "raw_exec"
    kill_timeout = "1s"
    config {
      command = "/bin/sh"
      args    = ["-c", "trap '' TERM; echo ready; exec sleep 900"]
    }
  }
}
"""
# Imitates the end of a systemd shutdown: after the agent stops, init signals all remaining processes and waits for them.
FIRST_PROCESS = """set -e
[ $$ = 1 ]
nomad-lite agent -config agent.hcl -data-dir "$PWD/data" > agent.log 2>&1 &
until nomad-lite node status -self 2> /dev/null | grep -q '^Status *= ready'; do kill -0 $!; sleep 0.1; done
nomad-lite job run -detach deaf.nomad.hcl
until grep -qs ready data/alloc/*/alloc/logs/t.stdout.0; do sleep 0.1; done
kill $!
wait $! || true
kill -TERM -1
end=$((SECONDS + 60))
while kill -0 -1 2> /dev/null; do [ $SECONDS -lt $end ]; sleep 0.1; done
echo "all have ended"
"""


def test_a_task_that_ignores_the_shutdown_holds_it_up_for_its_kill_timeout_only():
    files = {"agent.hcl": AGENT, "deaf.nomad.hcl": DEAF, "first.sh": FIRST_PROCESS}
    assert "all have ended" in run_script([*(writing(*file) for file in files.items()), "unshare --pid --fork --kill-child --mount-proc bash first.sh"])
