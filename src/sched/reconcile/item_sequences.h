#pragma once
// The scheduler's part in sequences of items (model/runs/item_sequence.h).

#include "model/runs/run.h"
#include "state/snapshot.h"

#include <cstdint>
#include <vector>

namespace nl::sched {

/// Returns how many items a new allocation of the array may reserve. That is 1 until its items have
/// proved short.
std::uint32_t sequence_length(const state::Snapshot& snapshot, const model::Job& job);

/// Adds the indexes that the allocation's sequence keeps from being placed. Returns true if nothing
/// else about the allocation matters to the scheduler.
bool add_sequence_items(
    const state::AllocView& alloc, const model::RunStep& step, std::vector<std::uint32_t>& taken
);

}  // namespace nl::sched
