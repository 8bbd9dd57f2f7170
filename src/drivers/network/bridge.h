#pragma once
// The built-in network of groups with `mode = "bridge"`. Each attached allocation has a file that
// lists its port mappings, and the firewall rules are always regenerated from all of these files.
// Blocking and thread-safe.

#include "drivers/network/bridge_rules.h"
#include "model/allocation/allocation.h"

#include <string>
#include <vector>

namespace nl::drivers {

struct BridgeConfig {
    /// Where the attachments are stored.
    std::string directory;
    std::string name;
    std::string subnet;
    /// Empty for none.
    std::string subnet_ipv6;
    bool hairpin{};
    /// See BridgeRules::is_routed.
    bool is_routed{};
};

/// Validates the configuration and returns its subnets, IPv4 first. Errors: InvalidArgument.
Result<std::vector<BridgeSubnet>> bridge_subnets(const BridgeConfig& config);

/// Connects a namespace and maps its ports. After a failure, the caller must detach it.
Result<model::AllocNetworkStatus> attach_to_bridge(
    const BridgeConfig& config,
    const Uuid& alloc,
    const std::string& net_ns,
    const std::vector<model::AllocatedPortMapping>& ports
);

/// Undoes a complete or partial attachment, even if the namespace no longer exists. Idempotent.
Result<void> detach_from_bridge(const BridgeConfig& config, const Uuid& alloc);

/// Restores what the attached allocations need and another program removed: the bridge with its
/// addresses and ports, forwarding, the firewall rules and the address leases.
Result<void> repair_bridge(const BridgeConfig& config);

}  // namespace nl::drivers
