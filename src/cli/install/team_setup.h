#pragma once
// `install -users`, which lets the members of a Unix group run jobs as themselves.

#include "cli/context.h"
#include "cli/install/agent_restart.h"
#include "install/first_config.h"

namespace nl::cli {

/// Fails if this machine or its cluster cannot have the team. It changes nothing.
Result<void> check_team_setup(const Context& context, const install::FoundConfig& found);

/// Writes the team's configuration. Returns true if the agent must restart for it.
Result<bool> configure_team(const Context& context, const install::Machine& machine);

/// Waits until the servers know of this node's team.
Result<void> wait_for_team(const Context& context, const AgentRestart& restart);

/// Says how members start, and what does not protect them.
void describe_team(const Context& context, const agent::Config& config);

}  // namespace nl::cli
