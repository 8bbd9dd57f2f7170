#pragma once
// Gathers the facts for agent/config/refusals.h through the public API, so that a new program can
// check a cluster that still runs the previous release.

#include "agent/config/refusals.h"
#include "cli/context.h"

#include <vector>

namespace nl::cli {

struct RegisteredJobs {
    std::vector<model::Job> jobs;
    /// Empty unless the token is a management token.
    api::StoreOwners store;
};

/// Returns the jobs of all namespaces that could start again.
Result<RegisteredJobs> jobs_that_may_start(Api& api);

/// Returns what these jobs would ask of the node, which is in the API's form. A null node stands
/// for any node.
Result<api::JobNeeds> needs_on_node(const RegisteredJobs& registered, const Value& node);

/// Returns what the registered jobs would ask of this machine's node. Without a token that may read
/// the jobs, it asks as that node, which learns none of their names.
Result<api::JobNeeds> needs_on_this_machine(
    Api& api, const agent::Config& config, const std::string& data_dir, const Value& node
);

/// Returns what the defaults would refuse on this machine, ready to be printed.
std::vector<model::NodeProblem> refusals_on_this_machine(
    const agent::Config& config, const std::string& data_dir, agent::RefusalFacts facts
);

}  // namespace nl::cli
