#pragma once
// Describes what a waiting job needs. Jobs with the same shape fit in the same places, so that one
// failed attempt stands for all of them.

#include "model/allocation/evaluation.h"
#include "model/job/job.h"
#include "server/evals/queue_rank.h"
#include "state/snapshot.h"

#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace nl::server {

/// Capacity on one node, in MHz, MiB and MiB.
struct NodeRoom {
    std::int64_t cpu{0};
    std::int64_t memory_mb{0};
    std::int64_t disk_mb{0};

    bool holds(const NodeRoom& other) const {
        return cpu >= other.cpu && memory_mb >= other.memory_mb && disk_mb >= other.disk_mb;
    }
};

using GroupList = std::span<const model::TaskGroup* const>;

/// Returns the job's place in the queue, for one of its evaluations.
QueueRank queue_rank(
    const state::Snapshot& snapshot, const model::Job& job, const model::Evaluation& eval
);
/// Returns the evaluation's place in the broker. Only batch jobs keep the age of their run there,
/// because an old service with many evaluations would otherwise hold up newer ones.
QueueRank broker_rank(const state::Snapshot& snapshot, const model::Evaluation& eval);

/// Returns the groups that the evaluation could not place, or all groups if it does not tell.
std::vector<const model::TaskGroup*> waiting_groups(
    const model::Job& job, const model::Evaluation& eval
);
/// Returns the smallest request of the groups in each dimension.
NodeRoom least_request(GroupList groups);

/// Returns true if an allocation of any version of the job has not ended.
bool has_live_allocs(const state::Snapshot& snapshot, const model::Job& job);
bool has_distinct_rules(const model::Job& job, GroupList groups);
/// Returns true if the job's placement depends on its own allocations or data.
bool needs_own_line(const state::Snapshot& snapshot, const model::Job& job, GroupList groups);
/// Returns a key that is equal for jobs whose `groups` the queue and the scheduler treat alike.
std::string shape_key(const model::Job& job, std::int64_t priority, GroupList groups);
/// Returns a key that is equal for jobs that compete for the same set of nodes.
std::string node_set_key(const model::Job& job, GroupList groups);

}  // namespace nl::server
