#pragma once
// Estimates the duration of a scheduling pass, so that the dispatcher can choose a thread for it.
// Most passes are faster than waking another thread, let alone calling another server.

#include "base/time.h"
#include "model/allocation/evaluation.h"
#include "state/snapshot.h"

namespace nl::sched {

/// Estimates from the number of nodes, the size of the job, and its existing and desired allocation
/// counts, at the rates in docs/development/benchmarks.md. Reads no allocations.
Duration expected_pass(const model::Evaluation& eval, const state::Snapshot& snapshot);

}  // namespace nl::sched
