#pragma once
// Configuration of the built-in Consul replacement (docs/guides/consul.md). Nomad detects a local
// Consul automatically, so the node attributes do not depend on a `consul` block.

#include "agent/config/config.h"

#include <string>

namespace nl::agent {

/// Returns the node attributes that Nomad would fingerprint from Consul.
StringMap consul_attributes(const Config& config, const std::string& node_name);

/// Returns the client { dns } block. With a `consul` block, `alt_domain` defaults to "consul".
ValueMap dns_block_with_consul(const Config& config);

/// Returns the log message that explains what replaces Consul.
std::string consul_replacement_notice(const Config& config);

}  // namespace nl::agent
