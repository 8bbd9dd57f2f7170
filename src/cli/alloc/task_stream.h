#pragma once
// Carries the bytes of a local socket to a task and back, for `port-forward` and `cp`.

#include "cli/requests/connection.h"

namespace nl::cli {

struct StreamEnd {
    /// Empty if both directions have ended in order.
    std::string failure{};
    /// True if nothing was read from the socket or written to it, and a later attempt may succeed.
    bool may_retry{};
};

/// Returns the connection of `api`, for the sessions of other threads.
Connection stream_connection(const Context& context, const Api& api);

/// Runs the session at /v1/client/allocation/ID/`route` to its end. It is thread-safe, and its
/// memory does not depend on the amount of data. `socket` may be -1 for a session without data.
StreamEnd run_task_stream(
    const Connection& connection,
    const std::string& allocation,
    std::string_view route,
    Query query,
    int socket
);

}  // namespace nl::cli
