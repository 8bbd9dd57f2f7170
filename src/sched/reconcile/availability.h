#pragma once
// Decides when an allocation counts as available while others in its group are moved, restarted or
// replaced.

#include "base/time.h"
#include "model/job/job.h"
#include "state/snapshot.h"

namespace nl::sched {

/// Returns true if the node reported the allocation healthy, according to the update block during a
/// deployment and the migrate block otherwise. For non-service jobs, it must instead have run for
/// the migrate block's minimum time and be discoverable. With change_mode "rollout", it must be
/// healthy with its current content since its last start or change.
bool is_available_alloc(
    const state::Snapshot& snapshot,
    const state::AllocView& alloc,
    const model::TaskGroup& group,
    WallTime wall
);

/// Returns true for an allocation that was healthy, and whose node is judging it again, such as
/// after a restart of the agent. It may be serving, although nothing can count on that.
bool awaits_new_health_report(const state::AllocView& alloc);

/// Returns true if the allocation is marked for migration, or rebalancing is about to stop it.
bool is_leaving(const state::Snapshot& snapshot, const state::AllocView& alloc);

}  // namespace nl::sched
