#pragma once
// What the node says of its machine: the facts that were found, and what its configuration lays
// over them.
//
// Owns: the attributes and devices that are known, and a thread that finds those which take long.
// Needs: the node's loop, the drivers' networks and the secret plugins, all until stop().
// Threads: open, start and stop are the owner's; the others say their own.

#include "agent/node/parts/node_drivers.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "agent/node/parts/node_storage.h"
#include "agent/publishing/publisher.h"

#include <thread>
#include <vector>

namespace nl::agent {

class NodeFacts {
public:
    NodeFacts(
        const NodeSetup& setup, NodeLoop& loop, const NodeDrivers& drivers, NodeStorage& storage
    )
        : setup_(&setup), loop_(&loop), drivers_(&drivers), storage_(&storage) {}

    /// `publisher` may be null. Errors: InvalidArgument for devices that the configuration names.
    Result<void> open(const Publisher* publisher);
    /// What takes longer than a node's start is found out beside it, and told when it is known.
    void start();
    /// Waits for that.
    void stop();

    /// On the loop: the core gets the facts as they are now.
    void tell_node();
    /// Any thread.
    void set_vault_attributes(StringMap attributes);

private:
    void find_slow_facts();

    const NodeSetup* setup_;
    NodeLoop* loop_;
    const NodeDrivers* drivers_;
    NodeStorage* storage_;
    const Publisher* publisher_{nullptr};
    /// Those that the configuration names.
    std::vector<model::NodeDeviceResource> own_devices_;
    std::thread slow_facts_;

    // The loop's.
    /// What slow_facts_ found.
    StringMap more_attributes_;
    std::vector<model::NodeDeviceResource> devices_;
    StringMap vault_attributes_;
};

}  // namespace nl::agent
