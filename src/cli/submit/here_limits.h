#pragma once
// Decides what an item of `job submit -here` gets by default, and how many can run at once. Nodes
// are entries of /v1/submitter.

#include "cli/submit/submission.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Returns `limits` with the default memory for their cores. `nodes` must not be empty.
ItemLimits with_default_memory(ItemLimits limits, const std::vector<Doc>& nodes);

/// Returns `limits` with the job's default memory scaled, if they change a fraction of a core.
ItemLimits with_rescaled_memory(ItemLimits limits, Doc job);

/// Returns a message if the nodes have no room for the job's `MaxParallel` items, or "".
std::string unreachable_parallelism(Doc job, const std::vector<Doc>& nodes);

}  // namespace nl::cli
