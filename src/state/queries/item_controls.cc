#include "state/queries/item_controls.h"

#include "model/runs/node_faults.h"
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

std::int64_t count_earlier_attempts(const Snapshot& snapshot, const AllocView& alloc) {
    const model::Job& job = alloc.job();
    std::int64_t out = count_requeued_starts(snapshot, alloc);
    for (std::uint64_t version = 0; version <= job.version; ++version) {
        const ItemByJob::Key first{
            pair_hash(job.namespace_, job.id),
            job.namespace_,
            job.id,
            job.create_index,
            version,
            alloc.task_group(),
            alloc.name_index()
        };
        ItemByJob::Key last = first;
        last.placed = alloc.create_index();
        for (const model::ItemRecord& record :
             snapshot.tables().items.range<ItemByJob>(first, last)) {
            const auto attempt = snapshot.alloc(record.alloc_id);
            out += attempt ? std::max<std::int64_t>(count_command_starts(*attempt), 1) : 1;
        }
    }
    return out;
}

}  // namespace nl::state
