#pragma once
// Tells a batch job that waits for its turn from one that will never start. Internal to
// server/verdicts.

#include "model/allocation/evaluation.h"
#include "model/job/job.h"
#include "state/snapshot.h"

namespace nl::server::verdicts {

/// Returns true if the groups that `eval` could not place would fit in an empty cluster, and batch
/// work is using the nodes that they need. Also true if the job's parent is paused.
bool is_in_moving_queue(
    const state::Snapshot& state, const model::Job& job, const model::Evaluation& eval
);

}  // namespace nl::server::verdicts
