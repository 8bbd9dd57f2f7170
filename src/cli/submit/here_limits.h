#pragma once
// Decides what an item of `job submit -here` gets by default, and how many can run at once.

#include "cli/submit/submission.h"
#include "model/answers/submission_responses.h"
#include "model/job/job.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Returns `limits` with the default memory for their cores. `nodes` must not be empty.
ItemLimits with_default_memory(ItemLimits limits, const std::vector<model::SubmitterNode>& nodes);

/// Returns `limits` with the task's default memory scaled, if they change a fraction of a core.
ItemLimits with_rescaled_memory(ItemLimits limits, const model::Task& task);

/// Returns a message if the nodes have no room for the group's `max_parallel` items, or "".
std::string unreachable_parallelism(
    const model::TaskGroup& group, const std::vector<model::SubmitterNode>& nodes
);

}  // namespace nl::cli
