# Configuration keys of this release that 6f2c3d3.hcl and earlier records lack. Today's program must accept them all.
data_dir = "/var/lib/nomad"
server {
  enabled = true
  bootstrap_expect = 1
}
notify "heartbeat" {
  type = "heartbeat"
  url = "https://example.com/ping"
  token = "text"
  ca_file = "/etc/nomad.d/ca.pem"
  headers = { X-Team = "a" }
  interval = "1m"
  timeout = "15s"
}
notify "heartbeat-files" {
  type = "heartbeat"
  url_file = "/etc/nomad.d/url"
  token_file = "/etc/nomad.d/token"
}
notify "heartbeat-variables" {
  type = "heartbeat"
  url_variable = "notify#url"
  token_variable = "notify#token"
}
