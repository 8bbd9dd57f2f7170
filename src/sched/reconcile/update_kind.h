#pragma once
// Whether an allocation can go on under a new version of its job (in place) or must be replaced
// (destructive). Compares what was asked for, never what was given.

#include "model/job/job.h"

#include <string_view>

namespace nl::sched {

/// The group of that name; nullptr if the job has none.
const model::TaskGroup* find_group(const model::Job& job, std::string_view name);

/// True if going from `before` to `after` needs new tasks for this group. Both jobs must have it.
bool needs_replacement(
    const model::Job& before, const model::Job& after, std::string_view group_name
);

/// True if the change applies to running tasks, but may make them unhealthy, as a new check does.
bool needs_steps(const model::Job& before, const model::Job& after, std::string_view group_name);

/// True if the change has to be tried on canaries, if the group has any. A canary cannot share
/// single-writer data, which a changed check is no reason to give up.
bool needs_trial(const model::Job& before, const model::Job& after, std::string_view group_name);

}  // namespace nl::sched
