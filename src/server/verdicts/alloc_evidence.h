#pragma once
// Derives task and check health from one allocation. Internal to server/verdicts.

#include "server/verdicts/evidence.h"
#include "server/verdicts/role_services.h"
#include "state/snapshot.h"

#include <optional>

namespace nl::server::verdicts {

struct TaskObservation {
    Tasks state{};
    Evidence evidence{};
};
/// Returns the task state of a live allocation, or (cheaply) nullopt if it is starting or running
/// normally. A failure counts until the task or the replacement allocation has run for
/// model::kCalmTime.
std::optional<TaskObservation> tasks_of(
    const state::Snapshot& state, const state::AllocView& alloc, WallTime now
);

/// Returns why an allocation failed or was lost, however long ago. `what` is empty if unknown.
Evidence failure_of(const state::Snapshot& state, const state::AllocView& alloc);
/// Returns why a deployment failed, from the first of its allocations that has a reason.
Evidence failure_of(const state::Snapshot& state, const model::Deployment& deployment);

/// Returns a check of the allocation that fails or recently failed. A non-empty `service` restricts
/// the search. `is_out` means that the catalog lists one of its instances as unhealthy. The checks
/// of `filled_roles` are left out, because some instance has the role that they select.
std::optional<Evidence> failing_check_of(
    const state::AllocView& alloc,
    std::string_view service,
    bool is_out,
    const ServiceNames& filled_roles,
    WallTime now
);

/// Returns when an unhealthy instance counts as failing without a reported reason.
WallTime pending_until(const state::AllocView& alloc);

}  // namespace nl::server::verdicts
