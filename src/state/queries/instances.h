#pragma once
// An instance is one copy of a group over time: the allocations of a job that have the same group
// and name index, and for a system job the same node. Its sticky disk has a record
// (sticky_disks.h).

#include "state/alloc_row.h"
#include "state/snapshot.h"

#include <cstdint>
#include <optional>

namespace nl::state {

/// Maximum number of `previous_allocation` or `next_allocation` links that are followed.
inline constexpr int kAllocChainMax = 64;

struct Instance {
    const model::Job& job;
    const model::TaskGroup& group;
    std::uint32_t name_index{};
    /// The node of the instance. Used only for system and sysbatch jobs.
    Uuid node{};

    static Instance of(const AllocView& alloc) {
        return {alloc.job(), alloc.group(), alloc.name_index(), alloc.node_id()};
    }
    /// Returns true if the allocation belongs to this instance. `alloc` must belong to a job with
    /// the same ID, which may have been purged since.
    bool includes(const AllocView& alloc) const;
};

bool runs_once_per_node(const model::Job& job);

/// Returns true if the allocation got past waiting for its predecessors (model::has_started).
bool has_started(const AllocView& alloc);

/// Orders the allocations of an instance by how current their data is.
bool ran_before(const AllocView& a, const AllocView& b);

/// Returns the allocation whose volumes a new allocation of the instance continues with: the
/// nearest one that started in the chain from `previous`, or else the one that ran last. `previous`
/// may be nil. `except` is never returned.
std::optional<AllocView> last_started(
    const Snapshot& snapshot,
    const Instance& instance,
    const Uuid& previous,
    const Uuid& except = {}
);
/// Like last_started(), for an allocation that has been placed already: returns the allocation
/// whose data it continues with, or nullopt if there is none.
std::optional<AllocView> started_before(const Snapshot& snapshot, const AllocView& alloc);

/// Returns true if the allocation has a sticky disk, may still run, and must not be replaced merely
/// because its node is unreachable (`disconnect.replace = false`). That lasts through stops and
/// purges, until its node reports its end or an operator gives it up with `alloc stop`.
bool needs_confirmed_stop(const AllocView& alloc);

/// Returns true if the allocation is the last of an instance with data whose name index is not
/// below the count, as after scaling down while a lower one had failed. A stop keeps that index.
bool keeps_high_index(const Snapshot& snapshot, const AllocView& alloc);

}  // namespace nl::state
