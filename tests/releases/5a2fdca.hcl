# Configuration keys of this release that fa9d3bb.hcl and earlier records lack. Today's program must accept them all.
data_dir = "/var/lib/nomad"
client {
  enabled = true
}
plugin "user" {
  config {
    group = "lab"
  }
}
