#pragma once
// The job that one region runs, made from a job with a `multiregion` block.
// Source: Nomad's jobspec, multiregion.

#include "base/error.h"
#include "model/job/job.h"

#include <string_view>

namespace nl::jobspec {

/// Whether the job's multiregion block names any region.
bool is_of_many_regions(const model::Job& job);
const model::MultiregionRegion* find_region(const model::Job& job, std::string_view name);

/// The region's datacenters and node pool take the place of the job's, its meta is added, and its
/// count goes to the groups whose own is 0. Errors: NotFound, if the job does not name the region.
Result<model::Job> region_copy(const model::Job& job, std::string_view region);

/// Of a job that has to end within `failover { stop_after }` where its region is cut off: half of
/// the time is for the region's servers to find that out, and half for nodes that lost these
/// servers.
inline Duration patience(const model::MultiregionFailover& failover) {
    return failover.stop_after / 2;
}

}  // namespace nl::jobspec
