#pragma once
// The kernel objects of the bridge network: interfaces, addresses, routes and connection tracking.
// All functions block.

#include "drivers/network/address_leases.h"

#include <set>
#include <string>
#include <vector>

namespace nl::drivers {

struct BridgeAddress {
    BridgeSubnet subnet;
    std::string address;
};

struct BridgePort {
    std::string bridge;
    /// The name of the veth interface on the node. Its peer is eth0 in `net_ns`.
    std::string interface;
    std::string net_ns;
    /// One per address family, starting with IPv4.
    std::vector<BridgeAddress> addresses;
    bool hairpin{};
};

/// Creates the bridge if necessary, enables forwarding, and connects the namespace.
Result<void> connect_to_bridge(const BridgePort& port);

/// Restores the bridge, its addresses and forwarding, and reconnects those of the veth `interfaces`
/// that exist. Changes nothing that is intact.
Result<void> restore_bridge_links(
    const std::string& bridge,
    const std::vector<BridgeSubnet>& subnets,
    const std::vector<std::string>& interfaces,
    bool hairpin
);

/// Succeeds if the interface does not exist.
Result<void> remove_interface(const std::string& name);

/// Removes the bridge unless an interface, perhaps of another agent, is still connected to it.
Result<void> remove_unused_bridge(const std::string& name);

/// Forgets tracked UDP flows to these ports of `host_ip`, or of any address if that is empty. NAT
/// is decided by a flow's first packet, so a steady sender would never reach a port's new owner.
Result<void> forget_udp_flows(const std::string& host_ip, const std::set<std::int64_t>& ports);

}  // namespace nl::drivers
