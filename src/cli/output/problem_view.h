#pragma once
// Displays the problems of a machine, for `doctor`, `install` and `node status`.

#include "cli/output/ui.h"
#include "cli/requests/json.h"
#include "model/node_problems.h"

#include <vector>

namespace nl::cli {

/// Returns the problems that a node reports, and one for running allocations whose ports are on an
/// address that the node no longer has. The arguments are API responses.
/// `team` has the team's settings, which matter only if has_faulty_mounts().
std::vector<model::NodeProblem> problems_of_node(Doc node, Doc allocations, Doc team);
bool has_faulty_mounts(Doc node);

/// Prints each problem, followed by the commands that fix it.
void print_problems(const Ui& ui, const std::vector<model::NodeProblem>& problems);

}  // namespace nl::cli
