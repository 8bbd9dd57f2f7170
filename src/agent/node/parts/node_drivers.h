#pragma once
// The node's drivers and networks; what they tell becomes events of the node's core.
//
// Owns: the registry of drivers with all their threads, and the names of those that are healthy.
// Needs: the node's loop, and the names for the resolver of containers.
// Threads: open() and stop() are the owner's; whoever uses a driver has stopped before. The others
// say their own.

#include "agent/images/node_images.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_names.h"
#include "agent/node/parts/node_setup.h"
#include "drivers/registry.h"

#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::agent {

class NodeDrivers {
public:
    NodeDrivers(const NodeSetup& setup, NodeLoop& loop, NodeNames& names)
        : setup_(&setup), loop_(&loop), names_(&names), relay_(setup) {}

    /// Errors: as Registry::open.
    Result<void> open();
    /// Tasks run on.
    void stop() {
        registry_.reset();
        relay_.stop();
    }

    // On the loop.

    void perform(const client::DriverCall& call);
    void note(const client::Fingerprinted& found);

    // Any thread.

    /// From open() to stop(); its table of drivers does not change meanwhile.
    drivers::Registry& registry() const { return *registry_; }
    /// Also after stop().
    std::vector<std::string> healthy() const;

private:
    /// Of a task whose image lies on the servers.
    void start_by_relay(client::Driver& driver, client::TaskSpec task, Ticket ticket);

    const NodeSetup* setup_;
    NodeLoop* loop_;
    NodeNames* names_;
    NodeImageRelay relay_;
    std::unique_ptr<drivers::Registry> registry_;
    mutable std::mutex mutex_;
    std::vector<std::string> healthy_;
};

}  // namespace nl::agent
