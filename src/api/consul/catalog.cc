// Consul's routes /v1/catalog and /v1/health.
#include "api/access/acl.h"
#include "api/consul/catalog_view.h"
#include "api/consul/rows.h"
#include "api/handling/json_text.h"
#include "api/handling/listing.h"
#include "api/handling/tagged_read.h"
#include "api/status.h"
#include "base/letters.h"
#include "state/service_watch.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace nl::api::consul {
namespace {

/// Server health can change without a state change, so query results are shared only briefly.
constexpr Duration kSharedResultTtl = seconds(1);

/// The selection criteria of a request.
struct Selection {
    /// The service, node or state in the path.
    std::string name;
    /// In lower case.
    std::vector<std::string> tags;
    /// "key:value".
    std::vector<std::string> node_meta;
    bool passing = false;
    RowFilter filter;

    bool accepts(const Context& c, const Host& host) const {
        if (node_meta.empty()) {
            return true;
        }
        const StringMap meta = consul::node_meta(c, host);
        return std::ranges::all_of(node_meta, [&](const std::string& pair) {
            const std::size_t colon = pair.find(':');
            const auto found = meta.find(pair.substr(0, colon));
            return found != meta.end() &&
                   found->second == (colon == std::string::npos ? "" : pair.substr(colon + 1));
        });
    }
    bool accepts(const Context& c, const Instance& instance) const {
        const auto has = [&](const std::string& wanted) {
            return std::ranges::any_of(instance.row.tags, [&](const std::string& tag) {
                return lower_case(tag) == wanted;
            });
        };
        return std::ranges::all_of(tags, has) && accepts(c, instance.host) &&
               (!passing || (instance.host.alive && !instance.host.is_in_maintenance() &&
                             !instance.row.unhealthy));
    }
    /// Appends `json` to `out` if it matches the filter.
    Result<void> offer(std::string json, JsonStrings& out) const {
        NL_TRY(const bool matches, filter.matches([&](auto) { return value_of_json(json); }));
        if (matches) {
            out.push_back(std::move(json));
        }
        return {};
    }
};

Result<Selection> read_selection(const Request& request, const PathValues& path) {
    Selection out;
    out.name = path.values.empty() ? "" : path[0];
    for (const auto& [name, value] : request.query) {
        if (name == "tag") {
            out.tags.push_back(lower_case(value));
        } else if (name == "node-meta") {
            out.node_meta.push_back(value);
        } else if (name == "passing") {
            const auto given = value.empty() ? std::optional(true) : parse_bool(value);
            if (!given) {
                return fail(ErrorCode::InvalidArgument, "Invalid value for ?passing");
            }
            out.passing = *given;
        }
    }
    NL_TRY(out.filter, RowFilter::parse(text_param(request, "filter")));
    return out;
}

template <Result<Look> (*Function)(const Context&, const Selection&)>
Outcome selects(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(auto selection, read_selection(request, path));
    return read_until_different(
        request,
        context,
        [selection = std::move(selection)](const Context& c, const ReadOptions&) {
            return Function(c, selection);
        }
    );
}

/// Reports the table index, which never decreases, because deleted rows leave no index.
Look catalog_result(const Context& c, std::string response) {
    return {
        json_response(std::move(response)),
        c.state.table_index({TableId::Services, TableId::Nodes, TableId::Servers}),
        {state::watch_table(TableId::Services),
         state::watch_table(TableId::Nodes),
         state::watch_table(TableId::Servers)},
        {},
        c.wall + kSharedResultTtl
    };
}

/// Watches the service, its nodes and its jobs' allocations, from which `Meta` comes.
Look service_result(
    const Context& c,
    std::string_view name,
    const std::vector<Instance>& instances,
    std::string response
) {
    Look look = catalog_result(c, std::move(response));
    if (server::is_service_of_agents(name)) {
        return look;
    }
    std::set<std::uint64_t> jobs;
    std::set<std::uint64_t> nodes;
    for (const Instance& one : instances) {
        jobs.insert(state::watch_of_job(TableId::Allocs, one.row.namespace_, one.row.job_id).hash);
        nodes.insert(state::watch_row(TableId::Nodes, one.host.id).hash);
        if (const auto alloc = c.state.alloc(one.row.alloc_id)) {
            look.index = std::max(look.index, alloc->alloc_modify_index());
        }
    }
    look.keys = {state::watch_service(name)};
    const auto watch = [&](const std::set<std::uint64_t>& hashes, TableId table) {
        if (hashes.size() >= state::WatchRegistry::kMaxKeys / 2) {
            look.keys.push_back(state::watch_table(table));
            return;
        }
        for (const std::uint64_t hash : hashes) {
            look.keys.push_back({hash});
        }
    };
    watch(jobs, TableId::Allocs);
    watch(nodes, TableId::Nodes);
    return look;
}

std::optional<Host> host_named(const Context& c, std::string_view name) {
    const std::string wanted = lower_case(name);
    for (Host& host : visible_hosts(c)) {
        if (lower_case(host.name) == wanted || host.id.str() == wanted) {
            return std::move(host);
        }
    }
    return {};
}

Result<Look> catalog_nodes(const Context& c, const Selection& selection) {
    JsonStrings out;
    for (const Host& host : visible_hosts(c)) {
        if (selection.accepts(c, host)) {
            NL_TRY_VOID(selection.offer(node_json(c, host), out));
        }
    }
    return catalog_result(c, list_json(out));
}

Result<Look> catalog_services(const Context& c, const Selection& selection) {
    Map<std::set<std::string>> tags;
    for (const Instance& one : all_instances(c)) {
        NL_TRY(const bool matches, selection.filter.matches([&](auto) {
            return value_of_json(catalog_service_json(c, one));
        }));
        if (matches && selection.accepts(c, one.host)) {
            tags[one.row.service_name].insert(one.row.tags.begin(), one.row.tags.end());
        }
    }
    Value::Map out;
    for (const auto& [name, all] : tags) {
        out[name] = Value::List(all.begin(), all.end());
    }
    return catalog_result(c, wire::write_json(std::move(out)));
}

using EntriesOf = JsonStrings (*)(const Context&, const Instance&);

template <EntriesOf Entries>
Result<Look> of_service(const Context& c, const Selection& selection) {
    const std::vector<Instance> instances = instances_named(c, selection.name);
    JsonStrings out;
    for (const Instance& one : instances) {
        for (std::string& entry : selection.accepts(c, one) ? Entries(c, one) : JsonStrings()) {
            NL_TRY_VOID(selection.offer(std::move(entry), out));
        }
    }
    return service_result(c, selection.name, instances, list_json(out));
}

JsonStrings catalog_entry(const Context& c, const Instance& one) {
    return {catalog_service_json(c, one)};
}

JsonStrings health_entry(const Context& c, const Instance& one) {
    JsonStrings checks = node_checks_json(one.host);
    std::ranges::move(service_checks_json(c, one), std::back_inserter(checks));
    return {fmt::format(
        R"({{"Node":{},"Service":{},"Checks":{}}})",
        node_json(c, one.host),
        service_json(c, one),
        list_json(checks)
    )};
}

template <bool ById>
Result<Look> catalog_node(const Context& c, const Selection& selection) {
    const auto host = host_named(c, selection.name);
    if (!host) {
        return catalog_result(c, "null");
    }
    JsonStrings services;
    for (const Instance& one : instances_on(c, *host)) {
        const std::size_t before = services.size();
        NL_TRY_VOID(selection.offer(service_json(c, one), services));
        if (ById && services.size() > before) {
            services.back().insert(0, json_quote(one.described(c).shown.id) + ":");
        }
    }
    return catalog_result(
        c,
        fmt::format(
            R"({{"Node":{},"Services":{}}})",
            node_json(c, *host),
            ById ? fmt::format("{{{}}}", fmt::join(services, ",")) : list_json(services)
        )
    );
}

/// `status`: "any", or that of the checks to show.
Result<Look> checks_result(
    const Context& c,
    const Selection& selection,
    const std::vector<Host>& hosts,
    const std::vector<Instance>& instances,
    std::string_view status
) {
    // This can match only the member, because quotes within JSON strings are escaped.
    const std::string wanted = status == "any" ? "" : "\"Status\":" + json_quote(status);
    JsonStrings out;
    const auto offer = [&](JsonStrings checks) -> Result<void> {
        for (std::string& check : checks) {
            if (check.contains(wanted)) {
                NL_TRY_VOID(selection.offer(std::move(check), out));
            }
        }
        return {};
    };
    for (const Host& host : hosts) {
        if (selection.accepts(c, host)) {
            NL_TRY_VOID(offer(node_checks_json(host)));
        }
    }
    for (const Instance& one : instances) {
        if ((one.row.unhealthy || status != "critical") && selection.accepts(c, one.host)) {
            NL_TRY_VOID(offer(service_checks_json(c, one)));
        }
    }
    return catalog_result(c, list_json(out));
}

Result<Look> health_node(const Context& c, const Selection& selection) {
    const auto host = host_named(c, selection.name);
    return host ? checks_result(c, selection, {*host}, instances_on(c, *host), "any")
                : catalog_result(c, "[]");
}

Result<Look> health_state(const Context& c, const Selection& selection) {
    return checks_result(c, selection, visible_hosts(c), all_instances(c), selection.name);
}

Result<Look> empty_list(const Context&, const Selection&) {
    return Look{json_response("[]"), Index(1), {}, {}};
}

constexpr Route catalog_row(std::string_view pattern, std::string_view what, Handler how) {
    return {{kGet, pattern, Where::Server, "seen", ""}, what, how};
}

constexpr Route kCatalogRows[] = {
    catalog_row("consul:/v1/health/service/{name*}", "Instances with their checks.", selects<of_service<health_entry>>),
    catalog_row("consul:/v1/health/checks/{name*}", "Checks of a service.", selects<of_service<service_checks_json>>),
    catalog_row("consul:/v1/health/node/{name}", "Checks of a node.", selects<health_node>),
    catalog_row("consul:/v1/health/state/{state}", "Checks in a state.", selects<health_state>),
    catalog_row("consul:/v1/catalog/services", "Services with their tags.", selects<catalog_services>),
    catalog_row("consul:/v1/catalog/service/{name*}", "Instances.", selects<of_service<catalog_entry>>),
    catalog_row("consul:/v1/catalog/nodes", "Nodes.", selects<catalog_nodes>),
    catalog_row("consul:/v1/catalog/node/{name}", "A node's services by id.", selects<catalog_node<true>>),
    catalog_row("consul:/v1/catalog/node-services/{name}", "A node's services.", selects<catalog_node<false>>),
    catalog_row("consul:/v1/health/connect/{name}", "Always empty: proxies are not supported.", selects<empty_list>),
    catalog_row("consul:/v1/catalog/connect/{name}", "Always empty: proxies are not supported.", selects<empty_list>),
    catalog_row("consul:/v1/event/list", "Always empty: events are not supported.", selects<empty_list>),
};

}  // namespace

std::span<const Route> catalog_rows() {
    return kCatalogRows;
}

}  // namespace nl::api::consul
