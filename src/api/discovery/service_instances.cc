// Lists the instances of all services, and the ports on which nodes publish them. Nomad's routes
// need one request per service, which is too many for a health overview.
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/answers/overview.h"
#include "wire/json.h"

#include <charconv>
#include <set>

namespace nl::api {
namespace {

/// Clusters typically publish on one or two ports, so a longer list would not be useful.
constexpr std::size_t kPortsMax = 16;

Result<Look> list_instances(const Context& c, const Query& query) {
    std::vector<const model::ServiceRegistration*> rows;
    for (const auto& service :
         query.ns == kAllNamespaces ? c.state.services() : c.state.services(query.ns)) {
        if (service.service_name.starts_with(query.options.prefix) &&
            visible(c, query.ns, {policy::ObjectKind::Service, service.namespace_})) {
            rows.push_back(&service);
        }
    }
    const auto name_of = [](const auto* row) {
        return fmt::format("{}.{}.{}", row->namespace_, row->service_name, row->id);
    };
    sort_by(rows, query.options.reverse, name_of);
    NL_TRY(
        Look look,
        list_page(
            rows,
            query.options,
            TokenKind::Text,
            [&](const auto* row) { return SortToken{0, name_of(row)}; },
            [](const auto* row, auto only) { return wire::to_value(*row, only); },
            [](std::string& out, const auto* row) { wire::append_json(out, *row); }
        )
    );
    look.index = waitable_index(c, TableId::Services);
    look.keys = {watch_list(TableId::Services, query.ns)};
    return look;
}

/// From an attribute such as "80,8080".
void add_ports(const model::Node& node, const std::string& attribute, std::set<std::int64_t>& out) {
    const auto found = node.attributes.find(attribute);
    if (found == node.attributes.end()) {
        return;
    }
    const char* at = found->second.data();
    const char* const end = at + found->second.size();
    while (at < end && out.size() < kPortsMax) {
        std::int64_t port = 0;
        const auto [rest, error] = std::from_chars(at, end, port);
        if (error != std::errc()) {
            return;
        }
        out.insert(port);
        at = rest + 1;
    }
}

Result<Look> published_ports(const Context& c, const Query&) {
    std::set<std::int64_t> http;
    std::set<std::int64_t> https;
    for (const model::Node& node : c.state.nodes()) {
        if (node.status != model::NodeStatus::Down) {
            add_ports(node, "nomad.publish.http", http);
            add_ports(node, "nomad.publish.https", https);
        }
    }
    const model::PublishedPorts ports{{http.begin(), http.end()}, {https.begin(), https.end()}};
    return Look{
        json_response(wire::to_json(ports)),
        c.state.table_index(TableId::Nodes),
        {state::watch_table(TableId::Nodes)},
        {}
    };
}

constexpr Route kServiceInstanceRoutes[] = {
    {{kGet, "/v1/services/instances", Where::Server, "ns:read-job|own-ns", ""},
     "List the instances of all services with their health.",
     reads<list_instances>,
     {.answer = "[]ServiceRegistration"}},
    {{kGet, "/v1/services/published", Where::Server, "ns:read-job|own-ns", ""},
     "List the ports on which nodes publish services by host name.",
     reads<published_ports>,
     {.answer = "PublishedPorts"}},
};

}  // namespace

std::span<const Route> service_instance_routes() {
    return kServiceInstanceRoutes;
}

}  // namespace nl::api
