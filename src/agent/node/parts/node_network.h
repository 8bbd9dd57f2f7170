#pragma once
// The node's side of the private network. It replicates the directory, saves it for restarts
// without servers, drives the data plane, and connects allocations before their tasks start. Its
// thread starts only once the cluster has a private network.

#include "agent/node/parts/node_dns.h"
#include "agent/node/parts/node_session.h"
#include "drivers/overlay/data_plane.h"
#include "overlay/tunnel_routes.h"

namespace nl::agent {

class NodeNetwork {
public:
    /// Both are called on the node's loop when their value changes.
    struct Handlers {
        std::function<void(StringMap)> on_attributes;
        /// Empty if the node has no load balancer.
        std::function<void(overlay::TunnelRoutes)> on_routes;
    };

    NodeNetwork(const NodeSetup& setup, NodeLoop& loop, NodeSession& session, NodeDns& dns)
        : setup_(&setup), node_loop_(&loop), session_(&session), dns_(&dns) {}

    /// Restores the saved state. Call before the node's loop starts. Errors: InvalidArgument.
    Result<void> open(Handlers handlers);
    /// The router keeps forwarding, except in development mode. Call after the node's loop stops.
    void stop();

    // Call these on the node's loop.
    void observe(const client::Event& event);
    /// Passes the event to the node, after connecting the allocation if it gets an address.
    void network_done(client::NetworkDone done);

private:
    struct Pending {
        client::NetworkDone done;
        /// The allocation must not start without the private network.
        bool required{};
        /// The job names no DNS servers.
        bool uses_resolver{};
        Instant deadline;
    };

    void start();
    // The rest runs on loop_.
    void receive(const overlay::Update& update);
    void request_sync();
    void send(const overlay::NodeMessage& message);
    void reconcile();
    void update_dns(std::vector<overlay::Entry> changes, bool replace);
    void publish_state();
    bool try_finish(Pending& pending);
    void tick();
    void save();
    std::string directory_path() const { return setup_->state_dir + "/private-network"; }
    std::string own_host() const;
    /// Returns the router's address, or "" if it is not ready.
    std::string router_address() const;

    const NodeSetup* setup_;
    NodeLoop* node_loop_;
    NodeSession* session_;
    NodeDns* dns_;
    Handlers handlers_;
    drivers::DataPlane::Options options_;
    // These two belong to the node's loop.
    bool registered_{false};
    bool started_{false};

    overlay::Directory directory_;
    overlay::View view_;
    std::optional<drivers::DataPlane> data_plane_;
    /// Digests were sent in this session, and the response is awaited.
    bool requested_{false};
    /// The directory is only partly updated, and must be neither applied nor saved.
    bool syncing_{false};
    bool has_synced_{false};
    bool unsaved_{false};
    Instant save_at_;
    std::string server_;
    std::map<Uuid, Pending> pending_;

    // What the others were last told.
    std::optional<overlay::Report> reported_;
    std::string dns_address_;
    std::string announced_address_;
    overlay::TunnelRoutes routes_;

    io::EventLoop loop_{{.name = "overlay"}};
};

}  // namespace nl::agent
