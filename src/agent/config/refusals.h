#pragma once
// Lists what an agent's defaults would refuse or hold up, with the lines of configuration that
// allow each. The node's conditions, `doctor` and the check before an upgrade all show this list.
// What the configuration forbids in its own words is not on it. 0.7.0 accepts every line, so that
// it can be added before an upgrade.

#include "agent/config/config.h"
#include "api/cluster/job_needs.h"
#include "model/node_problems.h"

#include <vector>

namespace nl::agent {

struct RefusalFacts {
    api::JobNeeds needs{};
    /// The environment of the running agent.
    StringMap environment{};
    /// The problems that the node reports now.
    std::vector<model::NodeProblem> problems{};
    /// The accounts as which running raw_exec tasks go on without their jobs naming them.
    std::set<std::string> dropped_users{};
    /// True before an upgrade, when other accounts of the machine may rely on an open API.
    bool is_upgrade{};
};

/// Each problem's `fix` has lines for the agent's configuration. It reads the machine's files.
std::vector<model::NodeProblem> default_refusals(const Config& config, const RefusalFacts& facts);

/// Describes what an upgrade changes for this node's jobs without refusing them.
std::vector<std::string> upgrade_notices(const Config& config, const api::JobNeeds& needs);

}  // namespace nl::agent
