#pragma once
// The parsed client { dns } block. See docs/guides/dns.md.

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
    /// Lower-case domains without a trailing dot. The first is used in DNS responses.
    std::vector<std::string> domains{"nomad"};
    /// Listen addresses in addition to the bridge.
    std::vector<std::string> addresses{"127.0.0.1"};
    std::uint16_t port{4653};
    /// Whether containers in bridge networks use this DNS server.
    bool bridge{true};
    /// Whether other names are forwarded to `recursors`, which default to /etc/resolv.conf.
    bool forward{true};
    std::vector<std::string> recursors;
    Duration ttl;
    /// How long stale records are served while no server is reachable.
    Duration max_stale{hours(24)};
    /// Whether DNS clients may resolve names in other namespaces. If unset, it is true unless ACLs
    /// are enabled.
    std::optional<bool> all_namespaces;

    friend bool operator==(const DnsSettings&, const DnsSettings&) = default;
};

/// Parses the client { dns } block. Errors: InvalidArgument, naming the setting.
Result<DnsSettings> dns_settings(const ValueMap& dns);

}  // namespace nl::agent
