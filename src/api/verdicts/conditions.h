#pragma once
// The cluster's one list of conditions (server/verdicts/condition.h). A subsystem adds to it by
// deriving conditions from the state here, by reporting them to its server (Contexts::report), or
// on a node by reporting a model::NodeProblem.

#include "api/context.h"
#include "server/verdicts/state_conditions.h"

#include <vector>

namespace nl::api {

/// Returns all open conditions, regardless of the caller's access. The context must have a state.
std::vector<server::Condition> open_conditions(
    const Context& context, const server::ConditionQuery& query = {}
);

/// Returns the part of that list that keeps this server from writing. Each server notifies it by
/// itself, because it cannot rely on a leader then.
std::vector<server::Condition> own_conditions(const Context& context);
bool is_own_condition(const server::Condition& condition);

}  // namespace nl::api
