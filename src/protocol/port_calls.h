#pragma once
// Node calls in addition to those in node_calls.h.

#include "protocol/node_calls.h"

namespace nl::protocol {

/// Returns the TCP ports on which a task's container listens, as JSON: [{"Port", "Loopback"}].
inline constexpr auto kListeningPorts = static_cast<CallMethod>(70);

// The next two calls exchange ExecInput and ExecOutput, as CallMethod::Exec does.

/// Connects to the TCP port `offset` of a task. If `follow` is false, it only checks that it could.
/// Data on standard error means that the task has closed its side of the connection. It fails with
/// Unavailable if a later attempt may succeed.
inline constexpr auto kPortForward = static_cast<CallMethod>(71);
/// Runs drivers/files/copy_program.h in a task, with the arguments in `command`.
inline constexpr auto kCopyFiles = static_cast<CallMethod>(72);

}  // namespace nl::protocol
