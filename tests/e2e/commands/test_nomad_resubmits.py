"""Nomad's own command line does not know `publish`, and must neither remove it unnoticed nor be unable to start a job that it has stopped."""
import os
import subprocess

import pytest
from harness import DEADLINE, Cluster

NOMAD = os.environ.get("NL_NOMAD")
pytestmark = pytest.mark.skipif(not NOMAD, reason="NL_NOMAD names no nomad")
JOB = """job "shop" {
  %s
  group "g" {
    scaling {
      min = 1
      max = 3
    }
    network {
      port "http" {}
    }
    service {
      name     = "%s"
      provider = "nomad"
      port     = "http"
      %s
    }
    task "t" {
      driver = "raw_exec"
      config {
        command = "sleep"
        args    = ["1000"]
      }
    }
  }
}
"""


def test_resubmitting_keeps_what_nomad_does_not_know():
    def nomad(*words, given=None):
        done = subprocess.run([NOMAD, *words], env=os.environ | {"NOMAD_ADDR": "http://" + agent.addresses()["http"]}, input=given,
                              capture_output=True, text=True, timeout=DEADLINE, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout + done.stderr

    def stored():
        job = agent.api().get("/v1/job/shop")
        return job, job["TaskGroups"][0]

    with Cluster() as cluster:
        agent = cluster.ready()
        agent.cli("job", "run", "-detach", "-", input=JOB % ('scheduler_algorithm = "spread"', "shop", 'publish { hosts = ["shop.test"] }'))
        published = stored()[1]["Services"][0]["Publish"]
        nomad("job", "stop", "-detach", "shop")
        nomad("job", "start", "-detach", "shop")
        job, group = stored()
        assert (job["Stop"], job["SchedulerAlgorithm"], group["Services"][0]["Publish"], group["Scaling"]["Enabled"]) == (False, "spread", published, True)

        inspected = nomad("job", "inspect", "shop")
        assert "shop.test" not in inspected and "were kept" in nomad("job", "run", "-detach", "-json", "-", given=inspected)
        assert "were kept" in nomad("job", "run", "-detach", "-", given=JOB % ("", "shop", ""))
        assert stored()[1]["Services"][0]["Publish"] == published
        assert "removes or renames" in nomad("job", "run", "-detach", "-", given=JOB % ("", "renamed", ""))

        agent.cli("job", "run", "-detach", "-", input=JOB % ("", "shop", 'publish { hosts = ["shop.test"] }'))
        agent.cli("job", "run", "-detach", "-", input=JOB % ("", "shop", ""))
        assert not stored()[1]["Services"][0].get("Publish")
