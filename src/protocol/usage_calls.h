#pragma once
// The node call that reads the node's history of usage.

#include "model/answers/usage_history.h"
#include "protocol/node_calls.h"

namespace nl::protocol {

/// `path` is an encoded UsageQuery. The response items together are one encoded UsageReply. Errors:
/// FailedPrecondition if the history is turned off.
inline constexpr auto kUsageCall = static_cast<CallMethod>(90);

inline constexpr Duration kUsageRetention = hours(14 * 24);
inline constexpr std::int64_t kUsageStepsMax = 1000;
/// The most tasks in a summary.
inline constexpr std::size_t kUsageTasksMax = 1000;

enum class UsageView : unsigned char { NodeChart, JobChart, Summary, Cards };

struct UsageQuery {
    UsageView view{};
    /// The period has `steps` steps, and starts at a multiple of the step. Times are milliseconds.
    std::int64_t start_ms{};
    std::int64_t step_ms{};
    std::int64_t steps{};
    /// Unless `sees_all` is set, the reply names only jobs in these namespaces that were created
    /// after the given index.
    bool sees_all{};
    Map<std::uint64_t> namespaces{};
    /// Select jobs for JobChart and Summary. An empty value selects all.
    std::string namespace_{};
    std::string job_id{};

    NL_FIELDS(
        UsageQuery,
        (1, view),
        (2, start_ms),
        (3, step_ms),
        (4, steps),
        (5, sees_all),
        (6, namespaces),
        (7, namespace_),
        (8, job_id)
    )
};

/// The latest measurement of a GPU. Unknown values are model::kUnmeasured.
struct CardStatus {
    std::string id{};
    std::int64_t load_percent{};
    std::int64_t memory_bytes{};
    std::int64_t memory_total_bytes{};
    /// How long one job has held the card without using it.
    Duration idle{};

    NL_FIELDS(
        CardStatus,
        (1, id),
        (2, load_percent),
        (3, memory_bytes),
        (4, memory_total_bytes),
        (5, idle)
    )
};

struct UsageReply {
    model::UsageChart chart{};
    model::UsageReport report{};
    std::vector<CardStatus> cards{};
    /// Why the node is not recording now, as in model::UsageGap::reason.
    std::string problem{};

    NL_FIELDS(UsageReply, (1, chart), (2, report), (3, cards), (4, problem))
};

}  // namespace nl::protocol
