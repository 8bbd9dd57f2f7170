#pragma once
// The fault of nearly full nodes, which any scenario can draw, and the checks that go with it. It
// reserves the memory that a node's allocations do not use, and so needs no jobs of its own.

#include "base/rng.h"
#include "server/testing/cluster.h"

#include <cstdint>
#include <string>

namespace nl::sim {

class FullNodes {
public:
    /// It has its own random numbers, so that a seed draws the same operations with and without it.
    FullNodes(server::testing::Cluster& cluster, std::uint64_t seed)
        : cluster_(cluster), rng_(~seed) {}

    /// Sometimes fills all nodes, or frees one.
    void step();
    /// Lets the cluster settle while it is full, and frees all nodes. Returns what still waits
    /// without a reason, or "".
    std::string settle();

private:
    /// Leaves room for `instances` more of the largest allocation. A negative number frees the
    /// node.
    void leave_room(const Uuid& node, std::int64_t instances);
    void fill_all();
    std::string unexplained_wait();

    server::testing::Cluster& cluster_;
    Rng rng_;
};

}  // namespace nl::sim
