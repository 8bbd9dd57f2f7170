#pragma once
// `install -restore` brings a cluster back from its backup, in two steps around the agent's start.
// Running the command again continues an interrupted restore.

#include "cli/context.h"
#include "install/first_config.h"

namespace nl::cli {

/// Fails if `config` gives the store's host volume another path than the argument of -restore. A
/// rehearsal on a copy would otherwise stop the databases that use the original.
Result<void> check_restore_store(
    const Context& context, const agent::Config& config, const std::string& volume
);

/// Downloads the backup and writes the configuration. Returns false if an earlier run has done so.
/// Fails if the machine belongs to a cluster.
Result<bool> download_backup(
    const Context& context,
    const install::Machine& machine,
    const install::FoundConfig& found,
    install::FirstConfig wanted
);

/// Loads the state into the running agent, and replaces the old servers and their volumes.
Result<void> complete_restore(
    const Context& context, const install::Machine& machine, const agent::Config& config
);

}  // namespace nl::cli
