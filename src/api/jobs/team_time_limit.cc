#include "api/jobs/team_time_limit.h"

#include "model/runs/submitter.h"
#include "state/queries/items.h"

namespace nl::api {
namespace {

/// Returns true if `job` only steers or resumes the same work while it is still in progress.
bool continues_running_job(const model::Job& job, const model::Job* old) {
    if (old == nullptr || old->stop || old->status == "dead" || old->task_groups.size() != 1) {
        return false;
    }
    const model::TaskGroup& before = old->task_groups.front();
    const model::TaskGroup& after = job.task_groups.front();
    return before.max_run_duration == after.max_run_duration && before.count == after.count &&
           before.each == after.each &&
           state::work_hash(*old, before) == state::work_hash(job, after);
}

bool is_under_team_time_limit(
    const model::Job& job, const model::Job* old, const state::Snapshot& snapshot
) {
    return model::is_member_namespace(job.namespace_) && job.task_groups.size() == 1 &&
           snapshot.cluster_meta().team_max_run_time.ns > 0 && !continues_running_job(job, old);
}

}  // namespace

void default_to_team_time_limit(
    model::Job& job, const model::Job* old, const state::Snapshot& snapshot
) {
    if (is_under_team_time_limit(job, old, snapshot) && !job.task_groups.front().max_run_duration) {
        job.task_groups.front().max_run_duration = snapshot.cluster_meta().team_max_run_time;
    }
}

Result<void> check_team_time_limit(
    const model::Job& job, const model::Job* old, const state::Snapshot& snapshot
) {
    if (!is_under_team_time_limit(job, old, snapshot)) {
        return {};
    }
    const Duration longest = snapshot.cluster_meta().team_max_run_time;
    const auto& asked = job.task_groups.front().max_run_duration;
    if (!asked || *asked > longest) {
        return fail(
            ErrorCode::InvalidArgument,
            "the team's longest run time is {}, but this job's time limit is {}: give it a "
            "shorter one, or ask an administrator to change `user limits`",
            to_string(longest),
            asked ? to_string(*asked) : "unset"
        );
    }
    return {};
}

}  // namespace nl::api
