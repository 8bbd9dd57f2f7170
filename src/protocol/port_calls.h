#pragma once
// A call on a node, beside those of node_calls.h.

#include "protocol/node_calls.h"

namespace nl::protocol {

/// The TCP ports at which the container of a task listens. JSON text: [{"Port", "Loopback"}].
inline constexpr auto kListeningPorts = static_cast<CallMethod>(70);

}  // namespace nl::protocol
