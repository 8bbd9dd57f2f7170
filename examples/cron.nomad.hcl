# Runs every night at 3:30. The fields are minute, hour, day of the month, month and day of the week; time_zone can be yours, such as "Europe/Berlin".
# `nomad-lite job periodic force nightly` runs it now. A launch that came due while no server led is made up for once; the last 14 runs are kept.
job "nightly" {
  type = "batch"
  periodic {
    crons            = ["30 3 * * *"]
    time_zone        = "UTC"
    prohibit_overlap = true
    missed           = "run_once"
  }
  retain {
    runs = 14
  }
  group "report" {
    task "report" {
      driver = "exec"
      config {
        command = "/bin/sh"
        args    = ["-c", "date; df -h"]
      }
      resources {
        cpu    = 20
        memory = 16
      }
    }
  }
}
