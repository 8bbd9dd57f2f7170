#include "api/runs/queue_rows.h"

#include "api/handling/access.h"
#include "api/runs/held_time.h"
#include "model/runs/submitter.h"

#include <algorithm>

namespace nl::api {

bool may_see_queue(const Context& context, std::string_view ns) {
    return may(context, ns, policy::Capability::ReadJob) ||
           (caller_of(context).member && model::is_member_namespace(ns));
}

std::int64_t deadline_of_alloc(const state::AllocView& alloc) {
    const model::TaskGroup& group = alloc.group();
    Duration limit = group.max_run_duration.value_or(Duration{});
    if (group.tasks.size() == 1 && group.tasks.front().max_run_duration) {
        const Duration own = *group.tasks.front().max_run_duration;
        limit = limit.ns > 0 ? std::min(limit, own) : own;
    }
    if (limit.ns <= 0) {
        return 0;
    }
    const std::int64_t start = std::max(first_task_start(alloc).unix_ns, alloc.create_time());
    return start + std::min(limit.ns, INT64_MAX - start);
}

}  // namespace nl::api
