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
    /// The nodes that the constraints allow today.
    std::vector<std::string> node_ids{};
    /// The file that write_proof() must create before the job is registered, or "".
    std::string proof{};
    /// If the team has other machines but the job stays on this one: the value for
    /// model::kPinnedLabel, and a clause with the cause and the remedy.
    std::string pinned_by{};
    std::string pinning{};
    /// Set if such a job has to wait although another machine has room.
    std::string warning{};
};

/// Fails if the job cannot run as this user. It warns of what the nodes do not enforce or protect.
/// It changes nothing.
Result<HerePlacement> place_here(const Context& context, Api& api, const HereOptions& options);

/// Warns if the command's -max-parallel exceeds what the nodes of the job can run at once.
void warn_of_unreachable_parallelism(const Context& context, Api& api, const model::Job& job);

}  // namespace nl::cli
