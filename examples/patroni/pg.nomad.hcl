# PostgreSQL with a synchronous standby, which Patroni promotes if the primary fails. This is a preview; see docs/guides/patroni.md.
job "pg" {
  group "db" {
    count = 2
    constraint { distinct_hosts = true }
    network { mode = "bridge" }

    # Clients call this name. Only the primary passes its check.
    service {
      name  = "pg"
      port  = 5432
      allow = ["job:pg", "job:shop"]
      check {
        type      = "http"
        port      = 8008
        path      = "/primary"
        interval  = "1s"
        timeout   = "2s"
        on_update = "ignore"
      }
    }

    # This check decides whether a member is healthy, and so when an update may continue.
    service {
      name  = "pg-members"
      port  = 8008
      allow = ["job:pg"]
      check {
        type     = "http"
        path     = "/readiness"
        interval = "3s"
        timeout  = "3s"
      }
    }

    volume "data" {
      type   = "host"
      source = "pg-data"
    }

    task "patroni" {
      driver       = "docker"
      user         = "postgres"
      kill_timeout = "30s"
      config {
        image    = "patroni:17"
        command  = "sh"
        args     = ["-c", "PATRONI_CONSUL_TOKEN=$NOMAD_TOKEN exec patroni /secrets/patroni.yml"]
        init     = true
        shm_size = 268435456
      }
      identity { env = true }
      resources { memory = 512 }
      volume_mount {
        volume      = "data"
        destination = "/var/lib/postgresql/data"
      }
      template {
        destination = "secrets/patroni.yml"
        change_mode = "noop" # a restart of both members at once would be an outage
        data        = <<-END
          scope: pg
          name: {{ env "node.unique.name" | toJSON }}
          consul: {host: "127.0.0.1:8500"}
          restapi: {listen: "0.0.0.0:8008", connect_address: "{{ env "NOMAD_PRIVATE_IP" }}:8008"}
          watchdog: {mode: "off"}
          bootstrap: # read only once; change these later with patronictl edit-config
            initdb: [data-checksums, {encoding: UTF8}]
            dcs:
              ttl: 20
              loop_wait: 2
              retry_timeout: 9
              synchronous_mode: true
              ignore_slots: [{name: nomad_lite_archive}] # the slot of the cluster's WAL archiver
              postgresql: {use_pg_rewind: true}
          postgresql:
            listen: "0.0.0.0:5432"
            connect_address: "{{ env "NOMAD_PRIVATE_IP" }}:5432"
            data_dir: /var/lib/postgresql/data/pgdata
            pgpass: /tmp/pgpass
            basebackup: [{checkpoint: fast}]
            parameters: {password_encryption: scram-sha-256}
            pg_hba:
              - local all all trust
              - local replication all trust
              - host all all all scram-sha-256
              - host replication all all scram-sha-256
            authentication:
              {{- with nomadVar "nomad/jobs/pg" }}
              superuser: {username: postgres, password: {{ .password.Value | toJSON }}}
              replication: {username: replicator, password: {{ .replication_password.Value | toJSON }}}
              {{- end }}
        END
      }
    }

    # Patroni keeps its leader lock through Consul's API, which the task socket serves. It can connect only over TCP.
    task "relay" {
      driver = "docker"
      user   = "postgres"
      lifecycle {
        hook    = "prestart"
        sidecar = true
      }
      config {
        image   = "patroni:17"
        command = "socat"
        args    = ["TCP-LISTEN:8500,bind=127.0.0.1,fork,reuseaddr", "UNIX-CONNECT:/secrets/api.sock"]
        init    = true
      }
      resources { memory = 32 }
    }
  }
}
