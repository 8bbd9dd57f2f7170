#pragma once
// Finds the placements of a plan whose reason has ended since the scheduler read its snapshot.

#include "base/time.h"
#include "model/allocation/plan.h"
#include "state/snapshot.h"

#include <cstdint>
#include <vector>

namespace nl::server {

/// Returns the numbers of the placements that would repeat finished batch work, run a step that
/// has ended, exceed a disruption limit, or start an item against its array's present limits.
std::vector<std::uint32_t> stale_placements(
    const state::Snapshot& snapshot, const model::Plan& plan, WallTime now
);

}  // namespace nl::server
