#pragma once
// Decides on which nodes a job of `job submit -here` may run, and what an item gets by default.

#include "cli/submit/here_options.h"
#include "model/job/job.h"

#include <string>

namespace nl::cli {

struct HerePlacement {
    /// The ID of this machine's node.
    std::string origin{};
    std::string node_pool{};
    /// The first one selects the nodes.
    Value::List constraints{};
    ItemLimits limits{};
};

/// Fails if the job cannot run as this user. It warns of what the nodes do not enforce or protect.
Result<HerePlacement> place_here(const Context& context, Api& api, const HereOptions& options);

/// Warns if the command's -max-parallel exceeds what the nodes of the job can run at once.
void warn_of_unreachable_parallelism(const Context& context, Api& api, const model::Job& job);

}  // namespace nl::cli
