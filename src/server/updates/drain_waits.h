#pragma once
// Names what keeps a drain from ending before its deadline. The drainer records it as an event of
// the node, where `node drain`, `node status` and the web interface find it.

#include "base/time.h"
#include "model/node.h"
#include "state/snapshot.h"

#include <optional>
#include <string>

namespace nl::server {

/// Returns true if the allocation's migrating disk is about to be copied from its node.
bool has_disk_to_copy(const state::Snapshot& snapshot, const state::AllocView& alloc);

/// Returns what the node's drain waits for, or "" if it makes progress by itself.
std::string drain_wait(const state::Snapshot& snapshot, const model::Node& node, WallTime wall);

/// Returns an event with the detail "waits_for", unless the drain has already reported the same.
std::optional<model::NodeEvent> new_drain_wait_event(
    const state::Snapshot& snapshot, const model::Node& node, WallTime wall
);

}  // namespace nl::server
