#pragma once
// Finds helper processes that an upgrade cannot replace, because tasks depend on them.

#include "model/node_problems.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

/// Returns a warning that lists the helpers whose program file has been replaced. Only programs
/// whose path starts with one of `prefixes` count, which leaves out other agents' helpers.
std::optional<model::NodeProblem> outdated_helpers(const std::vector<std::string>& prefixes);

}  // namespace nl::cli
