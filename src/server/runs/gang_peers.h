#pragma once
// Tells the members of a gang their ranks and each other's addresses.

#include "protocol/node_session.h"
#include "state/snapshot.h"

namespace nl::server {

/// Sets Allocation::gang_env in the allocations that are being sent to a node.
void add_gang_peers(protocol::AllocChanges& changes, const state::Snapshot& snapshot);

}  // namespace nl::server
