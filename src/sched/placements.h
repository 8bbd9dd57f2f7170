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

/// Places all members or none. `turn` may be null.
void place_gang(const Changes& changes, const Turn* turn, Placer& placer, Assembly& assembly);

}  // namespace nl::sched
