#pragma once
// Notes among a node's events that its connection has been gone for some seconds, and that it is
// back, so that its verdict can tell long before its heartbeats are missed. Neither its status nor
// its allocations change. Owned by server::Leader. Pure.

#include "base/time.h"
#include "base/uuid.h"
#include "server/nodes/node_reach.h"
#include "state/commands/node.h"
#include "state/snapshot.h"

#include <map>

namespace nl::server {

/// An agent that is restarted is back within this.
inline constexpr Duration kConnectionLostAfter = seconds(5);
/// Nodes first have to find out that the former leader is gone, and who leads now.
inline constexpr Duration kConnectionAwaitedByNewLeader = seconds(20);

/// The event that says that a ready node has no connection; null if it has one, or is not ready.
const model::NodeEvent* lost_connection(const model::Node& node);

class ConnectionEvents {
public:
    /// Of a new leader. `reach` outlives it.
    ConnectionEvents(const NodeReach& reach, Instant now);

    /// After each change of the node or of its connection.
    void changed(const Uuid& node, const state::Snapshot& snapshot, Instant now);
    /// No events if none is due.
    state::commands::NodeEventsAdd tick(const state::Snapshot& snapshot, Instant now);
    Instant next_deadline() const;

private:
    bool is_untold(const Uuid& node, const state::Snapshot& snapshot) const;

    const NodeReach& reach_;
    /// Nodes whose events may not say what holds, and when that is put right.
    std::map<Uuid, Instant> due_;
    /// None is due before.
    Instant first_due_;
    Instant next_batch_{};
};

}  // namespace nl::server
