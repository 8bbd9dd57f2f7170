#pragma once
// Owns the driver registry and the networks, and turns their reports into node events. It depends
// on the node's loop and on DNS for container resolvers.
//
// The owner calls open() and stop(), the latter only after all driver users have stopped.

#include "agent/node/parts/node_dns.h"
#include "agent/node/parts/node_images.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "drivers/registry.h"
#include "drivers/submitter/health_status.h"

#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::agent {

class NodeDrivers {
public:
    NodeDrivers(const NodeSetup& setup, NodeLoop& loop, NodeDns& names)
        : setup_(&setup), loop_(&loop), names_(&names), relay_(setup) {}

    /// Opens the driver registry. Errors: those of Registry::open.
    Result<void> open(drivers::NetworkManager::OnDone on_network);
    /// Stops the drivers. Tasks keep running.
    void stop() {
        registry_.reset();
        relay_.stop();
    }

    // The following methods must be called on the loop.

    void perform(const client::DriverCall& call);
    void note(const client::Fingerprinted& found);

    // The following methods are thread-safe.

    /// Returns the driver registry, which is valid between open() and stop(). The set of drivers is
    /// fixed during that time.
    drivers::Registry& registry() const { return *registry_; }
    /// Returns the names of healthy drivers. Valid even after stop().
    std::vector<std::string> healthy() const;
    /// Returns what the docker driver last found out.
    StringMap docker_attributes() const;
    drivers::HealthStatus& health() const { return *health_; }

private:
    /// Starts a task whose image is stored on the servers.
    void start_by_relay(client::Driver& driver, client::TaskSpec task, Ticket ticket);

    const NodeSetup* setup_;
    NodeLoop* loop_;
    NodeDns* names_;
    NodeImageRelay relay_;
    std::shared_ptr<drivers::HealthStatus> health_{std::make_shared<drivers::HealthStatus>()};
    std::unique_ptr<drivers::Registry> registry_;
    mutable std::mutex mutex_;
    std::vector<std::string> healthy_;
    StringMap docker_attributes_;
};

}  // namespace nl::agent
