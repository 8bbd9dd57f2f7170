#pragma once
// The environment of a task: every NOMAD_ variable, then the task's own `env` block, interpolated.
// What the host adds is the driver's business; jobs can refer to it. Pure: the same inputs give the
// same environment.

#include "base/value.h"
#include "client/network.h"
#include "client/environment/interpolate.h"
#include "model/allocation/allocation.h"
#include "model/node.h"

#include <optional>
#include <string>
#include <string_view>

namespace nl::client {

/// Where the task's directories are, as the task sees them.
struct TaskPaths {
    std::string alloc_dir;
    std::string task_dir;
    std::string local_dir;
    std::string secrets_dir;
    std::string logs_dir;
};
/// For drivers without a file system of their own: the node's paths.
TaskPaths host_paths(std::string_view alloc_root, const Uuid& alloc, std::string_view task);
/// For drivers whose tasks see files of their own (has_own_files).
TaskPaths own_paths();

struct TaskEnvInputs {
    const model::Allocation& alloc;
    const model::Job& job;
    const model::TaskGroup& group;
    const model::Task& task;
    const model::Node& node;
    std::string_view region;
    std::string_view parent_cgroup;
    /// As the task sees them.
    const TaskPaths& paths;
    /// The allocation's namespace, if it has one.
    const NetworkState* network{};
    /// What the task's secret blocks hold, as "secret.NAME.KEY".
    const StringMap* secrets{};
    /// The node's environment, for tasks that have it under their own. Must outlive the TaskEnv.
    const StringMap* host_env{};
};

class TaskEnv {
public:
    explicit TaskEnv(const TaskEnvInputs& inputs);

    const StringMap& variables() const { return variables_; }
    /// With what the driver puts under them.
    StringMap with_host() const;
    /// What hooks found out; goes over what is there.
    void add(const StringMap& more);
    /// For env blocks, services, artifacts: what is unknown stays as it is written.
    std::string expand(std::string_view text) const;
    void expand_in(model::DNSConfig& dns) const;
    /// For a driver's configuration. Errors: InvalidArgument for an unknown variable, or if this
    /// object has substituted more than kInterpolatedBytesMax in total.
    Result<Value> expand_config(const Value& config) const;

private:
    std::optional<std::string> variable(std::string_view name) const;
    std::optional<std::string> look_up(std::string_view name, bool with_env_index) const;
    /// Like look_up, but every name is unknown once kInterpolatedBytesMax is exceeded.
    std::optional<std::string> substitute(std::string_view name, bool with_env_index) const;

    StringMap variables_;
    StringMap secrets_;
    /// What a workflow's run gives (client/environment/step_values.h).
    StringMap run_;
    /// Of a workflow's task: what an earlier step did not give is empty.
    bool in_run_{false};
    const model::Node* node_;
    const StringMap* host_;
    std::string region_;
    mutable std::size_t substituted_bytes_{0};
};

/// The group of an allocation's job; null if the job lacks it.
const model::TaskGroup* group_of(const model::Allocation& alloc);
/// "job.group[7]" -> 7.
std::int64_t alloc_index(std::string_view alloc_name);

}  // namespace nl::client
