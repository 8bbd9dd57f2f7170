#pragma once
// Decides whether an instance's machine has gone silent, from what TCP knows about a connection. A
// live kernel acknowledges data and keepalive probes however slow the application is, so this never
// mistakes a slow response for a dead machine. Pure.

#include "base/time.h"

#include <cstdint>

namespace nl::routing {

/// The interval of the keepalive probes on a connection that waits for its instance.
inline constexpr Duration kSilenceProbeInterval = seconds(1);

/// What giving a connection up costs. The higher it is, the more evidence that takes.
enum class Stake : unsigned char {
    /// Nothing has been sent.
    None,
    /// The same, but the client's sticky session would move to another instance.
    StickySession,
    /// The request is sent again.
    Repeat,
    /// The client gets an error.
    Request,
    /// A response that has begun, or a tunnel, is cut off.
    Stream,
};

struct Silence {
    /// The time since this connection began to wait, or since the instance was last heard on any
    /// connection, whichever is shorter.
    Duration quiet;
    /// The retransmissions, and the keepalive probes, that this connection has sent in that time.
    std::uint32_t retransmissions{};
    std::uint32_t probes{};
    /// Another connection has found the instance silent.
    bool is_suspected{};
};

bool is_silent(const Silence& silence, Stake stake);

}  // namespace nl::routing
