#pragma once
// What an agent does in the place of a Consul beside it (docs/consul.md). Nomad finds a local
// Consul without being told of it, so the attributes do not depend on a `consul` block.

#include "agent/config/config.h"

#include <string>

namespace nl::agent {

/// The attributes that Nomad's node takes from its Consul, for the node of this name.
StringMap consul_attributes(const Config& config, const std::string& node_name);

/// The block client { dns }. With a `consul` block its `alt_domain` is "consul" unless it is set.
ValueMap dns_block_with_consul(const Config& config);

/// The line that tells whoever has a `consul` block what is used instead.
std::string in_place_of_consul(const Config& config);

}  // namespace nl::agent
