#pragma once
// What a `restart` block's mode says beyond Nomad's "fail" and "delay".

#include "model/job/job.h"

#include <algorithm>
#include <string_view>

namespace nl::model {

/// As "delay" after failures; who ended well has no more to do, also in a service.
inline constexpr std::string_view kUntilSuccess = "until_success";

/// Whether an allocation of the group can have done its work, though the group serves.
inline bool runs_until_success(const TaskGroup& group) {
    return std::ranges::any_of(group.tasks, [](const Task& task) {
        return task.restart_policy && task.restart_policy->mode == kUntilSuccess;
    });
}

}  // namespace nl::model
