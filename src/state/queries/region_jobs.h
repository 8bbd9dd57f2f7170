#pragma once
// A snapshot's rows of jobs that several regions have. What is returned is valid while the snapshot
// lives. They share the index of the table of jobs.

#include "model/job/region_job.h"
#include "state/snapshot.h"

#include <string_view>

namespace nl::state {

/// Null for a job of this region alone.
const model::RegionJob* region_job(
    const Snapshot& snapshot, std::string_view ns, std::string_view id
);
/// In order of namespace and id.
Range<model::RegionJob> region_jobs(const Snapshot& snapshot);
/// Whether this version of the job is deployed in turn with other regions.
bool is_deployed_in_turn(const Snapshot& snapshot, const model::Job& job);

}  // namespace nl::state
