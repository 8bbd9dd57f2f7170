#pragma once
// Connects the node to its DNS server: sends it allocation addresses and the service catalog, and
// performs its cross-region lookups. Does nothing if DNS is disabled.
//
// The owner calls open(), end_server() and stop(). Call stop() after stopping the loop and the
// drivers, which use resolver_for().

#include "agent/dns/name_service.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "drivers/network/manager.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

namespace nl::agent {

class NodeDns {
public:
    NodeDns(const NodeSetup& setup, NodeLoop& loop) : setup_(&setup), loop_(&loop) {}

    /// Starts the node's DNS service if it is enabled. Errors: InvalidArgument for an invalid
    /// client { dns } block.
    Result<void> open(drivers::NetworkManager& network);
    /// Terminates the DNS process, which otherwise outlives the agent.
    void end_server();
    void stop() { names_.reset(); }

    /// Records an allocation's address. Call on the loop.
    void note_network(const client::NetworkDone& event);

    /// Sets the handler that must resend the private network's state. It is called on the loop.
    void on_reconnect(std::function<void()> handler) { on_reconnect_ = std::move(handler); }
    /// Adds the DNS server's metrics. Thread-safe until stop().
    void set_network(NamesNetwork update);
    /// Returns whether the configuration lets containers use this DNS server.
    bool serves_containers() const { return serves_containers_; }

    /// Returns the resolver settings for a container, or nullopt to use the host's. Thread-safe.
    std::optional<model::DNSConfig> resolver_for(
        const std::string& net_ns, const std::string& alloc
    );
    /// Thread-safe until stop().
    std::vector<model::NodeProblem> problems() const;
    /// Thread-safe until stop().
    void add_metrics(api::Metrics& metrics, const StringMap& labels) const;

private:
    void follow_services();
    void tell_all();
    void query_region(NamesForeign wanted);

    const NodeSetup* setup_;
    NodeLoop* loop_;
    std::unique_ptr<NameService> names_;
    std::function<void()> on_reconnect_;
    bool serves_containers_{false};
    /// Allocations by IP address. Accessed only on the loop.
    std::map<std::string, Uuid> addresses_;
    /// The ID of the service catalog subscription, or 0 until the first service query. Accessed
    /// only on the loop.
    std::uint64_t subscription_{0};
};

}  // namespace nl::agent
