# A service that keeps orders on a sticky disk, which follows it through updates and drains.
variable "release" {
  default = "1"
}

job "ledger" {
  update {
    min_healthy_time = "1s"
  }

  group "web" {
    ephemeral_disk {
      sticky  = true
      migrate = true
    }
    network {
      port "http" {}
    }
    service {
      name     = "ledger"
      provider = "nomad"
      port     = "http"
      publish {
        hosts = ["ledger.example.org"]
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
        touch $NOMAD_ALLOC_DIR/data/orders
        # Like a database, it takes a moment to stop.
        trap 'kill $!; sleep 3; exit' INT TERM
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
        data        = "API_KEY={{ with nomadVar `nomad/jobs/ledger` }}{{ .API_KEY }}{{ end }}"
      }
      template {
        destination = "local/cgi-bin/orders"
        perms       = "755"
        data        = <<-END
          #!/bin/sh -e
          printf 'Content-Type: text/plain\r\n\r\n'
          file=$NOMAD_ALLOC_DIR/data/orders
          if [ $REQUEST_METHOD = GET ]; then cat $file; else echo "$QUERY_STRING" | tee -a $file; fi
          echo end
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
