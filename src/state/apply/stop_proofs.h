#pragma once
// Records that an allocation has stopped (StopProof). Only three things do: a node's report that
// all tasks have exited, an expired lease, and an operator's command. Internal to state.

#include "model/allocation/alloc_status.h"
#include "state/alloc_row.h"
#include "state/containers/heap.h"

namespace nl::state {

class Applying;
struct Tables;

/// A report replaces any earlier proof, because a node that returns knows best.
void prove_by_report(AllocRow& row, const model::AllocStatus& report);
/// Returns true if the allocation's node has returned since the scheduler decided that it is lost.
/// The node may have started it since, so it is only stopped, and its successor waits for that.
bool is_loss_outdated(const Tables& tables, const AllocRow& row);
/// Call when the scheduler marks the allocation as lost, which it does after its lease.
void prove_by_loss(AllocRow& row);
/// Call when an operator stops the allocation. That is proof only if its node cannot give any.
void prove_by_operator(const Tables& tables, AllocRow& row);
/// Call when a node becomes unreachable or is removed. The scheduler never marks a failed
/// allocation as lost, although some of its tasks may still have been running.
void prove_failed_allocs_of(Applying& a, const Uuid& node);

/// Derives the proofs from the statuses, for a state that was written without them.
void adopt_stop_proofs(Heap& heap, Tables& tables);

}  // namespace nl::state
