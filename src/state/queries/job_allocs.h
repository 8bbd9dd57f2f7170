#pragma once
// Fast iteration over the allocations of a job or a node that has thousands.

#include "state/snapshot.h"

#include <cstdint>
#include <functional>
#include <vector>

namespace nl::state {

using AllocVisitor = std::function<void(const AllocView&)>;

/// Calls `visit` for each allocation of every version of the job, in ID order. Prefetches rows,
/// which makes it several times faster than Snapshot::allocs_of_job.
void visit_allocs_of_job(const Snapshot& state, Text ns, Text job_id, const AllocVisitor& visit);

/// The same for a job with one group, but it skips the items of this version that completed at
/// their first attempt and that nothing refers to. Returns their name indexes, in any order. If the
/// job is an array without allocations of other versions, their rows are not read.
std::vector<std::uint32_t> visit_unsettled_allocs(
    const Snapshot& state, const model::Job& job, const AllocVisitor& visit
);

/// Returns the allocations that hold ports, cores or devices on the node, in ID order.
Range<AllocRow> assigned_allocs(const Snapshot& state, const Uuid& node);

}  // namespace nl::state
