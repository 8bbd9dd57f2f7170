#pragma once
// Finds the services that a group depends on, because their `allow` names it (overlay/callers.h).

#include "model/job/job.h"
#include "state/snapshot.h"

#include <string>
#include <vector>

namespace nl::state {

struct CalledServices {
    /// As "NAMESPACE/NAME". Empty if the group is not a caller.
    std::vector<std::string> services;
    /// When the leader first recorded one of these dependencies, or 0 if it has not yet.
    Index since;
};

/// Only groups with their own addresses can be callers.
CalledServices services_called_by(
    const Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
);

}  // namespace nl::state
