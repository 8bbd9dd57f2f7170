// Routes about the agent and the cluster: status, members, health, metrics.
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/jobs/job_metrics.h"
#include "api/regions/elsewhere.h"
#include "api/routes.h"
#include "api/status.h"
#include "api/volumes/engine_queries.h"
#include "base/letters.h"
#include "model/operator.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <expected>
#include <set>

namespace nl::api {
namespace {

struct HostAndPort {
    std::string host;
    std::int64_t port = 0;
};
HostAndPort split(std::string_view address) {
    HostAndPort out;
    const std::size_t colon = address.rfind(':');
    std::string_view host = address.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) {
        host = host.substr(1, host.size() - 2);
    }
    out.host = host;
    if (colon != std::string_view::npos) {
        const std::string_view digits = address.substr(colon + 1);
        std::from_chars(digits.data(), digits.data() + digits.size(), out.port);
    }
    return out;
}

/// `servers`: of the peer's region.
model::ServerMember member_of(const Peer& peer, std::size_t servers) {
    model::ServerMember out;
    const HostAndPort at = split(peer.address);
    out.name = peer.name;
    out.addr = at.host;
    // Both ports answer a join.
    out.port = peer.serf_port != 0 ? peer.serf_port : at.port;
    out.status = peer.alive ? "alive" : "failed";
    out.protocol_min = 1;
    out.protocol_max = 5;
    out.protocol_cur = 2;
    out.delegate_min = 2;
    out.delegate_max = 5;
    out.delegate_cur = 4;
    out.tags = {
        {"role", "nomad"},
        {"region", peer.region},
        {"dc", peer.datacenter},
        {"id", fmt::format("{}", peer.id)},
        {"build", peer.version},
        {"vsn", "1"},
        {"raft_vsn", "3"},
        {"rpc_addr", at.host},
        {"port", fmt::format("{}", at.port)},
        {"nomad_lite", peer.own_version},
    };
    out.tags.emplace("revision", peer.revision);
    out.tags.emplace("expect", fmt::format("{}", servers));
    if (servers == 1) {
        out.tags.emplace("bootstrap", "1");
    }
    return out;
}

/// Of another region, as that one last told of it.
Peer peer_of(const state::ServerRow& row) {
    const auto tag = [&](std::string_view name) {
        const auto found = row.tags.find(name);
        return found == row.tags.end() ? std::string() : found->second;
    };
    Peer out{.id = row.server, .name = row.name};
    out.region = row.region;
    out.datacenter = row.datacenter;
    out.address = row.rpc_address;
    out.http_address = row.http_address;
    out.version = row.version;
    out.own_version = tag("nomad_lite");
    out.revision = tag("revision");
    out.alive = row.status == "alive";
    const std::string port = tag("serf_port");
    std::from_chars(port.data(), port.data() + port.size(), out.serf_port);
    return out;
}

/// Those of other regions that have not left.
std::vector<Peer> far_servers(const Context& context) {
    std::vector<Peer> out;
    if (!context.state) {
        return out;
    }
    for (const state::ServerRow& row : context.state.servers()) {
        if (row.region != context.agent->region && row.status != "left") {
            out.push_back(peer_of(row));
        }
    }
    return out;
}

Outcome leader(const Request&, const PathValues&, const Context& context) {
    const Peer* peer = context.cluster.leader_peer();
    return json_response(json_quote(peer != nullptr ? peer->address : ""));
}

Outcome peers(const Request&, const PathValues&, const Context& context) {
    Value::List out;
    for (const Peer& peer : context.cluster.peers) {
        out.emplace_back(peer.address);
    }
    return json_response(wire::write_json(out));
}

Outcome regions(const Request&, const PathValues&, const Context& context) {
    std::set<std::string> names{context.agent->region};
    for (const Peer& peer : context.cluster.peers) {
        if (!peer.region.empty()) {
            names.insert(peer.region);
        }
    }
    for (const Peer& peer : far_servers(context)) {
        names.insert(peer.region);
    }
    return json_response(wire::write_json(Value::List(names.begin(), names.end())));
}

Outcome agent_self(const Request&, const PathValues&, const Context& context) {
    const AgentView& agent = *context.agent;
    model::ServerMember member;
    member.status = "none";
    if (const Peer* peer = context.cluster.peer(context.cluster.self)) {
        member = member_of(*peer, context.cluster.peers.size());
    }
    Value::Map stats;
    for (const auto& [group, values] : agent.stats) {
        Value::Map lines;
        for (const auto& [key, value] : values) {
            lines.emplace(key, value);
        }
        stats.emplace(group, std::move(lines));
    }
    return json_response(fmt::format(
        "{{\"config\":{},\"member\":{},\"stats\":{}}}",
        wire::write_json(agent.config),
        wire::to_json(member),
        wire::write_json(stats)
    ));
}

Outcome quorum_status(const Request&, const PathValues&, const Context& context) {
    Value::List all;
    for (const Peer& peer : context.cluster.peers) {
        all.emplace_back(Value::Map{
            {"ID", fmt::format("{}", peer.id)},
            {"Name", peer.name},
            {"Address", peer.address},
            {"Voter", peer.voter},
            {"Up", peer.alive}
        });
    }
    // A server that restarts without quorum may not know any tokens, so this route needs none. It
    // therefore reveals the servers only while there is no leader.
    const bool has_leader = context.cluster.leader != ServerId{};
    return json_response(wire::write_json(
        Value::Map{{"HasLeader", has_leader}, {"Servers", has_leader ? Value::List{} : all}}
    ));
}

Outcome members(const Request&, const PathValues&, const Context& context) {
    model::ServerMembersResponse out;
    out.server_name = context.agent->name;
    out.server_region = context.agent->region;
    out.server_dc = context.agent->datacenter;
    // Who answers stands first.
    for (const bool self : {true, false}) {
        for (const Peer& peer : context.cluster.peers) {
            if ((peer.id == context.cluster.self) == self) {
                out.members.push_back(member_of(peer, context.cluster.peers.size()));
            }
        }
    }
    const std::vector<Peer> far = far_servers(context);
    for (const Peer& peer : far) {
        const auto count = std::ranges::count(far, peer.region, &Peer::region);
        out.members.push_back(member_of(peer, static_cast<std::size_t>(count)));
    }
    return json_response(wire::to_json(out));
}

Outcome health(const Request& request, const PathValues&, const Context& context) {
    const std::string type = text_param(request, "type");
    const AgentView& agent = *context.agent;
    bool good = true;
    std::string out = "{";
    const auto add = [&](std::string_view name, bool ok, std::string_view message) {
        out += fmt::format(
            "{}\"{}\":{{\"message\":{},\"ok\":{}}}",
            out.size() > 1 ? "," : "",
            name,
            json_quote(ok ? "ok" : message),
            ok
        );
        good = good && ok;
    };
    if ((type.empty() && agent.client) || type == "client") {
        if (!agent.client) {
            add("client", false, "client not enabled");
        } else {
            add("client", agent.client_connected, agent.client_problem);
        }
    }
    if ((type.empty() && agent.server) || type == "server") {
        if (!agent.server) {
            add("server", false, "server not enabled");
        } else {
            add("server", context.cluster.leader != ServerId{}, kNoLeader);
        }
    }
    out += "}";
    return good ? json_response(out) : text_response(500, out);
}

Outcome servers(const Request&, const PathValues&, const Context& context) {
    if (!context.agent->client) {
        return text_response(501, std::string(kInvalidMethod));
    }
    std::set<std::string> addresses;
    for (const Peer& peer : context.cluster.peers) {
        addresses.insert(peer.address);
    }
    addresses.insert(context.agent->known_servers.begin(), context.agent->known_servers.end());
    return json_response(wire::write_json(Value::List(addresses.begin(), addresses.end())));
}

Outcome join(const Request& request, const PathValues&, const Context& context) {
    if (!context.agent->server) {
        return text_response(501, std::string(kInvalidMethod));
    }
    JoinServers call;
    for (const auto& [name, value] : request.query) {
        if (name == "address" && !value.empty()) {
            // Nomad's serf port, which answers joins here.
            const bool has_port = value.find(':') != std::string::npos;
            call.addresses.push_back(has_port ? value : value + ":4648");
        }
    }
    if (call.addresses.empty()) {
        return text_response(400, "missing address to join");
    }
    return ask_servers({std::move(call)}, [](const Context&, const ServerAnswered& answered) {
        return json_response(fmt::format(
            "{{\"error\":{},\"num_joined\":{},\"warning\":\"\"}}",
            json_quote(answered.result ? "" : answered.result.error().message),
            answered.joined
        ));
    });
}

Outcome force_leave(const Request& request, const PathValues&, const Context& context) {
    if (!context.agent->server) {
        return text_response(501, std::string(kInvalidMethod));
    }
    const std::string node = text_param(request, "node");
    if (node.empty()) {
        return text_response(400, "missing node to force leave");
    }
    if (!bool_param(request, "prune")) {
        return text_response(400, "invalid prune value");
    }
    return ask_servers({ForceLeave{node}}, [](const Context&, const ServerAnswered& answered) {
        return answered.result ? empty_response() : error_response(500, answered.result.error());
    });
}

Outcome metrics(const Request& request, const PathValues&, const Context& context) {
    static const Metrics kNone;
    const Metrics& measured = context.metrics ? *context.metrics : kNone;
    const Metrics jobs = job_metrics(context, measured.rules);
    ShownMetrics found{.interval = measured.interval};
    add_visible(found, measured, context);
    found.add(jobs, [](const Labels&) { return true; });
    if (text_param(request, "format") == "prometheus") {
        if (!context.agent->prometheus_metrics) {
            return text_response(415, "Prometheus is not enabled");
        }
        return Response{
            200,
            {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}},
            metrics_prometheus(found)
        };
    }
    return json_response(metrics_json(found, context.wall));
}

Outcome collect_garbage(const Request&, const PathValues&, const Context& context) {
    // The collection deletes stopped jobs, so their images are listed before it.
    const Value::Map query{{"NeededImages", needed_images(context)}, {"CollectImages", true}};
    return ask_servers(
        {CollectGarbage{}},
        [query](const Context& now, const ServerAnswered& answered) -> Outcome {
            if (!answered.result) {
                return error_response(answered.result.error());
            }
            return query_engines(
                now,
                "",
                "",
                query,
                [](const Context&, const Value::List&) -> Outcome { return empty_response(); }
            );
        }
    );
}

Outcome reconcile(const Request&, const PathValues&, const Context&) {
    return ask_servers({ReconcileSummaries{}}, [](const Context&, const ServerAnswered& answered) {
        return answered.result ? empty_response() : error_response(answered.result.error());
    });
}

Outcome openapi(const Request&, const PathValues&, const Context& context) {
    return json_response(openapi_json(context.agent->own_version));
}

/// Passes log lines on: bare with `plain`, else as frames.
class Monitor final : public StreamMachine {
public:
    explicit Monitor(bool plain) : plain_(plain) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        constexpr Duration kMonitorHeartbeat = seconds(1);
        StreamStep step;
        if (const auto* item = std::get_if<Item>(&input)) {
            step.bytes = plain_ ? item->bytes
                                : fmt::format("{{\"Data\":\"{}\"}}", base64_encode(item->bytes));
        } else if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            step.end = true;
            if (!ended->result && sent_) {
                step.cut = true;
            } else if (!ended->result) {
                step.instead = error_response(ended->result.error());
            }
            return step;
        } else if (std::holds_alternative<Tick>(input) && !plain_) {
            step.bytes = "{}";
        }
        if (!plain_) {
            step.wake = context.now + kMonitorHeartbeat;
        }
        sent_ = sent_ || !step.bytes.empty();
        return step;
    }

private:
    bool plain_;
    bool sent_ = false;
};

/// Where the log that is asked for is written: here (`own`), or on another node, which is asked for
/// `elsewhere`.
std::expected<StreamSource, Response> log_source(
    const Request& request,
    StreamSource own,
    protocol::CallRequest elsewhere,
    const Context& context
) {
    const std::string node = text_param(request, "node_id");
    const std::string server = text_param(request, "server_id");
    if (!node.empty() && !server.empty()) {
        return std::unexpected(text_response(400, "Cannot target node and server simultaneously"));
    }
    if (!server.empty() && !is_own_server(server, context)) {
        return std::unexpected(text_response(400, fmt::format("unknown Nomad server {}", server)));
    }
    if (node.empty() || node == context.agent->node_id.str()) {
        return own;
    }
    const auto id = path_uuid(node, "node");
    if (!id) {
        return std::unexpected(error_response(id.error()));
    }
    if (!context.state || context.state.node(*id) == nullptr) {
        return std::unexpected(text_response(404, fmt::format("Unknown node \"{}\"", node)));
    }
    WaitNode call;
    call.node = *id;
    call.patience = kNodePatience;
    call.request = std::move(elsewhere);
    call.request.method = protocol::CallMethod::AgentLog;
    return call;
}

Outcome log_stream(StreamSource source, bool plain) {
    Stream stream;
    stream.headers = {
        {"Content-Type", plain ? "text/plain" : "application/json"},
        {"X-Content-Type-Options", "nosniff"}
    };
    stream.source = std::move(source);
    stream.machine = std::make_unique<Monitor>(plain);
    return stream;
}

/// A flag of the log, and what Nomad calls it where it is refused.
Result<bool> log_flag(const Request& request, std::string_view name, std::string_view called) {
    const std::string text = text_param(request, name);
    if (text.empty()) {
        return false;
    }
    if (const auto value = parse_bool(text)) {
        return *value;
    }
    return fail(
        ErrorCode::InvalidArgument,
        "Unknown option for {}: strconv.ParseBool: parsing \"{}\": invalid syntax",
        called,
        text
    );
}

Outcome monitor(const Request& request, const PathValues&, const Context& context) {
    const auto plain = log_flag(request, "plain", "plain");
    const auto json = log_flag(request, "log_json", "log json");
    const auto location = log_flag(request, "log_include_location", "log include location");
    if (!plain || !json || !location) {
        return error_response(!plain ? plain.error() : !json ? json.error() : location.error());
    }
    std::string level = text_param(request, "log_level");
    level = level.empty() ? "info" : level;
    constexpr std::array<std::string_view, 5> kLevels{"trace", "debug", "info", "warn", "error"};
    if (std::ranges::find(kLevels, lower_case(level)) == kLevels.end()) {
        return text_response(400, fmt::format("Unknown log level: {}", level));
    }
    const std::string lines = text_param(request, "lines");
    std::uint64_t recent = 0;
    const auto read = std::from_chars(lines.data(), lines.data() + lines.size(), recent);
    if (!lines.empty() && (read.ec != std::errc{} || read.ptr != lines.data() + lines.size() ||
                           recent > LogSource::kRecentMax)) {
        return text_response(
            400,
            fmt::format("lines must be a number up to {}, not \"{}\"", LogSource::kRecentMax, lines)
        );
    }
    protocol::CallRequest elsewhere;
    elsewhere.log_level = level;
    elsewhere.log_json = *json;
    elsewhere.limit = static_cast<std::int64_t>(recent);
    auto source =
        log_source(request, LogSource{level, *json, recent}, std::move(elsewhere), context);
    return source ? log_stream(std::move(*source), *plain) : std::move(source.error());
}

/// A systemd unit's name that may be asked for: of an agent, and nothing a command could take for a
/// flag.
bool is_agent_unit(std::string_view unit) {
    constexpr std::size_t kUnitBytesMax = 255;
    return unit.size() <= kUnitBytesMax && !unit.starts_with('-') &&
           unit.find("nomad") != std::string_view::npos && std::ranges::all_of(unit, [](char c) {
               return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      std::string_view(":-_.\\@").find(c) != std::string_view::npos;
           });
}

/// What the agent has logged before: all of its log file, or a unit's journal.
Outcome export_log(const Request& request, const PathValues&, const Context& context) {
    const auto plain = flag(request, "plain");
    const auto on_disk = flag(request, "on_disk");
    const auto follow = flag(request, "follow");
    if (!plain || !on_disk || !follow) {
        return error_response(!plain ? plain.error() : !on_disk ? on_disk.error() : follow.error());
    }
    LogHistory history{
        .unit = text_param(request, "service_name"), .since = hours(72), .follow = *follow
    };
    if (*on_disk && !history.unit.empty()) {
        return text_response(400, "Cannot target journald and nomad log file simultaneously");
    }
    if (!*on_disk && history.unit.empty()) {
        return text_response(400, "Either -service-name or -on-disk must be set");
    }
    if (*on_disk && *follow) {
        return text_response(400, "Cannot follow log file");
    }
    if (!history.unit.empty() && !is_agent_unit(history.unit)) {
        return text_response(422, "service name must include 'nomad'");
    }
    if (const std::string since = text_param(request, "logs_since"); !since.empty()) {
        const auto parsed = parse_duration(since);
        if (!parsed || parsed->ns < 0) {
            return text_response(
                400,
                fmt::format("Unknown value for logs-since: time: invalid duration \"{}\"", since)
            );
        }
        history.since = *parsed;
    }
    protocol::CallRequest elsewhere;
    elsewhere.origin = *on_disk ? "file" : "journal";
    elsewhere.path = history.unit;
    elsewhere.offset = history.since.ns;
    elsewhere.follow = history.follow;
    auto source = log_source(request, std::move(history), std::move(elsewhere), context);
    return source ? log_stream(std::move(*source), *plain) : std::move(source.error());
}

constexpr Route kAgentRoutes[] = {
    {{kGet, "/v1/agent/self", Where::Local, "agent:read", ""}, "Read this agent's configuration and status.", agent_self},
    {{kGet, "/v1/agent/members", Where::Local, "node:read", ""},
     "List the servers.",
     members,
     {.answer = "ServerMembersResponse", .servers_only = true}},
    {{kGet, "/v1/agent/health", Where::Local, "anon", "type"}, "Check this agent's health.", health
    },
    {{kGet, "/v1/agent/servers", Where::Local, "agent:read", ""},
     "List the servers known to this client.",
     servers},
    {{kPut, "/v1/agent/join", Where::Local, "agent:write", "address"}, "Join a cluster.", join},
    {{kPut, "/v1/agent/force-leave", Where::Leader, "agent:write", "node prune"},
     "Remove a failed server.",
     force_leave},
    {{kGet,
      "/v1/agent/monitor",
      Where::Local,
      "agent:read",
      "log_level log_json log_include_location plain lines node_id server_id"},
     "Follow this agent's log.",
     monitor,
     {.any_method = true, .regional = true}},
    {{kGet,
      "/v1/agent/monitor/export",
      Where::Local,
      "agent:read",
      "on_disk follow plain logs_since service_name node_id server_id"},
     "Export this agent's past logs.",
     export_log,
     {.regional = true}},
    {{kGet, "/v1/metrics", Where::Local, "anon", "format"}, "Read this agent's metrics.", metrics},
    {{kGet, "/v1/openapi.json", Where::Local, "anon", ""}, "Read this OpenAPI description.", openapi},

    {{kGet, "/v1/status/leader", Where::Local, "anon", ""},
     "Read the leader's address.",
     leader,
     {.regional = true, .servers_only = true}},
    {{kGet, "/v1/status/quorum", Where::Local, "anon", ""},
     "List the servers that are up and missing while there is no leader.",
     quorum_status,
     {.regional = true, .servers_only = true}},
    {{kGet, "/v1/status/peers", Where::Local, "anon", ""},
     "List the servers' addresses.",
     peers,
     {.regional = true, .servers_only = true}},
    {{kGet, "/v1/regions", Where::Local, "anon", ""}, "Regions.", regions, {.servers_only = true}},
    {{kPut, "/v1/system/gc", Where::Leader, "management", ""},
     "Collect garbage now.",
     collect_garbage},
    {{kPut, "/v1/system/reconcile/summaries", Where::Leader, "management", ""},
     "Recompute job summaries.",
     reconcile},
};

}  // namespace

std::span<const Route> agent_routes() {
    return kAgentRoutes;
}

}  // namespace nl::api
