#pragma once
// How many instances of a task group can be done without: the one rule of everything that takes
// instances down on purpose (drains, restarts, changed files, rebalancing). Pure: from one state.
// Whoever asks also asks server/updates/disruptions.h, which knows of what no state shows yet.

#include "base/time.h"
#include "model/job/job.h"
#include "state/snapshot.h"

#include <cstdint>
#include <set>

namespace nl::server {

class GroupCapacity {
public:
    GroupCapacity() = default;
    /// Filled by add().
    GroupCapacity(const model::Job& job, const model::TaskGroup& group);
    /// Of the allocation's group as its job wants it, or as its own version did if the job has
    /// gone.
    GroupCapacity(const state::Snapshot& snapshot, const state::AllocView& sample);

    /// Takes in one of the group's allocations. True if it is counted on: it runs well, nothing
    /// sends it away, and it is no canary, which may be given up at any time.
    bool add(const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall);

    /// Instances that are not there, not known to run well, or on their way out.
    std::int64_t missing() const;
    /// How many more may go while no more than `parallel` are missing.
    std::int64_t room(std::int64_t parallel) const;

private:
    /// How many should run; of work that ends and of system jobs nobody knows.
    std::int64_t count_{0};
    /// Name indexes of those that are counted on: of an allocation and its replacement only one
    /// goes on.
    std::set<std::uint32_t> counted_on_;
    std::int64_t others_{0};
};

/// Of the allocation's group, with all that there is of it.
GroupCapacity capacity_of(
    const state::Snapshot& snapshot, const state::AllocView& sample, WallTime wall
);

/// How many may be missing while instances move to other nodes (migrate block).
std::int64_t migrate_parallel(const model::TaskGroup& group);
/// How many may be missing while instances change (update block).
std::int64_t update_parallel(const model::TaskGroup& group);

}  // namespace nl::server
