#pragma once
// A node that is marked down may have lost only its agent, while its tasks and its tunnel keep
// running. The last instance of a service therefore stays in the directory until it is replaced or
// known to have stopped. Calls to it can only do better than being refused.

#include "overlay/records.h"
#include "state/snapshot.h"

#include <vector>

namespace nl::server {

/// Returns the instances that the allocation at `address` keeps although its node is down and has
/// lost its service registrations. The result is empty for any other allocation.
std::vector<overlay::Instance> last_instances_of(
    const state::Snapshot& snapshot, const state::AllocView& alloc, overlay::Address address
);

}  // namespace nl::server
