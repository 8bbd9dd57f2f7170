#pragma once
// How a job of many regions comes into one of them, and whose turn it is there. Functions of
// values: the leader of each region asks them about its own part (server/regions/region_jobs.h),
// and the API when such a job is registered. Source: Nomad's jobspec, multiregion.

#include "base/rng.h"
#include "base/time.h"
#include "model/job/region_job.h"
#include "state/commands/region_job.h"
#include "state/snapshot.h"

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace nl::server {

/// Of one region's jobs; a registration that would make it more is refused.
inline constexpr std::size_t kRegionJobsMax = 4096;

/// Whether one region at a time runs the job.
inline bool has_failover(const model::RegionJob& row) {
    return row.job->multiregion && row.job->multiregion->failover.has_value();
}

/// Whether `a` takes the place of `b`.
bool is_newer(const model::RegionJob& a, const model::RegionJob& b);

struct RegionView {
    const state::Snapshot& snapshot;
    /// This region.
    std::string_view region;
    /// As state::commands::JobRegister.
    std::uint32_t keep_versions{0};
    WallTime wall;
};

/// What this region does when it is given `row`: it registers its copy of the job, or stops the one
/// it has. `registration`: made by somebody else already, and only taken if the job is to run here.
state::commands::RegionJobPut put_region_job(
    model::RegionJob row,
    const RegionView& view,
    Rng& rng,
    Box<state::commands::JobRegister> registration = {}
);

/// How far this region is with the row's job, as the state tells.
model::RegionPhase phase_of(const state::Snapshot& snapshot, const model::RegionJob& row);

enum class RegionStep : unsigned char { None, Start, Fail, Unblock, Succeed };

/// What a region does next. `phases`: of all regions in the job's order, none where nobody knows
/// whether a region has the job. At most max_parallel regions are at it at a time. The last region
/// decides when all have succeeded: so none fails after another one was told of the success.
RegionStep next_step(
    const model::MultiregionStrategy& strategy,
    std::span<const std::optional<model::RegionPhase>> phases,
    std::size_t own
);

}  // namespace nl::server
