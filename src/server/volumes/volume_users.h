#pragma once
// The jobs and allocations that use a dynamic host volume. Pure. Returned pointers and views are
// valid as long as the snapshot.

#include "base/rng.h"
#include "model/host_volume.h"
#include "state/snapshot.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::server {

/// Returns true if the request is for a host volume of this name, for any index if it is per_alloc.
bool requests_host_volume(const model::VolumeRequest& request, std::string_view name);

/// Returns the allocations that use the volume and have not terminated.
std::vector<state::AllocView> host_volume_allocs(
    const state::Snapshot& snapshot, const model::HostVolume& volume
);

/// Returns an allocation that counts as terminated but whose tasks may still write to the volume,
/// if there is one. It has failed in part, or it was lost and its node has only just returned.
std::optional<state::AllocView> lingering_volume_alloc(
    const state::Snapshot& snapshot, const model::HostVolume& volume, WallTime wall
);

/// Returns the groups of the namespace that request the volume, except those of child jobs.
std::vector<std::pair<const model::Job*, const model::TaskGroup*>> groups_requesting_volume(
    const state::Snapshot& snapshot, const std::string& ns, const std::string& name
);

/// Returns evaluations for the jobs that request a volume of this name. Blocked evaluations are
/// woken by changes of nodes, not of volumes or claims.
std::vector<model::Evaluation> volume_evaluations(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& name,
    WallTime wall,
    Rng& rng
);

/// Returns the volume and those that must move with it, because a group can run only where all its
/// volumes are. Includes those that an interrupted move has left in any phase.
std::vector<const model::HostVolume*> volumes_moving_together(
    const state::Snapshot& snapshot, const model::HostVolume& volume, const std::string& target_id
);

}  // namespace nl::server
