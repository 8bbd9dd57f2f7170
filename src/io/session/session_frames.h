#pragma once
// A node's session in the frames that servers use among themselves (io/peer/frames.h), which cost a
// fraction of gRPC's memory and processor time. docs/formats/transport.md.

#include "base/error.h"
#include "io/grpc/frame.h"
#include "io/peer/connection.h"

#include <cstddef>
#include <cstdint>

namespace nl::io {

/// The channel of a node's Hello. A server that knows frames but no sessions answers with 0.
inline constexpr std::uint8_t kSessionChannel = 0x80;

/// `sessions` is how many the server has; 0 from a node. False if the connection has ended, or is
/// ended now because the frame is too large or more than `backlog_max` bytes would wait.
bool send_in_session(
    peer::Connection& connection, Frame frame, std::uint64_t sessions, std::size_t backlog_max
);
/// Of a Message. Errors: Corruption.
Result<Frame> read_in_session(peer::PeerFrame frame);

}  // namespace nl::io
