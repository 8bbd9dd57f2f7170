#include "sched/reconcile/item_sequences.h"

#include "base/value_access.h"
#include "model/runs/sequence_files.h"
#include "model/runs/submission.h"
#include "state/features.h"
#include "state/queries/items.h"

#include <algorithm>
#include <ranges>

namespace nl::sched {
namespace {

constexpr Duration kSequenceTime = milliseconds(model::kSequenceMilliseconds);
/// The number of records that must show that the items are short.
constexpr std::int64_t kProvingRecords = 16;
/// Longer items gain only a few percent.
constexpr Duration kShortItem = milliseconds(100);
/// Items that often fail would reserve many more than they run, so sequences grow gradually.
constexpr std::int64_t kSequenceGrowth = 4;

bool may_share_allocations(const model::TaskGroup& group) {
    if (!model::runs_as_submitter(group) || group.each.is_null()) {
        return false;
    }
    const model::Task& task = group.tasks.front();
    // The time limit starts anew for the last item, so it must not be reached before the close.
    const Duration limit = group.max_run_duration.value_or(Duration{});
    // After a power loss, nobody knows which items had started.
    return !flag_at(task.config, {"runs_once"}) && !flag_at(task.config, {"has_session"}) &&
           (limit.ns <= 0 || limit >= kSequenceTime * 5) &&
           (!task.restart_policy || task.restart_policy->attempts == 0);
}

}  // namespace

std::uint32_t sequence_length(const state::Snapshot& snapshot, const model::Job& job) {
    if (!state::has_large_arrays(snapshot) || !may_share_allocations(job.task_groups.front())) {
        return 1;
    }
    const auto records =
        state::item_records(snapshot.tables(), job.namespace_, job.id, state::version_of_job(job));
    Duration time;
    std::int64_t items = 0;
    std::int64_t longest = 1;
    auto at = records.end();
    for (std::int64_t seen = 0; seen < kProvingRecords; ++seen) {
        if (at == records.begin() || (*--at).started.is_zero()) {
            return 1;
        }
        const model::ItemRecord& record = *at;
        time = time + (record.ended - record.started);
        items += std::max<std::int64_t>(std::ssize(record.passed), 1);
        longest = std::max(longest, std::ssize(record.passed) + 1);
    }
    const std::int64_t typical_ns = std::max<std::int64_t>(time.ns / items, 1);
    if (typical_ns > kShortItem.ns) {
        return 1;
    }
    return static_cast<std::uint32_t>(std::min<std::int64_t>(
        {kSequenceTime.ns / typical_ns, longest * kSequenceGrowth, model::kSequenceItemsMax}
    ));
}

bool add_sequence_items(
    const state::AllocView& alloc, const model::RunStep& step, std::vector<std::uint32_t>& taken
) {
    const state::AllocDetails& details = alloc.details();
    if (!details.sequence) {
        return false;
    }
    const std::uint32_t first = details.sequence->first;
    if (alloc.open_sequence() != nullptr && !alloc.client_terminal()) {
        // An allocation that leaves gets no replacement, because its first item may have passed.
        const bool leaves =
            alloc.server_terminal() || details.desired_transition.migrate.value_or(false);
        taken.append_range(
            std::views::iota(first + (leaves ? 0 : 1), first + details.sequence->length)
        );
        return false;
    }
    if (alloc.create_index() < step.since && !step.keeps_results) {
        return false;
    }
    const bool has_succeeded = alloc.client_status() == model::AllocClientStatus::Complete &&
                               !alloc.server_terminal() &&
                               !details.desired_transition.force_reschedule.value_or(false);
    taken.append_range(std::views::iota(first, alloc.name_index() + (has_succeeded ? 1 : 0)));
    return has_succeeded;
}

}  // namespace nl::sched
