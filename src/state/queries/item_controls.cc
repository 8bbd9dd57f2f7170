#include "state/queries/item_controls.h"

#include "state/tables.h"

namespace nl::state {

std::int64_t count_earlier_attempts(const Snapshot& snapshot, const AllocView& alloc) {
    const model::Job& job = alloc.job();
    const ItemByJob::Key first{
        pair_hash(job.namespace_, job.id),
        job.namespace_,
        job.id,
        job.create_index,
        job.version,
        alloc.task_group(),
        alloc.name_index()
    };
    ItemByJob::Key last = first;
    last.placed = alloc.create_index();
    return std::ranges::distance(snapshot.tables().items.range<ItemByJob>(first, last));
}

}  // namespace nl::state
