#pragma once
// How long one allocation of a group may run.

#include "model/job/job.h"

#include <algorithm>
#include <optional>

namespace nl::model {

inline std::optional<Duration> declared_limit(const Job& job, const TaskGroup& group) {
    auto limit = group.max_run_duration ? group.max_run_duration : job.max_run_duration;
    // A task that reaches its own limit is not restarted, and fails its group.
    if (group.tasks.size() == 1 && group.tasks.front().max_run_duration) {
        const Duration own = *group.tasks.front().max_run_duration;
        limit = std::min(limit.value_or(own), own);
    }
    return limit && limit->ns > 0 ? limit : std::nullopt;
}

}  // namespace nl::model
