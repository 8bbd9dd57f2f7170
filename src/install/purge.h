#pragma once
// `uninstall -purge` deletes the installed agent's data.

#include "agent/config/config.h"
#include "install/machine.h"

#include <string>
#include <vector>

namespace nl::install {

/// Returns "name (path)" for each host volume that a purge would delete.
std::vector<std::string> volumes_in_data(const Machine& machine, const agent::Config& config);
/// Returns an error with advice if tasks are still running on this node.
Result<void> check_no_tasks(const Machine& machine);
/// Deletes the data, the generated configuration, the service user and the node's networks. Stop
/// the service first. Keeps the data if a task or an agent still uses it, or if a mount inside it
/// cannot be unmounted.
Result<void> purge(const Machine& machine, const agent::Config& config);

}  // namespace nl::install
