# No run of the task takes longer than two seconds: one that does has failed, and the restart and reschedule blocks say whether
# it is tried again. No allocation takes longer than an hour: one that does is over.
job "timeouts" {
  type             = "batch"
  max_run_duration = "1h"
  group "work" {
    restart {
      attempts = 0
      mode     = "fail"
    }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    task "stuck" {
      driver           = "exec"
      max_run_duration = "2s"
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
