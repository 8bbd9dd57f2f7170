#pragma once
// Those services of the catalogue that are published (routing/route.h), as the load balancer wants
// them. Pure; one owner, one thread.

#include "base/uuid.h"
#include "client/services/service_catalogue.h"
#include "routing/table.h"

#include <map>
#include <vector>

namespace nl::client {

class PublishedServices {
public:
    /// What a subscriber of the catalogue is told. `own_node`: this machine. True if that changes
    /// what is published.
    bool changed(const ServiceCatalogue::Service& service, const Uuid& own_node);
    /// For routing::Routes::update.
    std::vector<routing::Instance> instances() const;

private:
    std::map<routing::Owner, std::vector<routing::Instance>> services_;
};

}  // namespace nl::client
