#include "overlay/silent_nodes.h"

#include <algorithm>

namespace nl::overlay {

void SilentNodes::select(const View& view) {
    std::map<Uuid, Watch> next;
    for (const auto& [key, service] : view.services()) {
        std::set<Uuid> nodes;
        for (const Instance* instance : view.instances_of(key)) {
            if (instance->healthy) {
                nodes.insert(instance->node);
            }
        }
        for (const Uuid& node : nodes) {
            if (nodes.size() > 1 && node != view.self()->id && next.size() < kWatchedMax) {
                const Watch* known = lookup(watched_, node);
                next.emplace(node, known != nullptr ? *known : Watch{});
            }
        }
    }
    watched_ = std::move(next);
}

SilentNodes::Output SilentNodes::update(const View& view, const TunnelStatistics& statistics) {
    Output out;
    for (auto& [id, watch] : watched_) {
        const Node* node = lookup(view.nodes(), key_of<Node>(id.str()));
        const PeerStatistics* peer =
            node != nullptr ? lookup(statistics, node->report.public_key) : nullptr;
        // The packets of a relayed node count as the relay's.
        if (peer == nullptr ||
            path_between(*view.self(), *node, view.nodes(), view.config()->relay) ==
                Path::Relayed) {
            watch = {};
        } else if (peer->received_bytes != watch.received_bytes) {
            watch = {.received_bytes = peer->received_bytes};
        } else {
            if (watch.unanswered_probes >= kUnansweredProbesMax) {
                out.silent.insert(id);
            }
            watch.unanswered_probes = std::min(watch.unanswered_probes + 1, kUnansweredProbesMax);
            out.probes.push_back(node->router_address());
        }
    }
    return out;
}

}  // namespace nl::overlay
