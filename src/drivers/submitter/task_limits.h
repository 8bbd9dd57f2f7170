#pragma once
// Limits the cores, memory and GPUs of a task that runs as its submitter, on both cgroup versions.

#include "drivers/processes/cgroups.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// The submitter's own value of this variable would describe the cards of a login session.
inline constexpr const char* kCudaVariable = "CUDA_VISIBLE_DEVICES";

class SubmitterLimits {
public:
    /// `devices` is the block of `plugin "devices"`.
    SubmitterLimits(CgroupRoot root, const ValueMap& devices);

    /// Names the limits that this agent cannot enforce, separated by commas.
    std::string unenforced() const;
    /// Returns the device files of the GPUs that the task was not given. It blocks. Errors: one of
    /// its own cards is lost.
    Result<std::vector<std::string>> unassigned_gpu_files(const client::TaskSpec& task) const;
    /// Adds the task's further cgroups, and the settings with which the launcher limits them.
    void apply(
        const client::TaskSpec& task,
        const std::vector<std::string>& hidden_gpus,
        supervisor::SpawnSpec& launcher
    ) const;
    /// Returns the task's variables, with a kCudaVariable that fits the cards that it can open.
    StringMap variables(const client::TaskSpec& task, const std::vector<std::string>& hidden_gpus)
        const;
    /// Adds those cgroups of a running task.
    void join(const client::TaskId& id, supervisor::SpawnSpec& process) const;

private:
    std::string cgroup_of(const client::TaskId& id, std::string_view controller) const;
    void limit_memory(const client::TaskSpec& task, supervisor::SpawnSpec& launcher) const;
    void limit_gpus(
        const client::TaskSpec& task,
        const std::vector<std::string>& hidden_gpus,
        supervisor::SpawnSpec& launcher
    ) const;

    CgroupRoot root_;
    bool limits_memory_;
    bool limits_devices_;
    std::vector<std::string> declared_gpu_files_;
};

/// Adds a setting of drivers/programs/launcher.h.
void add_launcher_setting(
    supervisor::SpawnSpec& launcher, const char* name, std::string_view value
);

}  // namespace nl::drivers
