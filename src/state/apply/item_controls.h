#pragma once
// Numbers, cancels and requeues the items of batch jobs (docs/adr/0290-submission-controls.md).
// Internal to state.

#include "state/apply/applying.h"

#include <cstdint>
#include <memory>
#include <span>

namespace nl::state {

/// Returns the job with the numbers that it must have (model/runs/submission_numbers.h): new ones
/// for a new submission, and otherwise those of `known`, which may be null.
std::shared_ptr<const model::Job> with_item_numbers(
    Applying& a, std::shared_ptr<const model::Job> job, const model::Job* known, bool is_submission
);

/// Stops the allocation. The scheduler is not asked to do this, because the item might exit before
/// it does, and then its exit code would count.
void stop_item(Applying& a, AllocRow row, std::string_view description);

/// Cancels those of the items that have not succeeded, and stops their allocations. It does nothing
/// unless the run has one step, which has not finished.
void cancel_items(Applying& a, const model::Run& run, std::span<const std::uint32_t> indexes);
/// Lets the cancelled items of an active run start again.
void restore_cancelled_items(Applying& a, const model::Run& run);

/// Stops the allocation, unless it has ended or been stopped, so that its item starts again.
void requeue_item(Applying& a, const AllocView& alloc);
/// Creates the evaluation that starts a requeued item, if this report ends its allocation.
void restart_requeued_item(Applying& a, const AllocView& before, model::AllocClientStatus reported);

}  // namespace nl::state
