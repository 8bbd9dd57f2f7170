# Configuration keys of this release that 3e21768.hcl and earlier records lack. Today's program must accept them all.
data_dir = "/var/lib/nomad"
server {
  enabled = true
  bootstrap_expect = 1
  bootstrap_private_network = true
}
client {
  enabled = true
  private_network {
    enabled = true
    endpoint = "192.0.2.1:4649"
  }
}
