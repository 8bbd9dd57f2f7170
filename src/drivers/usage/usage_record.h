#pragma once
// The stored records of a node's history of usage (docs/formats/usage_history.md). Times are
// milliseconds since the Unix epoch.

#include "base/codec.h"

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

namespace nl::drivers {

/// The most rows in a record. Further ones are summed in a row without names.
inline constexpr std::size_t kUsageRowsMax = 10'000;

/// A task of a job, and what one instance of its latest version reserves.
struct UsageOwner {
    std::string namespace_{};
    /// The parent's ID for a child of a periodic or parameterized job.
    std::string job_id{};
    std::string group{};
    std::string task{};
    /// The lowest create index of the jobs with this ID that have contributed.
    std::uint64_t job_index{};
    std::uint64_t version{};
    /// When that version was submitted, or 0 for a child job.
    std::int64_t release_ms{};
    bool is_batch{};
    bool is_item{};
    std::int64_t cpu_mhz{};
    /// 0 unless the task reserves cores.
    std::int64_t millicores{};
    std::int64_t memory_mb{};
    /// The speed of the node's cores.
    std::int64_t core_mhz{};

    NL_FIELDS(
        UsageOwner,
        (1, namespace_),
        (2, job_id),
        (3, group),
        (4, task),
        (5, job_index),
        (6, version),
        (7, release_ms),
        (8, is_batch),
        (9, is_item),
        (10, cpu_mhz),
        (11, millicores),
        (12, memory_mb),
        (13, core_mhz)
    )
};

using UsageKey = std::tuple<std::string, std::string, std::string, std::string>;
UsageKey usage_key(const UsageOwner& owner);
/// Adopts the later release, and the lower index.
void merge_usage_owner(UsageOwner& owner, const UsageOwner& more);

/// What all instances of a task have used during a record. An array is therefore one row.
struct UsageRow {
    UsageOwner owner{};

    // Sums.
    std::int64_t run_ms{};
    std::int64_t cpu_ms{};
    std::int64_t memory_kib_seconds{};
    std::int64_t card_ms{};
    std::int64_t busy_card_ms{};
    std::int64_t completions{};
    std::int64_t memory_kills{};

    // Peaks of the sum over the instances. `limit_mb` is 0 if they have no limit.
    std::int64_t memory_kib{};
    std::int64_t card_memory_kib{};
    std::int64_t reserved_millicores{};
    std::int64_t reserved_mb{};
    std::int64_t limit_mb{};

    // Peaks of one instance.
    std::int64_t instance_memory_kib{};
    std::int64_t killed_at_mb{};
    std::int64_t last_kill_ms{};
    /// 1 if the peak of a running service, or of a whole successful run, is more than a lower
    /// bound.
    std::int64_t has_whole_peak{};

    NL_FIELDS(
        UsageRow,
        (1, owner),
        (2, run_ms),
        (3, cpu_ms),
        (4, memory_kib_seconds),
        (5, card_ms),
        (6, busy_card_ms),
        (7, completions),
        (8, memory_kills),
        (9, memory_kib),
        (10, card_memory_kib),
        (11, reserved_millicores),
        (12, reserved_mb),
        (13, limit_mb),
        (14, instance_memory_kib),
        (15, killed_at_mb),
        (16, last_kill_ms),
        (17, has_whole_peak)
    )
};

/// The most periods that a record keeps for one card. It drops the later ones.
inline constexpr std::size_t kCardHoldsMax = 1000;

/// A period during which a job has held a card.
struct CardHold {
    std::string namespace_{};
    std::string job_id{};
    std::uint64_t job_index{};
    std::int64_t start_ms{};
    std::int64_t end_ms{};

    NL_FIELDS(CardHold, (1, namespace_), (2, job_id), (3, job_index), (4, start_ms), (5, end_ms))
};

/// Extends an earlier period of the job if the gap is short, as between two items of an array.
void add_card_hold(std::vector<CardHold>& holds, const CardHold& hold);

struct CardRow {
    std::string id{};
    /// For how long the load is known, and how much of that time the card has worked.
    std::int64_t measured_ms{};
    std::int64_t busy_ms{};
    std::int64_t memory_kib{};
    std::vector<CardHold> holds{};

    NL_FIELDS(CardRow, (1, id), (2, measured_ms), (3, busy_ms), (4, memory_kib), (5, holds))
};

/// The usage of a node during about a minute, or during an hour.
struct UsageRecord {
    std::int64_t start_ms{};
    std::int64_t end_ms{};
    /// How much of that period the agent has measured.
    std::int64_t covered_ms{};
    /// The whole machine's CPU time and peak memory.
    std::int64_t cpu_ms{};
    std::int64_t memory_kib{};
    /// The peaks of what all tasks together have reserved.
    std::int64_t reserved_millicores{};
    std::int64_t reserved_mb{};
    std::vector<UsageRow> rows{};
    std::vector<CardRow> cards{};

    NL_FIELDS(
        UsageRecord,
        (1, start_ms),
        (2, end_ms),
        (3, covered_ms),
        (4, cpu_ms),
        (5, memory_kib),
        (6, reserved_millicores),
        (7, reserved_mb),
        (8, rows),
        (9, cards)
    )
};

/// Adds a later record to `sum`, which may be empty.
void merge_usage_record(UsageRecord& sum, const UsageRecord& more);

/// The counters at the end of the latest record, from which a restarted agent continues.
struct UsageCheckpoint {
    std::int64_t time_ms{};
    std::int64_t host_cpu_ns{};
    /// By TaskId::str(). The value is negative if the task has not been measured.
    Map<std::int64_t> task_cpu_ns{};
    /// By card ID.
    Map<std::int64_t> card_idle_ns{};

    NL_FIELDS(UsageCheckpoint, (1, time_ms), (2, host_cpu_ns), (3, task_cpu_ns), (4, card_idle_ns))
};

}  // namespace nl::drivers
