#pragma once
// Renders the NAT and filter rules of the bridge network for iptables and for nftables. Each script
// replaces all of one agent's rules, so it can be applied in any state. These functions do no I/O.

#include "base/fields.h"
#include "drivers/network/address_leases.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

/// The chain for the administrator's rules, as in Nomad. Forwarded traffic passes it first.
inline constexpr const char* kAdminChain = "NOMAD-ADMIN";
/// The connection states of replies, and of traffic to mapped ports.
inline constexpr const char* kMappedStates = "RELATED,ESTABLISHED,DNAT";

/// Forwards a TCP and UDP port of the node to an allocation.
struct PortForward {
    /// Empty for all of the node's addresses.
    std::string host_ip;
    std::int64_t host_port{};
    std::string address;
    std::int64_t port{};
    /// The job has not reserved this address, so the rule yields to that of a job which has.
    bool is_borrowed{};
    NL_FIELDS(PortForward, (1, host_ip), (2, host_port), (3, address), (4, port), (5, is_borrowed))
};

/// The desired rules for one address family. All strings must have been validated.
struct BridgeRules {
    /// Eight hexadecimal digits that distinguish agents on the same machine.
    std::string owner;
    std::string bridge;
    BridgeSubnet subnet;
    /// If false, the agent has no allocation on the bridge and its rules are removed.
    bool in_use{};
    std::vector<PortForward> forwards{};
    /// If true, other machines may connect to the addresses of allocations directly.
    bool is_routed{};
};

/// Returns the input for `iptables-restore --noflush`. `saved` is the output of iptables-save.
std::string iptables_script(const BridgeRules& rules, std::string_view saved);
/// Returns true if `saved` has exactly the desired rules of this owner.
bool iptables_has_rules(const BridgeRules& rules, std::string_view saved);

/// Returns the family and name of the nftables table, such as "ip nomad_bridge_0123abcd".
std::string nftables_table(const BridgeRules& rules);
/// Returns true if the listing of that table has the desired port mappings.
bool nftables_has_rules(const BridgeRules& rules, std::string_view table);
/// Returns the input for `nft -f`.
std::string nftables_script(const BridgeRules& rules);

}  // namespace nl::drivers
