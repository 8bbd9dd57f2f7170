#include "sched/reconcile/failure_limit.h"

#include "model/runs/submission.h"
#include "sched/reconcile/item_reruns.h"
#include "state/queries/items.h"
#include "state/queries/job_allocs.h"

namespace nl::sched {

bool has_reached_failure_limit(const state::Snapshot& snapshot, const model::Job& job) {
    const std::int64_t limit = model::submission_of(job).max_failures;
    const model::Run* run = limit > 0 ? snapshot.run_of_version(job) : nullptr;
    if (run == nullptr) {
        return false;
    }
    const model::TaskGroup& group = job.task_groups.front();
    const model::RunStep* step = snapshot.run_step(run->id, group.name);
    const Index since = step != nullptr ? step->since : Index{};
    std::int64_t failures = 0;
    const auto count = [&](const state::AllocView& alloc) {
        const bool is_own = state::version_of_job(alloc.job()) == state::version_of_job(job) &&
                            alloc.create_index() >= since;
        if (is_own && !alloc.server_terminal() && state::has_failed_its_work(alloc) &&
            !item_runs_again(snapshot, alloc)) {
            ++failures;
        }
    };
    // An item that has timed out is complete, so the faster walk would leave it out.
    if (group.max_run_duration) {
        state::visit_allocs_of_job(snapshot, job.namespace_, job.id, count);
    } else {
        static_cast<void>(state::visit_unsettled_allocs(snapshot, job, count));
    }
    return failures >= limit;
}

}  // namespace nl::sched
