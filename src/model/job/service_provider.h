#pragma once
// Who serves a service. Nomad's default provider is Consul; where there is none, the built-in
// catalogue serves those services too, so that a job written for either runs. The job keeps the
// provider that its writer, or the default, gave it.

#include "model/job/service.h"
#include "model/node.h"

namespace nl::model {

/// What a node says of itself when a Consul runs beside it.
inline constexpr const char* kConsulVersionAttribute = "consul.version";

/// Whether a service can do without Consul: the mesh is Consul's alone.
inline bool needs_no_consul(const Service& service) {
    return service.provider == "nomad" || (service.provider == "consul" && !service.connect);
}

/// Whether the built-in catalogue lists the service and the node runs its checks.
inline bool in_own_catalogue(const Service& service, const Node& node) {
    return service.provider == "nomad" ||
           (needs_no_consul(service) && !node.attributes.contains(kConsulVersionAttribute));
}

}  // namespace nl::model
