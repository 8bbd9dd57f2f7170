#include "server/verdicts/submissions.h"

#include "model/runs/submission.h"
#include "state/queries/submission_notes.h"

#include <algorithm>

namespace nl::server {

bool is_submitted_to_wait(const model::Job& job) {
    return model::submission_of(job).is_awaited;
}

bool is_failure_seen(const state::Snapshot& snapshot, const model::Job& job) {
    Index seen;
    for (const model::TaskGroup& group : job.task_groups) {
        seen = std::max(seen, state::submission_notes(snapshot, job, group).failure_seen);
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
        if (model::runs_as_submitter(group)) {
            has_items = true;
        } else if (has_timeout) {
            return false;
        }
    }
    return has_items;
}

}  // namespace nl::server
