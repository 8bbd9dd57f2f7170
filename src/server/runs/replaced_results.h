#pragma once
// The inputs of a submitted array can change between its runs. A corrected row then writes the file
// of the row that it replaces, so undoing the correction must run that row again.

#include "model/job/job.h"
#include "state/snapshot.h"

#include <set>

namespace nl::server {

/// Returns the allocations that succeeded for an input which a later run lacked, if that run
/// started an item that may have written the same files. Inputs that were listed together never do.
std::set<Uuid> replaced_results(const state::Snapshot& snapshot, const model::Job& job);

}  // namespace nl::server
