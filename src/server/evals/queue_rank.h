#pragma once
// The order of waiting work. It belongs to the job, so a retry, a later step, another evaluation
// and a new leader leave a job's place unchanged.

#include "base/strong.h"
#include "base/uuid.h"

#include <compare>
#include <cstdint>

namespace nl::server {

/// A smaller rank goes first.
struct QueueRank {
    /// The negated priority.
    std::int64_t urgency{};
    bool is_batch{};
    /// The log index at which the run was submitted.
    Index submitted{};
    /// Orders the jobs of one request, whose submit times are a nanosecond apart.
    std::int64_t submit_time{};
    Uuid eval{};

    friend auto operator<=>(const QueueRank&, const QueueRank&) = default;
};

}  // namespace nl::server
