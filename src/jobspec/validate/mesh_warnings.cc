#include "jobspec/validate/mesh_warnings.h"

#include <fmt/format.h>

#include <string>

namespace nl::jobspec {
namespace {

/// What takes the place of each upstream of the sidecar.
std::string upstreams_advice(const model::ConsulSidecarService& sidecar) {
    std::string out;
    if (!sidecar.proxy) {
        return out;
    }
    for (const auto& upstream : sidecar.proxy->upstreams) {
        out += fmt::format(
            " In place of the upstream at port {}, use the name {}.service.nomad, or {{{{ service "
            "\"{}\" }}}} in a template.",
            upstream.local_bind_port,
            upstream.destination_name,
            upstream.destination_name
        );
    }
    return out;
}

void warn_of_mesh(const model::Service& service, const model::TaskGroup& group, Mistakes& out) {
    if (!service.connect) {
        return;
    }
    const model::ConsulConnect& connect = *service.connect;
    if (connect.sidecar_service) {
        out.add(
            "Service {} has a sidecar_service, but Consul's service mesh (Connect) is not part of "
            "this program: there are no proxies, no mutual TLS and no intentions, and group {} is "
            "not placed. Remove the connect block and give the service a port of the group's "
            "network: tasks then find it by the name {}.service.nomad (DNS), and a publish block "
            "lets it be reached from outside.{} Traffic between tasks is not encrypted unless they "
            "use TLS, or the nodes' network is encrypted",
            jobspec::quoted(service.name),
            jobspec::quoted(group.name),
            service.name,
            upstreams_advice(*connect.sidecar_service)
        );
    } else if (connect.gateway) {
        out.add(
            "Service {} is a gateway, but Consul's service mesh (Connect) is not part of this "
            "program, and group {} is not placed. {}",
            jobspec::quoted(service.name),
            jobspec::quoted(group.name),
            connect.gateway->ingress
                ? "A publish block in each service behind it lets that be reached from outside"
            : connect.gateway->terminating
                ? "Tasks reach what is outside the cluster directly"
                : "Tasks find services of other regions by the name NAME.service.REGION.nomad"
        );
    } else if (connect.native) {
        out.add(
            "Service {} is Connect-native, but Consul's service mesh (Connect) is not part of this "
            "program: it runs as a plain service and gets no certificates and no intentions. Tasks "
            "find each other by the name NAME.service.nomad (DNS)",
            jobspec::quoted(service.name)
        );
    }
}

}  // namespace

void mesh_warnings(const model::Job& job, Mistakes& out) {
    // Only a group's services may have the block.
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Service& service : group.services) {
            warn_of_mesh(service, group, out);
        }
    }
}

}  // namespace nl::jobspec
