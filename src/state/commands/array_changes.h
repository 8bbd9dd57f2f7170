#pragma once
// Changes to an array that keep its finished items, beyond those of job_amendment.h.

#include "model/job/job.h"
#include "state/queries/items.h"
#include "state/snapshot.h"

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

/// Returns true if `fresh` differs from the unfinished batch job `known` only in its priority and
/// in the counts and parallel limits of its groups.
bool only_resizes(const model::Job& known, const model::Job& fresh);

/// Returns true if such a change can amend a workflow's version: each step with another count has
/// not ended, and loses no item that has started.
bool resizes_open_steps(
    const Tables& tables,
    const model::Job& known,
    const Range<AllocRow>& allocs,
    const model::Job& fresh
);

/// Returns true if the job is an array that has ended with an item that did not succeed.
bool has_items_to_resume(
    const Tables& tables, const model::Job& job, const Range<AllocRow>& allocs
);

/// Returns true if an item gets the same resources, time limit and retries from both groups.
bool has_same_item_limits(const model::TaskGroup& one, const model::TaskGroup& other);

/// Returns true if `known` is a submitted array whose items have not all ended, and `fresh` differs
/// only in its limits, or in further inputs. Resuming it then amends its version. It is false below
/// kArrayRepairsLevel.
bool only_changes_limits(const Tables& tables, const model::Job& known, const model::Job& fresh);

/// Completes such an amendment of `known`, which has already been replaced by `amended`.
void follow_new_limits(
    Applying& a, const model::Job& known, const model::Job& amended, const Range<AllocRow>& allocs
);

/// Runs the failed items of a running submitted array again, next to those that run.
void retry_failed_items(Applying& a, const model::Job& job, const Range<AllocRow>& allocs);

}  // namespace nl::state::commands
