#pragma once
// A service that has crashed, or whose release has failed, keeps its room on its node against the
// items of `job submit -here`, which have no time limit.

#include "state/snapshot.h"

#include <vector>

namespace nl::state {

/// The room is kept for this long after the service was last healthy.
inline constexpr Duration kKeptRoomTime = hours(1);

struct KeptRoom {
    /// The failed allocation. Its cores and devices are kept too.
    AllocView alloc;
    ResourceSum takes;
};

std::vector<KeptRoom> kept_rooms(const Snapshot& snapshot, const Uuid& node, WallTime now);

}  // namespace nl::state
