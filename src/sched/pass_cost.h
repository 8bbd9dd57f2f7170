#pragma once
// How long a pass is likely to take: whoever hands evaluations out decides by it which thread does
// it. Waking another thread takes longer than most passes, asking another server longer still.

#include "base/time.h"
#include "model/allocation/evaluation.h"
#include "state/snapshot.h"

namespace nl::sched {

/// By the number of nodes and of allocations that the job has and wants, at the rates of
/// docs/benchmarks.md. Looks at no allocation.
Duration expected_pass(const model::Evaluation& eval, const state::Snapshot& snapshot);

}  // namespace nl::sched
