#pragma once
// Requests that are meant for somebody else: another region, another agent.

#include "api/context.h"
#include "api/request.h"
#include "api/routes.h"
#include "base/error_reason.h"

#include <string>
#include <string_view>

namespace nl::api {

inline constexpr std::string_view kNoRegion = "No path to region";

inline Error unknown_region() {
    return fail(ErrorReason::UnknownRegion, ErrorCode::NotFound, "{}", kNoRegion).error();
}
/// Whether the request asks another region than the agent's, of a route that has one.
bool asks_other_region(const Request& request, const Route& route, const Context& context);

/// Whether the request names a region at all: what is looked at for each request.
bool names_region(const Request& request, const Route& route);
/// The region that the request is for, if that is another one than the agent's; else "". The query
/// counts first, then the body (`Region`), then the job in it, in which "global" is no choice:
/// canonicalizing gives it to a job without a region.
std::string other_region(const Request& request, const Route& route, const AgentView& agent);
/// Says in the query which region the request is for, so that nobody needs to read its body again.
void name_region(Request& request, const std::string& region);

/// Another agent that a request for a Local route names with `node_id` or `server_id`: the leader,
/// which holds the nodes' sessions, or the server at an RPC address. Neither: this agent answers.
struct OtherAgent {
    bool leader = false;
    std::string address;
};
OtherAgent other_agent(const Request& request, const Route& route, const Context& context);
/// Whoever asks an agent about "the node", naming none, means that agent's: before such a request
/// goes to the leader its `node_id` says so.
void name_own_node(Request& request, const Route& route, const Context& context);
/// Whether `server_id` names this server.
bool is_own_server(std::string_view server_id, const Context& context);

}  // namespace nl::api
