#include "server/verdicts/submissions.h"

#include "model/runs/submitted.h"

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

}  // namespace nl::server
