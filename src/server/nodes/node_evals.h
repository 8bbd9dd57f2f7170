#pragma once
// The evaluations a change of a node calls for: one for each job with allocations there, and, when
// the node takes new work, one for each system job that may run on it. Used by the leader's duties
// and by whoever proposes a change of a node. Pure.

#include "base/rng.h"
#include "base/time.h"
#include "model/allocation/evaluation.h"
#include "model/node.h"
#include "state/snapshot.h"

#include <set>
#include <string_view>
#include <vector>

namespace nl::server {

/// `node` as it will be after the change. `triggered_by` as Evaluation names it, "node-update" or
/// "node-drain".
std::vector<model::Evaluation> node_evaluations(
    const state::Snapshot& snapshot,
    const model::Node& node,
    std::string_view triggered_by,
    WallTime wall,
    Rng& rng
);

/// Returns evaluations for the system jobs that a ready node starts to match by changing from
/// `before` to `after`, and for those that its new metadata rules out.
std::vector<model::Evaluation> changed_node_evaluations(
    const state::Snapshot& snapshot,
    const model::Node& before,
    const model::Node& after,
    WallTime wall,
    Rng& rng
);

/// Returns evaluations for the sysbatch jobs that were registered or changed after `index`. A node
/// without their allocation may have finished them, so they cannot be found missing later.
std::vector<model::Evaluation> newer_sysbatch_evaluations(
    const state::Snapshot& snapshot, Index index, WallTime wall, Rng& rng
);

/// Returns evaluations for the jobs of the type "system" that one of `nodes` could run, and has no
/// allocation of.
std::vector<model::Evaluation> missing_system_job_evaluations(
    const state::Snapshot& snapshot, const std::set<Uuid>& nodes, WallTime wall, Rng& rng
);

/// A pending evaluation of the job.
model::Evaluation job_evaluation(
    const model::Job& job, std::string_view triggered_by, WallTime wall, Rng& rng
);

}  // namespace nl::server
