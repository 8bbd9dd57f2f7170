#pragma once
// Locates stored outputs. With a shared store, it queries any node that can reach the store. With
// node storage, it queries each node that has outputs of the job. Internal to api.

#include "api/context.h"
#include "api/outcome.h"
#include "api/runs/output_store.h"
#include "model/runs/output.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::api {

struct FoundOutputs {
    /// The outputs that were found, sorted by run and name.
    std::vector<model::OutputEntry> entries;
    /// Names of unreachable nodes that also have outputs.
    std::vector<std::string> away;
};
using WithOutputs = std::function<Outcome(const Context&, Result<FoundOutputs>&&)>;

/// Returns a node that can reach the store, preferring the local node. Errors: Unavailable.
Result<Uuid> node_for_store(const OutputStoreConfig& store, const Context& c);

/// Lists the outputs under `prefix`, which has the form "NAMESPACE/JOB/". A `location`
/// ("RUN/STEP/COPY") limits the search to one copy of a step.
Outcome find_outputs(
    std::string prefix, const Context& context, WithOutputs then, std::string location = {}
);
/// Builds the node call that reads an output file.
Result<WaitNode> output_read_call(
    const std::string& prefix, const model::OutputEntry& file, const Context& context
);
/// Handles a node's request for outputs on other nodes. `access` must already be authorized
/// (output_store.h).
Outcome access_remote_outputs(const protocol::OutputAccess& access, const Context& context);
/// Records that the node will store outputs of the allocation's run.
Outcome record_output_node(const Uuid& node, const Uuid& alloc, const Context& context);

}  // namespace nl::api
