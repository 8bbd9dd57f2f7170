#pragma once
// A task group's disruption budget: how many instances may be stopped on purpose by drains,
// restarts, template rollouts and rebalancing. Computed from one snapshot. The leader must also
// check server/updates/disruptions.h for commands in flight.

#include "base/time.h"
#include "model/job/job.h"
#include "state/snapshot.h"

#include <cstdint>
#include <set>

namespace nl::sched {

class GroupCapacity {
public:
    GroupCapacity() = default;
    /// Starts with no allocations. Call add() for each.
    GroupCapacity(const model::Job& job, const model::TaskGroup& group);
    /// Uses the allocation's group in the current job, or in its own job version if the job was
    /// removed.
    GroupCapacity(const state::Snapshot& snapshot, const state::AllocView& sample);

    /// Adds an allocation of the group. Returns true if it counts as available: it is healthy, is
    /// not being stopped, and is not a canary, which may be abandoned at any time.
    bool add(const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall);

    /// Adds an allocation as available although it is about to be replaced.
    void keep(const state::AllocView& alloc);

    /// Returns the number of instances that are absent, not known to be healthy, or being stopped.
    std::int64_t missing() const;
    /// Returns how many more instances may stop if at most `parallel` may be unavailable.
    std::int64_t room(std::int64_t parallel) const;

private:
    /// The desired count. Unknown for batch and system jobs.
    std::int64_t count_{0};
    /// The name indexes of available allocations, so that an allocation and its replacement count
    /// once.
    std::set<std::uint32_t> available_;
    std::int64_t others_{0};
};

/// Returns the budget of `sample`'s group, with all of its allocations added.
GroupCapacity capacity_of(
    const state::Snapshot& snapshot, const state::AllocView& sample, WallTime wall
);

/// Returns true if the allocation is an available instance of a service, and a planned replacement
/// is going to stop it.
bool is_planned_disruption(
    const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall
);
/// Returns how many of the planned disruptions in the group of `planned` may take place now. Other
/// instances may have failed since they were planned.
std::int64_t room_to_stop(
    const state::Snapshot& snapshot, const state::AllocView& planned, WallTime wall
);

/// Returns how many instances may be unavailable during a migration (migrate block).
std::int64_t migrate_parallel(const model::TaskGroup& group);
/// Returns how many instances may be unavailable during an update (update block).
std::int64_t update_parallel(const model::TaskGroup& group);

}  // namespace nl::sched
