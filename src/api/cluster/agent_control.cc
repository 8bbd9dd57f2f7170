// Routes that change or look into one agent: schedulers, known servers, reload, host, profiles.
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/regions/elsewhere.h"
#include "api/routes.h"
#include "api/status.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>

namespace nl::api {
namespace {

constexpr std::string_view kServerOnly = "Server only endpoint";
constexpr std::string_view kCore = "_core";
constexpr std::array<std::string_view, 5> kSchedulers{
    "service", "batch", "system", "sysbatch", kCore
};

Value::List texts(const std::vector<std::string>& list) {
    return {list.begin(), list.end()};
}

Outcome schedulers(const Request&, const PathValues&, const Context& context) {
    const AgentView& agent = *context.agent;
    if (!agent.server) {
        return text_response(400, std::string(kServerOnly));
    }
    const bool leads = context.cluster.is_leader();
    // The same for as long as the server is the same.
    Rng own(context.cluster.self.value);
    const Uuid server = Uuid::random(own);
    Value::List workers;
    for (std::int64_t i = 0; i < agent.num_schedulers; ++i) {
        workers.emplace_back(Value::Map{
            {"id", Uuid::derived(server, static_cast<std::uint64_t>(i)).str()},
            {"enabled_schedulers", texts(agent.enabled_schedulers)},
            {"started", to_rfc3339(agent.started)},
            {"status", leads ? "Started" : "Paused"},
            {"workload_status", "WaitingToDequeue"}
        });
    }
    return json_response(wire::write_json(Value::Map{
        {"server_id", fmt::format("{}.{}", agent.name, agent.region)},
        {"schedulers", std::move(workers)}
    }));
}

std::string scheduler_config_json(const AgentView& agent) {
    return wire::write_json(Value::Map{
        {"server_id", fmt::format("{}.{}", agent.name, agent.region)},
        {"num_schedulers", agent.num_schedulers},
        {"enabled_schedulers", texts(agent.enabled_schedulers)}
    });
}

Outcome scheduler_config(const Request&, const PathValues&, const Context& context) {
    return context.agent->server ? json_response(scheduler_config_json(*context.agent))
                                 : text_response(400, std::string(kServerOnly));
}

Outcome set_scheduler_config(const Request& request, const PathValues&, const Context& context) {
    const AgentView& agent = *context.agent;
    if (!agent.server) {
        return text_response(400, std::string(kServerOnly));
    }
    const auto body = body_object(request);
    if (!body) {
        return text_response(400, "Invalid request: " + body.error().message);
    }
    if (member(*body, "num_schedulers") == nullptr &&
        member(*body, "enabled_schedulers") == nullptr) {
        return text_response(400, "Invalid request");
    }
    SetSchedulers call{
        .count = int_member(*body, "num_schedulers").value_or(agent.num_schedulers),
        .kinds = text_list_member(*body, "enabled_schedulers")
    };
    if (call.kinds.empty()) {
        call.kinds = agent.enabled_schedulers;
    }
    // Without "_core" nobody would collect the garbage.
    const bool known = std::ranges::all_of(call.kinds, [](const std::string& kind) {
        return std::ranges::find(kSchedulers, kind) != kSchedulers.end();
    });
    if (call.count < 0 || !known || std::ranges::find(call.kinds, kCore) == call.kinds.end()) {
        return text_response(400, "Invalid request");
    }
    return ask_servers({call}, [call](const Context& c, const ServerAnswered& answered) {
        if (!answered.result) {
            return error_response(answered.result.error());
        }
        AgentView changed = *c.agent;
        changed.num_schedulers = call.count;
        changed.enabled_schedulers = call.kinds;
        return json_response(scheduler_config_json(changed));
    });
}

/// What is wrong with a server's address, "host", "host:port" or "[ip]:port"; "" if nothing is.
std::string address_problem(std::string_view address) {
    constexpr std::size_t kHostBytesMax = 253;
    const std::size_t bracket = address.rfind(']');
    const std::size_t colon = address.rfind(':');
    const bool bare = colon != address.find(':') && bracket == std::string_view::npos;
    const bool has_port = !bare && colon != std::string_view::npos &&
                          (bracket == std::string_view::npos || colon > bracket);
    const std::string_view host = has_port ? address.substr(0, colon) : address;
    const bool good =
        !host.empty() && host.size() <= kHostBytesMax && std::ranges::all_of(host, [](char c) {
            return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                   std::string_view("-._:[]%").find(c) != std::string_view::npos;
        });
    if (!good) {
        return fmt::format("lookup {}: no such host", host);
    }
    if (!has_port) {
        return "";
    }
    const std::string_view port = address.substr(colon + 1);
    std::uint64_t number = 0;
    const auto [end, failed] = std::from_chars(port.data(), port.data() + port.size(), number);
    if (failed != std::errc() || end != port.data() + port.size()) {
        return fmt::format("lookup tcp/{}: unknown port", port);
    }
    return number == 0 || number > UINT16_MAX ? fmt::format("address {}: invalid port", port) : "";
}

Outcome set_servers(const Request& request, const PathValues&, const Context& context) {
    if (!context.agent->client) {
        return text_response(501, std::string(kInvalidMethod));
    }
    SetServers call;
    for (const auto& [name, value] : request.query) {
        if (name != "address" || value.empty()) {
            continue;
        }
        if (const std::string problem = address_problem(value); !problem.empty()) {
            return text_response(400, fmt::format("1 error occurred:\n\t* {}\n\n", problem));
        }
        call.addresses.push_back(value);
    }
    if (call.addresses.empty()) {
        return text_response(400, "missing server address");
    }
    return ask_servers({std::move(call)}, [](const Context&, const ServerAnswered& answered) {
        return answered.result ? empty_response() : error_response(answered.result.error());
    });
}

Outcome reload(const Request&, const PathValues&, const Context&) {
    return ask_servers({ReloadAgent{}}, [](const Context&, const ServerAnswered& answered) {
        return answered.result ? empty_response() : error_response(500, answered.result.error());
    });
}

Outcome host(const Request& request, const PathValues&, const Context& context) {
    const std::string node = text_param(request, "node_id");
    const std::string server = text_param(request, "server_id");
    if (!node.empty() && !server.empty()) {
        return text_response(400, "Can only forward to either client node or server");
    }
    if (node.empty() && server.empty()) {
        return json_response(wire::write_json(context.agent->host));
    }
    const auto answer = [](std::string_view id, std::string_view data) {
        return json_response(fmt::format("{{\"AgentID\":{},\"HostData\":{}}}", json_quote(id), data)
        );
    };
    if (!server.empty()) {
        if (is_own_server(server, context)) {
            return answer(server, wire::write_json(context.agent->host));
        }
        return text_response(500, fmt::format("unknown Nomad server {}", server));
    }
    NL_TRY(const auto& id, path_uuid(node, "node"));
    if (id == context.agent->node_id) {
        return answer(node, wire::write_json(context.agent->host));
    }
    if (!context.state || context.state.node(id) == nullptr) {
        return text_response(404, fmt::format("Unknown node \"{}\"", node));
    }
    WaitNode call;
    call.node = id;
    call.request.method = protocol::CallMethod::AgentHost;
    return ask_node(
        std::move(call),
        [node, answer](const Context&, const NodeAnswered& answered) -> Outcome {
            if (!answered.items) {
                return error_response(answered.items.error());
            }
            return answered.items->empty() ? text_response(500, "the node returned an empty response")
                                           : answer(node, answered.items->front());
        }
    );
}

Outcome profile(const Request& request, const PathValues& path, const Context& context) {
    // With access control a token that may write the agent is enough.
    if (!context.agent->enable_debug && !context.agent->acl_enabled) {
        return text_response(404, "404 page not found\n");
    }
    const std::string server = text_param(request, "server_id");
    const std::string node = text_param(request, "node_id");
    if (!node.empty() && !server.empty()) {
        return text_response(400, "Cannot target node and server simultaneously");
    }
    if (!server.empty() && !is_own_server(server, context)) {
        return text_response(500, fmt::format("unknown Nomad server {}", server));
    }
    if (!node.empty() && node != context.agent->node_id.str()) {
        const auto id = path_uuid(node, "node");
        const model::Node* other = id && context.state ? context.state.node(*id) : nullptr;
        return other == nullptr ? text_response(404, fmt::format("Unknown node \"{}\"", node))
                                : text_response(
                                      501,
                                      fmt::format(
                                          "profile requests are not forwarded: send the request to agent {} at {}",
                                          other->name,
                                          other->http_addr
                                      )
                                  );
    }
    ReadProfile call;
    call.name = path[0];
    call.span = seconds(1);
    // Clients send 0 for what they do not say.
    const std::string span = text_param(request, "seconds");
    if (!span.empty() && span != "0") {
        const auto parsed = parse_duration(span + "s");
        if (!parsed || parsed->ns <= 0 || *parsed > seconds(60)) {
            return text_response(400, "seconds must be a number from 1 to 60");
        }
        call.span = *parsed;
    }
    return ask_servers({std::move(call)}, [](const Context&, ServerAnswered answered) -> Outcome {
        if (!answered.result) {
            return error_response(answered.result.error());
        }
        return Response{
            200, {{"Content-Type", "application/octet-stream"}}, std::move(answered.bytes)
        };
    });
}

constexpr Route kAgentControlRoutes[] = {
    {{kGet, "/v1/agent/schedulers", Where::Local, "agent:read", ""},
     "List this server's scheduler workers.",
     schedulers},
    {{kGet, "/v1/agent/schedulers/config", Where::Local, "agent:read", ""},
     "Read this server's scheduler worker configuration.",
     scheduler_config},
    {{kPut, "/v1/agent/schedulers/config", Where::Local, "agent:write", ""},
     "Set this server's scheduler worker count and enabled schedulers.",
     set_scheduler_config},
    {{kPut, "/v1/agent/servers", Where::Local, "agent:write", "address"},
     "Set the servers this client tries.",
     set_servers},
    {{kPut, "/v1/agent/reload", Where::Local, "agent:write", ""},
     "Reload this agent's configuration.",
     reload},
    {{kGet, "/v1/agent/host", Where::Local, "agent:write", "node_id server_id"},
     "Read information about this agent's host.",
     host,
     {.regional = true}},
    {{kGet,
      "/v1/agent/pprof/{name}",
      Where::Local,
      "agent:write",
      "seconds debug gc node_id server_id"},
     "Profile this agent.",
     profile,
     {.regional = true}},
};

}  // namespace

std::span<const Route> agent_control_routes() {
    return kAgentControlRoutes;
}

}  // namespace nl::api
