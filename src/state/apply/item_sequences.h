#pragma once
// Opens, ends and closes sequences of items (model/runs/item_sequence.h). Internal to state.

#include "model/allocation/alloc_status.h"
#include "state/apply/applying.h"

#include <cstdint>
#include <string_view>

namespace nl::state {

/// Returns the sequence of an allocation that is being placed, or null. It is shorter than planned
/// if an item has been cancelled since, or if the node cannot run one.
Box<model::ItemSequence> new_sequence(
    const Tables& tables, const AllocView& alloc, std::uint32_t planned_length
);

/// Tells the job's open sequences to start no further item.
void end_sequences(Applying& a, std::string_view ns, std::string_view job_id);
/// Does so if the reported failure may be the last that its array allows.
void end_sequences_after_failure(Applying& a, const model::AllocStatus& report);

/// If the report closes a sequence, records the passed items and gives the allocation to the last.
/// Call it before the rest of the report is applied.
void close_sequence(Applying& a, const model::AllocStatus& report);

}  // namespace nl::state
