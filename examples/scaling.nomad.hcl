# `nomad-lite job scale scaling web 4` works between 1 and 5 and is refused beyond. Where the servers' configuration has
# `autoscaler { enabled = true }`, the count follows the load by itself, within the same bounds.
job "scaling" {
  group "web" {
    count = 2
    update {
      max_parallel = 0
    }
    scaling {
      min = 1
      max = 5
      policy {
        cooldown = "1m"
        check "cpu" {
          query = "avg_cpu-allocated"
          strategy "target-value" {
            target = 70
          }
        }
      }
    }
    task "serve" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "exec sleep 3600"]
      }
      resources {
        cpu    = 20
        memory = 16
      }
    }
  }
}
