#pragma once
// Finds nodes for the placements that the reconciler requests. When there is no room, it decides
// whether the allocation that was to be replaced stops or stays.

#include "sched/assemble.h"
#include "sched/place/placer.h"
#include "sched/reconcile/reconcile.h"
#include "sched/scheduler.h"

#include <span>

namespace nl::sched {

/// Places what fits, and records the rest as failures. `allocs` are the job's.
void place_changes(
    const Input& in,
    const Changes& changes,
    std::span<const ExistingAlloc> allocs,
    Placer& placer,
    Assembly& assembly
);

/// Returns false if no other node could run this allocation of a draining node, even without its
/// other jobs. Such an allocation stops without a successor.
bool can_run_elsewhere(
    const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime now
);

/// Places all members or none. `turn` may be null.
void place_gang(const Changes& changes, const Turn* turn, Placer& placer, Assembly& assembly);

}  // namespace nl::sched
