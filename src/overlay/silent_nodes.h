#pragma once
// Finds the nodes that have stopped responding through the tunnel, long before the servers mark
// them as down, so that service addresses can avoid them. Nothing is stopped or replaced because of
// this, so it needs little evidence.

#include "overlay/links.h"

namespace nl::overlay {

class SilentNodes {
public:
    /// A node is silent after this many probes in a row without any packet from it.
    static constexpr int kUnansweredProbesMax = 2;
    /// Limits the probes per update(). Further nodes are avoided once they are down.
    static constexpr std::size_t kWatchedMax = 64;

    struct Output {
        /// The routers to send a datagram to, so that they respond.
        std::vector<Address> probes;
        std::set<Uuid> silent;
    };

    /// Selects the other nodes that run an instance of a service which also runs elsewhere. Call it
    /// when services have changed.
    void select(const View& view);
    bool is_idle() const { return watched_.empty(); }
    /// Call about once a second. The view must have the configuration and the node's own record.
    Output update(const View& view, const TunnelStatistics& statistics);

private:
    struct Watch {
        std::uint64_t received_bytes{};
        int unanswered_probes{};
    };

    std::map<Uuid, Watch> watched_;
};

}  // namespace nl::overlay
