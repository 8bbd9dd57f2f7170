#pragma once
// Lets a job of Slurm's commands find `srun` and the others on a node that has not installed them.

#include "base/error.h"
#include "supervisor/protocol.h"

#include <mutex>
#include <string>

namespace nl::drivers {

/// Thread-safe.
class SlurmCommands {
public:
    /// The directory is created for the first such job. It may be "" to supply nothing.
    explicit SlurmCommands(std::string directory) : directory_(std::move(directory)) {}

    /// If the launcher's command is such a job, appends the directory to its PATH. Whatever the
    /// submitter has chosen therefore still comes first.
    Result<void> add_to_path(supervisor::SpawnSpec& spec);

private:
    Result<void> link_commands();

    const std::string directory_;
    std::mutex mutex_;
    bool is_linked_{};
};

}  // namespace nl::drivers
