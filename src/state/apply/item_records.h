#pragma once
// Writes and expires the records of batch items (model/runs/item_record.h), and decides which
// results a new version keeps. Internal to state.

#include "state/apply/applying.h"

#include <cstdint>
#include <string_view>

namespace nl::state {

/// Records the allocation if it is a batch item that has ended. `old` is its previous row, or null.
void record_item(Applying& a, const AllocRow* old, const AllocView& alloc);
/// Removes some of the records that are too old or too many.
void expire_item_records(Applying& a);
/// Call it when a job has gone, and with it the room for a large array's records. If they no longer
/// fit, they are removed, so that they do not displace those of other jobs.
void drop_excess_records(Applying& a, std::string_view ns, std::string_view job_id);
/// `alloc` still has the index of its sequence's first item.
void record_passed_items(Applying& a, const AllocView& alloc, model::SequenceReport report);

/// Notes the items that a newly stored version does not run. A workflow's run decides that itself,
/// when each step begins.
void resume_items(Applying& a, const model::Job& job);
/// Gives the run the output values of the items that its step has taken over.
void copy_reused_values(Applying& a, const model::Run& run, const model::RunStep& step);

}  // namespace nl::state
