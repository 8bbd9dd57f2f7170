#pragma once
// What one allocation shows of its tasks and checks. Internal to server/verdicts.

#include "server/verdicts/evidence.h"
#include "state/snapshot.h"

#include <optional>

namespace nl::server::verdicts {

struct TasksSeen {
    Tasks state{};
    Evidence evidence{};
};
/// Of an allocation that is to run and has not ended. A failure counts until the task, or the
/// allocation that took the place of the failed one, has run for a while (model::kCalmTime).
/// Nothing, at little cost, where it only starts or runs.
std::optional<TasksSeen> tasks_of(
    const state::Snapshot& state, const state::AllocView& alloc, WallTime now
);

/// Why an allocation failed or was given up, however long ago. `what` is "" if nothing tells.
Evidence failure_of(const state::Snapshot& state, const state::AllocView& alloc);
/// Of one that has failed, by the first of its allocations that tells.
Evidence failure_of(const state::Snapshot& state, const model::Deployment& deployment);

/// A check of an allocation that fails, or did a short while ago. `service`: only of this one, if
/// not "". `is_out`: the catalogue has an instance of it as unhealthy.
std::optional<Evidence> failing_check_of(
    const state::AllocView& alloc, std::string_view service, bool is_out, WallTime now
);

/// When an instance that is unhealthy counts as failing although its node has told no reason, as
/// older nodes do not.
WallTime pending_until(const state::AllocView& alloc);

}  // namespace nl::server::verdicts
