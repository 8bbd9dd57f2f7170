#pragma once
// Lists the task hooks in execution order. To add one, create a file in this directory and add a
// line here.

#include "client/hooks/task_hook.h"

#include <memory>
#include <string_view>
#include <vector>

// Tokens and secrets directly follow the task directory, so that later hooks can use them.
// Templates are rendered before the environment and driver configuration are built.
#define NL_TASK_HOOKS(HOOK)          \
    HOOK(make_validate_hook)         \
    HOOK(make_task_dir_hook)         \
    HOOK(make_identity_hook)         \
    HOOK(make_vault_hook)            \
    HOOK(make_secrets_hook)          \
    HOOK(make_dispatch_payload_hook) \
    HOOK(make_run_values_hook)       \
    HOOK(make_volumes_hook)          \
    HOOK(make_csi_plugin_hook)       \
    HOOK(make_artifacts_hook)        \
    HOOK(make_logs_hook)             \
    HOOK(make_resources_hook)        \
    HOOK(make_network_hook)          \
    HOOK(make_templates_hook)        \
    HOOK(make_driver_config_hook)    \
    HOOK(make_devices_hook)

namespace nl::client {

/// Each factory returns null if the task does not need its hook.
#define NL_DECLARE_HOOK(make) std::unique_ptr<TaskHook> make(const HookInputs& inputs);
NL_TASK_HOOKS(NL_DECLARE_HOOK)
#undef NL_DECLARE_HOOK

/// A task that runs as its submitter has this hook instead of most others.
std::unique_ptr<TaskHook> make_submitter_hook(const HookInputs& inputs);

/// Creates the hooks that the task needs.
std::vector<std::unique_ptr<TaskHook>> make_task_hooks(const HookInputs& inputs);

/// Whether tasks of the driver can have a volume_mount.
bool mounts_volumes(std::string_view driver);

inline constexpr std::string_view kTaskDirHook = "task_dir";
/// Returns the task_dir hook's request. Set `only_missing` if the task may already be running.
env::MakeTaskDir task_directory(
    const model::Allocation& alloc, const model::Task& task, bool only_missing
);

}  // namespace nl::client
