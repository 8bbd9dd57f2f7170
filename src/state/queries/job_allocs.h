#pragma once
// All allocations of a job in one go, for answers about jobs that have thousands of them.

#include "state/snapshot.h"

#include <functional>

namespace nl::state {

/// Calls `visit` for each allocation of the job, of all its versions, in order of id. Rows lie
/// apart in memory: those that come next are fetched while one is looked at, which makes this
/// several times faster than going through Snapshot::allocs_of_job.
void visit_allocs_of_job(
    const Snapshot& state, Text ns, Text job_id, const std::function<void(const AllocView&)>& visit
);

}  // namespace nl::state
