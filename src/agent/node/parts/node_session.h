#pragma once
// The node's session to the servers: frames that come are events of the node's core.
//
// Owns: the connection, the token that introduces the node, and how the node stands with the
// servers. Needs: the node's loop, which must run from start() to stop(). Threads: frames come on
// gRPC's. start() and stop() are the owner's; the rest is for any thread, also before the start and
// after the stop.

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
        /// The server of the session that is up; empty for none.
        std::string server;
        /// Why there is no session, as it was logged; "" while there is one.
        std::string problem;
        /// When a server last answered a heartbeat, and how long it will wait for the next.
        Instant heartbeat_at;
        Duration heartbeat_ttl;
    };

    /// `traces` learns the traces of allocations that come.
    NodeSession(const NodeSetup& setup, NodeLoop& loop, telemetry::TraceTable& traces)
        : setup_(&setup), loop_(&loop), traces_(&traces) {}

    void open();
    /// `on_lost` is called when a session that was up has gone, before the core hears of it.
    /// Errors: InvalidArgument for certificates.
    Result<void> start(std::function<void()> on_lost);
    /// No handler is called afterwards.
    void stop();

    /// Dropped while no session is up.
    void send(const protocol::NodeToServer& frame);
    void send(const protocol::NodeMore& frame);
    void set_servers(std::vector<std::string> servers);
    Status status() const;

private:
    void send_frame(io::Frame frame);
    void connected(const std::string& server);
    void received(const io::Frame& frame);
    void disconnected(const std::string& server, const Error& error);

    const NodeSetup* setup_;
    NodeLoop* loop_;
    telemetry::TraceTable* traces_;
    std::string intro_token_;
    std::function<void()> on_lost_;

    /// Shared by senders: threads that answer calls send while the loop takes the client away.
    std::shared_mutex client_mutex_;
    /// Changed on the loop only.
    std::unique_ptr<io::NodeClient> client_;

    mutable std::mutex status_mutex_;
    Status status_;
};

}  // namespace nl::agent
