#pragma once
// The data that load balancers need about an instance in addition to its tags. The instance's node
// derives it from the job, and stores it in the service registration.

#include "base/codec.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::routing {

/// The validated options of a `publish` block. A zero or empty value turns an option off.
struct Options {
    /// The host name to which all requests are redirected.
    std::string redirect_to{};
    bool compress{};
    /// Response headers. An empty value removes the header.
    StringMap headers{};
    Duration hsts{};
    /// The bcrypt hash of each user's password.
    StringMap users{};
    std::vector<std::string> allow_ips{};
    /// Each client may send `rate_count` requests per `rate_period`.
    std::int64_t rate_count{};
    Duration rate_period{};
    std::uint64_t max_body_bytes{};
    Duration response_timeout{};
    bool sticky{};
    std::string maintenance{};
    bool access_log{};
    /// These two have defaults that depend on the request (model::ServicePublish).
    std::optional<bool> buffer_requests{};
    std::optional<bool> rewrite_redirects{};
    bool allow_preflight{};

    NL_FIELDS(
        Options,
        (1, redirect_to),
        (2, compress),
        (3, headers),
        (4, hsts),
        (5, users),
        (6, allow_ips),
        (7, rate_count),
        (8, rate_period),
        (9, max_body_bytes),
        (10, response_timeout),
        (11, sticky),
        (12, maintenance),
        (13, access_log),
        (14, buffer_requests),
        (15, rewrite_redirects),
        (16, allow_preflight)
    )
};

struct InstanceInfo {
    /// The job that the instance belongs to. Empty for an instance that is published only by tags.
    std::string job{};
    std::string group{};
    std::uint64_t version{};
    /// This version takes over all traffic at once, instead of sharing it with older versions.
    bool switches_at_once{};
    /// Whether the instance is an unpromoted canary of a version that takes over all traffic at
    /// once.
    bool is_standby{};
    Duration drain_timeout{};
    /// The options of the instance's `publish` blocks. Route::options is a 1-based index into this
    /// list.
    std::vector<Options> options{};

    NL_FIELDS(
        InstanceInfo,
        (1, job),
        (2, group),
        (3, version),
        (4, switches_at_once),
        (5, is_standby),
        (6, drain_timeout),
        (7, options)
    )
};

}  // namespace nl::routing
