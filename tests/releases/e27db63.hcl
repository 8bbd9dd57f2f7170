# Configuration keys of this release that 5a2fdca.hcl and earlier records lack. Today's program must accept them all.
data_dir = "/var/lib/nomad"
client {
  enabled = true
  disable_usage_history = true
  publish {
    http = ":80"
    require_encryption = true
  }
}
