#pragma once
// The conditions that follow from the replicated state alone. Pure.

#include "server/operations/operation_list.h"
#include "server/verdicts/condition.h"
#include "state/snapshot.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::server {

struct ConditionQuery {
    /// Limits the jobs to one namespace, unless it is "*".
    std::string ns = "*";
    /// If set, it receives the health status of every job and node, with or without a problem.
    std::function<void(const model::Subject&)> on_status{};
};

std::vector<Condition> state_conditions(
    const state::Snapshot& snapshot,
    const OperationList& operations,
    WallTime now,
    const ConditionQuery& query = {}
);

/// Returns false for a condition that only notifications need: one that is not a problem yet, or
/// an outage that the job's own condition describes.
bool is_listed(const Condition& condition);

}  // namespace nl::server
