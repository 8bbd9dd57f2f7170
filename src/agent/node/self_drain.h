#pragma once
// A client that leaves empties itself first (client { drain_on_shutdown }): it asks the servers for
// a drain of its own node, by the node's own secret, and waits until they say that it is over.
// Source: Nomad's documentation of the client block.

#include "agent/config/config.h"
#include "agent/http/api_pump.h"
#include "base/uuid.h"

#include <functional>
#include <memory>

namespace nl::agent {

struct SelfDrain {
    std::function<void(api::Request, std::shared_ptr<ResponseSink>)> ask;
    Uuid node;
    Uuid secret;
    DrainConfig how;
    /// Asked a few times a second; true: nobody wants to wait any longer.
    std::function<bool()> hurried;
};

/// Returns how long the drain may take; negative if it is forced.
Duration drain_deadline(const DrainConfig& how);

/// Returns when the node is drained. For a thread that may block. Errors: Unavailable (the servers
/// did not take it), Timeout (its deadline went by unnoticed), Aborted (hurried).
Result<void> drain_self(const SelfDrain& drain);

/// Waits until the servers have stored an attribute of the node, or until `node.hurried()`.
void await_node_attribute(const SelfDrain& node, const char* name);

}  // namespace nl::agent
