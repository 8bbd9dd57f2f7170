#pragma once
// Consul's HTTP API (docs/reference/consul-api.md). Requests get a path prefix, and are then
// authorized, audited, forwarded and parked like any other request. Every server handles them, even
// without a `consul_api` block.

#include "api/context.h"
#include "api/request.h"
#include "api/routes.h"

#include <optional>
#include <string_view>

namespace nl::api::consul {

/// The path prefix that marks Consul API requests. It has no leading slash, so it cannot match a
/// path received on the agent's main port.
inline constexpr std::string_view kPathPrefix = "consul:";

/// Rewrites the path, token and datacenter of a request received on the Consul port. Returns an
/// error response if the parameters are invalid.
std::optional<Response> translate_request(Request& request, const AgentView& agent);
/// Converts a response to Consul's headers and messages. `stale` is true for stale reads.
void translate_response(Response& response, bool stale);

/// Returns the route for a path that starts with kPathPrefix. Unknown paths get a fallback route.
Found find_row(std::string_view method, std::string_view path);

}  // namespace nl::api::consul
