#pragma once
// What the node's name server is told, and what it asks. Does nothing where the configuration wants
// no name server.
//
// Owns: the connection to it (`names`), the addresses of allocations, and a subscription to the
// service catalogue.
// Needs: the node's loop, and the API for services of other regions.
// Threads: open, end and stop are the owner's; stop() comes after the loop's and the drivers',
// whose threads ask resolver_for().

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

class NodeNames {
public:
    NodeNames(const NodeSetup& setup, NodeLoop& loop) : setup_(&setup), loop_(&loop) {}

    /// Errors: InvalidArgument for client { dns }.
    Result<void> open(drivers::NetworkManager& network);
    /// Ends the name server too, which otherwise outlives the agent.
    void end_server();
    void stop() { names_.reset(); }

    /// On the loop: whose question comes from which address.
    void note_network(const client::NetworkDone& event);

    /// As NameService's; any thread.
    std::optional<model::DNSConfig> resolver_for(
        const std::string& net_ns, const std::string& alloc
    );
    /// Any thread, until stop().
    void add_metrics(api::Metrics& metrics, const StringMap& labels) const;

private:
    void follow_services();
    void tell_all();
    void ask_region(NamesForeign wanted);

    const NodeSetup* setup_;
    NodeLoop* loop_;
    std::unique_ptr<NameService> names_;
    /// The loop's: allocations by the address in their own network.
    std::map<std::string, Uuid> addresses_;
    /// The loop's: 0 until somebody asks for a service.
    std::uint64_t subscription_{0};
};

}  // namespace nl::agent
