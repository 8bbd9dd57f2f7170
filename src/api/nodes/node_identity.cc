// The identity of a node: a JSON Web Token, signed by the servers, that says which node its bearer
// is. The node keeps it; each call brings it a fresh one, which it takes when its own is due or
// when it is told to. Source: Nomad's page on node identities.
#include "api/access/keyring.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/saturate.h"
#include "policy/identity.h"
#include "protocol/node_calls.h"

#include <fmt/format.h>

namespace nl::api {
namespace {

constexpr Duration kNodeIdentityLife = hours(24);

/// The token's middle part is the object that clients want to see.
Outcome identity_claims(const std::string& token) {
    const std::size_t first = token.find('.');
    const std::size_t second = token.find('.', first + 1);
    const auto claims =
        first == std::string::npos || second == std::string::npos
            ? fail(ErrorCode::Internal, "the node's identity is not a valid JWT: expected three parts")
            : base64url_decode(std::string_view(token).substr(first + 1, second - first - 1));
    return claims ? Outcome(json_response(fmt::format("{{\"Claims\":{}}}", *claims)))
                  : error_response(claims.error());
}

Result<std::string> new_node_identity(
    const model::Node& node, Duration life, const policy::RootKey& key, const Context& context
) {
    const std::string& region = context.agent->region;
    policy::Claims claims;
    claims.region = region;
    claims.issuer = context.agent->oidc_issuer;
    claims.id = new_id(context).str();
    claims.issued_at = context.wall;
    claims.expires_at = context.wall + clamp_duration(life);
    claims.subject = fmt::format("node:{}:{}:{}:default", region, node.node_pool, node.id);
    claims.extra["nomad_node_id"] = node.id.str();
    claims.extra["nomad_node_pool"] = node.node_pool;
    claims.extra["nomad_node_datacenter"] = node.datacenter;
    if (!node.node_class.empty()) {
        claims.extra["nomad_node_class"] = node.node_class;
    }
    return policy::sign_identity(claims, key, policy::SigningAlgorithm::EdDSA);
}

Outcome ask_identity(const std::string& named, bool renew, const Context& context) {
    Uuid id = context.agent->node_id;
    if (!named.empty()) {
        NL_TRY(const auto& parsed, path_uuid(named, "node"));
        id = parsed;
    } else if (id.is_nil()) {
        return text_response(400, "No local Node and node_id not provided");
    }
    const model::Node* node = context.state.node(id);
    if (node == nullptr) {
        return text_response(404, fmt::format("Unknown node \"{}\"", id));
    }
    const policy::RootKey* key = active_key(context);
    if (key == nullptr) {
        return await_key(context, [named, renew](const Context& c) {
            return ask_identity(named, renew, c);
        });
    }
    const model::NodePool* pool = context.state.node_pool(node->node_pool);
    const Duration life = pool != nullptr && pool->node_identity_ttl.ns > 0
                              ? pool->node_identity_ttl
                              : kNodeIdentityLife;
    NL_TRY(const auto& token, new_node_identity(*node, life, *key, context));
    WaitNode call;
    call.node = id;
    call.request.method = protocol::CallMethod::AgentHost;
    call.request.path = "identity";
    call.request.set["token"] = token;
    if (renew) {
        call.request.set["renew"] = "true";
    }
    // When two thirds of its life are over.
    call.request.offset = (context.wall + Duration{clamp_duration(life).ns / 3 * 2}).unix_ns;
    return ask_node(
        std::move(call),
        [renew](const Context&, const NodeAnswered& answered) -> Outcome {
            if (!answered.items) {
                return error_response(answered.items.error());
            }
            if (answered.items->empty()) {
                return text_response(500, "the node returned an empty response");
            }
            return renew ? Outcome(json_response("{}")) : identity_claims(answered.items->front());
        }
    );
}

Outcome get_node_identity(const Request& request, const PathValues&, const Context& context) {
    return ask_identity(text_param(request, "node_id"), false, context);
}

Outcome renew_node_identity(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, optional_body(request));
    const std::string named = text_member(body, "NodeID");
    return ask_identity(named.empty() ? text_param(request, "node_id") : named, true, context);
}

constexpr Route kNodeIdentityRoutes[] = {
    {{kGet, "/v1/client/identity", Where::Server, "node:read", "node_id"},
     "Read a node's identity claims.",
     get_node_identity},
    {{kPut, "/v1/client/identity/renew", Where::Server, "node:write", "node_id"},
     "Renew a node's identity.",
     renew_node_identity},
};

}  // namespace

std::span<const Route> node_identity_routes() {
    return kNodeIdentityRoutes;
}

}  // namespace nl::api
