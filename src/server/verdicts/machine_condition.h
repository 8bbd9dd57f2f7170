#pragma once
// Turns a problem that an agent has found on its machine into a condition. Pure.

#include "model/node_problems.h"
#include "server/verdicts/condition.h"

#include <string>
#include <string_view>

namespace nl::server {

/// `id` identifies the machine, and `role` is "node" or "server". The first sentence of the
/// problem's message becomes the reason, and the others become advice.
Condition machine_condition(
    const std::string& id,
    std::string_view role,
    const std::string& name,
    const model::NodeProblem& problem
);

}  // namespace nl::server
