#pragma once
// What the claims of host volumes mean for a group (docs/reference/host-volumes.md). Pure.

#include "model/job/job.h"
#include "state/snapshot.h"

#include <string>
#include <vector>

namespace nl::state {

/// A claim that binds a group, with the place of its volume.
struct ClaimedVolume {
    const model::TaskGroupHostVolumeClaim* claim{};
    Uuid node_id{};
    std::string node_name{};
};

/// Returns the group's claims whose volumes may still have its data. A static volume does even if
/// its node has left the cluster.
std::vector<ClaimedVolume> claimed_volumes(
    const Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
);

/// Returns a request of the group for a volume that it claims and that a canary may not share, or
/// null.
const model::VolumeRequest* volume_without_canaries(
    const Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
);

}  // namespace nl::state
