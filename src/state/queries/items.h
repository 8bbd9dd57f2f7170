#pragma once
// The outcomes and the lasting records of batch items (model/runs/item_record.h), and which items a
// resumed job need not run again.

#include "model/runs/item_record.h"
#include "model/runs/stored_inputs.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::state {

struct ItemAttempt;

/// Records expire at this age, and the oldest when there are more than so many.
inline constexpr Duration kItemRecordAge = hours(24) * 30;
inline constexpr std::size_t kItemRecordsMax = 200'000;

/// Returns "succeeded", "timed out" and so on.
std::string_view outcome_name(model::ItemOutcome outcome);

/// Returns true if the allocation was ended by its group's time limit and, as in Nomad, is
/// nevertheless complete.
bool is_complete_by_timeout(const AllocView& alloc);
/// Returns true for an item that returned to the queue without using an attempt.
bool was_requeued(const AllocView& alloc);
/// Returns true for started batch work that must not be repeated after a drain has stopped it.
/// Workflows and gangs have their own rules for attempts.
bool runs_at_most_once(const AllocView& alloc);
/// Returns true if a drain's deadline has killed such work.
bool is_killed_by_drain(const AllocView& alloc);
/// Returns true if the allocation has failed, or is complete only because of its time limit or a
/// drain that it will not recover from.
bool has_failed_its_work(const AllocView& alloc);
/// Returns true for failed work that only an operator's retry runs again.
bool is_retryable(const AllocView& alloc);
/// Returns the request that runs retryable work again.
model::DesiredTransition retry_transition(const AllocView& alloc);

/// Returns a record of the allocation, which has ended by `now`, without its group and input.
model::ItemRecord record_of_attempt(const AllocView& alloc, WallTime now);
/// Returns the step that the allocation belongs to, or null.
const model::RunStep* step_of_item(const Tables& tables, const AllocView& alloc);
/// Returns the group's fan-out items, or none if they are not known yet. `step` may be null.
model::Inputs inputs_of(
    const Tables& tables,
    const model::Job& job,
    const model::TaskGroup& group,
    const model::RunStep* step = nullptr
);
/// Returns the stored inputs that the job's group names, or null.
const model::StoredInputs* stored_inputs_of(
    const Tables& tables, const model::Job& job, const model::TaskGroup& group
);
/// Returns an item's input as it is recorded. A very long one is cut short, and ends with a hash.
std::string input_text(const model::Inputs& inputs, std::uint32_t index);
/// Returns a hash of what the group's items execute, without resources, limits and placement.
std::uint64_t work_hash(const model::Job& job, const model::TaskGroup& group);

/// Identifies a version among those of all jobs that have had one ID.
struct VersionOfJob {
    Index job_create_index;
    std::uint64_t version{};

    friend auto operator<=>(const VersionOfJob&, const VersionOfJob&) = default;
};
inline VersionOfJob version_of_job(const model::Job& job) {
    return {job.create_index, job.version};
}
inline VersionOfJob version_of_job(const model::ItemGroup& group) {
    return {group.job_create_index, group.job_version};
}

// Records are ordered by job, version, group, item and attempt, unless stated otherwise.
Range<model::ItemRecord> item_records(const Snapshot& snapshot);
Range<model::ItemRecord> item_records(const Tables& tables, Text ns, Text job_id);
Range<model::ItemRecord> item_records(
    const Tables& tables, Text ns, Text job_id, const VersionOfJob& version
);
/// In the order of their ends.
Range<model::ItemRecord> item_records_since(const Snapshot& snapshot, WallTime since);
/// Returns the worst outcome among the last attempts of the version's items: a failure, or else
/// Lost or Stopped, or else Succeeded. Without records, that is Succeeded too.
model::ItemOutcome worst_recorded_outcome(const Tables& tables, const model::Job& job);
/// Returns the run of a workflow's version, which outlasts the job, or null.
const model::Run* run_of_items(
    const Tables& tables, Text ns, Text job_id, const VersionOfJob& version
);

/// Returns the items that have succeeded with the same work and input, in the run before `job` or
/// in one that this run resumed. `is_usable`, unless it is empty, is asked about each such success.
/// The result is ordered by index. For stored inputs, its entries are ranges.
std::vector<model::ReusedItem> reusable_items(
    const Tables& tables,
    const model::Job& job,
    const model::TaskGroup& group,
    const model::Inputs& inputs,
    const std::function<bool(const ItemAttempt&)>& is_usable = {}
);
/// Returns the items that this version does not run. `step` is the group's step, or null if the
/// job is not a workflow.
std::span<const model::ReusedItem> reused_items(
    const Tables& tables, const model::Job& job, std::string_view group, const model::RunStep* step
);

/// Returns the index at which the version was submitted, which an amendment does not change.
Index submit_index(const Snapshot& snapshot, const model::Job& job);

}  // namespace nl::state
