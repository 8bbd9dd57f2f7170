// Consul's routes /v1/catalog and /v1/health.
#include "api/access/acl.h"
#include "api/consul/catalog_view.h"
#include "api/consul/rows.h"
#include "api/handling/body.h"
#include "api/handling/listing.h"
#include "api/handling/tagged_read.h"
#include "api/status.h"
#include "base/letters.h"
#include "state/service_watch.h"
#include "wire/value_json.h"

#include <algorithm>
#include <set>

namespace nl::api::consul {
namespace {

/// What a request selects by.
struct Selection {
    /// The service, node or state in the path.
    std::string name;
    /// In lower case.
    std::vector<std::string> tags;
    /// "key:value".
    std::vector<std::string> node_meta;
    bool passing = false;
    RowFilter filter;

    bool takes(const Context& c, const Host& host) const {
        if (node_meta.empty()) {
            return true;
        }
        const StringMap meta = text_map_member(node_value(c, host), "Meta");
        return std::ranges::all_of(node_meta, [&](const std::string& pair) {
            const std::size_t colon = pair.find(':');
            const auto found = meta.find(pair.substr(0, colon));
            return found != meta.end() &&
                   found->second == (colon == std::string::npos ? "" : pair.substr(colon + 1));
        });
    }
    bool takes(const Context& c, const Instance& instance) const {
        const auto has = [&](const std::string& wanted) {
            return std::ranges::any_of(instance.row.tags, [&](const std::string& tag) {
                return lower_case(tag) == wanted;
            });
        };
        return std::ranges::all_of(tags, has) && takes(c, instance.host) &&
               (!passing || (instance.host.alive && !instance.row.unhealthy));
    }
    /// Appends what the filter lets through.
    Result<void> offer(Value value, Value::List& out) const {
        NL_TRY(const bool matches, filter.matches([&] { return value; }));
        if (matches) {
            out.push_back(std::move(value));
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

/// What is deleted leaves no index behind, so that of the tables is told: it never goes back.
Look whole_catalog_look(const Context& c, const Value& answer) {
    return {
        json_response(wire::write_json(answer)),
        c.state.table_index({TableId::Services, TableId::Nodes, TableId::Servers}),
        {state::watch_table(TableId::Services),
         state::watch_table(TableId::Nodes),
         state::watch_table(TableId::Servers)},
        {}
    };
}

/// Watches the service, its nodes and its jobs' allocations, from which `Meta` comes.
Look service_look(
    const Context& c,
    std::string_view name,
    const std::vector<Instance>& instances,
    const Value& answer
) {
    Look look = whole_catalog_look(c, answer);
    if (is_agent_service(name)) {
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
    Value::List out;
    for (const Host& host : visible_hosts(c)) {
        if (selection.takes(c, host)) {
            NL_TRY_VOID(selection.offer(node_value(c, host), out));
        }
    }
    return whole_catalog_look(c, std::move(out));
}

Result<Look> catalog_services(const Context& c, const Selection& selection) {
    Map<std::set<std::string>> tags;
    for (const Instance& one : all_instances(c)) {
        NL_TRY(const bool matches, selection.filter.matches([&] {
            return catalog_service_value(c, one);
        }));
        if (matches && selection.takes(c, one.host)) {
            tags[one.row.service_name].insert(one.row.tags.begin(), one.row.tags.end());
        }
    }
    Value::Map out;
    for (const auto& [name, all] : tags) {
        out[name] = Value::List(all.begin(), all.end());
    }
    return whole_catalog_look(c, std::move(out));
}

using ValuesOf = Value::List (*)(const Context&, const Instance&);

template <ValuesOf Values>
Result<Look> of_service(const Context& c, const Selection& selection) {
    const std::vector<Instance> instances = instances_named(c, selection.name);
    Value::List out;
    for (const Instance& one : instances) {
        for (Value& value : selection.takes(c, one) ? Values(c, one) : Value::List()) {
            NL_TRY_VOID(selection.offer(std::move(value), out));
        }
    }
    return service_look(c, selection.name, instances, std::move(out));
}

Value::List catalog_entry(const Context& c, const Instance& one) {
    return Value::List(1, catalog_service_value(c, one));
}

Value::List health_entry(const Context& c, const Instance& one) {
    Value::List checks = service_check_values(c, one);
    checks.insert(checks.begin(), node_check_value(one.host));
    Value::Map entry;
    entry["Node"] = node_value(c, one.host);
    entry["Service"] = service_value(c, one);
    entry["Checks"] = std::move(checks);
    Value::List out;
    out.emplace_back(std::move(entry));
    return out;
}

template <bool ById>
Result<Look> catalog_node(const Context& c, const Selection& selection) {
    const auto host = host_named(c, selection.name);
    if (!host) {
        return whole_catalog_look(c, Value());
    }
    Value::List services;
    for (const Instance& one : instances_on(c, *host)) {
        NL_TRY_VOID(selection.offer(service_value(c, one), services));
    }
    Value::Map by_id;
    for (const Value& service : services) {
        by_id[text_member(service, "ID")] = service;
    }
    return whole_catalog_look(
        c,
        Value::Map{
            {"Node", node_value(c, *host)}, {"Services", ById ? Value(by_id) : Value(services)}
        }
    );
}

/// `status`: "any", or that of the checks to show.
Result<Look> checks_look(
    const Context& c,
    const Selection& selection,
    const std::vector<Host>& hosts,
    const std::vector<Instance>& instances,
    std::string_view status
) {
    Value::List checks;
    for (const Host& host : hosts) {
        if (selection.takes(c, host)) {
            checks.push_back(node_check_value(host));
        }
    }
    for (const Instance& one : instances) {
        if (selection.takes(c, one.host)) {
            std::ranges::move(service_check_values(c, one), std::back_inserter(checks));
        }
    }
    Value::List out;
    for (Value& check : checks) {
        if (status == "any" || status == text_member(check, "Status")) {
            NL_TRY_VOID(selection.offer(std::move(check), out));
        }
    }
    return whole_catalog_look(c, std::move(out));
}

Result<Look> health_node(const Context& c, const Selection& selection) {
    const auto host = host_named(c, selection.name);
    return host ? checks_look(c, selection, {*host}, instances_on(c, *host), "any")
                : whole_catalog_look(c, Value::List());
}

Result<Look> health_state(const Context& c, const Selection& selection) {
    return checks_look(c, selection, visible_hosts(c), all_instances(c), selection.name);
}

Result<Look> empty_list(const Context&, const Selection&) {
    return Look{json_response("[]"), Index(1), {}, {}};
}

constexpr Route catalog_row(std::string_view pattern, std::string_view what, Handler how) {
    return {{kGet, pattern, Where::Server, "seen", ""}, what, how};
}

constexpr Route kCatalogRows[] = {
    catalog_row("consul:/v1/health/service/{name*}", "Instances with their checks.", selects<of_service<health_entry>>),
    catalog_row("consul:/v1/health/checks/{name*}", "Checks of a service.", selects<of_service<service_check_values>>),
    catalog_row("consul:/v1/health/node/{name}", "Checks of a node.", selects<health_node>),
    catalog_row("consul:/v1/health/state/{state}", "Checks in a state.", selects<health_state>),
    catalog_row("consul:/v1/catalog/services", "Services with their tags.", selects<catalog_services>),
    catalog_row("consul:/v1/catalog/service/{name*}", "Instances.", selects<of_service<catalog_entry>>),
    catalog_row("consul:/v1/catalog/nodes", "Nodes.", selects<catalog_nodes>),
    catalog_row("consul:/v1/catalog/node/{name}", "A node's services by id.", selects<catalog_node<true>>),
    catalog_row("consul:/v1/catalog/node-services/{name}", "A node's services.", selects<catalog_node<false>>),
    catalog_row("consul:/v1/health/connect/{name}", "There are no proxies.", selects<empty_list>),
    catalog_row("consul:/v1/catalog/connect/{name}", "There are no proxies.", selects<empty_list>),
    catalog_row("consul:/v1/event/list", "There are no events.", selects<empty_list>),
};

}  // namespace

std::span<const Route> catalog_rows() {
    return kCatalogRows;
}

}  // namespace nl::api::consul
