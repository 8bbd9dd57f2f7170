#pragma once
// How long a node waits before it tries the next server. When a leader falls, all its nodes lose
// their sessions in the same moment; each then waits a time of its own, so that they arrive at a
// rate that leaves the servers room to elect a leader and to take writes. A value without effects.

#include "base/rng.h"
#include "base/time.h"

#include <cstddef>
#include <cstdint>

namespace nl::io {

class RetryPace {
public:
    /// Between two tries: doubles from the least to the most while no server can be reached.
    static constexpr Duration kWaitMin = milliseconds(50);
    static constexpr Duration kWaitMax = seconds(1);
    /// The rate at which the nodes of a cluster come back together.
    static constexpr std::int64_t kNodesPerSecond = 2'500;
    /// A third of what a new leader gives nodes by default before it takes them for lost.
    static constexpr Duration kSpreadMax = seconds(20);

    explicit RetryPace(std::uint64_t seed) : rng_(seed) {}

    /// A server was reached, which may still turn the node away.
    void reached() { wait_ = kWaitMin; }
    /// A server serves the node and has so many sessions; 0 if it does not say.
    void served(std::uint64_t sessions);
    /// A session or a try has ended; the node goes through `servers` of them in turn.
    Duration next_wait(std::size_t servers);
    /// How long all nodes of the cluster take to come back; at most kSpreadMax.
    Duration crowd_time() const;

private:
    Rng rng_;
    Duration wait_{kWaitMin};
    std::uint64_t nodes_{0};
    /// Since the node was last served, with the end of that session.
    std::uint64_t failures_{1};
};

}  // namespace nl::io
