# A value that changes reaches one server after the other: the next one gets it when the one before has passed its check. A
# value that does harm stops at the first; the others go on with the old one until it is corrected. To be tried with
#     nomad-lite var put nomad/jobs/greeter page=hello
#     nomad-lite job run examples/changed-files.nomad.hcl
#     nomad-lite var put -force nomad/jobs/greeter page=goodbye
job "greeter" {
  update {
    max_parallel     = 1
    health_check     = "checks"
    min_healthy_time = "1s"
    healthy_deadline = "30s"
  }

  group "web" {
    count          = 3
    shutdown_delay = "1s"

    network {
      port "http" {}
    }

    service {
      name     = "greeter"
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
        command = "/bin/sh"
        args    = ["-c", "exec /usr/bin/python3 -m http.server --bind $NOMAD_IP_http --directory $NOMAD_TASK_DIR/$PAGE $NOMAD_PORT_http"]
      }

      template {
        destination = "secrets/page.env"
        env         = true
        change_mode = "rollout"
        data        = "PAGE={{ with nomadVar \"nomad/jobs/greeter\" }}{{ .page }}{{ end }}"
      }
      template {
        destination = "local/hello/index.html"
        data        = "hello\n"
      }
      template {
        destination = "local/goodbye/index.html"
        data        = "goodbye\n"
      }

      resources {
        cpu    = 20
        memory = 64
      }
    }
  }
}
