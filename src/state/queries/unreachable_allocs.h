#pragma once
// Recognizes the allocations about which the servers have no current information.

#include "state/snapshot.h"

namespace nl::state {

/// Returns true for a system job's allocation on a disconnected node. Unlike a service's, it keeps
/// its last status, because nothing could replace it.
inline bool is_unreachable_system_alloc(const Snapshot& snapshot, const AllocView& alloc) {
    const model::Node* node =
        alloc.job().type == "system" ? snapshot.node(alloc.node_id()) : nullptr;
    return node != nullptr && node->status == model::NodeStatus::Disconnected;
}

}  // namespace nl::state
