#include "overlay/tunnel_routes.h"

namespace nl::overlay {

TunnelRoutes::TunnelRoutes(const View& view, const std::set<Uuid>& linked) {
    for (const auto& [key, node] : view.nodes()) {
        if (node.is_usable()) {
            for (const Address address : node.host_addresses) {
                names_.emplace(format_address(address), node.name);
            }
        }
        if (!node.report.ready || !linked.contains(node.id)) {
            continue;
        }
        Host& host = hosts_[node.id];
        host.address = node.host_address();
        if (!node.report.firewalled) {
            std::ranges::transform(
                node.host_addresses, std::inserter(host.bound, host.bound.end()), format_address
            );
        }
    }
}

void TunnelRoutes::apply(model::ServiceRegistration& row) const {
    const Host* host = lookup(hosts_, row.node_id);
    if (host == nullptr && row.address != row.private_address) {
        row.private_address.clear();
        row.private_port = 0;
    } else if (host != nullptr && row.private_address.empty() &&
               host->bound.contains(row.address)) {
        row.private_address = format_address(host->address);
        row.private_port = row.port;
    }
}

std::string TunnelRoutes::node_at(const std::string& address) const {
    const auto found = names_.find(address);
    return found != names_.end() ? found->second : "";
}

}  // namespace nl::overlay
