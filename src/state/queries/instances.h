#pragma once
// An instance is one copy of a group over time: the allocations of a job that have the same group
// and name index, and for a system job the same node. These queries find the allocation that holds
// an instance's data.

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

/// Returns true if the allocation got past waiting for its predecessors (model::has_started).
bool has_started(const AllocView& alloc);

/// Returns the allocation whose data a new allocation of the instance continues with: the nearest
/// one that started in the chain from `previous`, or else the one that ran last. `previous` may be
/// nil. `except` is never returned.
std::optional<AllocView> last_started(
    const Snapshot& snapshot,
    const Instance& instance,
    const Uuid& previous,
    const Uuid& except = {}
);
/// Returns true if `alloc` is a canary that runs beside `last`'s instance, and so must not take its
/// data. The canary of a system job replaces the instance on its node.
bool is_canary_beside(const AllocView& alloc, const AllocView& last);
/// Like last_started(), for an allocation that has been placed already: returns the allocation
/// whose data it continues with, or nullopt if there is none.
std::optional<AllocView> started_before(const Snapshot& snapshot, const AllocView& alloc);

/// Returns true if the allocation has a sticky disk, may still run, and must not be replaced merely
/// because its node is unreachable (`disconnect.replace = false`). That lasts through stops and
/// purges, until its node reports its end or an operator gives it up with `alloc stop`.
bool needs_confirmed_stop(const AllocView& alloc);

/// Returns true if a successor has been placed and has not received this allocation's disk yet.
bool is_disk_awaited(const Snapshot& snapshot, const AllocView& alloc);
/// Returns true if a present or future successor needs this allocation's sticky disk. Neither the
/// servers nor the node may then garbage collect it.
bool is_disk_needed(const Snapshot& snapshot, const AllocView& alloc);

}  // namespace nl::state
