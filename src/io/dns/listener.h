#pragma once
// Serves DNS on one address over UDP and TCP. Passes each message, unparsed, to the handler on the
// reactor's thread, and sends its immediate or deferred response. Datagrams are batched, because
// system calls dominate under load.

#include "base/bytes.h"
#include "base/error.h"
#include "io/peer/reactor.h"
#include "io/peer/resolve.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace nl::io {

/// The maximum number of connections per listener. Others wait in the accept backlog.
inline constexpr std::size_t kMaxDnsConnections = 256;
/// Reading from a connection pauses while this many of its queries are pending.
inline constexpr std::size_t kMaxDnsPipelined = 32;
/// Idle connections are closed after this time.
inline constexpr Duration kDnsIdleTime = seconds(10);
/// The maximum query size in bytes, which is enough for any legitimate query.
inline constexpr std::size_t kMaxDnsQuestion = 2048;

/// A copyable handle that identifies the recipient of a response.
struct DnsClient {
    peer::SocketAddress address;
    /// The TCP connection ID, or 0 for UDP.
    std::uint64_t connection{0};
};

struct DnsSockets {
    int udp{-1};
    int tcp{-1};
};

class DnsListener {
public:
    /// Returns the response, which must stay valid until the next call, or an empty view to respond
    /// later with `answer`. `message` is empty if the query was too long.
    using Handler = std::function<BytesView(BytesView message, const DnsClient& client)>;

    /// Listens on an address such as "127.0.0.1:4653". The IP need not exist yet, because a bridge
    /// is created with its first container. Port 0 selects a free port. Errors: Unavailable if in
    /// use, PermissionDenied, InvalidArgument.
    static Result<std::unique_ptr<DnsListener>> open(
        peer::Reactor& reactor, const std::string& address, Handler handler
    );
    /// Takes ownership of the sockets of another process's listener. Errors: Unavailable.
    static Result<std::unique_ptr<DnsListener>> adopt(
        peer::Reactor& reactor, DnsSockets sockets, Handler handler
    );
    virtual ~DnsListener() = default;

    /// Stops reading new queries and connections, and returns the sockets, which it still owns.
    /// Deferred responses are still sent. Call on the reactor's thread.
    virtual DnsSockets stop_reading() = 0;

    /// Sends a deferred response, or drops it if the client has disconnected or is not reading.
    /// Call on the reactor's thread.
    virtual void answer(const DnsClient& client, BytesView message) = 0;
    /// Returns the bound address, including the actual port.
    virtual std::string address() const = 0;
};

}  // namespace nl::io
