#pragma once
// API types for the history of usage (docs/reference/usage.md). These extend Nomad's API. Times are
// nanoseconds since the Unix epoch, and CPU usage is in thousandths of a core.

#include "base/codec.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::model {

/// Marks a value that was not measured.
inline constexpr std::int64_t kUnmeasured = -1;

/// One value for each step of a chart.
using UsageValues = std::vector<std::int64_t>;

struct UsageSeries {
    /// Both are empty for a sum.
    std::string namespace_{};
    std::string job_id{};
    UsageValues millicores{};
    UsageValues memory_bytes{};

    NL_FIELDS(UsageSeries, (1, namespace_), (2, job_id), (3, millicores), (4, memory_bytes))
};

/// A period during which a job has held a GPU.
struct CardPeriod {
    std::string card_id{};
    /// Both are empty if the caller may not see the job.
    std::string namespace_{};
    std::string job_id{};
    std::int64_t start_time{};
    std::int64_t end_time{};

    NL_FIELDS(
        CardPeriod, (1, card_id), (2, namespace_), (3, job_id), (4, start_time), (5, end_time)
    )
};

struct CardSeries {
    /// The GPU's ID. It is empty for the sum over a job's GPUs, whose load can exceed 100.
    std::string id{};
    UsageValues load_percent{};
    UsageValues memory_bytes{};

    NL_FIELDS(CardSeries, (1, id), (2, load_percent), (3, memory_bytes))
};

struct ReleaseMark {
    std::int64_t time{};
    std::uint64_t version{};

    NL_FIELDS(ReleaseMark, (1, time), (2, version))
};

/// The memory kills within one step. `time` is that of the last.
struct MemoryKillMark {
    std::int64_t time{};
    std::int64_t count{};

    NL_FIELDS(MemoryKillMark, (1, time), (2, count))
};

/// Data that a node has not provided.
struct UsageGap {
    /// Empty if the caller may not know the node.
    std::string node_name{};
    /// Completes a sentence that begins with the node, such as "is unreachable".
    std::string reason{};
    /// Both are 0 if the gap has no known bounds.
    std::int64_t start_time{};
    std::int64_t end_time{};

    NL_FIELDS(UsageGap, (1, node_name), (2, reason), (3, start_time), (4, end_time))
};

struct UsageChart {
    std::int64_t start_time{};
    /// In nanoseconds.
    std::int64_t step{};
    /// The mean CPU usage and the peak memory of the whole machine, or of the job's tasks.
    UsageSeries total{};
    /// The sum of the tasks' reservations.
    UsageSeries reserved{};
    std::vector<CardSeries> cards{};
    std::vector<UsageGap> gaps{};
    /// The latest periods, up to 1,000 for each card.
    std::vector<CardPeriod> card_holders{};

    /// For a node: the mean usage of its largest visible jobs, and that of all others together.
    std::vector<UsageSeries> jobs{};
    UsageSeries other_jobs{};

    /// For a job: the sum of its tasks' memory limits, unmeasured while a task has none.
    UsageValues limit_bytes{};
    std::vector<ReleaseMark> releases{};
    std::vector<MemoryKillMark> memory_kills{};

    NL_FIELDS(
        UsageChart,
        (1, start_time),
        (2, step),
        (3, total),
        (4, reserved),
        (5, cards),
        (6, gaps),
        (7, jobs),
        (8, other_jobs),
        (9, limit_bytes),
        (10, releases),
        (11, memory_kills),
        (12, card_holders)
    )
};

/// What the instances of one task reserve and have used. Amounts are those of one instance.
struct TaskUsageSummary {
    std::string namespace_{};
    std::string job_id{};
    std::string task_group{};
    std::string task{};
    bool is_batch{};
    /// True for `job submit -here`, whose items can reserve a fraction of a core.
    bool is_item{};

    std::int64_t first_time{};
    std::int64_t last_time{};
    /// Sums over all instances.
    double run_seconds{};
    double cpu_seconds{};
    /// The number of instances that have exited successfully.
    std::int64_t completions{};

    /// The latest reservation. `reserved_millicores` is 0 unless the task reserves cores.
    std::int64_t reserved_cpu{};
    std::int64_t reserved_millicores{};
    std::int64_t reserved_memory_mb{};

    std::int64_t mean_cpu{};
    std::int64_t mean_millicores{};
    /// The mean of the busiest hour, in MHz and in thousandths of a core.
    std::int64_t busiest_cpu{};
    std::int64_t busiest_millicores{};
    std::int64_t peak_memory_bytes{};
    /// False if that is only a lower bound.
    bool has_whole_peak{};
    std::int64_t memory_kills{};
    /// The highest limit at which an instance was killed.
    std::int64_t killed_at_mb{};
    /// The time for which GPUs were held and measured, and how much of it they worked.
    double card_seconds{};
    double busy_card_seconds{};

    /// These equal the reservation if no change is suggested.
    std::int64_t suggested_cpu{};
    std::int64_t suggested_millicores{};
    std::int64_t suggested_memory_mb{};
    /// Why the suggestion is not simply the usage plus headroom, or "".
    std::string note{};

    NL_FIELDS(
        TaskUsageSummary,
        (1, namespace_),
        (2, job_id),
        (3, task_group),
        (4, task),
        (5, is_batch),
        (6, is_item),
        (7, first_time),
        (8, last_time),
        (9, run_seconds),
        (10, cpu_seconds),
        (11, completions),
        (12, reserved_cpu),
        (13, reserved_millicores),
        (14, reserved_memory_mb),
        (15, mean_cpu),
        (16, mean_millicores),
        (17, busiest_cpu),
        (18, busiest_millicores),
        (19, peak_memory_bytes),
        (20, memory_kills),
        (21, killed_at_mb),
        (22, card_seconds),
        (23, busy_card_seconds),
        (24, suggested_cpu),
        (25, suggested_millicores),
        (26, suggested_memory_mb),
        (27, note),
        (28, has_whole_peak)
    )
};

struct UsageReport {
    /// The tasks that have reserved the most memory over time come first.
    std::vector<TaskUsageSummary> tasks{};
    bool is_truncated{};
    std::vector<UsageGap> gaps{};

    NL_FIELDS(UsageReport, (1, tasks), (2, is_truncated), (3, gaps))
};

struct CardHolder {
    std::string namespace_{};
    std::string job_id{};
    std::string submitter_name{};
    /// When the job's last allocation on the card reaches its time limit, or 0 if one has none.
    std::int64_t deadline{};

    NL_FIELDS(CardHolder, (1, namespace_), (2, job_id), (3, submitter_name), (4, deadline))
};

/// A GPU and its present use.
struct CardUsage {
    Uuid node_id{};
    std::string node_name{};
    std::string id{};
    std::string name{};
    /// False if the card is unhealthy or its node is not ready.
    bool is_available{};
    std::vector<CardHolder> holders{};
    /// The number of further jobs on the card, which the caller may not see.
    std::int64_t other_holders{};
    /// Each is kUnmeasured if it is unknown, or if the caller may not see it.
    std::int64_t load_percent{};
    std::int64_t memory_bytes{};
    std::int64_t memory_total_bytes{};
    /// Set once the card has been held and idle for an hour.
    std::int64_t idle_since{};

    NL_FIELDS(
        CardUsage,
        (1, node_id),
        (2, node_name),
        (3, id),
        (4, name),
        (5, is_available),
        (6, holders),
        (7, other_holders),
        (8, load_percent),
        (9, memory_bytes),
        (10, memory_total_bytes),
        (11, idle_since)
    )
};

}  // namespace nl::model
