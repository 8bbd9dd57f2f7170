#include "server/network/broken_links.h"

#include "overlay/links.h"
#include "server/network/derive.h"
#include "server/nodes/connection_events.h"
#include "state/queries/network.h"

#include <algorithm>

namespace nl::server {

std::map<Uuid, std::set<Uuid>> broken_links(const state::Snapshot& snapshot) {
    std::map<Uuid, std::set<Uuid>> out;
    const auto config = state::network_record<overlay::Config>(snapshot);
    const auto reports = state::network_records<overlay::Report>(snapshot);
    if (!config || std::ranges::all_of(reports, [](const auto& entry) {
            return entry.second.unreachable.empty();
        })) {
        return out;
    }
    const auto nodes = derive_nodes(snapshot, NetworkLeases(snapshot));
    const Uuid relay = overlay::effective_config(*config, nodes).relay;
    const auto is_up = [&](const overlay::Node& node) {
        const model::Node& row = *snapshot.node(node.id);
        return node.is_usable() && row.status == model::NodeStatus::Ready &&
               lost_connection(row) == nullptr;
    };
    for (const auto& [key, node] : nodes) {
        for (const Uuid& id : node.report.unreachable) {
            const auto* other = overlay::lookup(nodes, overlay::key_of<overlay::Node>(id.str()));
            if (other != nullptr && is_up(node) && is_up(*other) &&
                overlay::path_between(node, *other, nodes, relay) == overlay::Path::None) {
                out[node.id].insert(id);
                out[id].insert(node.id);
            }
        }
    }
    return out;
}

}  // namespace nl::server
