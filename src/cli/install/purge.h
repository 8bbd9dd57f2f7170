#pragma once
// `uninstall -purge`: deleting the data that the installed agent has kept.

#include "agent/config/config.h"
#include "cli/install/machine.h"

#include <optional>

namespace nl::cli {

struct RunningAgent {
    int pid{0};
    /// "host:port".
    std::string http_address;
};
/// The agent that uses this data directory, if one does.
std::optional<RunningAgent> running_agent(const std::string& data_dir);
bool is_agent_process(int pid);

/// Lists the host volumes that a purge would delete, and asks unless -yes is given. Errors: there
/// are volumes, and the user did not agree or cannot be asked.
Result<void> confirm_volume_deletion(const Machine& machine, const agent::Config& config);
/// Errors: tasks of this node still run, with what to do.
Result<void> check_no_tasks(const Machine& machine);
/// After the service was stopped. Errors: an agent still uses the data, or something is mounted in
/// it that cannot be taken away; then nothing is deleted.
Result<void> purge_data(const Machine& machine);

}  // namespace nl::cli
