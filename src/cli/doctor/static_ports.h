#pragma once
// Finds the static ports of running tasks that this machine's firewall blocks. That is only a
// warning of `doctor`, because a port may have been closed on purpose.

#include "cli/context.h"
#include "model/node_problems.h"

#include <optional>

namespace nl::cli {

/// `allocations` are those of the local node, with their jobs.
std::optional<model::NodeProblem> check_static_ports(Doc allocations);

}  // namespace nl::cli
