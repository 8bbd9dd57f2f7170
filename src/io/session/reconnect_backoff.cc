#include "io/session/reconnect_backoff.h"

#include "base/backoff.h"

#include <algorithm>
#include <utility>

namespace nl::io {

void ReconnectBackoff::served(std::uint64_t sessions) {
    constexpr auto kNodesMax =
        static_cast<std::uint64_t>(kNodesPerSecond * (kSpreadMax.ns / seconds(1).ns));
    // A new leader has few sessions at first, so lower the estimate gradually.
    nodes_ = std::max(std::min(sessions, kNodesMax), nodes_ * 63 / 64);
    failures_ = 0;
}

Duration ReconnectBackoff::cluster_reconnect_time() const {
    return seconds(1) * static_cast<std::int64_t>(nodes_) / kNodesPerSecond;
}

Duration ReconnectBackoff::next_wait(std::size_t servers) {
    // A node that has never connected does not know the cluster's size.
    constexpr Duration kSpreadPerRound = milliseconds(10);
    const Duration wait = std::exchange(wait_, Backoff{kWaitMin, kWaitMax}.after(wait_));
    const std::uint64_t round = std::max<std::uint64_t>(servers, 1);
    const std::uint64_t failed = failures_++;
    // Within a round the node only looks for the leader.
    if (failed % round != 0) {
        return wait;
    }
    // One round may fall into the election. After more, the servers may be overloaded, and would
    // stay so if the nodes kept coming at the same rate.
    const auto rounds = static_cast<std::int64_t>(std::min<std::uint64_t>(failed / round, 100));
    const Duration spread = std::max(
        std::min(cluster_reconnect_time() * std::clamp<std::int64_t>(rounds, 1, 8), kSpreadMax),
        kSpreadPerRound * rounds
    );
    return wait + Duration{rng_.between(0, spread.ns)};
}

}  // namespace nl::io
