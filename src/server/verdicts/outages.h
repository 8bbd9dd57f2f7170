#pragma once
// Outages that no single task reports: a service without an instance, a caller that cannot reach
// its service, a broken link, and a stalled operation. Pure.

#include "model/answers/cluster_overview.h"
#include "model/operation.h"
#include "state/snapshot.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::server {

/// Shorter interruptions are part of updates, moves and elections.
inline constexpr Duration kServiceDownAfter = seconds(30);
inline constexpr Duration kOperationStalledAfter = seconds(20);

/// Returns a group of a service job that should have a reachable instance and has none, or null.
const model::TaskGroup* group_without_instance(
    const state::Snapshot& snapshot, const model::Job& job
);
/// Returns true if one of the job's allocations has ever started.
bool has_job_started(const state::Snapshot& snapshot, const model::Job& job);

/// Returns the status of a running job that cannot reach a service whose `allow` names it.
std::optional<model::Verdict> cut_off_verdict(
    const state::Snapshot& snapshot, const model::Job& job
);

/// Returns the job's status once outages are considered. `verdict` is what its tasks say.
model::Verdict with_outages(
    const state::Snapshot& snapshot, const model::Job& job, WallTime now, model::Verdict verdict
);

/// Returns subjects of the kind "link", whose IDs are those of nodes. Each link is named once.
std::vector<model::Subject> link_problems(const state::Snapshot& snapshot);

/// Returns a subject of the kind "operation" if it has a problem. Before that counts as a stall,
/// the status is not a problem, and its `until` says when it will be.
std::optional<model::Subject> operation_problem(const model::Operation& operation, WallTime now);

}  // namespace nl::server
