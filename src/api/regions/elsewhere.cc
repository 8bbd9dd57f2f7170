#include "api/regions/elsewhere.h"

#include "api/handling/body.h"
#include "api/handling/body_limits.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>

namespace nl::api {

namespace {

bool takes(const Route& route, std::string_view parameter) {
    return fmt::format(" {} ", route.parameters).find(fmt::format(" {} ", parameter)) !=
           std::string::npos;
}

/// What Nomad sends to the servers of the region asked for.
bool has_region(const Route& route) {
    return route.where != Where::Local || route.regional;
}

/// Bodies with a member `Region` that is for whom the request is. Elsewhere the word has other
/// meanings: a store's region is Amazon's.
bool may_say_region(const Request& request, const Route& route) {
    constexpr auto kRequests = std::to_array<std::string_view>({
        "/v1/jobs",
        "/v1/job/",
        "/v1/validate/job",
        "/v1/deployment/",
        "/v1/evaluations",
        "/v1/search",
        "/v1/volume",
    });
    return route.where != Where::Local && !request.body.empty() && request.method != "GET" &&
           std::ranges::any_of(kRequests, [&](std::string_view known) {
               return route.pattern.starts_with(known);
           });
}

/// The end of the key, whose first letter clients write in either case.
constexpr std::string_view kRegionKey = "egion\"";
/// What a job without a region gets.
constexpr std::string_view kAnyRegion = "global";

/// Whether some member `Region`, wherever it is, holds the name of another region than `own`: most
/// bodies need not be decoded for that.
bool mentions_region(std::string_view body, std::string_view own) {
    constexpr std::string_view kSpace = " \t\r\n";
    for (std::size_t at = body.find(kRegionKey); at != std::string_view::npos;
         at = body.find(kRegionKey, at)) {
        at += kRegionKey.size();
        const std::size_t colon = body.find_first_not_of(kSpace, at);
        if (colon == std::string_view::npos || body[colon] != ':') {
            continue;
        }
        const std::size_t value = body.find_first_not_of(kSpace, colon + 1);
        if (value == std::string_view::npos || body[value] != '"') {
            continue;
        }
        const std::string_view rest = body.substr(value + 1);
        const std::string_view name = rest.substr(0, rest.find('"'));
        if (!name.empty() && name != own) {
            return true;
        }
    }
    return false;
}

std::string said_region(const Request& request, std::string_view own) {
    if (!mentions_region(request.body, own) || !check_body_limits(request.body)) {
        return {};
    }
    const auto body = wire::parse_json(request.body);
    if (!body) {
        return {};  // The handler says what is wrong with it.
    }
    std::string region = text_member(*body, "Region");
    if (const Value* job = member(*body, "Job"); region.empty() && job != nullptr) {
        region = text_member(*job, "Region");
    }
    return region == kAnyRegion ? std::string() : region;
}

}  // namespace

bool asks_other_region(const Request& request, const Route& route, const Context& context) {
    const auto region = request.param("region");
    return region && !region->empty() && *region != context.agent->region && has_region(route);
}

bool names_region(const Request& request, const Route& route) {
    return request.param("region").has_value() ||
           (may_say_region(request, route) && request.body.find(kRegionKey) != Bytes::npos);
}

std::string other_region(const Request& request, const Route& route, const AgentView& agent) {
    if (!has_region(route)) {
        return {};
    }
    std::string region(request.param("region").value_or(""));
    if (region.empty() && may_say_region(request, route)) {
        region = said_region(request, agent.region);
    }
    return region == agent.region ? std::string() : region;
}

void name_region(Request& request, const std::string& region) {
    std::erase_if(request.query, [](const NameValue& one) { return one.name == "region"; });
    request.query.push_back({"region", region});
}

bool is_own_server(std::string_view server_id, const Context& context) {
    const AgentView& agent = *context.agent;
    return agent.server && (server_id == agent.name ||
                            server_id == fmt::format("{}.{}", agent.name, agent.region) ||
                            server_id == fmt::format("{}", context.cluster.self) ||
                            (server_id == "leader" && context.cluster.is_leader()));
}

OtherAgent other_agent(const Request& request, const Route& route, const Context& context) {
    OtherAgent out;
    if (route.where != Where::Local) {
        return out;
    }
    if (!context.agent->server && route.servers_only) {
        out.leader = true;
        return out;
    }
    const auto node = takes(route, "node_id") ? request.param("node_id") : std::nullopt;
    const auto server = takes(route, "server_id") ? request.param("server_id") : std::nullopt;
    const bool names_node = node && !node->empty();
    const bool names_server = server && !server->empty();
    if (names_node == names_server) {
        return out;  // Neither; or both, which the handler refuses.
    }
    if (names_node) {
        out.leader = *node != context.agent->node_id.str() && !context.cluster.is_leader();
        return out;
    }
    if (is_own_server(*server, context)) {
        return out;
    }
    for (const Peer& peer : context.cluster.peers) {
        if (peer.id != context.cluster.self &&
            (*server == peer.name || *server == peer.name.substr(0, peer.name.find('.')) ||
             *server == fmt::format("{}", peer.id) ||
             (*server == "leader" && peer.id == context.cluster.leader))) {
            out.address = peer.address;
        }
    }
    out.leader = out.address.empty() && !context.agent->server;
    return out;
}

void name_own_node(Request& request, const Route& route, const Context& context) {
    const Uuid& own = context.agent->node_id;
    // Only these routes default to the agent's own node. Elsewhere node_id is a filter.
    const bool defaults_to_own =
        route.pattern.starts_with("/v1/client/") && takes(route, "node_id");
    if (!own.is_nil() && defaults_to_own && request.param("node_id").value_or("").empty()) {
        std::erase_if(request.query, [](const NameValue& one) { return one.name == "node_id"; });
        request.query.push_back({"node_id", own.str()});
    }
}

}  // namespace nl::api
