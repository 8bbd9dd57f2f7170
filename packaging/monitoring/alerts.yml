# Prometheus alerts for a nomad-lite cluster (docs/guides/monitoring.md). alerts_test.yml tests them with promtool.
groups:
  - name: nomad-lite
    rules:
      - alert: NomadAgentDown
        expr: up{job="nomad"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "Its tasks keep running. Check `systemctl status nomad-lite` and the agent's log."
      - alert: NomadNoLeader
        expr: sum(nomad_raft_is_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no leader"
          description: "Tasks keep running, but writes fail. A majority of the servers must be up and able to reach each other."
      - alert: NomadNoFailureTolerance
        expr: max(nomad_nomad_autopilot_failure_tolerance) == 0 and max(nomad_raft_peers) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster loses its quorum if one more server fails"
          description: "`nomad-lite server members` shows which server is unreachable."
      - alert: NomadStateBehind
        expr: nomad_raft_apply_lag > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} commands behind"
          description: "Its disk or CPU is too slow, or it is loading a snapshot."
      - alert: NomadDiskFull
        expr: nomad_raft_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of server {{ $labels.instance }} is full"
          description: "The server rejects writes until space is freed."
      - alert: NomadDamagedLog
        expr: increase(nomad_raft_damage_found[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The log of {{ $labels.instance }} was damaged"
          description: "The log is repaired from the other servers. Replace the disk."
      - alert: NomadCommitsSlow
        expr: rate(nomad_raft_commitTime_sum[5m]) / rate(nomad_raft_commitTime_count[5m]) > 250
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes take {{ $value | humanize }} ms"
          description: "The disks of the servers, or the network between them, are too slow."
      - alert: NomadAccessNotFollowed
        expr: nomad_nomad_access_replication_age_seconds > 120
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot replicate ACLs from the authoritative region {{ $labels.authoritative_region }}"
          description: "Tokens deleted in that region remain valid in this one. Run `nomad-lite agent-info` on this server for the error."
      - alert: NomadEvaluationsWait
        expr: sum(nomad_nomad_broker_total_ready) > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} evaluations are waiting for a scheduler"
      - alert: NomadNoRoom
        expr: sum(nomad_nomad_blocked_evals_total_blocked) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} evaluations are blocked waiting for capacity"
          description: "`nomad-lite job status` lists the jobs, and `nomad-lite job status -explain JOB` shows what is missing."
      - alert: NomadAllocationsLost
        expr: sum by (exported_job, namespace) (nomad_nomad_job_summary_unknown) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Allocations of {{ $labels.exported_job }} are on unreachable nodes"
      - alert: NomadTaskRestarts
        expr: increase(nomad_client_allocs_restart[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Task {{ $labels.task }} of {{ $labels.exported_job }} is restarting repeatedly"
          description: "`nomad-lite alloc status {{ $labels.alloc_id }}` shows why. Needs publish_allocation_metrics = true."
      - alert: NomadTaskOutOfMemory
        expr: increase(nomad_client_allocs_oom_killed[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Task {{ $labels.task }} of {{ $labels.exported_job }} was killed because it ran out of memory"
      - alert: NomadNodeDiskFull
        expr: nomad_client_host_disk_used_percent > 90
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.disk }} of {{ $labels.instance }} is {{ $value | humanize }} % full"
      - alert: NomadCertificateEnds
        expr: nomad_agent_tls_cert_expiration_seconds < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
      - alert: NomadQuotaNearlyUsed
        expr: nomad_nomad_quota_utilization_cpu / nomad_nomad_quota_limit_cpu > 0.9 or nomad_nomad_quota_utilization_memory_mb / nomad_nomad_quota_limit_memory_mb > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of quota {{ $labels.quota_name }} is used"
          description: "`nomad-lite quota status {{ $labels.quota_name }}` shows the usage. Jobs that exceed the quota are blocked."
      - alert: NomadLogReceiverAway
        expr: nomad_client_logs_up == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.receiver }} is not accepting logs from {{ $labels.instance }}"
          description: "The node buffers lines up to client.logs.unsent_size. The agent's log has the receiver's response."
      - alert: NomadLogsDropped
        expr: increase(nomad_client_logs_dropped_bytes[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize1024 }}B of logs for {{ $labels.receiver }} were dropped on {{ $labels.instance }}"
      - alert: NomadNotificationsFail
        expr: increase(nomad_notifications_failed[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Notifications from {{ $labels.instance }} are not being delivered"
          description: "`nomad-lite operator notify status` shows the receiver and the error."
      # The counter appears with the first failure, which is no increase.
      - alert: NomadInternalError
        expr: increase(nomad_runtime_contained_failures[30m]) > 0 or (nomad_runtime_contained_failures unless nomad_runtime_contained_failures offset 30m)
        labels: {severity: warning}
        annotations:
          summary: "A bug in nomad-lite failed work of the kind {{ $labels.scope }} on {{ $labels.instance }}"
          description: "The agent's log has the error and its backtrace, in a line with \"internal error\". Please report it."
