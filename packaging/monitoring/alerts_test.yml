# Checks that each alert fires only for its condition. Run it with `promtool test rules alerts_test.yml`.
rule_files:
  - alerts.yml
evaluation_interval: 1m
tests:
  - name: a cluster that is well
    interval: 1m
    input_series:
      - {series: 'up{job="nomad", instance="a"}', values: "1x60"}
      - {series: 'nomad_raft_is_leader{instance="a"}', values: "1x60"}
      - {series: 'nomad_raft_is_leader{instance="b"}', values: "0x60"}
      - {series: 'nomad_raft_peers{instance="a"}', values: "3x60"}
      - {series: 'nomad_nomad_autopilot_failure_tolerance{instance="a"}', values: "1x60"}
      - {series: 'nomad_raft_apply_lag{instance="b"}', values: "3x60"}
      - {series: 'nomad_raft_disk_full{instance="a"}', values: "0x60"}
      - {series: 'nomad_raft_damage_found{instance="a"}', values: "0x60"}
      - {series: 'nomad_raft_commitTime_sum{instance="a"}', values: "0+100x60"}
      - {series: 'nomad_raft_commitTime_count{instance="a"}', values: "0+50x60"}
      - {series: 'nomad_nomad_broker_total_ready{instance="a"}', values: "2x60"}
      - {series: 'nomad_nomad_blocked_evals_total_blocked{instance="a"}', values: "0x60"}
      - {series: 'nomad_nomad_job_summary_unknown{exported_job="web", namespace="default"}', values: "0x60"}
      - {series: 'nomad_client_allocs_restart{exported_job="web", task="t", alloc_id="1"}', values: "1x60"}
      - {series: 'nomad_client_allocs_oom_killed{exported_job="web", task="t", alloc_id="1"}', values: "1x60"}
      - {series: 'nomad_client_host_disk_used_percent{instance="n", disk="/dev/vda"}', values: "40x60"}
      - {series: 'nomad_agent_tls_cert_expiration_seconds{instance="a"}', values: "8640000x60"}
      - {series: 'nomad_nomad_quota_utilization_cpu{quota_name="q"}', values: "500x60"}
      - {series: 'nomad_nomad_quota_limit_cpu{quota_name="q"}', values: "1000x60"}
      - {series: 'nomad_client_logs_up{instance="n", receiver="loki"}', values: "1x60"}
      - {series: 'nomad_client_logs_dropped_bytes{instance="n", receiver="loki"}', values: "7x60"}
      - {series: 'nomad_notifications_failed{instance="a"}', values: "2x60"}
    promql_expr_test:
      - {expr: 'count(ALERTS) or vector(0)', eval_time: 50m, exp_samples: [{labels: '{}', value: 0}]}

  - name: a cluster with every trouble
    interval: 1m
    input_series:
      - {series: 'up{job="nomad", instance="a"}', values: "0x60"}
      - {series: 'nomad_raft_is_leader{instance="a"}', values: "0x60"}
      - {series: 'nomad_raft_peers{instance="a"}', values: "3x60"}
      - {series: 'nomad_nomad_autopilot_failure_tolerance{instance="a"}', values: "0x60"}
      - {series: 'nomad_raft_apply_lag{instance="b"}', values: "5000x60"}
      - {series: 'nomad_raft_disk_full{instance="a"}', values: "1x60"}
      - {series: 'nomad_raft_damage_found{instance="a"}', values: "0x30 1x30"}
      - {series: 'nomad_raft_commitTime_sum{instance="a"}', values: "0+50000x60"}
      - {series: 'nomad_raft_commitTime_count{instance="a"}', values: "0+50x60"}
      - {series: 'nomad_nomad_access_replication_age_seconds{instance="a", authoritative_region="east"}', values: "200+60x60"}
      - {series: 'nomad_nomad_broker_total_ready{instance="a"}', values: "200x60"}
      - {series: 'nomad_nomad_blocked_evals_total_blocked{instance="a"}', values: "1x60"}
      - {series: 'nomad_nomad_job_summary_unknown{exported_job="web", namespace="default"}', values: "1x60"}
      - {series: 'nomad_client_allocs_restart{exported_job="web", task="t", alloc_id="1"}', values: "0+1x60"}
      - {series: 'nomad_client_allocs_oom_killed{exported_job="web", task="t", alloc_id="1"}', values: "0x50 1x20"}
      - {series: 'nomad_client_host_disk_used_percent{instance="n", disk="/dev/vda"}', values: "95x60"}
      - {series: 'nomad_agent_tls_cert_expiration_seconds{instance="a"}', values: "86400x90"}
      - {series: 'nomad_nomad_quota_utilization_memory_mb{quota_name="q"}', values: "950x60"}
      - {series: 'nomad_nomad_quota_limit_memory_mb{quota_name="q"}', values: "1000x60"}
      - {series: 'nomad_client_logs_up{instance="n", receiver="loki"}', values: "0x60"}
      - {series: 'nomad_client_logs_dropped_bytes{instance="n", receiver="loki"}', values: "0+9000x60"}
      - {series: 'nomad_notifications_failed{instance="a"}', values: "0+1x60"}
      - {series: 'nomad_runtime_contained_failures{instance="a", scope="request"}', values: "_x50 1x10"}
    promql_expr_test:
      - expr: 'sort(count by (alertname) (ALERTS{alertstate="firing"}))'
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="NomadAgentDown"}', value: 1}
          - {labels: '{alertname="NomadNoLeader"}', value: 1}
          - {labels: '{alertname="NomadNoFailureTolerance"}', value: 1}
          - {labels: '{alertname="NomadStateBehind"}', value: 1}
          - {labels: '{alertname="NomadDiskFull"}', value: 1}
          - {labels: '{alertname="NomadDamagedLog"}', value: 1}
          - {labels: '{alertname="NomadCommitsSlow"}', value: 1}
          - {labels: '{alertname="NomadAccessNotFollowed"}', value: 1}
          - {labels: '{alertname="NomadEvaluationsWait"}', value: 1}
          - {labels: '{alertname="NomadNoRoom"}', value: 1}
          - {labels: '{alertname="NomadAllocationsLost"}', value: 1}
          - {labels: '{alertname="NomadTaskRestarts"}', value: 1}
          - {labels: '{alertname="NomadTaskOutOfMemory"}', value: 1}
          - {labels: '{alertname="NomadNodeDiskFull"}', value: 1}
          - {labels: '{alertname="NomadCertificateEnds"}', value: 1}
          - {labels: '{alertname="NomadQuotaNearlyUsed"}', value: 1}
          - {labels: '{alertname="NomadLogReceiverAway"}', value: 1}
          - {labels: '{alertname="NomadLogsDropped"}', value: 1}
          - {labels: '{alertname="NomadNotificationsFail"}', value: 1}
          - {labels: '{alertname="NomadInternalError"}', value: 1}
