#pragma once
// What allocations and nodes have reserved, as users see it. Unlike the scheduler's sums, these
// include the cores of items, so a node's reserved CPU can exceed its capacity.

#include "state/snapshot.h"

namespace nl::state {

ResourceSum reserved_by(const AllocView& alloc);

/// Returns the sum over the allocations that hold resources on the node, which must exist.
ResourceSum reserved_on_node(const Snapshot& state, const Uuid& node);

}  // namespace nl::state
