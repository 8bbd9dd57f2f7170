#pragma once
// Selects the node for a dynamic host volume, and sends the leader's calls to that node.

#include "api/context.h"
#include "api/outcome.h"
#include "model/job/job.h"
#include "model/node.h"
#include "protocol/volume_calls.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::api {

/// Looks up a node by ID. Returns null if the ID is invalid or the node is unknown.
const model::Node* node_by_id(const Context& context, const std::string& id);

/// The first constraint that the node does not meet; null if it meets all.
const model::Constraint* unmet_constraint(
    const model::Node& node, const std::vector<model::Constraint>& constraints
);

/// Validates the volume's node_id, or chooses a node if it is empty. Ineligible nodes are a last
/// resort.
Result<Uuid> choose_volume_node(
    const Context& context, const model::HostVolume& volume, bool registering
);

/// Frees the name on the node if server::unrecorded_volume() has it. Its files stay, and `next`
/// gets a warning that says where; it is empty if there was no such volume.
Outcome set_orphan_aside(
    const Context& context,
    const Uuid& node_id,
    const std::string& name,
    std::function<Outcome(const Context&, const std::string& warning)> next
);

/// Calls the node and passes its only response item to `next`. Failures produce status 400 if
/// permanent, otherwise 503.
Outcome call_node_for_item(
    const Context& context,
    const std::string& node_id,
    protocol::CallRequest request,
    std::function<Outcome(const Context&, Bytes)> next
);

/// A job with one instance of the group and without its CSI and dynamic host volumes, with which
/// the scheduler can be asked where the group could run. `node_ids` limits the nodes unless it is
/// empty.
model::Job placement_trial(
    const Context& context,
    const model::Job& job,
    const model::TaskGroup& group,
    const std::vector<std::string>& node_ids
);

/// Runs the scheduler on each trial without changing anything. `next` gets, in the same order, the
/// chosen node or the reason why there is none.
Outcome run_placement_trials(
    const Context& context,
    std::vector<model::Job> trials,
    std::function<Outcome(const Context&, const std::vector<Result<Uuid>>&)> next
);

}  // namespace nl::api
