#pragma once
// Reaches this machine's server by its configuration.

#include "agent/config/config.h"
#include "cli/context.h"

namespace nl::cli {

/// Connects to a server of this machine's cluster at "host:port". NOMAD_ADDR and NOMAD_REGION are
/// ignored, because they may name another cluster.
Result<std::unique_ptr<Api>> connect_to_server(
    const Environment& env, const agent::Config& config, const std::string& address
);

/// Terminates the agent that uses `data_dir`, if one is running, and waits for it to exit.
Result<void> terminate_agent(const Context& context, const std::string& data_dir);

}  // namespace nl::cli
