#pragma once
// Fast iteration over the allocations of a job or a node that has thousands.

#include "state/snapshot.h"

#include <functional>
#include <vector>

namespace nl::state {

/// Calls `visit` for each allocation of every version of the job, in ID order. Prefetches rows,
/// which makes it several times faster than Snapshot::allocs_of_job.
void visit_allocs_of_job(
    const Snapshot& state, Text ns, Text job_id, const std::function<void(const AllocView&)>& visit
);

/// Returns the allocations that hold resources on a registered node, in ID order. It stops at the
/// last one, because a node may have thousands of finished items.
std::vector<AllocView> resource_holders(const Snapshot& state, const Uuid& node);

}  // namespace nl::state
