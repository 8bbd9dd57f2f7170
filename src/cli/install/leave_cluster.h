#pragma once
// Stops the agent for `uninstall` while preserving the other servers' quorum.

#include "agent/config/config.h"
#include "cli/context.h"
#include "install/system_service.h"

namespace nl::cli {

/// Stops the service. A server that has peers is first removed from the Raft configuration. If
/// removal is unsafe or cannot be verified, returns an error with advice and leaves the agent
/// running.
Result<void> leave_cluster_and_stop(
    const Context& context,
    const install::Machine& machine,
    const install::SystemService& service,
    const agent::Config& config
);

}  // namespace nl::cli
