#pragma once
// Finds ports and bridge traffic that the machine's firewall blocks, from listings of its rules.
// A rule that accepts a port from some sources counts as opening it. These functions do no I/O.

#include "model/node_problems.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::drivers {

struct RequiredPorts {
    std::int64_t first{};
    std::int64_t last{};
    /// "tcp" or "udp".
    std::string protocol;
    /// Such as "the HTTP API".
    std::string purpose;
    /// For an alarm, which must not be false: a rule whose ports cannot be read counts as open.
    bool needs_certainty{};
};

struct FirewallListing {
    /// The output of `iptables-save -t filter`, or empty.
    std::string iptables;
    /// The output of `nft list ruleset`, or empty.
    std::string nftables;
};

/// `bridge` is empty on a machine that runs no tasks.
std::vector<model::NodeProblem> firewall_problems(
    const FirewallListing& listing,
    const std::vector<RequiredPorts>& ports,
    const std::string& bridge
);

}  // namespace nl::drivers
