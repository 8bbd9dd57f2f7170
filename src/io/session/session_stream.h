#pragma once
// The node's end of one session: in frames (session_frames.h), or over gRPC with a server that does
// not know them. Every try asks anew, since the server may have been upgraded.

#include "io/internal/client_stream.h"
#include "io/peer/reactor.h"
#include "io/peer/tls_identity.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace nl::io {

/// The thread `node-session`; it lives as long as the process.
peer::Reactor& node_reactor();

struct SessionRoute {
    std::shared_ptr<const ChannelSettings> settings;
    /// Null: plain.
    std::shared_ptr<peer::TlsIdentity> tls{};
    bool is_grpc_only{false};
    /// How much longer than usual the server may take to answer.
    Duration patience{};
    /// For gRPC; null: a connection of its own.
    std::shared_ptr<SharedConnections> shared{};
};

/// As ClientStream::open; handlers come on gRPC's threads or on node_reactor(). `on_served` comes
/// before each frame, with the number of sessions that the server has; 0 if it does not say.
std::shared_ptr<ClientStream> open_session(
    const SessionRoute& route,
    const std::string& address,
    ClientStream::Handlers handlers,
    std::function<void(std::uint64_t sessions)> on_served
);

}  // namespace nl::io
