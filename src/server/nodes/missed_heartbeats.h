#pragma once
// What becomes of nodes that have missed their heartbeats: disconnected, if an allocation there may
// come back before it is given up, else down. Used by server::Leader. Pure.

#include "base/rng.h"
#include "base/time.h"
#include "base/uuid.h"
#include "server/nodes/heartbeats.h"
#include "state/commands/node.h"
#include "state/snapshot.h"

#include <vector>

namespace nl::server {

/// With the evaluations that follow from it; no nodes if nothing changes. A disconnected node is
/// looked at again and again (`heartbeats` expects it anew), until nothing on it may come back.
state::commands::NodeStatusUpdate missed_heartbeats(
    const std::vector<Uuid>& missed,
    const state::Snapshot& snapshot,
    Heartbeats& heartbeats,
    Instant now,
    WallTime wall,
    Rng& rng
);

}  // namespace nl::server
