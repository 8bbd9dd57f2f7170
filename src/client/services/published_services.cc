#include "client/services/published_services.h"

#include <algorithm>
#include <utility>

namespace nl::client {

bool PublishedServices::changed(const ServiceCatalogue::Service& service, const Uuid& own_node) {
    std::vector<routing::Instance> published;
    for (const model::ServiceRegistration& one : service.healthy) {
        const bool has_route = std::ranges::any_of(one.tags, [](const std::string& tag) {
            return tag.starts_with(routing::kRouteTag);
        });
        if (has_route) {
            published.push_back(
                {one.namespace_,
                 one.service_name,
                 {one.address, one.port, one.node_id == own_node},
                 one.tags,
                 one.create_index.value}
            );
        }
    }
    const routing::Owner owner{service.namespace_, service.name};
    if (published.empty()) {
        return services_.erase(owner) > 0;
    }
    services_.insert_or_assign(owner, std::move(published));
    return true;
}

std::vector<routing::Instance> PublishedServices::instances() const {
    std::vector<routing::Instance> all;
    for (const auto& [owner, instances] : services_) {
        all.insert(all.end(), instances.begin(), instances.end());
    }
    return all;
}

}  // namespace nl::client
