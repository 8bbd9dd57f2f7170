#pragma once
// The `vault` blocks of the agent's configuration: one for each cluster, told apart by their names.
// What nodes use, what servers use, and how agent/self shows them.

#include "agent/config/config.h"
#include "client/vault/vault_call.h"

#include <string>
#include <vector>

namespace nl::agent {

/// How a node reaches a cluster.
struct VaultOptions {
    std::string name;
    std::string address;
    std::string namespace_;
    std::string ca_file;
    std::string ca_path;
    std::string cert_file;
    std::string key_file;
    std::string tls_server_name;
    bool tls_skip_verify{};

    friend bool operator==(const VaultOptions&, const VaultOptions&) = default;
};

/// Those that are enabled.
std::vector<VaultOptions> enabled_vaults(const Config& config);
/// What the node's core knows of them, and the `template` block's rules for reading them.
client::VaultSettings vault_settings(const Config& config);
/// Errors: InvalidArgument, naming the block.
Result<void> check_vaults(const Config& config);
/// What agent/self shows of a block besides the keys that settings.def names; the API reads there
/// what servers add to jobs (api/jobs/vault_use.h).
Value::Map shown_vault(const std::string& name, const ValueMap& block);

}  // namespace nl::agent
