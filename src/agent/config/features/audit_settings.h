#pragma once
// The `audit` block, with Nomad's keys: one sink and any number of filters. The sink is a file or,
// as an extension, a socket.

#include "agent/config/config.h"
#include "audit/event.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

struct AuditSettings {
    enum class Kind : unsigned char { File, Unix, Tcp };
    Kind kind{Kind::File};
    /// The audit log's destination: a file path, a Unix socket path, or "host:port".
    std::string path;
    unsigned mode{0600};
    /// Whether requests that cannot be logged are rejected (delivery_guarantee = "enforced").
    bool enforced{true};
    /// The file size in bytes at which the audit log is rotated. 0 means no limit.
    std::int64_t rotate_bytes{0};
    Duration rotate_duration{hours(24)};
    std::int64_t rotate_max_files{0};
    std::vector<audit::Filter> filters;
};

/// Parses the block. Returns nullopt if auditing is disabled. Errors: InvalidArgument.
Result<std::optional<AuditSettings>> audit_settings(const Config& config);

}  // namespace nl::agent
