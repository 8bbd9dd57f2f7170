// Routes of services (native discovery).
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "base/bytes.h"
#include "sched/reconcile/serving.h"
#include "state/commands/records.h"
#include "wire/json.h"

#include <charconv>
#include <set>

namespace nl::api {
namespace {

Result<Look> list_services(const Context& c, const Query& query) {
    NL_TRY(const RowFilter filter, list_filter(query.options));
    std::map<std::string, std::map<std::string, std::set<std::string>>> found;
    for (const auto& service :
         query.ns == kAllNamespaces ? c.state.services() : c.state.services(query.ns)) {
        if (!visible(c, query.ns, {policy::ObjectKind::Service, service.namespace_})) {
            continue;
        }
        NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                   return wire::to_value(service, only);
               }));
        if (!takes) {
            continue;
        }
        auto& tags = found[service.namespace_][service.service_name];
        tags.insert(service.tags.begin(), service.tags.end());
    }
    std::vector<model::ServiceRegistrationListStub> out;
    for (const auto& [name, services] : found) {
        model::ServiceRegistrationListStub stub;
        stub.namespace_ = name;
        for (const auto& [service, tags] : services) {
            model::ServiceRegistrationStub entry;
            entry.service_name = service;
            entry.tags.assign(tags.begin(), tags.end());
            stub.services.push_back(std::move(entry));
        }
        out.push_back(std::move(stub));
    }
    return Look{
        json_response(wire::to_json(out)),
        waitable_index(c, TableId::Services),
        {watch_list(TableId::Services, query.ns)},
        {}
    };
}

struct Choose {
    std::size_t count = 0;
    std::string key;
};
Result<std::optional<Choose>> parse_choose(const std::string& text) {
    if (text.empty()) {
        return std::optional<Choose>();
    }
    const std::size_t bar = text.find('|');
    Choose out;
    const auto [end, failed] =
        std::from_chars(text.data(), text.data() + std::min(bar, text.size()), out.count);
    const bool good = failed == std::errc() && bar != std::string::npos &&
                      end == text.data() + bar && out.count > 0 && bar + 1 < text.size();
    if (!good) {
        return fail(
            ErrorCode::InvalidArgument,
            "failed to choose services: Parameter for choose must be in form '<number>|<key>'"
        );
    }
    out.key = text.substr(bar + 1);
    return std::optional(std::move(out));
}

/// Rendezvous hashing: each key has its own stable order of the instances.
void choose_some(std::vector<const model::ServiceRegistration*>& rows, const Choose& choose) {
    std::ranges::sort(rows, {}, [&](const auto* row) {
        return std::pair(crc32c(row->id, crc32c(choose.key)), row->id);
    });
    if (rows.size() > choose.count) {
        rows.resize(choose.count);
    }
}

Outcome get_service(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& choose, parse_choose(text_param(request, "choose")));
    NL_TRY(const auto& healthy, flag(request, "healthy"));
    return read(
        request,
        context,
        [ns = namespace_of(request), name = path[0], healthy, choose](
            const Context& c, const ReadOptions& options
        ) -> Result<Look> {
            std::vector<const model::ServiceRegistration*> rows;
            if (ns == kAllNamespaces) {
                for (const auto& service : c.state.services()) {
                    if (service.service_name == name &&
                        visible(c, ns, {policy::ObjectKind::Service, service.namespace_})) {
                        rows.push_back(&service);
                    }
                }
            } else {
                for (const auto& service : c.state.services_named(ns, name)) {
                    rows.push_back(&service);
                }
            }
            // The health of a system job's instance also depends on its node.
            std::vector<state::WatchKey> nodes;
            Index node_index;
            if (healthy) {
                std::erase_if(rows, [&](const auto* row) {
                    const auto alloc = c.state.alloc(row->alloc_id);
                    if (alloc && alloc->job().type == "system") {
                        nodes.push_back(state::watch_row(TableId::Nodes, alloc->node_id()));
                        if (const model::Node* node = c.state.node(alloc->node_id())) {
                            node_index = std::max(node_index, node->modify_index);
                        }
                    }
                    return !sched::takes_requests(c.state, *row);
                });
            }
            ReadOptions given = options;
            if (choose) {
                choose_some(rows, *choose);
                given.next_token.clear();
            } else {
                sort_by(rows, false, [](const auto* row) {
                    return row->namespace_ + "." + row->id;
                });
            }
            NL_TRY(
                Look look,
                list_page(
                    rows,
                    given,
                    TokenKind::Text,
                    [](const auto* row) { return SortToken{0, row->namespace_ + "." + row->id}; },
                    [](const auto* row, auto only) { return wire::to_value(*row, only); },
                    [](std::string& out, const auto* row) { wire::append_json(out, *row); }
                )
            );
            look.index = std::max(waitable_index(c, TableId::Services), node_index);
            look.keys = std::move(nodes);
            look.keys.push_back(watch_list(TableId::Services, ns));
            return look;
        }
    );
}

Outcome remove_service(const Request& request, const PathValues& path, const Context& context) {
    commands::ServiceDelete command;
    command.names = {{namespace_of(request), path[1]}};
    if (context.state.service(command.names[0].namespace_, path[1]) == nullptr) {
        return text_response(500, "service registration not found");
    }
    return propose(command, context, answer_index);
}

Outcome missing_id(const Request&, const PathValues&, const Context&) {
    return text_response(405, std::string(kInvalidMethod));
}

constexpr Route kServicesRoutes[] = {
    {{kGet, "/v1/services", Where::Server, "ns:read-job|own-ns", ""},
     "List services.",
     reads<list_services>,
     {.answer = "[]ServiceRegistrationListStub"}},
    {{kGet, "/v1/service/{name}", Where::Server, "ns:read-job|own-ns", "choose healthy"},
     "List a service's instances.",
     get_service,
     {.answer = "[]ServiceRegistration"}},
    {{kDelete,
      "/v1/service/{name}/{id}",
      Where::Leader,
      "ns:submit-job|ns:delete-service-registration",
      ""},
     "Remove an instance.",
     remove_service},
    {{kDelete,
      "/v1/service/{name}",
      Where::Leader,
      "ns:submit-job|ns:delete-service-registration",
      ""},
     "Remove an instance.",
     missing_id},
};

}  // namespace

std::span<const Route> service_routes() {
    return kServicesRoutes;
}

}  // namespace nl::api
