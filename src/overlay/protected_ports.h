#pragma once
// The host ports of sites with `basic_auth` or `allow_ips`, which other machines must reach only
// through a load balancer.

#include "model/allocation/allocation.h"
#include "model/job/job.h"

#include <set>
#include <string>

namespace nl::overlay {

/// Returns the labels of the group's dynamic ports that such a site uses. A static port is a
/// request to be called directly, so it stays open.
std::set<std::string> protected_port_labels(const model::TaskGroup& group);
/// Returns the numbers of those ports, except on loopback addresses.
std::set<std::int64_t> protected_host_ports(const model::Allocation& alloc);

/// Returns the input for `nft -f` that closes `ports` to all but this machine, the private network
/// and the addresses in `balancers`. Without ports, it removes the node's table.
std::string port_guard_script(
    const Uuid& node,
    const std::string& bridge,
    const std::set<std::int64_t>& ports,
    const std::vector<std::string>& balancers
);

}  // namespace nl::overlay
