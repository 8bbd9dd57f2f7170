# Patroni's keys and its sessions, and nothing else.
namespace "default" {
  variables {
    path "consul/kv/service/pg/*" {
      capabilities = ["read", "list", "write", "destroy"]
    }
    path "consul/sessions/*" {
      capabilities = ["read", "write"]
    }
  }
}
