#pragma once
// Summarizes a job's placement failures in one line from its evaluations. Much cheaper than
// sched/explain.h, which checks every node. Internal to server/verdicts.

#include "base/failure_cause.h"
#include "model/job/job.h"
#include "server/evals/queue_answers.h"
#include "state/snapshot.h"

#include <string>

namespace nl::server::verdicts {

struct PlacementProblem {
    /// A one-line summary of the placement failures; empty if no allocation is waiting for
    /// placement.
    std::string message{};
    FailureCause cause{FailureCause::Unknown};
    /// The job only waits for its turn, which needs no attention.
    bool is_queued{false};
    /// The job only waits for its turn, but has done so for too long.
    bool is_overdue{false};
    /// When the result may change through time alone. Zero means never.
    WallTime until{};
    /// The group that cannot be placed, if one is known.
    std::string group{};
    /// Some nodes are ruled out because they are outside the private network.
    bool lacks_private_network{false};
};

/// Summarizes why the job's allocations cannot be placed. `has_none` means that the job should run
/// on every node but runs on none.
PlacementProblem placement_problem(
    const state::Snapshot& state,
    const model::Job& job,
    bool has_none,
    QueueAnswers& queue,
    WallTime now
);

}  // namespace nl::server::verdicts
