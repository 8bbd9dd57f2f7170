#pragma once
// A version of a batch job is one run, so a new version starts over. A change that only steers an
// array in progress therefore amends the current version instead.

#include "model/job/job.h"
#include "model/job/job_records.h"

namespace nl::state::commands {

/// Returns true if `known` is an array or a workflow that has started and not finished, and `fresh`
/// differs only in its priority, its groups' `max_parallel` or, outside workflows and gangs, their
/// counts. Requires has_queue_controls() (state/features.h).
bool only_steers(
    const model::Job& known, const model::JobSummary* summary, const model::Job& fresh
);

}  // namespace nl::state::commands
