#include "api/jobs/site_tags.h"

namespace nl::api {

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

std::vector<routing::Route> routes_with(const model::Job& job, std::set<std::string> tags) {
    for (const model::TaskGroup& group : job.task_groups) {
        add_site_tags(group.services, tags);
        for (const model::Task& task : group.tasks) {
            add_site_tags(task.services, tags);
        }
    }
    std::set<routing::Route> routes;
    for (const std::string& tag : tags) {
        if (auto route = routing::read_tag(tag).value_or(std::nullopt);
            route && route->protocol == routing::Protocol::Http && !tag.contains("${")) {
            route->options = 0;
            routes.insert(std::move(*route));
        }
    }
    return {routes.begin(), routes.end()};
}

std::set<std::string> registered_tags(const state::Snapshot& state, const model::Job& job) {
    std::set<std::string> tags;
    for (const model::ServiceRegistration& service :
         state.services_of_job(job.namespace_, job.id)) {
        tags.insert(service.tags.begin(), service.tags.end());
    }
    return tags;
}

}  // namespace nl::api
