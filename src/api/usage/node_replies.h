#pragma once
// Sends one query of the usage history to several nodes at once. Internal to api.

#include "api/context.h"
#include "api/outcome.h"
#include "protocol/usage_calls.h"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace nl::api {

/// The most nodes that one request queries.
inline constexpr std::size_t kUsageNodesMax = 1000;

struct NodeUsageReply {
    Uuid node{};
    std::string node_name{};
    /// Unset if the node has not replied.
    std::optional<protocol::UsageReply> reply{};
    /// Why it has not, or is not recording, as in model::UsageGap::reason.
    std::string problem{};
    /// True if the node is known to keep no history, so that none is missing.
    bool has_no_history{};
};

/// Returns a query for the period that ends with the present step. It names only the jobs that the
/// caller may read.
protocol::UsageQuery usage_query(
    protocol::UsageView view, Duration step, std::int64_t steps, const Context& context
);

using UsageResponder = std::function<Response(const Context&, const std::vector<NodeUsageReply>&)>;

/// Calls `respond` with one entry for each node, in order, once all have replied or five seconds
/// have passed.
Outcome query_usage(
    const std::vector<const model::Node*>& nodes,
    const protocol::UsageQuery& query,
    UsageResponder respond
);

}  // namespace nl::api
