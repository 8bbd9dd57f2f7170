#include "state/queries/job_allocs.h"

#include "state/tables.h"

#include <cstddef>
#include <vector>

namespace nl::state {
namespace {

/// The prefetch distance for rows. The data that a row points to is prefetched at half this
/// distance.
constexpr std::size_t kRowsAhead = 16;

/// A row is larger than a cache line, so prefetch both ends.
void fetch_row(const AllocRow* row) {
    __builtin_prefetch(row);
    __builtin_prefetch(&row->client);
}

void fetch_parts(const AllocRow& row) {
    __builtin_prefetch(row.origin.get());
    // Each item with reserved cores has details, in which the scheduler reads these fields.
    if (const AllocDetails* details = row.details.get()) {
        __builtin_prefetch(&details->desired_transition.force_reschedule);
        __builtin_prefetch(&details->previous_allocation);
        __builtin_prefetch(&details->next_allocation.bytes.back());
    }
}

}  // namespace

void visit_allocs_of_job(
    const Snapshot& state, Text ns, Text job_id, const std::function<void(const AllocView&)>& visit
) {
    const AllocTable& table = state.tables().allocs;
    // The range also includes jobs with the same hash. The rows are not read yet.
    const Range<AllocRow> entries = table.range<AllocByJob>(
        JobOwnedKey::of(ns, job_id, Uuid{}), JobOwnedKey::of(ns, job_id, kLastUuid)
    );
    std::vector<const AllocRow*> rows;
    for (auto it = entries.begin(); it != entries.end(); ++it) {
        rows.push_back(table.at(it.slot()));
    }
    const GroupShare* known = nullptr;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (i + kRowsAhead < rows.size()) {
            fetch_row(rows[i + kRowsAhead]);
        }
        if (i + kRowsAhead / 2 < rows.size()) {
            fetch_parts(*rows[i + kRowsAhead / 2]);
        }
        const GroupShare* share = rows[i]->origin->share.get();
        if (share != known) {
            if (share->job->id != job_id || share->job->namespace_ != ns) {
                continue;
            }
            known = share;
        }
        visit(AllocView(*rows[i]));
    }
}

std::vector<AllocView> resource_holders(const Snapshot& state, const Uuid& node) {
    const Slot slot = state.node_slot(node);
    NL_ASSERT(slot != kNoSlot);
    const std::int32_t count = state.columns().chunk_of(slot).live_allocs[Columns::place_of(slot)];
    std::vector<AllocView> out;
    for (const AllocView alloc : state.allocs_of_node(node)) {
        if (std::ssize(out) == count) {
            break;
        }
        if (alloc.holds_resources()) {
            out.push_back(alloc);
        }
    }
    return out;
}

}  // namespace nl::state
