#include "api/cluster/wanted_sites.h"

#include "api/cluster/internal_record.h"
#include "api/jobs/site_tags.h"
#include "api/status.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "model/runs/steps.h"
#include "state/queries/job_switches.h"
#include "wire/value_json.h"

#include <set>

namespace nl::api {
namespace {

constexpr const char* kDefaultMaintenancePage = R"(<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Down for maintenance</title>
<body style="font-family: sans-serif; text-align: center; margin: 20vh 1em">
<h1>Down for maintenance</h1>
<p>This site will be back soon.</p>
)";

Value describe_closed_job(const Context& context, const model::Job& job) {
    Value::List tags;
    for (const routing::Route& route : site_routes(context.state, job)) {
        tags.emplace_back(routing::write_tag(route));
    }
    // A server that cannot decrypt the page yet must still keep the site closed.
    const auto record =
        read_internal_record(context, state::maintenance_path(job.namespace_, job.id));
    const std::string page =
        text_at(wire::parse_json(record.value_or("")).value_or(Value()), {"Page"});
    return ValueMap{
        {"Namespace", job.namespace_},
        {"ID", job.id},
        {"Tags", std::move(tags)},
        {"Page", page.empty() ? std::string(kDefaultMaintenancePage) : page}
    };
}

}  // namespace

std::string maintenance_revision(const state::Snapshot& state) {
    // Every write raises the highest index, and every deletion lowers the count.
    std::uint64_t count = 0;
    Index latest;
    for (const auto& row :
         state.variables(state::kMaintenanceNamespace, state::kMaintenancePrefix)) {
        ++count;
        latest = std::max(latest, row.meta.modify_index);
    }
    return count == 0 ? kNoMaintenance : fmt::format("{}-{}", latest, count);
}

std::vector<routing::Route> site_routes(const state::Snapshot& state, const model::Job& job) {
    return routes_with(job, registered_tags(state, job));
}

Result<Look> list_wanted_sites(const Context& context, const Query&) {
    Map<std::set<std::string>> tags;
    for (const state::JobRow& row : context.state.jobs()) {
        const model::Job& job = *row.job;
        if (job.stop || (job.type != "service" && job.type != "system")) {
            continue;
        }
        for (const model::TaskGroup& group : job.task_groups) {
            if (group.count == 0 || model::runs_to_completion(job, group)) {
                continue;
            }
            add_site_tags(group.services, tags[job.namespace_]);
            for (const model::Task& task : group.tasks) {
                add_site_tags(task.services, tags[job.namespace_]);
            }
        }
    }
    ValueMap out;
    for (const auto& [ns, own] : tags) {
        out[ns] = Value::List(own.begin(), own.end());
    }
    std::vector tables{state::TableId::Jobs, state::TableId::Variables};
    Value::List closed;
    for (const auto& job : state::jobs_in_maintenance(context.state)) {
        closed.push_back(describe_closed_job(context, *job));
    }
    if (!closed.empty()) {
        out[kMaintenanceMember] = ValueMap{
            {"Revision", maintenance_revision(context.state)}, {"Jobs", std::move(closed)}
        };
        tables.push_back(state::TableId::Services);
    }
    Look look;
    look.response = json_response(wire::write_json(out));
    for (const state::TableId table : tables) {
        look.index = std::max(look.index, waitable_index(context, table));
        look.keys.push_back(state::watch_table(table));
    }
    return look;
}

Result<Look> list_balancer_addresses(const Context& context, const Query&) {
    std::set<std::string> addresses;
    for (const model::Node& node : context.state.nodes()) {
        const auto attribute = node.attributes.lower_bound("nomad.publish.");
        if (attribute == node.attributes.end() || !attribute->first.starts_with("nomad.publish.") ||
            !node.node_resources) {
            continue;
        }
        for (const model::NodeNetworkResource& network : node.node_resources->node_networks) {
            for (const model::NodeNetworkAddress& one : network.addresses) {
                addresses.insert(one.address);
            }
        }
        const std::string_view advertised = node.http_addr;
        addresses.emplace(strings::trim(advertised.substr(0, advertised.rfind(':')), "[]"));
    }
    Look look;
    look.response = json_response(
        wire::write_json(ValueMap{{"Addresses", Value::List(addresses.begin(), addresses.end())}})
    );
    look.index = waitable_index(context, state::TableId::Nodes);
    look.keys = {state::watch_table(state::TableId::Nodes)};
    return look;
}

}  // namespace nl::api
