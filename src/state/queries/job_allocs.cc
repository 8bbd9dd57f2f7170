#include "state/queries/job_allocs.h"

#include "state/queries/items.h"
#include "state/tables.h"

#include <cstddef>
#include <iterator>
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

/// Returns true if there are array items with this hash, and all belong to this version of the job.
bool owns_all_items(const AllocTable& table, std::uint32_t hash, const model::Job& job) {
    const auto items = table.range<ArrayItemByVersion>({hash}, {hash, Index(UINT64_MAX)});
    const auto is_own = [&](const AllocView& item) {
        return ArrayItemByVersion::key(item.row()) == ArrayItemByVersion::Key::of(hash, job);
    };
    return !items.empty() && is_own(*items.begin()) && is_own(*std::prev(items.end()));
}

}  // namespace

void visit_allocs_of_job(const Snapshot& state, Text ns, Text job_id, const AllocVisitor& visit) {
    const AllocTable& table = state.tables().allocs;
    // This also includes jobs with the same hash. The rows are not read yet.
    std::vector<const AllocRow*> rows;
    table.visit_entries<AllocByJob>(pair_hash(ns, job_id), [&](const Entry& entry) {
        rows.push_back(table.at(entry.slot));
    });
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

std::vector<std::uint32_t> visit_unsettled_allocs(
    const Snapshot& state, const model::Job& job, const AllocVisitor& visit
) {
    const AllocTable& table = state.tables().allocs;
    const std::uint32_t hash = pair_hash(job.namespace_, job.id);
    std::vector<std::uint32_t> settled;
    if (owns_all_items(table, hash, job)) {
        std::size_t total = 0;
        table.visit_entries<AllocByJob>(hash, [&](const Entry&) { ++total; });
        std::vector<Slot> unsettled;
        table.visit_entries<ArrayItemByName>(hash, [&](const Entry& entry) {
            if (entry.low == ArrayItemByName::kUnsettled) {
                unsettled.push_back(entry.slot);
            } else {
                settled.push_back(entry.low);
            }
        });
        // The index lacks the allocations of versions that were not arrays.
        if (settled.size() + unsettled.size() == total) {
            for (const Slot slot : unsettled) {
                visit(AllocView(*table.at(slot)));
            }
            return settled;
        }
        settled.clear();
    }
    visit_allocs_of_job(state, job.namespace_, job.id, [&](const AllocView& alloc) {
        if (version_of_job(alloc.job()) == version_of_job(job) && is_settled_item(alloc)) {
            settled.push_back(alloc.name_index());
        } else {
            visit(alloc);
        }
    });
    return settled;
}

Range<AllocRow> assigned_allocs(const Snapshot& state, const Uuid& node) {
    return state.tables().allocs.owned<AssignedAllocByNode>(
        OwnedKey::of(node, Uuid{}),
        OwnedKey::of(node, kLastUuid),
        [&](const AllocRow& row) { return row.node->id == node; }
    );
}

}  // namespace nl::state
