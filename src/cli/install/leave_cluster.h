#pragma once
// Stopping the agent for `uninstall` without costing the other servers their quorum.

#include "agent/config/config.h"
#include "cli/install/system_service.h"

namespace nl::cli {

/// Stops the service. A server that has peers is first removed from the Raft configuration.
/// Errors: that is unsafe or cannot be verified, with what to do; a running agent then still runs.
Result<void> leave_cluster_and_stop(
    const Machine& machine, const SystemService& service, const agent::Config& config
);

}  // namespace nl::cli
