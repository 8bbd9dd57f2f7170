#pragma once
// Runs the machine's firewall tools for the bridge network. iptables is preferred, because only a
// rule in its chains can override the DROP policies of Docker and ufw. Blocking; any thread.

#include "base/error.h"
#include "drivers/network/bridge_rules.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// Returns true if iptables or nftables is installed.
bool has_firewall_tool();

/// Finds and runs a firewall tool, and returns its output. Errors: NotFound, Timeout, Unavailable.
Result<std::string> run_firewall_tool(std::vector<std::string> argv, const std::string& input = "");

/// Replaces this agent's rules. Calls must not overlap.
Result<void> install_bridge_rules(const BridgeRules& rules);
bool has_bridge_rules(const BridgeRules& rules);

/// If firewalld is running and the bridge has no zone, adds it to the zone "trusted" until the next
/// reload. firewalld would otherwise reject the outgoing connections of tasks.
Result<void> admit_to_firewalld(const std::string& bridge);

/// Accepts forwarded traffic to allocations that an earlier version attached with the CNI plugins,
/// whose rules accept only replies. Unless `is_routed`, only mapped ports are opened. Idempotent.
Result<void> allow_forwarding_to(
    const std::string& bridge, const std::string& subnet, bool is_routed
);

}  // namespace nl::drivers
