#pragma once
// Serves the logs of garbage-collected allocations. Nodes retain them (protocol::KeptLogs). Servers
// do not track which node has them, so they query every node that retains logs.

#include "api/context.h"
#include "api/outcome.h"
#include "base/time.h"
#include "base/uuid.h"
#include "protocol/node_calls.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

/// Nodes that do not respond within this time are skipped.
inline constexpr Duration kRetainedLogsTimeout = seconds(5);

/// Returns the reachable nodes that may have retained logs.
std::vector<Uuid> nodes_with_retained_logs(const Context& context);
/// Build a request to a node for retained logs, by job or by allocation ID prefix.
NodeSource request_job_logs(const Uuid& node, std::string_view ns, std::string_view job);
NodeSource request_alloc_logs(const Uuid& node, std::string_view prefix);

/// Parses an allocation ID, and returns it if it is not in the state and nodes may have its logs.
std::optional<Uuid> collected_alloc_id(std::string_view text, const Context& context);
/// Finds the node that has the `wanted` logs and serves them through `stream`. The Response, if
/// set, is a validation error to return instead. The allocation is hidden from callers who cannot
/// read logs in its namespace. `named` is the ID as the client wrote it.
Outcome stream_retained_logs(
    std::string named,
    const protocol::CallRequest& wanted,
    std::optional<Response> problem,
    Stream stream,
    const Context& context
);

/// Returns false for a member's logs that are on an untrusted node, or that belong to an earlier
/// user with the same name.
bool are_authentic_logs(const Context& context, const protocol::KeptLogs& logs, const Uuid& node);

}  // namespace nl::api
