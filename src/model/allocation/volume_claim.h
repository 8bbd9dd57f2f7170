#pragma once
// Decides which group a claim of a host volume binds.

#include "model/host_volume.h"
#include "model/job/job.h"

#include <algorithm>
#include <string_view>

namespace nl::model {

/// Returns true if the claim is the group's own, or belongs to a group that the job no longer has.
/// A renamed group thus stays with its data.
inline bool is_claim_of(
    const TaskGroupHostVolumeClaim& claim, const Job& job, std::string_view group
) {
    return claim.job_id == job.id && claim.namespace_ == job.namespace_ &&
           (claim.task_group_name == group ||
            std::ranges::count(job.task_groups, claim.task_group_name, &TaskGroup::name) == 0);
}

}  // namespace nl::model
