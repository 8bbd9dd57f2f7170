#pragma once
// Computes charts and summaries from a node's usage records. It performs no I/O of its own.

#include "drivers/usage/usage_store.h"
#include "protocol/usage_calls.h"

namespace nl::drivers {

/// The most jobs that a node's chart names.
inline constexpr std::size_t kChartJobsMax = 8;

struct UsageSource {
    /// Visits the records of the query's period, oldest first. It may be called twice.
    std::function<void(const UsageVisitor&)> scan{};
    /// The start of the first hour of the history. Earlier steps are not gaps.
    std::optional<std::int64_t> oldest_ms{};
};

/// The query's steps must be positive, and at most protocol::kUsageStepsMax. Gaps have no node
/// name.
model::UsageChart node_usage_chart(const protocol::UsageQuery& query, const UsageSource& source);
/// Reports gaps only if the job has run on this node during the period.
model::UsageChart job_usage_chart(const protocol::UsageQuery& query, const UsageSource& source);
/// Leaves the suggestions to the server, which also has the other nodes' data.
model::UsageReport usage_report(const protocol::UsageQuery& query, const UsageSource& source);

/// Answers a query of any view but Cards from the store, and from the record in progress.
protocol::UsageReply answer_usage_query(
    const protocol::UsageQuery& query, UsageStore& store, const UsageRecord& unfinished
);

}  // namespace nl::drivers
