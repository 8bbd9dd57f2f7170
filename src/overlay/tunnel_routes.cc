#include "overlay/tunnel_routes.h"

namespace nl::overlay {

TunnelRoutes::TunnelRoutes(const View& view, const std::set<Uuid>& linked) {
    for (const auto& [key, node] : view.nodes()) {
        hosts_[node.id] = {
            .name = node.name,
            .address = node.host_address(),
            .host_addresses = node.host_addresses,
            .is_linked = node.report.ready && linked.contains(node.id),
            .is_firewalled = node.report.firewalled
        };
    }
}

bool TunnelRoutes::apply(model::ServiceRegistration& row) const {
    const Host* host = lookup(hosts_, row.node_id);
    const bool is_linked = host != nullptr && host->is_linked;
    if (!row.private_address.empty()) {
        if (is_linked || row.address == row.private_address) {
            return true;
        }
        row.private_address.clear();
        row.private_port = 0;
        return host == nullptr;
    }
    if (host == nullptr ||
        std::ranges::count(host->host_addresses, parse_address(row.address)) == 0) {
        return true;
    }
    if (!is_linked || host->is_firewalled) {
        return false;
    }
    row.private_address = format_address(host->address);
    row.private_port = row.port;
    return true;
}

std::string TunnelRoutes::name_of(const Uuid& node) const {
    const Host* host = lookup(hosts_, node);
    return host != nullptr ? host->name : "";
}

}  // namespace nl::overlay
