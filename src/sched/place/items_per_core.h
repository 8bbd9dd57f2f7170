#pragma once
// The default limit of a submitted array: one item for each core of the nodes that can run it now.

#include "state/snapshot.h"

#include <cstdint>
#include <span>

namespace nl::sched {

/// Returns true if the job's only group has that default. See model::kDefaultParallelMeta.
bool runs_one_item_per_core(const state::Snapshot& snapshot, const model::Job& job);

/// Returns at least 1.
std::int64_t core_count(const model::Node& node);

/// Returns the limit that replaces the `max_parallel` of such a job, or 0 if no node can run it.
/// `busy_nodes` has the node of each live item.
std::int64_t items_per_core_limit(
    const state::Snapshot& snapshot, const model::Job& job, std::span<const Uuid> busy_nodes
);

}  // namespace nl::sched
