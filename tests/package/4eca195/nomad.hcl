# One machine that is server and client, reached from itself only: enough for a first job.
# Every key, with its default: /usr/share/doc/nomad-lite/docs/configuration.md

data_dir  = "/var/lib/nomad-lite"
bind_addr = "127.0.0.1" # an address that other machines reach wants TLS or ACLs, too

server {
  enabled          = true
  bootstrap_expect = 1
}

client {
  enabled = true
}
