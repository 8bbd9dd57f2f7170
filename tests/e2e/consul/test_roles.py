"""What a program with its own election needs: a lock through the task socket, and a service that selects the winner."""

import json
import os

from harness import DEADLINE, Cluster, until

# The instance that gets the lock serves the file `primary`.
JOB = """job "pair" {
  group "g" {
    count = 2
    update { min_healthy_time = "1s" }
    network {
      port "http" {}
    }
    service {
      name = "primary"
      port = "http"
      check {
        type      = "http"
        path      = "/primary"
        interval  = "1s"
        timeout   = "1s"
        on_update = "ignore"
      }
    }
    service {
      name = "member"
      port = "http"
      check {
        type      = "tcp"
        interval  = "1s"
        timeout   = "1s"
        on_update = "%s"
      }
    }
    task "t" {
      driver = "raw_exec"
      identity { env = true }
      config {
        command = "/bin/sh"
        args = ["-c", <<-END
          put() { curl -sS -X PUT --unix-socket secrets/api.sock -H "X-Consul-Token: $NOMAD_TOKEN" "http://localhost/v1/$1"; }
          until session=$(put session/create | jq -er .ID); do sleep 0.2; done
          put "kv/pair/leader?acquire=$session" | grep -q true && touch primary
          echo "$(put kv/other) / $(NOMAD_TOKEN= put kv/pair/key)"
          exec busybox httpd -f -p $NOMAD_PORT_http
        END
        ]
      }
      resources { memory = 32 }
    }
  }
}
"""
POLICY = """namespace "default" {
  variables {
    path "consul/kv/pair/*" { capabilities = ["read", "write"] }
    path "consul/sessions/*" { capabilities = ["read", "write"] }
  }
}
"""


def test_a_standby_does_not_degrade_its_job():
    with Cluster() as cluster:
        agent = cluster.single("acl {\n  enabled = true\n}\n")
        token = json.loads(until("a token", lambda: agent.cli("acl", "bootstrap", "-json", check=False).stdout))["SecretID"]

        def cli(*words, **options):
            return agent.cli(*words, token=token, **options).stdout

        def allocs():
            return [one["ID"] for one in json.loads(cli("job", "allocs", "-json", "pair")) if one["ClientStatus"] == "running"]

        def wait_verdict(word):
            until(f"the verdict {word}", lambda: json.loads(cli("operator", "api", "-X", "GET", "/v1/job/pair/verdict"))["Word"] == word, 3 * DEADLINE)

        cli("acl", "policy", "apply", "-namespace", "default", "-job", "pair", "pair", "-", input=POLICY)
        # Without another check, the one that fails may be the only sign of a broken instance.
        cli("job", "run", "-detach", "-", input=JOB % "ignore")
        wait_verdict("degraded")
        refusals = until("the refusals", lambda: cli("alloc", "logs", allocs()[0]))
        assert "Permission denied" in refusals and "Unauthorized" in refusals, refusals

        cli("job", "run", "-detach", "-", input=JOB % "require_healthy")
        wait_verdict("healthy")
        assert json.loads(cli("operator", "api", "-X", "GET", "/v1/verdicts?problems=true")) == []

        (selected,) = [path for one in allocs() if os.path.exists(path := f"{agent.data_dir}/alloc/{one}/t/primary")]
        os.unlink(selected)
        wait_verdict("unhealthy")
