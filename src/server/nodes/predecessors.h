#pragma once
// Tells a node what a new allocation has to wait for on other nodes, and where its data is. This is
// the servers' side of protocol::WatchKind::Alloc.

#include "base/uuid.h"
#include "protocol/node_watches.h"
#include "state/alloc_row.h"
#include "state/snapshot.h"

#include <optional>
#include <vector>

namespace nl::server {

/// Returns what the allocation `own` must wait for on other nodes, and where its data is. `named`
/// is the allocation that the watch names: the one that `own` replaces, or `own` itself.
protocol::AllocAnswer describe_predecessors(
    const state::Snapshot& snapshot, const state::AllocView& own, const Uuid& named
);

/// Returns how long a gang's member still has to wait. Its attempt is placed before the reschedule
/// delay has passed, so that the gang keeps its capacity.
Duration remaining_gang_delay(const state::AllocView& alloc, WallTime now);

/// Responds to the watch of an allocation that has been garbage collected while its node was down.
/// Returns nullopt unless the node still has to keep its sticky disk.
std::optional<protocol::AllocAnswer> describe_collected_owner(
    const state::Snapshot& snapshot, const Uuid& alloc, const Uuid& node
);

/// Returns the allocations that name the watches whose result may depend on `changed`.
std::vector<Uuid> watches_affected_by(
    const state::Snapshot& snapshot, const state::AllocView& changed
);

}  // namespace nl::server
