#pragma once
// The limit of `job submit -max-failures`. The scheduler, the check of plans and the runs all ask
// here, because a run never ends if it expects an item that the scheduler does not place.

#include "state/snapshot.h"

namespace nl::sched {

/// Returns true if so many items of this version have failed for good that no more may start. An
/// item that will run again does not count, so resuming the job lifts the halt.
bool has_reached_failure_limit(const state::Snapshot& snapshot, const model::Job& job);

}  // namespace nl::sched
