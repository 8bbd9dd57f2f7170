#pragma once
// The node's connection to the servers. Incoming frames arrive on a transport thread and become
// node events.
//
// The owner calls start() and stop(), and the node's loop must run in between. Other methods are
// thread-safe at any time.

#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "io/grpc/node_client.h"
#include "telemetry/traces/tracer.h"

#include <functional>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <vector>

namespace nl::agent {

class NodeSession {
public:
    struct Status {
        /// The connected server, or empty if disconnected.
        std::string server;
        /// The last logged connection error, which has no message while connected.
        Error problem;
        /// The time of the last heartbeat response, and the TTL that it granted.
        Instant heartbeat_at;
        Duration heartbeat_ttl;
    };

    /// Creates the node's session without connecting. `traces` receives the trace contexts of
    /// incoming allocations.
    NodeSession(const NodeSetup& setup, NodeLoop& loop, telemetry::TraceTable& traces)
        : setup_(&setup), loop_(&loop), traces_(&traces) {}

    void open();
    /// Starts connecting. `on_lost` is called on disconnection, before the state machine is
    /// notified. Errors: InvalidArgument for bad certificates.
    Result<void> start(std::function<void()> on_lost);
    /// Closes the connection to the servers. No handler is called afterwards.
    void stop();

    /// Sends a frame, or drops it while disconnected.
    void send(const protocol::NodeToServer& frame);
    void send(const protocol::NodeMore& frame);
    /// Replaces the configured addresses. The node also tries those that the servers name.
    void set_servers(std::vector<std::string> servers);
    Status status() const;

private:
    void send_frame(io::Frame frame);
    void apply_servers();
    void learn_servers(const Bytes& data);
    void connected(const std::string& server);
    void received(const io::Frame& frame);
    void disconnected(const std::string& server, const Error& error);

    const NodeSetup* setup_;
    NodeLoop* loop_;
    telemetry::TraceTable* traces_;
    std::string intro_token_;
    std::function<void()> on_lost_;

    /// Guards `client_`. Senders take a shared lock, because the loop may remove the client
    /// concurrently.
    std::shared_mutex client_mutex_;
    /// The RPC client that connects to the servers. Changed only on the loop.
    std::unique_ptr<io::NodeClient> client_;
    // Accessed only on the loop.
    std::vector<std::string> configured_servers_;
    std::vector<std::string> learned_servers_;

    mutable std::mutex status_mutex_;
    Status status_;
    Instant servers_asked_at_;
};

}  // namespace nl::agent
