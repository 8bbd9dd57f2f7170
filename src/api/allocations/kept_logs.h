#pragma once
// Logs of allocations that the servers have forgotten. Nodes keep them (protocol::KeptLogs) and the
// servers do not know which node does, so all that keep any are asked.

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

/// A node that does not answer for so long is passed over.
inline constexpr Duration kKeptLogsPatience = seconds(5);

/// Nodes that may keep logs and can be asked.
std::vector<Uuid> log_keepers(const Context& context);
/// Asks a node for logs of a job; or of allocations whose ids begin so.
NodeSource ask_for_job_logs(const Uuid& node, std::string_view ns, std::string_view job);
NodeSource ask_for_alloc_logs(const Uuid& node, std::string_view prefix);

/// The allocation that the text names, if the servers do not know it and nodes may have its logs.
std::optional<Uuid> forgotten_alloc(std::string_view text, const Context& context);
/// Finds the node that keeps the logs `wanted` asks for, and answers as `stream` does once its
/// source is known; with `mistake` if something is wrong with the request. Who may not read logs in
/// the allocation's namespace learns nothing of it. `named`: the allocation as the client wrote it.
Outcome stream_kept_logs(
    std::string named,
    const protocol::CallRequest& wanted,
    std::optional<Response> mistake,
    Stream stream,
    const Context& context
);

}  // namespace nl::api
