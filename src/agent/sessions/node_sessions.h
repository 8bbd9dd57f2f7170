#pragma once
// Node connections to this server, and the API calls that run over them. Frames are decoded on the
// connection's thread, and everything else runs on the leader's loop.

#include "agent/http/api_backend.h"
#include "io/grpc/grpc_server.h"
#include "io/loop.h"
#include "server/leader.h"
#include "telemetry/node_call_times.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class NodeSessions {
public:
    /// `handle` delivers an event to the leader services, on the leader's loop.
    NodeSessions(io::EventLoop& leader_loop, std::function<void(server::LeaderEvent)> handle)
        : loop_(leader_loop), handle_(std::move(handle)) {}

    // The following methods are thread-safe.
    /// Checks whether a node may register with this introduction token. Errors: PermissionDenied.
    using Admit = std::function<Result<void>(const model::Node& node, const std::string& token)>;
    io::SessionHandlers open(std::shared_ptr<io::ServerSession> session, Admit admit);
    std::shared_ptr<Running> call(const api::NodeSource& source, SourceHandlers handlers);
    /// Sets the addresses that nodes get when they ask for the servers.
    void set_servers(std::vector<std::string> addresses);

    // Call the following on the leader's loop, or after it has stopped.
    /// Sends the leader services' messages to nodes and callers.
    void carry_out(server::LeaderEffects& effects);
    void clear();

private:
    class Call;
    struct Receiver;
    void feed(server::LeaderEvent event);

    io::EventLoop& loop_;
    std::function<void(server::LeaderEvent)> handle_;
    std::atomic<std::uint64_t> next_call_{1};
    /// The encoded protocol::ServerList.
    std::atomic<std::shared_ptr<const Bytes>> server_list_;

    // Accessed only on the leader's loop.
    std::uint64_t next_session_{1};
    std::map<server::SessionId, std::shared_ptr<io::ServerSession>> sessions_;
    telemetry::NodeCallTimes times_;
    std::map<std::uint64_t, SourceHandlers> calls_;
};

}  // namespace nl::agent
