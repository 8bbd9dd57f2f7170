#pragma once
// The table of item records (model/runs/item_record.h). Internal to state: other modules read it
// through state/queries/items.h.

#include "model/runs/item_record.h"
#include "state/containers/table.h"

#include <compare>
#include <cstdint>
#include <string_view>

namespace nl::state {

/// Orders a job's records by version, group, item and attempt.
struct ItemByJob {
    struct Key {
        std::uint32_t job_hash{};
        std::string_view namespace_{};
        std::string_view job_id{};
        Index job_create_index{};
        std::uint64_t job_version{};
        std::string_view group{};
        std::uint32_t index{};
        Index placed{};
        Uuid alloc_id{};

        std::uint64_t prefix() const { return static_cast<std::uint64_t>(job_hash) << 32U; }
        friend auto operator<=>(const Key&, const Key&) = default;
    };
    static Key key(const model::ItemRecord& row) {
        const model::ItemGroup& group = *row.group;
        return {
            pair_hash(group.namespace_, group.job_id),
            group.namespace_,
            group.job_id,
            group.job_create_index,
            group.job_version,
            group.name,
            row.index,
            row.placed,
            row.alloc_id
        };
    }
};

/// Orders all records by their end, the oldest first.
struct ItemByEnd {
    struct Key {
        /// In nanoseconds since the epoch.
        std::uint64_t ended{};
        Uuid alloc_id{};

        std::uint64_t prefix() const { return ended; }
        friend auto operator<=>(const Key&, const Key&) = default;
    };
    static Key key(const model::ItemRecord& row) {
        return {static_cast<std::uint64_t>(row.ended.unix_ns), row.alloc_id};
    }
};

using ItemTable = Table<model::ItemRecord, ItemByJob, ItemByEnd>;

}  // namespace nl::state
