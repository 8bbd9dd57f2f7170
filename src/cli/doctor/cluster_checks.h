#pragma once
// The checks of `doctor` that use the network. They contact only this machine's agent and the
// members of its cluster.

#include "agent/config/config.h"
#include "cli/context.h"
#include "model/node_problems.h"

#include <string>
#include <vector>

namespace nl::cli {

struct DoctorReport {
    std::vector<model::NodeProblem> problems;
    /// What was checked, and what could not be, each with the reason.
    std::vector<std::string> checked;
    std::vector<std::string> skipped;
    /// Advice for a machine that works as it is. May be empty.
    std::string tip;
};

void check_cluster(Context& context, const agent::Config& config, DoctorReport& report);

}  // namespace nl::cli
