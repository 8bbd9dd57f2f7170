#pragma once
// Keeps the records of sticky disks (state/sticky_disk.h) as allocations change. Internal to state.
//
// Below kInstanceRecordsLevel, servers of older versions apply the same log. The records and the
// stop proofs are then not stored, and no command depends on them: each server adopts them when it
// loads a state, and all do so again when the level rises.

#include "model/job/job.h"
#include "state/alloc_row.h"
#include "state/containers/heap.h"

#include <cstdint>

namespace nl::state {

class Applying;
struct Tables;

/// Call before an allocation with a sticky disk is stored. `old` is null for a new one.
void record_disk_of(Applying& a, const AllocRow* old, const AllocView& alloc);
/// Call with the generation that the node of a disk's owner has reported.
void record_reported_generation(Applying& a, const Uuid& owner, std::uint64_t generation);
/// Gives the instance back to a superseded disk if only its owner still runs, as after a node has
/// reconnected. Call at the end of a command, for each changed allocation with a sticky disk.
void record_surviving_disk(Applying& a, const Uuid& changed);
/// Call when an allocation with a sticky disk is garbage collected.
void record_collected_owner(Applying& a, const AllocView& alloc);
void release_disks_of(Applying& a, const model::Job& job);

/// Replaces all disk records and stop proofs with those that follow from the allocations.
void adopt_instance_records(Heap& heap, Tables& tables);

}  // namespace nl::state
