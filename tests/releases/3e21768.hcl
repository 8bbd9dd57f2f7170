# Configuration keys of this release that 4eca195.hcl and earlier records lack. Today's program must accept them all.
data_dir = "/var/lib/nomad"
server {
  enabled = true
  bootstrap_expect = 1
  images {
    size = "20GiB"
    keep = "24h"
  }
}
client {
  enabled = true
  images {
    address = "127.0.0.1:4650"
  }
}
managed_tls {
  directory = "/var/lib/nomad/tls"
  certificate_ttl = "720h"
  names = ["nomad.example.com"]
}
consul_api {
  http = "127.0.0.1:8500"
  dns = "127.0.0.1:8600"
  dns_token = "text"
}
