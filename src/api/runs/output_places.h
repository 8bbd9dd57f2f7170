#pragma once
// Who is asked for kept outputs: any node that reaches the store, or, where nodes keep outputs
// themselves, each that holds some of the job's, one after another. Internal to api.

#include "api/context.h"
#include "api/outcome.h"
#include "api/runs/output_store.h"
#include "model/runs/output.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::api {

struct FoundOutputs {
    /// In the order of runs and names.
    std::vector<model::OutputEntry> entries;
    /// Names of nodes that hold some, too, but could not be asked.
    std::vector<std::string> away;
};
using WithOutputs = std::function<Outcome(const Context&, Result<FoundOutputs>&&)>;

/// All that lies below `prefix`, "NAMESPACE/JOB/".
Outcome find_outputs(std::string prefix, const Context& context, WithOutputs then);
/// The call that gives the bytes of one of them.
Result<WaitNode> output_read_call(
    const std::string& prefix, const model::OutputEntry& file, const Context& context
);
/// Routes with which nodes reach what others keep. `access` is allowed (output_store.h).
Outcome reach_outputs(const protocol::OutputAccess& access, const Context& context);
/// The node is going to hold outputs of the allocation's run.
Outcome keep_outputs_at(const Uuid& node, const Uuid& alloc, const Context& context);

}  // namespace nl::api
