#pragma once
// A version of a batch job is one run, so a new version starts over. A change that only steers an
// array in progress therefore amends the current version instead.

#include "model/job/job.h"
#include "state/alloc_row.h"
#include "state/containers/range.h"

namespace nl::state::commands {

/// Returns true if `known` is an array or a workflow that has started and not finished, and `fresh`
/// differs only in its priority, its groups' `max_parallel` or, outside workflows and gangs, their
/// counts. A lower count may drop only items that have not started, because the scheduler and the
/// run's outcome take every allocation of the version for one of its items. `allocs` are the job's.
bool only_steers(const model::Job& known, const Range<AllocRow>& allocs, const model::Job& fresh);

}  // namespace nl::state::commands
