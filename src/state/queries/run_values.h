#pragma once
// What the steps of a run gave to those after them.

#include "base/value.h"
#include "model/runs/run.h"
#include "state/snapshot.h"

#include <cstddef>

namespace nl::state {

/// By name: of a step with copies a list by copy, null where one wrote nothing.
ValueMap values_of_step(const Snapshot& snapshot, const model::RunStep& step);
/// By step, for those that gave any.
ValueMap values_of_run(const Snapshot& snapshot, const model::Run& run);

/// About as many bytes as they take in JSON.
std::size_t size_of(const ValueMap& values);
/// Of what one copy gave; 0 for nothing.
std::size_t size_of_copy(
    const Snapshot& snapshot, const Uuid& run, const std::string& step, std::uint32_t copy
);
/// Copies, of all runs, that gave any.
std::size_t count_of_values(const Snapshot& snapshot);

/// What the copy works on: its item of the group's `each`; null if it has none.
Value item_of(const Snapshot& snapshot, const AllocView& alloc, const model::Run& run);

}  // namespace nl::state
