# A service that finds the ledger through nomadService, and restarts when that address changes.
variable "release" {
  default = "1"
}

job "till" {
  update {
    min_healthy_time = "1s"
  }

  group "web" {
    network {
      port "http" {}
    }
    service {
      name     = "till"
      provider = "nomad"
      port     = "http"
      publish {
        hosts = ["till.example.org"]
      }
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
        data        = "API_KEY={{ with nomadVar `nomad/jobs/till` }}{{ .API_KEY }}{{ end }}"
      }
      template {
        destination = "local/env"
        env         = true
        data        = "LEDGER={{ range nomadService `ledger` }}{{ .Address }}:{{ .Port }}{{ end }}"
      }
      template {
        destination = "local/cgi-bin/orders"
        perms       = "755"
        data        = <<-END
          #!/bin/sh -e
          printf 'Content-Type: text/plain\r\n\r\n'
          [ $REQUEST_METHOD = GET ] || set -- --post-data=order
          busybox wget -qO- "$@" "http://$LEDGER/cgi-bin/orders?$QUERY_STRING"
        END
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
