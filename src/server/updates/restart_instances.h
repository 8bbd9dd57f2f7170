#pragma once
// What the state says about the instances of a job that is being restarted: whether they serve,
// and whether a restart is what has broken them.

#include "base/time.h"
#include "state/snapshot.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

namespace nl::server {

/// The times that a deployment of the allocation's group would use.
struct RestartLimits {
    Duration min_healthy_time;
    Duration deadline;
    Duration time_to_stop;
};
RestartLimits restart_limits(const state::AllocView& alloc);

/// Times of an allocation's lasting tasks, on its node's clock. They are zero if there is none.
struct RunTimes {
    WallTime last_start;
    WallTime last_failure;
    /// The start of the latest run that has crashed.
    WallTime crashed_run;
};
RunTimes run_times(const state::AllocView& alloc);

model::TaskEvent newest_event(const state::AllocView& alloc);
/// Returns true for the events with which a node begins to restart a task.
bool is_restart_event(const model::TaskEvent& event);

/// Returns true if the allocation's tasks still run, but its node has begun to restart them.
bool is_stopping_for_restart(const state::AllocView& alloc, WallTime wall);

/// Returns true if the group has a check that counts for its health.
bool has_required_checks(const model::TaskGroup& group);

/// Returns true if its lasting tasks run, and its checks pass.
bool is_serving(const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall);

/// A job's allocations by instance. It must not outlive the snapshot.
class InstanceHistories {
public:
    InstanceHistories(const state::Snapshot& snapshot, const model::Job& job);

    /// Returns the allocations that should run, and for each other instance its last one, if
    /// nothing has stopped or replaced it.
    std::vector<state::AllocView> current() const;
    /// Returns the newest allocation that was placed for this one's instance after `since`.
    std::optional<state::AllocView> successor(const state::AllocView& alloc, Index since) const;
    /// Returns true if the allocation has failed, and the job wants its instance.
    bool is_dead(const state::AllocView& alloc) const;
    /// Returns true if the instance worked until a user had it restarted, and has not since.
    bool is_unproven(const state::AllocView& alloc) const;

private:
    /// The group, and the node or the name index.
    using Key = std::tuple<std::string, Uuid, std::uint32_t>;
    Key key_of(const state::AllocView& alloc) const;

    const state::Snapshot& snapshot_;
    const model::Job& job_;
    /// Oldest first.
    std::map<Key, std::vector<state::AllocView>> allocs_;
    /// By group, how many allocations run or have succeeded.
    std::map<std::string, std::int64_t> present_;
};

}  // namespace nl::server
