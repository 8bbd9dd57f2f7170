# A system job that listens on port 9100 of every node.
variable "release" {
  default = "1"
}

job "monitor" {
  type = "system"

  update {
    min_healthy_time = "1s"
  }

  group "web" {
    network {
      port "http" {
        static = 9100
      }
    }
    service {
      name     = "monitor"
      provider = "nomad"
      port     = "http"
      check {
        type     = "tcp"
        interval = "2s"
        timeout  = "2s"
      }
    }

    task "web" {
      run = <<-END
        export PROCESS=$(cat /proc/sys/kernel/random/uuid)
        echo "web is starting"
        trap exit INT TERM
        busybox httpd -f -p $NOMAD_PORT_http -h $NOMAD_TASK_DIR & wait
      END
      env {
        RELEASE = var.release
      }
      resources {
        memory = 32
      }
      template {
        destination = "secrets/env"
        env         = true
        data        = "API_KEY={{ with nomadVar `nomad/jobs/monitor` }}{{ .API_KEY }}{{ end }}"
      }
      template {
        destination = "local/cgi-bin/about"
        perms       = "755"
        data        = <<-END
          #!/bin/sh -e
          printf 'Content-Type: text/plain\r\n\r\n'
          echo "release=$RELEASE key=$API_KEY process=$PROCESS end"
        END
      }
    }
  }
}
