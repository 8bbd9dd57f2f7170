#pragma once
// The `audit` block of the configuration, with Nomad's keys: one sink, which is a file or, beyond
// Nomad's, a socket, and any number of filters.

#include "agent/config/config.h"
#include "audit/event.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

struct AuditSettings {
    enum class Kind : unsigned char { File, Unix, Tcp };
    Kind kind{Kind::File};
    /// A file, a socket's file, or "host:port".
    std::string path;
    unsigned mode{0600};
    /// delivery_guarantee = "enforced": a request that cannot be written down is refused.
    bool enforced{true};
    /// 0 stands for no limit.
    std::int64_t rotate_bytes{0};
    Duration rotate_duration{hours(24)};
    std::int64_t rotate_max_files{0};
    std::vector<audit::Filter> filters;
};

/// Nullopt where nothing is recorded. Errors: InvalidArgument.
Result<std::optional<AuditSettings>> audit_settings(const Config& config);
/// What the block may hold.
std::vector<std::string> audit_keys();

}  // namespace nl::agent
