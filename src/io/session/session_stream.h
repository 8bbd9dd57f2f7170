#pragma once
// The node's side of a session, over frames (session_frames.h) or over gRPC for the `server
// --tls` of 0.7.0. Each attempt renegotiates, because the server may have been upgraded.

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
    /// The TLS credentials. Null disables TLS.
    std::shared_ptr<peer::TlsIdentity> tls{};
    /// Extra time allowed for the server's handshake.
    Duration patience{};
};

/// Like ClientStream::open. Handlers run on gRPC's threads or on node_reactor(). `on_served` runs
/// before each frame with the server's session count, or 0 if unknown.
std::shared_ptr<ClientStream> open_session(
    const SessionRoute& route,
    const std::string& address,
    ClientStream::Handlers handlers,
    std::function<void(std::uint64_t sessions)> on_served
);

}  // namespace nl::io
