// Consul's /v1/agent and /v1/status routes. They report the services and checks of the agent that
// received the request, as recorded in the servers' state.
#include "api/access/acl.h"
#include "api/consul/catalog_view.h"
#include "api/consul/rows.h"
#include "api/handling/body.h"
#include "api/handling/listing.h"
#include "api/status.h"
#include "base/letters.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::api::consul {
namespace {

/// The Consul version that this API emulates. Clients check it.
constexpr const char* kConsulVersion = "1.22.0";

Response value_response(const Value& value) {
    return json_response(wire::write_json(value));
}

Value member_value(const Context& c, const Host& host, bool is_server, std::string_view address) {
    constexpr int kAlive = 1;
    constexpr int kFailed = 4;
    return Value::Map{
        {"Name", host.name},
        {"Addr", host.address},
        {"Port", server::split_address(address).second},
        {"Tags",
         Value::Map{
             {"role", is_server ? "consul" : "node"},
             {"dc", datacenter_name(c)},
             {"id", host.id.str()},
             {"build", kConsulVersion},
             {"vsn", "2"},
             {"segment", ""}
         }},
        {"Status", host.alive ? kAlive : kFailed},
        {"ProtocolMin", 1},
        {"ProtocolMax", 5},
        {"ProtocolCur", 2},
        {"DelegateMin", 2},
        {"DelegateMax", 5},
        {"DelegateCur", 4},
    };
}

Outcome agent_self(const Request&, const PathValues&, const Context& c) {
    const AgentView& agent = *c.agent;
    const Peer* leader = c.cluster.leader_peer();
    const Value::Map stats{
        {"server", agent.server ? "true" : "false"},
        {"leader", leader != nullptr && leader->id == c.cluster.self ? "true" : "false"},
        {"leader_addr", leader == nullptr ? "" : leader->address},
    };
    const Host host{
        .id = agent.node_id,
        .name = agent.name,
        .address = server::split_address(agent.http_address).first
    };
    return value_response(Value::Map{
        {"Config",
         Value::Map{
             {"Datacenter", datacenter_name(c)},
             {"PrimaryDatacenter", datacenter_name(c)},
             {"NodeName", agent.name},
             {"NodeID", agent.node_id.str()},
             {"Revision", "nomad-lite " + agent.own_version},
             {"Server", agent.server},
             {"Version", kConsulVersion}
         }},
        {"DebugConfig", Value::Map{{"ConnectEnabled", false}, {"GRPCPort", -1}}},
        {"Member", member_value(c, host, agent.server, agent.http_address)},
        {"Stats", Value::Map{{"consul", stats}}},
        {"Meta", Value::Map()},
    });
}

Outcome agent_members(const Request&, const PathValues&, const Context& c) {
    Value::List out;
    for (const Host& host : visible_hosts(c)) {
        const bool is_server = host.server != nullptr;
        out.push_back(member_value(
            c, host, is_server, is_server ? host.server->address : host.node->http_addr
        ));
    }
    return value_response(std::move(out));
}

std::vector<Instance> local_instances(const Request& request, const Context& c) {
    const std::vector<Host> hosts = visible_hosts(c);
    const auto own = std::ranges::find(hosts, text_param(request, kAgentName), &Host::name);
    // Callers without access to nodes can still see services.
    const Host unseen{.id = Uuid::parse(text_param(request, kAgentNode)).value_or(Uuid())};
    return instances_on(c, own != hosts.end() ? *own : unseen);
}

Outcome filtered_by_id(const Request& request, const Value::List& values, std::string_view id) {
    NL_TRY(const RowFilter filter, RowFilter::parse(text_param(request, "filter")));
    Value::Map out;
    for (const Value& value : values) {
        NL_TRY(const bool matches, filter.matches([&](auto) { return value; }));
        if (matches) {
            out[text_member(value, id)] = value;
        }
    }
    return value_response(std::move(out));
}

Outcome agent_services(const Request& request, const PathValues&, const Context& c) {
    Value::List services;
    for (const Instance& one : local_instances(request, c)) {
        services.push_back(value_of_json(service_json(c, one)));
    }
    return filtered_by_id(request, services, "ID");
}

Outcome agent_checks(const Request& request, const PathValues&, const Context& c) {
    Value::List checks;
    for (const Host& host : visible_hosts(c)) {
        if (host.name == text_param(request, kAgentName) && host.is_in_maintenance()) {
            checks.push_back(value_of_json(node_checks_json(host).back()));
        }
    }
    for (const Instance& one : local_instances(request, c)) {
        std::ranges::transform(
            service_checks_json(c, one), std::back_inserter(checks), value_of_json
        );
    }
    return filtered_by_id(request, checks, "CheckID");
}

Outcome agent_service(const Request& request, const PathValues& path, const Context& c) {
    for (const Instance& one : local_instances(request, c)) {
        if (one.described(c).shown.id == path[0]) {
            return json_response(service_json(c, one));
        }
    }
    return coded_response(404, "unknown service ID: " + path[0]);
}

/// The HTTP status code reflects the health, for use by load balancers.
template <bool ById>
Outcome agent_health(const Request& request, const PathValues& path, const Context& c) {
    Value::List found;
    bool passes = true;
    for (const Instance& one : local_instances(request, c)) {
        if ((ById ? one.described(c).shown.id : one.row.service_name) == path[0]) {
            passes = passes && !one.described(c).shown.unhealthy;
            found.emplace_back(Value::Map{
                {"AggregatedStatus", one.described(c).shown.unhealthy ? "critical" : "passing"},
                {"Service", value_of_json(service_json(c, one))},
                {"Checks", value_of_json(list_json(service_checks_json(c, one)))}
            });
        }
    }
    if (found.empty()) {
        return coded_response(
            404, fmt::format("Service{} {} not found", ById ? "Id" : "Name", path[0])
        );
    }
    Response out = text_param(request, "format") == "text"
                       ? coded_response(200, passes ? "passing" : "critical")
                       : value_response(ById ? found.front() : Value(found));
    out.status = passes ? 200 : 503;
    return out;
}

Outcome status_leader(const Request&, const PathValues&, const Context& c) {
    const Peer* leader = c.cluster.leader_peer();
    return value_response(leader == nullptr ? std::string() : leader->address);
}

Outcome status_peers(const Request&, const PathValues&, const Context& c) {
    Value::List out;
    for (const Peer& peer : c.cluster.peers) {
        if (peer.voter) {
            out.emplace_back(peer.address);
        }
    }
    return value_response(std::move(out));
}

/// The regions, this one first.
Outcome datacenters(const Request&, const PathValues&, const Context& c) {
    Outcome regions = handle({.method = "GET", .path = "/v1/regions"}, c);
    const auto* response = std::get_if<Response>(&regions);
    const Value names =
        response == nullptr ? Value() : wire::parse_json(response->content()).value_or(Value());
    Value::List out(1, Value(datacenter_name(c)));
    for (const Value& name : names.as_list() != nullptr ? *names.as_list() : Value::List()) {
        if (name != Value(c.agent->region)) {
            out.push_back(name);
        }
    }
    return value_response(std::move(out));
}

constexpr Route kAgentRows[] = {
    {{kGet, "consul:/v1/agent/self", Where::Local, "agent:read", ""}, "Read this agent.", agent_self
    },
    {{kGet, "consul:/v1/agent/members", Where::Server, "seen", ""}, "List agents.", agent_members},
    {{kGet, "consul:/v1/agent/services", Where::Server, "seen", ""},
     "List local services.",
     agent_services},
    {{kGet, "consul:/v1/agent/service/{id*}", Where::Server, "seen", ""},
     "Read a local service.",
     agent_service},
    {{kGet, "consul:/v1/agent/checks", Where::Server, "seen", ""},
     "List local checks.",
     agent_checks},
    {{kGet, "consul:/v1/agent/health/service/name/{name*}", Where::Server, "seen", ""},
     "Read a local service's health.",
     agent_health<false>},
    {{kGet, "consul:/v1/agent/health/service/id/{id*}", Where::Server, "seen", ""},
     "Read a local instance's health.",
     agent_health<true>},
    {{kGet, "consul:/v1/status/leader", Where::Server, "anon", ""},
     "Read the leader.",
     status_leader},
    {{kGet, "consul:/v1/status/peers", Where::Server, "anon", ""}, "List the voters.", status_peers
    },
    {{kGet, "consul:/v1/catalog/datacenters", Where::Server, "anon", ""}, "Regions.", datacenters},
};

}  // namespace

std::span<const Route> agent_rows() {
    return kAgentRows;
}

}  // namespace nl::api::consul
