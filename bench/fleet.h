#pragma once
// Many nodes in one process. Each is the product's own core (client::Node) behind the product's own
// connection (io::NodeClient), so it registers, beats, reports and reconnects as a real one does.
// Only the machine is made up: files are written and tasks start without anything being done.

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
    /// What a task asks for, in MHz and in MB.
    static constexpr std::int64_t kTaskSize = 100;

    struct Options {
        std::size_t nodes{0};
        /// So many have a connection of their own; the others share a few.
        std::size_t connections{0};
        /// Tasks that fit on one node.
        std::int64_t tasks_each{0};
        /// Lists of the servers' addresses, dealt out in turn.
        std::vector<std::vector<std::string>> servers;
    };
    struct Totals {
        /// Nodes whose present session has brought them all their allocations.
        std::atomic<std::int64_t> served{0};
        /// How often that has happened.
        std::atomic<std::int64_t> arrivals{0};
        /// Sessions and tries that have ended.
        std::atomic<std::int64_t> ends{0};
        std::atomic<std::int64_t> tasks{0};
        std::atomic<std::int64_t> tasks_stopped{0};
    };

    explicit Fleet(Options options);
    Fleet(const Fleet&) = delete;
    Fleet& operator=(const Fleet&) = delete;
    ~Fleet();

    void start(std::size_t node);
    /// The agent ends and its tasks run on.
    void stop(std::size_t node);
    /// The agent ends and its tasks with it.
    void switch_off(std::size_t node);
    const Totals& totals() const { return totals_; }

private:
    Options options_;
    Totals totals_;
    std::shared_ptr<io::SharedConnections> shared_;
    std::vector<std::shared_ptr<FleetNode>> nodes_;
    /// Null while the node's agent does not run.
    std::vector<std::unique_ptr<io::NodeClient>> clients_;
};

}  // namespace nl::bench
