#pragma once
// What a node has to give and what its allocations hold, for lists of nodes and sums over them.
// Internal to api.

#include "model/answers/overview.h"
#include "model/node.h"
#include "state/snapshot.h"

namespace nl::api {

model::NodeUsage node_usage(const state::Snapshot& state, const model::Node& node);

/// Adds one usage to another; devices of one name are added up.
void add_usage(model::NodeUsage& sum, const model::NodeUsage& more);

}  // namespace nl::api
