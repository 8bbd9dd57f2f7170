#pragma once
// Simulates many nodes in one process. Each uses the production state machine (client::Node) and
// connection (io::NodeClient), so it registers, sends heartbeats and reconnects like a real node.
// Only files and tasks are simulated.

#include "io/grpc/node_client.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace nl::bench {

class FleetNode;

/// Used from one thread; the nodes run on another.
class Fleet {
public:
    /// The resources of one task, in MHz and in MB.
    static constexpr std::int64_t kTaskSize = 100;

    struct Options {
        std::size_t nodes{0};
        /// Tasks that fit on one node.
        std::int64_t tasks_each{0};
        /// Lists of server addresses, assigned to nodes round-robin.
        std::vector<std::vector<std::string>> servers;
    };
    struct Totals {
        /// The number of nodes whose current session has delivered all their allocations.
        std::atomic<std::int64_t> served{0};
        /// The total number of sessions that reached that state.
        std::atomic<std::int64_t> arrivals{0};
        /// The number of closed sessions and failed connection attempts.
        std::atomic<std::int64_t> ends{0};
        std::atomic<std::int64_t> tasks{0};
        std::atomic<std::int64_t> tasks_stopped{0};
    };

    explicit Fleet(Options options);
    Fleet(const Fleet&) = delete;
    Fleet& operator=(const Fleet&) = delete;
    ~Fleet();

    void start(std::size_t node);
    /// Stops a node's agent and leaves its tasks running.
    void stop(std::size_t node);
    /// Stops a node's agent and its tasks, like a power failure.
    void switch_off(std::size_t node);
    const Totals& totals() const { return totals_; }

private:
    Options options_;
    Totals totals_;
    std::vector<std::shared_ptr<FleetNode>> nodes_;
    /// An entry is null while the node's agent is stopped.
    std::vector<std::unique_ptr<io::NodeClient>> clients_;
};

}  // namespace nl::bench
