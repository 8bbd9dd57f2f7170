// Instances of all services in one list. Ours: Nomad's routes need a request for each service, too
// many for a page that shows whether all of them are healthy. Beside it, where nodes publish them.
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

using state::TableId;

/// A cluster publishes at one or two; more would help nobody to find the right one.
constexpr std::size_t kPortsMax = 16;

Outcome list_instances(const Request& request, const PathValues&, const Context& context) {
    return read(
        request,
        context,
        [ns = namespace_of(request)](const Context& c, const ReadOptions& options) -> Result<Look> {
            std::vector<const model::ServiceRegistration*> rows;
            for (const auto& service :
                 ns == kAllNamespaces ? c.state.services() : c.state.services(ns)) {
                if (service.service_name.starts_with(options.prefix) &&
                    visible(c, ns, {policy::ObjectKind::Service, service.namespace_})) {
                    rows.push_back(&service);
                }
            }
            const auto name_of = [](const auto* row) {
                return fmt::format("{}.{}.{}", row->namespace_, row->service_name, row->id);
            };
            sort_by(rows, options.reverse, name_of);
            NL_TRY(
                Look look,
                list_page(
                    rows,
                    options,
                    TokenKind::Text,
                    [&](const auto* row) { return SortToken{0, name_of(row)}; },
                    [](const auto* row) { return wire::to_value(*row); },
                    [](std::string& out, const auto* row) { wire::append_json(out, *row); }
                )
            );
            look.index = waitable_index(c, TableId::Services);
            look.keys = {watch_list(TableId::Services, ns)};
            return look;
        }
    );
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

Outcome published_ports(const Request& request, const PathValues&, const Context& context) {
    return read(request, context, [](const Context& c, const ReadOptions&) -> Result<Look> {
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
    });
}

constexpr Route kServiceInstanceRoutes[] = {
    {{kGet, "/v1/services/instances", Where::Server, "ns:read-job|own-ns", ""},
     "List the instances of all services with their health.",
     list_instances,
     {.answer = "[]ServiceRegistration"}},
    {{kGet, "/v1/services/published", Where::Server, "ns:read-job|own-ns", ""},
     "Ports at which nodes publish services by their host names.",
     published_ports,
     {.answer = "PublishedPorts"}},
};

}  // namespace

std::span<const Route> service_instance_routes() {
    return kServiceInstanceRoutes;
}

}  // namespace nl::api
