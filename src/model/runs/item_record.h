#pragma once
// The lasting record of one attempt of a batch item. An item is one instance of a group that runs
// to completion. Records are written when an allocation ends, and outlast it and its job.

#include "base/codec.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/runs/item_sequence.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace nl::model {

/// How an attempt ended. Numbers are stored.
enum class ItemOutcome : unsigned char {
    Succeeded = 0,
    Failed = 1,
    TimedOut = 2,
    OutOfMemory = 3,
    /// Its node went down.
    Lost = 4,
    /// It was stopped by a user, a drain, an update or preemption.
    Stopped = 5,
    /// A user has cancelled this item alone. Requires feature level 12.
    Cancelled = 6,
};

/// Returns true if the item's own work is to blame.
constexpr bool is_failure(ItemOutcome outcome) {
    return outcome == ItemOutcome::Failed || outcome == ItemOutcome::TimedOut ||
           outcome == ItemOutcome::OutOfMemory;
}

/// What the items of one group of one job version have in common.
struct ItemGroup {
    std::string namespace_{};
    std::string job_id{};
    std::string parent_id{};
    Index job_create_index{};
    std::uint64_t job_version{};
    std::string name{};
    /// The accessor and the name of the token that submitted the job; "" without ACLs.
    std::string submitter{};
    std::string submitter_name{};
    WallTime submitted{};
    /// The number of items in the group.
    std::int64_t count{};
    /// A hash of what the items execute, without their resources, limits and placement.
    std::uint64_t work{};
    /// What each item requested, in MHz, MiB and hundredths of a device.
    std::int64_t cpu{};
    std::int64_t memory_mb{};
    std::int64_t devices{};
    /// Its own cores in thousandths, or 0 if it only had MHz. Requires feature level 12.
    std::int64_t millicores{};
    /// The GPUs among its devices, in hundredths. Unset before feature level 12.
    std::optional<std::int64_t> gpus{};

    NL_FIELDS(
        ItemGroup,
        (1, namespace_),
        (2, job_id),
        (3, parent_id),
        (4, job_create_index),
        (5, job_version),
        (6, name),
        (7, submitter),
        (8, submitter_name),
        (9, submitted),
        (10, count),
        (11, work),
        (12, cpu),
        (13, memory_mb),
        (14, devices),
        (20, millicores),
        (21, gpus)
    )
};

struct ItemRecord {
    /// Never null in a table. Records share it in memory.
    std::shared_ptr<const ItemGroup> group{};
    std::uint32_t index{};
    ItemOutcome outcome{};
    Uuid alloc_id{};
    /// The allocation's create index, which orders the attempts of an item.
    Index placed{};
    /// The item's value of `each`, as text; "" without `each`.
    std::string input{};
    /// Zero if no task started.
    WallTime started{};
    WallTime ended{};
    std::optional<std::int64_t> exit_code{};
    /// Zero if the node did not measure it.
    Duration cpu_time{};
    std::int64_t peak_memory_bytes{};
    /// The size of the attempt's standard output, if its node has reported it.
    std::optional<std::int64_t> stdout_bytes{};
    /// If it is not empty, the record stands for these successes from `index` on. `alloc_id` is
    /// then the first one's ID, `input` has all their inputs, and the times and the usage are
    /// totals. state/queries/item_attempts.h reads them singly. Requires feature level 15.
    std::vector<PassedItem> passed{};

    NL_FIELDS(
        ItemRecord,
        (1, group),
        (2, index),
        (3, outcome),
        (4, alloc_id),
        (5, placed),
        (6, input),
        (7, started),
        (8, ended),
        (9, exit_code),
        (10, cpu_time),
        (11, peak_memory_bytes),
        (20, stdout_bytes),
        (30, passed)
    )
};

/// An item that a resumed job does not run, because it has succeeded before.
struct ReusedItem {
    std::uint32_t index{};
    /// The attempt that succeeded, and the job version and the item's index at that time.
    Uuid alloc_id{};
    Index job_create_index{};
    std::uint64_t job_version{};
    std::uint32_t earlier_index{};
    /// With stored inputs, an entry has no `alloc_id`, and also stands for this many items that
    /// follow it in both versions. Requires feature level 15.
    std::uint32_t further{};

    NL_FIELDS(
        ReusedItem,
        (1, index),
        (2, alloc_id),
        (3, job_create_index),
        (4, job_version),
        (5, earlier_index),
        (6, further)
    )
};

inline std::int64_t count_reused_items(std::span<const ReusedItem> reused) {
    std::int64_t count = 0;
    for (const ReusedItem& entry : reused) {
        count += entry.further + 1;
    }
    return count;
}

}  // namespace nl::model
