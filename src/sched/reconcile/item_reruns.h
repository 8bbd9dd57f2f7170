#pragma once
// Decides whether a batch item runs again after one of its attempts has ended. The scheduler, the
// runs and the list of items all ask here, because a run never ends if it expects an attempt that
// the scheduler does not place.

#include "sched/reconcile/reconcile.h"
#include "state/snapshot.h"

namespace nl::sched {

/// Returns true if another attempt follows, now or after a delay, as long as the job's version and
/// its step go on. The attempt must have ended.
bool item_runs_again(const ExistingAlloc& attempt, const model::TaskGroup& group);
bool item_runs_again(const state::Snapshot& snapshot, const state::AllocView& attempt);

}  // namespace nl::sched
