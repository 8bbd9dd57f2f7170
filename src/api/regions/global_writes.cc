#include "api/regions/global_writes.h"

#include "api/handling/body.h"
#include "api/routes.h"

#include <algorithm>
#include <array>
#include <string_view>

namespace nl::api {
namespace {

constexpr auto kGlobal = std::to_array<std::string_view>({
    "/v1/acl/auth-method",
    "/v1/acl/auth-method/{name}",
    "/v1/acl/binding-rule",
    "/v1/acl/binding-rule/{id}",
    "/v1/acl/bootstrap",
    "/v1/acl/policy/{name}",
    "/v1/acl/role",
    "/v1/acl/role/{id}",
    "/v1/namespace",
    "/v1/namespace/{name}",
    "/v1/node/pool/{name*}",
    "/v1/node/pools",
    "/v1/quota",
    "/v1/quota/{name}",
    "/v1/sentinel/policy/{name}",
});
/// Their auth method says where the token belongs; a login that has begun is known to one region.
constexpr auto kLogins = std::to_array<std::string_view>({
    "/v1/acl/login",
    "/v1/acl/oidc/auth-url",
    "/v1/acl/oidc/complete-auth",
});

bool is_one_of(std::string_view pattern, std::span<const std::string_view> patterns) {
    return std::ranges::find(patterns, pattern) != patterns.end();
}

}  // namespace

std::string other_authority(const AgentView& agent) {
    const Value* server = member(agent.config, "Server");
    std::string out = server != nullptr ? text_member(*server, "AuthoritativeRegion") : "";
    return out == agent.region ? std::string() : out;
}

bool may_write_global_object(const Request& request) {
    constexpr auto kNouns = std::to_array<std::string_view>(
        {"/v1/acl/", "/v1/namespace", "/v1/node/pool", "/v1/quota", "/v1/sentinel/"}
    );
    return request.method != "GET" && std::ranges::any_of(kNouns, [&](std::string_view noun) {
               return request.path.starts_with(noun);
           });
}

bool writes_global_object(const Request& request, const Context& context) {
    if (!may_write_global_object(request) || request.method == "HEAD") {
        return false;
    }
    const Found found = find_route(request.method, request.path);
    if (found.route == nullptr) {
        return false;
    }
    const std::string_view pattern = found.route->pattern;
    if (pattern.starts_with("/v1/acl/") && !context.agent->acl_enabled) {
        return false;  // Refused here as well as there.
    }
    if (is_one_of(pattern, kGlobal)) {
        return true;
    }
    if (request.method == "DELETE" && pattern == "/v1/acl/token/{accessor}") {
        const model::ACLToken* token = context.state.acl_token(found.values[0]);
        return token != nullptr && token->global;
    }
    const bool login = is_one_of(pattern, kLogins);
    if (!login && pattern != "/v1/acl/token" && pattern != "/v1/acl/token/{accessor}") {
        return false;
    }
    const auto body = body_object(request);
    if (!body) {
        return false;  // The handler says what is wrong with it.
    }
    if (login) {
        const model::ACLAuthMethod* method =
            context.state.acl_auth_method(text_member(*body, "AuthMethodName"));
        return method != nullptr && method->token_locality == "global";
    }
    return bool_member(*body, "Global");
}

}  // namespace nl::api
