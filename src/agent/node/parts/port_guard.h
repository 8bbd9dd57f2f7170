#pragma once
// Closes the host ports of protected sites (overlay/protected_ports.h) to other machines. The rules
// outlive the agent. Its thread starts only once the node has such a port.

#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "model/node_problems.h"

#include <mutex>
#include <optional>
#include <set>

namespace nl::agent {

class PortGuard {
public:
    PortGuard(const NodeSetup& setup, NodeLoop& loop) : setup_(&setup), node_loop_(&loop) {}

    // Call these on the node's loop.
    void start();
    void observe(const client::Event& event);
    /// Call after the node's loop stops. Removes the rules unless tasks keep running.
    void stop(bool has_tasks);
    /// Reports ports that should be closed, but are not. Thread-safe.
    std::vector<model::NodeProblem> problems() const;

private:
    using Ports = std::set<std::int64_t>;

    /// Looks at these allocations, and at those that had protected ports.
    void review(std::set<Uuid> allocs);
    void tick();
    // These run on loop_.
    void request_balancers();
    void install(const Ports& ports);
    /// The file has the load balancers' addresses, and exists while the rules may.
    std::string path() const { return setup_->state_dir + "/load-balancers"; }

    const NodeSetup* setup_;
    NodeLoop* node_loop_;
    // These belong to the node's loop.
    std::set<Uuid> guarded_;
    Ports ports_;
    bool is_started_{false};

    /// Unset until a server has named them.
    std::optional<std::vector<std::string>> balancers_;
    mutable std::mutex mutex_;
    std::string problem_;
    io::EventLoop loop_{{.name = "port-guard"}};
};

}  // namespace nl::agent
