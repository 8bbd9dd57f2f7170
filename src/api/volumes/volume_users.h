#pragma once
// The allocations and jobs that use a dynamic host volume.

#include "api/context.h"
#include "api/outcome.h"
#include "model/host_volume.h"

#include <functional>
#include <string>
#include <vector>

namespace nl::api {

/// The next step of a request that makes several writes.
using NextVolumeStep = std::function<Outcome(const Context&)>;

struct VolumeUsers {
    std::vector<Uuid> all;
    /// True if at least one allocation that uses the volume is not stopping.
    bool wanted = false;
};

/// Returns the non-terminal allocations that use the volume.
VolumeUsers host_volume_users(const Context& context, const model::HostVolume& volume);

/// Evaluates the jobs that request a volume of this name. Blocked evaluations are woken by changes
/// of nodes, not of volumes or claims.
Outcome evaluate_volume_users(
    const std::string& ns, const std::string& name, const Context& context, NextVolumeStep next
);

}  // namespace nl::api
