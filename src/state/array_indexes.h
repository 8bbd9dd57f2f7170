#pragma once
// Indexes with which the scheduler skips an array's finished items without reading their rows.
// Internal to state: other modules use them through state/queries/job_allocs.h.

#include "model/runs/steps.h"
#include "state/alloc_row.h"

#include <compare>
#include <cstdint>
#include <string_view>

namespace nl::state {

inline bool is_array_item(const AllocRow& row) {
    const model::Job& job = AllocView(row).job();
    return job.task_groups.size() == 1 && job.type == "batch" && model::is_workflow(job);
}

/// Returns true for an item that completed at its first attempt, and that nothing refers to.
inline bool is_settled_item(const AllocView& alloc) {
    if (alloc.client_status() != model::AllocClientStatus::Complete || alloc.server_terminal()) {
        return false;
    }
    const AllocDetails& details = alloc.details();
    return !details.sequence && details.previous_allocation.is_nil() &&
           details.next_allocation.is_nil() &&
           !details.desired_transition.force_reschedule.value_or(false);
}

/// A covering index: the entry of a settled item has its name index. The other items follow in ID
/// order. All versions of all jobs with the same hash are mixed.
struct ArrayItemByName {
    static constexpr std::uint32_t kUnsettled = UINT32_MAX;
    struct Key {
        std::uint32_t job_hash{};
        std::uint32_t name_index{};

        std::uint64_t prefix() const { return std::uint64_t{job_hash} << 32U | name_index; }
        friend auto operator<=>(const Key&, const Key&) = default;
    };
    static bool has(const AllocRow& row) { return is_array_item(row); }
    static Key key(const AllocRow& row) {
        const bool is_settled = is_settled_item(AllocView(row));
        return {row.origin->share->job_hash, is_settled ? row.name_index : kUnsettled};
    }
};

/// The first and the last entry of a hash show whether all of its items belong to one version.
struct ArrayItemByVersion {
    struct Key {
        std::uint32_t job_hash{};
        Index job_create_index{};
        std::uint64_t job_version{};
        std::string_view namespace_{};
        std::string_view job_id{};

        static Key of(std::uint32_t hash, const model::Job& job) {
            return {hash, job.create_index, job.version, job.namespace_, job.id};
        }
        std::uint64_t prefix() const { return std::uint64_t{job_hash} << 32U; }
        friend auto operator<=>(const Key&, const Key&) = default;
    };
    static bool has(const AllocRow& row) { return is_array_item(row); }
    static Key key(const AllocRow& row) {
        return Key::of(row.origin->share->job_hash, AllocView(row).job());
    }
};

}  // namespace nl::state
