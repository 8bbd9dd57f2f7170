#pragma once
// Decides whether an item that its node could not start returns to the queue
// (model/runs/node_faults.h).

#include "model/allocation/alloc_status.h"
#include "state/snapshot.h"

namespace nl::server {

/// If it does, changes the report's failure to the status "lost", which uses no attempt.
void requeue_after_node_fault(
    model::AllocStatus& report,
    const state::AllocView& alloc,
    const state::Snapshot& snapshot,
    WallTime now
);

/// Does the same for a sequence of items that was interrupted, or whose outcome is not known.
void requeue_broken_sequence(model::AllocStatus& report, const state::AllocView& alloc);

}  // namespace nl::server
