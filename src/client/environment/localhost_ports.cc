#include "client/environment/localhost_ports.h"

#include "model/job/localhost_ports.h"

#include <algorithm>

namespace nl::client {
namespace {

bool is_fixed_port(const model::TaskGroup& group, const std::string& label) {
    return std::ranges::any_of(group.networks, [&](const auto& network) {
        return std::ranges::any_of(network.reserved_ports, [&](const model::Port& port) {
            return port.label == label &&
                   (port.host_network.empty() || port.host_network == "default");
        });
    });
}

bool answers_on_loopback(const std::string& address) {
    return address.empty() || address.starts_with("127.") || address == "0.0.0.0" ||
           address == "::";
}

}  // namespace

std::vector<model::AllocatedPortMapping> ports_to_map(
    const model::Allocation& alloc, const model::TaskGroup& group
) {
    if (!alloc.allocated_resources || !alloc.allocated_resources->shared) {
        return {};
    }
    const std::vector<model::AllocatedPortMapping>& own = alloc.allocated_resources->shared->ports;
    std::vector<model::AllocatedPortMapping> out = own;
    if (!group.meta.contains(model::kLocalhostPortsMeta)) {
        return out;
    }
    for (const model::AllocatedPortMapping& port : own) {
        const auto has_it = [&](const model::AllocatedPortMapping& other) {
            return other.value == port.value && answers_on_loopback(other.host_ip);
        };
        if (is_fixed_port(group, port.label) && std::ranges::none_of(own, has_it)) {
            model::AllocatedPortMapping& added = out.emplace_back(port);
            added.label.insert(0, model::kLocalhostPortPrefix);
            added.host_ip = "127.0.0.1";
        }
    }
    return out;
}

}  // namespace nl::client
