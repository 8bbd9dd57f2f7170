# Configuration keys of this release that c9a159a.hcl and earlier records lack. Today's program must accept them all.
data_dir = "/var/lib/nomad"
server {
  enabled = true
  bootstrap_expect = 1
  job_max_queued = 200000
}
client {
  enabled = true
  bridge_network_routed = true
}
