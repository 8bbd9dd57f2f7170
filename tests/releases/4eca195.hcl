# Configuration keys of this release that 369ca91.hcl and earlier records lack. Today's program must accept them all.
data_dir = "/var/lib/nomad"
hardening = "strict"
server {
  enabled = true
  bootstrap_expect = 1
  log_file = "text"
  job_default_change_mode = "rollout"
}
client {
  enabled = true
  hardening = "strict"
  intro_token = "text"
  log_file = "text"
  stats {}
  fingerprint "env_aws" {}
  artifact {
    gcs_timeout = "1m"
    git_timeout = "1m"
    hg_timeout = "1m"
    s3_timeout = "1m"
    decompression_file_count_limit = 10
    decompression_size_limit = "1GB"
    disable_artifact_inspection = false
    filesystem_isolation_extra_paths = ["d:r:/srv"]
    set_environment_variables = "A,B"
    allow_file = true
    egress_allow = ["10.0.0.0/8"]
  }
  users {
    dynamic_user_min = 80000
    dynamic_user_max = 89999
  }
  template {
    function_denylist = ["plugin"]
    wait {
      min = "1s"
      max = "5s"
    }
    wait_bounds {
      min = "1s"
      max = "5s"
    }
  }
  dns {
    enabled = true
    addresses = ["127.0.0.1"]
    recursors = ["10.0.0.53"]
    bridge = true
    forward = true
    all_namespaces = true
    domain = "nomad"
    alt_domain = "internal"
    port = 8600
    ttl = "5s"
    max_stale = "1m"
  }
  logs {
    keep_for = "24h"
    keep_runs = 3
    keep_size = "1GB"
    unsent_size = "100MB"
    forward "loki" {
      type = "loki"
      address = "https://loki.example.com"
      headers = { X-Scope-OrgID = "a" }
      headers_file = "/etc/nomad.d/headers"
      labels = { site = "a" }
      ca_file = "/etc/nomad.d/ca.pem"
      cert_file = "/etc/nomad.d/cert.pem"
      key_file = "/etc/nomad.d/key.pem"
      timeout = "10s"
      interval = "1s"
      line_size = "16KB"
      batch_size = "1MB"
    }
    forward "syslog" {
      type = "syslog"
      address = "udp://10.0.0.1:514"
      facility = "local0"
    }
  }
  publish {
    http = "127.0.0.1:80"
    https = "127.0.0.1:443"
    certificate_variables = "certificates"
    certificate_namespace = "default"
    tcp = "127.0.0.1:0"
    redirect = true
    threads = 2
    trusted_proxies = ["10.0.0.0/8"]
    token_file = "/etc/nomad.d/token"
    max_connections = 100
    max_connections_per_client = 10
    max_header_size = "32KB"
    header_timeout = "10s"
    idle_timeout = "1m"
    body_timeout = "1m"
    connect_timeout = "5s"
    response_timeout = "1m"
    instance_wait = "5s"
    allow {
      default = ["*.example.com"]
    }
    certificate "site" {
      cert_file = "/etc/nomad.d/cert.pem"
      key_file = "/etc/nomad.d/key.pem"
    }
  }
}
telemetry {
  in_memory_collection_interval = "10s"
  in_memory_retention_period = "1m"
  statsite_address = "127.0.0.1:8125"
  allowed_metadata_keys_in_metrics = ["team"]
  include_alloc_metadata_in_metrics = true
  disable_dispatched_job_summary_metrics = true
  disable_quota_utilization_metrics = true
  disable_rpc_rate_metrics_labels = true
  disable_allocation_hook_metrics = true
  disable_tagged_metrics = true
  backwards_compatible_metrics = true
  circonus_api_token = "text"
  circonus_api_app = "text"
  circonus_api_url = "text"
  circonus_submission_interval = "text"
  circonus_submission_url = "text"
  circonus_check_id = "text"
  circonus_check_force_metric_activation = "text"
  circonus_check_instance_id = "text"
  circonus_check_search_tag = "text"
  circonus_check_tags = "text"
  circonus_check_display_name = "text"
  circonus_broker_id = "text"
  circonus_broker_select_tag = "text"
  traces {
    endpoint = "https://collector.example.com:4318"
    protocol = "grpc"
    headers = "a=b"
    ca_file = "/etc/nomad.d/ca.pem"
    cert_file = "/etc/nomad.d/cert.pem"
    key_file = "/etc/nomad.d/key.pem"
    timeout_ms = 1000
    sampler = "traceidratio"
    ratio = 0.5
    service_name = "text"
    delay_ms = 1000
    batch_max = 512
    queue_max = 2048
  }
}
vault {
  allow_unauthenticated = true
  ca_file = "text"
  ca_path = "text"
  cert_file = "text"
  key_file = "text"
  connection_retry_interval = "30s"
  create_from_role = "text"
  jwt_auth_backend_path = "jwt"
  name = "default"
  namespace = "text"
  task_token_ttl = "1h"
  tls_server_name = "text"
  tls_skip_verify = true
  token = "text"
  use_identity = true
  default_identity {
    aud = ["vault.io"]
    ttl = "1h"
  }
}
ui {
  show_cli_hints = true
  path = "/nomad"
  content_security_policy {}
  label {
    text = "text"
    background_color = "red"
    text_color = "white"
  }
  consul {
    ui_url = "https://consul.example.com"
  }
  vault {
    ui_url = "https://vault.example.com"
  }
}
audit {
  enabled = true
  sink "file" {
    type = "file"
    format = "json"
    delivery_guarantee = "enforced"
    path = "/var/log/audit.log"
    mode = "0600"
    rotate_duration = "24h"
    rotate_bytes = 10000000
    rotate_max_files = 2
  }
  filter "health" {
    type = "HTTPEvent"
    endpoints = ["/v1/agent/health"]
    stages = ["*"]
    operations = ["GET"]
  }
}
sentinel {
  additional_enabled_modules = ["http"]
  import "x" {}
}
reporting {
  license {}
  address = "text"
  export_interval = "1h"
  snapshot_retention_time = "1h"
  disable_product_usage_reporting = true
}
eventlog {
  enabled = false
  level = "error"
}
keyring {
  aead {}
  awskms {}
  azurekeyvault {}
  gcpckms {}
  transit {}
}
rpc {
  accept_backlog = 256
  keep_alive_interval = "10s"
  connection_write_timeout = "10s"
  stream_open_timeout = "10s"
  stream_close_timeout = "10s"
  dial_timeout = "10s"
}
notify "hook" {
  type = "webhook"
  url = "https://example.com/hook"
  token = "text"
  ca_file = "/etc/nomad.d/ca.pem"
  headers = { X-Team = "a" }
  body = "text"
  kinds = ["node-down"]
  namespaces = ["default"]
  jobs = ["*"]
  repeat = "5m"
  give_up = "24h"
  timeout = "15s"
}
notify "files" {
  type = "webhook"
  url_file = "/etc/nomad.d/url"
  token_file = "/etc/nomad.d/token"
}
notify "variables" {
  type = "webhook"
  url_variable = "notify#url"
  token_variable = "notify#token"
}
notify "mail" {
  type = "mail"
  server = "smtp://mail.example.com:587"
  starttls = "required"
  from = "nomad@example.com"
  to = ["ops@example.com"]
  username = "nomad"
  password = "text"
}
notify "mail-file" {
  type = "mail"
  server = "smtp://mail.example.com:587"
  starttls = "required"
  from = "nomad@example.com"
  to = ["ops@example.com"]
  username = "nomad"
  password_file = "/etc/nomad.d/password"
}
notify "mail-variable" {
  type = "mail"
  server = "smtp://mail.example.com:587"
  starttls = "required"
  from = "nomad@example.com"
  to = ["ops@example.com"]
  username = "nomad"
  password_variable = "notify#password"
}
notify "command" {
  type = "command"
  command = ["/bin/true"]
}
autoscaler {
  enabled = true
  dry_run = true
  policy {
    default_cooldown = "5m"
    default_evaluation_interval = "10s"
  }
  apm "prometheus" {
    driver = "prometheus"
    args = []
    config = {
      address = "https://prometheus.example.com"
      basic_auth_user = "text"
      basic_auth_password = "text"
      header_X-Team = "a"
      ca_cert = "/etc/nomad.d/ca.pem"
      skip_verify = "true"
      timeout = "10s"
    }
  }
}
