#pragma once
// The outcome of a batch job is that of its instances. The links between allocations do not tell
// it, because a replacement that had to wait for room has no link to the allocation before it.

#include "state/alloc_row.h"
#include "state/snapshot.h"

#include <vector>

namespace nl::state {

/// Returns true if the allocation has done its work. A node also reports an allocation as complete
/// after it has killed its tasks, for example because the servers gave it up.
bool has_done_its_work(const AllocView& alloc);

/// Returns, for each instance of this version of the job, the allocation that decides its outcome:
/// the one that completed without being stopped, or else the newest.
std::vector<AllocView> deciding_attempts(const Snapshot& snapshot, const model::Job& job);

}  // namespace nl::state
