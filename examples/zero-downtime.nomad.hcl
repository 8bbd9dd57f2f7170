# Changes without a gap. An old server ends only after a new one's check has succeeded; it leaves the service first, goes on
# answering for two seconds, and only then is told to end. Clients ask /v1/service/shop for addresses, and ask another one where
# nobody listens yet: a new server is named as soon as its task runs.
job "shop" {
  update {
    max_parallel     = 1
    health_check     = "checks"
    min_healthy_time = "1s"
    healthy_deadline = "30s"
  }

  group "web" {
    count          = 2
    shutdown_delay = "2s"

    network {
      port "http" {}
    }

    service {
      name     = "shop"
      provider = "nomad"
      port     = "http"
      check {
        type     = "http"
        path     = "/"
        interval = "1s"
        timeout  = "2s"
      }
    }

    task "server" {
      driver = "exec"
      config {
        command = "/usr/bin/python3"
        args    = ["-m", "http.server", "--bind", "${NOMAD_IP_http}", "${NOMAD_PORT_http}"]
      }
      resources {
        cpu    = 50
        memory = 64
      }
    }
  }
}
