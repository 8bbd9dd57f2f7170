#include "server/verdicts/submissions.h"

#include "model/runs/submitted.h"
#include "model/runs/submitter.h"

#include <algorithm>

namespace nl::server {

bool is_submitted_to_wait(const model::Job& job) {
    const auto mode = job.meta.find(model::kSubmittedMeta);
    return mode != job.meta.end() && mode->second == model::kSubmittedToWait;
}

bool is_failure_seen(const state::Snapshot& snapshot, const model::Job& job) {
    const state::ScalingEventsRow* row = snapshot.scaling_events(job.namespace_, job.id);
    if (row == nullptr) {
        return false;
    }
    Index seen;
    for (const auto& [group, events] : row->groups) {
        for (const model::ScalingEvent& event : events) {
            if (event.message == model::kFailureSeenMessage) {
                seen = std::max(seen, event.create_index);
            }
        }
    }
    const auto is_later = [&](const state::AllocView alloc) { return alloc.create_index() > seen; };
    return seen > job.job_modify_index &&
           std::ranges::none_of(snapshot.allocs_of_job(job.namespace_, job.id), is_later);
}

bool is_awaited_only_by_items(const state::Snapshot& snapshot, const model::Node& node) {
    bool has_items = false;
    for (const state::AllocView alloc : snapshot.allocs_of_node(node.id)) {
        if (alloc.client_terminal()) {
            continue;
        }
        const model::TaskGroup& group = alloc.group();
        const bool has_timeout = (group.disconnect && group.disconnect->lost_after.ns > 0) ||
                                 group.max_client_disconnect.value_or(Duration{}).ns > 0;
        if (!group.tasks.empty() && group.tasks.front().driver == model::kUserDriver) {
            has_items = true;
        } else if (has_timeout) {
            return false;
        }
    }
    return has_items;
}

}  // namespace nl::server
