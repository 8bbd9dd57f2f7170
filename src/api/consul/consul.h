#pragma once
// Consul's HTTP API (docs/consul-api.md). Its requests become requests of this API with a prefix
// before their path, so that they are admitted, recorded, passed on and parked like all others.
// Every server answers them, with or without a `consul_api` block of its own.

#include "api/context.h"
#include "api/request.h"
#include "api/routes.h"

#include <optional>
#include <string_view>

namespace nl::api::consul {

/// Without a slash before it: no path that reaches the agent's own port begins so.
inline constexpr std::string_view kPathPrefix = "consul:";

/// Rewrites a request that has reached `agent` at Consul's port: path, token, datacenter. Gives an
/// answer instead where its parameters cannot hold.
std::optional<Response> translate_request(Request& request, const AgentView& agent);
/// Gives an answer Consul's headers and words. `stale`: the request allowed any server to answer.
void translate_response(Response& response, bool stale);

/// The row for a path with kPathPrefix; there always is one.
Found find_row(std::string_view method, std::string_view path);

}  // namespace nl::api::consul
