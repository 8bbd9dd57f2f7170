#include "api/cluster/wanted_sites.h"

#include "api/status.h"
#include "model/runs/steps.h"
#include "routing/route.h"
#include "wire/value_json.h"

#include <set>

namespace nl::api {
namespace {

void add_site_tags(const std::vector<model::Service>& services, std::set<std::string>& tags) {
    for (const model::Service& service : services) {
        for (const std::string& tag : service.tags) {
            if (tag.starts_with(routing::kRouteTag)) {
                tags.insert(tag);
            }
        }
        for (const model::ServicePublish& publish : service.publish) {
            if (publish.port != 0) {
                continue;
            }
            auto hosts = publish.hosts.empty() ? std::vector<std::string>(1) : publish.hosts;
            hosts.insert(hosts.end(), publish.redirect_from.begin(), publish.redirect_from.end());
            const std::string path = publish.path.empty() ? "/" : publish.path;
            for (const std::string& host : hosts) {
                tags.insert(routing::write_tag({.host = host, .path = path, .in_segments = true}));
            }
        }
    }
}

}  // namespace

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
    return Look{
        json_response(wire::write_json(out)),
        waitable_index(context, state::TableId::Jobs),
        {state::watch_table(state::TableId::Jobs)},
        {}
    };
}

}  // namespace nl::api
