#pragma once

#include "model/job/job.h"

#include <algorithm>
#include <set>
#include <string>

namespace nl::client {

/// A step such as a migration can break a service that has not changed. Returns true if the group
/// must therefore prove its health again: it awaits a step itself, or runs beside one and delays no
/// other group. A group further down is judged after the first one's wait anyway.
inline bool is_watched_after_steps(const model::Job& job, const model::TaskGroup& group) {
    const auto awaits = [](const model::TaskGroup& one, const std::set<std::string>& names) {
        return std::ranges::any_of(one.after, [&](const auto& other) {
            return names.contains(other.name);
        });
    };
    std::set<std::string> reached;
    for (const model::TaskGroup& one : job.task_groups) {
        if (one.type == "batch") {
            reached.insert(one.name);
        }
    }
    if (reached.empty() || awaits(group, reached)) {
        return !reached.empty();
    }
    for (std::size_t known = 0; known < reached.size();) {
        known = reached.size();
        for (const model::TaskGroup& one : job.task_groups) {
            if (awaits(one, reached)) {
                reached.insert(one.name);
            }
        }
    }
    return !reached.contains(group.name) &&
           std::ranges::none_of(job.task_groups, [&](const auto& one) {
               return awaits(one, {group.name});
           });
}

}  // namespace nl::client
