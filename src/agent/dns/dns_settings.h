#pragma once
// The block client { dns } of the configuration as values. What they mean: docs/dns.md.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

struct DnsSettings {
    bool enabled{true};
    /// In lower case, without a dot at the end; the first is the one that answers name.
    std::vector<std::string> domains{"nomad"};
    /// Where it listens besides the bridge.
    std::vector<std::string> addresses{"127.0.0.1"};
    std::uint16_t port{4653};
    /// Containers in bridge networks ask this node's server.
    bool bridge{true};
    /// Other names are passed on to `recursors`, or to those of /etc/resolv.conf if there are none.
    bool forward{true};
    std::vector<std::string> recursors;
    Duration ttl;
    /// How long answers are given while no server is in reach.
    Duration max_stale{hours(24)};
    /// Nullopt: unless access control is on.
    std::optional<bool> all_namespaces;

    friend bool operator==(const DnsSettings&, const DnsSettings&) = default;
};

/// Errors: InvalidArgument, naming the setting.
Result<DnsSettings> dns_settings(const ValueMap& dns);
/// What the block may hold.
std::vector<std::string> dns_keys();

}  // namespace nl::agent
