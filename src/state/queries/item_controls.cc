#include "state/queries/item_controls.h"

#include "model/runs/node_faults.h"
#include "state/queries/item_attempts.h"
#include "state/queries/items.h"
#include "state/tables.h"

namespace nl::state {
namespace {

/// An attempt that went back to the queue has no record and no successor, but it may have run
/// before a reboot.
std::int64_t count_requeued_starts(const Snapshot& snapshot, const AllocView& alloc) {
    const model::Job& job = alloc.job();
    const model::JobSummary* summary = snapshot.job_summary(job.namespace_, job.id);
    const auto has_lost = [](const auto& group) { return group.second.lost > 0; };
    // Such attempts count as lost, so most arrays need no search.
    if (summary == nullptr || std::ranges::none_of(summary->summary, has_lost)) {
        return 0;
    }
    std::int64_t out = 0;
    for (const AllocView other : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (was_requeued(other) && other.name_index() == alloc.name_index() &&
            other.job().create_index == job.create_index) {
            out += count_command_starts(other);
        }
    }
    return out;
}

}  // namespace

std::int64_t count_command_starts(const AllocView& alloc) {
    std::int64_t out = 0;
    for (const auto& entry : alloc.task_states()) {
        for (const model::TaskEvent& event : entry.second.events) {
            const bool is_void =
                event.type == "Terminated" && event.details.contains(model::kNodeFaultDetail);
            out += (event.type == "Started" ? 1 : 0) - (is_void ? 1 : 0);
        }
    }
    return std::max<std::int64_t>(out, 0);
}

std::vector<std::int64_t> count_earlier_attempts(const Snapshot& snapshot, const AllocView& alloc) {
    const model::Job& job = alloc.job();
    const std::uint32_t own = alloc.name_index();
    const model::ItemSequence* sequence = alloc.open_sequence();
    std::vector<std::int64_t> out(sequence != nullptr ? sequence->length : 1);
    out.front() = count_requeued_starts(snapshot, alloc);
    const model::RunStep* step = step_of_item(snapshot.tables(), alloc);
    // Items that have passed run again only in another version, or in another attempt of the step.
    const bool may_have_passed = job.version > 0 || (step != nullptr && step->since != Index{});
    for (std::uint64_t version = 0; version <= job.version; ++version) {
        const ItemByJob::Key first{
            pair_hash(job.namespace_, job.id),
            job.namespace_,
            job.id,
            job.create_index,
            version,
            alloc.task_group(),
            own - (may_have_passed ? std::min(own, model::kSequenceItemsMax) : 0)
        };
        ItemByJob::Key last = first;
        last.index = own + static_cast<std::uint32_t>(out.size());
        for (const ItemAttempt attempt :
             item_attempts(snapshot.tables().items.range<ItemByJob>(first, last))) {
            if (attempt.index >= own && attempt.index < last.index &&
                attempt.record->placed < alloc.create_index()) {
                const auto ran = snapshot.alloc(attempt.alloc_id());
                out.at(attempt.index - own) +=
                    ran ? std::max<std::int64_t>(count_command_starts(*ran), 1) : 1;
            }
        }
    }
    return out;
}

}  // namespace nl::state
