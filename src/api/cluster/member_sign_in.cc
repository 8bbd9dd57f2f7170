// The servers' part of a member's sign-in. The member's node makes the link and holds the session
// (agent/member_browsers.h), because only it can check the account.
#include "api/handling/access.h"
#include "api/request_bodies.h"
#include "api/routes.h"
#include "api/status.h"
#include "state/queries/trusted_nodes.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

Outcome approve_member_sign_in(
    const Request& /*request*/, const PathValues& /*path*/, const Context& context
) {
    const Caller& caller = caller_of(context);
    const model::Node* node = caller.member ? context.state.node(caller.member->node) : nullptr;
    if (!caller.member || node == nullptr || caller.is_browser) {
        return text_response(
            403, "only a team's member can request this link, with `nomad-lite ui -authenticate`"
        );
    }
    const auto hostname = node->attributes.find("unique.hostname");
    return json_response(wire::write_json(Value::Map{
        {"User", caller.member->name},
        {"Hostname", hostname == node->attributes.end() ? node->name : hostname->second},
        {"TrustIndex",
         static_cast<std::int64_t>(state::trusted_since(context.state, node->id).value)}
    }));
}

/// The HTTP listener answers these requests itself. They get here only through another socket.
Outcome reject_member_session(
    const Request& /*request*/, const PathValues& /*path*/, const Context& /*context*/
) {
    return text_response(403, "a member's session exists only on the agent's HTTP port");
}

constexpr Route kMemberSignInRoutes[] = {
    {{kPut, "/v1/submitter/sign-in", Where::Leader, "seen", ""},
     "Create the one-time code with which a member signs in to the web interface.",
     approve_member_sign_in,
     {.body = kNoBody}},
    {{kPut, "/v1/submitter/session", Where::Local, "anon", ""},
     "Exchange a member's one-time code for a session, on the machine that made it.",
     reject_member_session,
     {.body = "{Code:string}"}},
    {{kDelete, "/v1/submitter/session", Where::Local, "anon", ""},
     "End the caller's session as a member.",
     reject_member_session},
};

}  // namespace

std::span<const Route> member_sign_in_routes() {
    return kMemberSignInRoutes;
}

}  // namespace nl::api
