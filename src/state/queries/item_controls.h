#pragma once
// What users have done to single items of a batch job.

#include "model/runs/run.h"
#include "state/snapshot.h"

#include <algorithm>
#include <cstdint>
#include <vector>

namespace nl::state {

/// `step` may be null.
inline bool is_item_cancelled(const model::RunStep* step, std::uint32_t index) {
    return step != nullptr && std::ranges::binary_search(step->cancelled, index);
}

/// Returns how often the allocation has started its command. A reboot starts it again.
std::int64_t count_command_starts(const AllocView& alloc);

/// Returns how often the allocation's item was started before it, in any version of its job.
/// The result has a count for each item of an open sequence, and otherwise one.
std::vector<std::int64_t> count_earlier_attempts(const Snapshot& snapshot, const AllocView& alloc);

}  // namespace nl::state
