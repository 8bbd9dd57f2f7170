#include "state/queries/item_controls.h"

#include "model/runs/node_faults.h"
#include "state/queries/items.h"
#include "state/tables.h"

namespace nl::state {
namespace {

/// An item returns to the queue about 20 times for each faulty node before its job gives up.
constexpr int kRequeuedAttemptsMax = 200;

/// A node starts the command again after a reboot, in the same allocation. A start that a fault of
/// the node has ended did not reach the command.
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

}  // namespace

std::int64_t count_earlier_attempts(const Snapshot& snapshot, const AllocView& alloc) {
    const model::Job& job = alloc.job();
    std::int64_t out = 0;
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
    // An attempt that went back to the queue has no record, but it may have run before a reboot.
    Uuid previous = alloc.details().previous_allocation;
    for (int i = 0; i < kRequeuedAttemptsMax && !previous.is_nil(); ++i) {
        const auto attempt = snapshot.alloc(previous);
        if (!attempt) {
            break;
        }
        out += was_requeued(*attempt) ? count_command_starts(*attempt) : 0;
        previous = attempt->details().previous_allocation;
    }
    return out;
}

}  // namespace nl::state
