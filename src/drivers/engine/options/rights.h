#pragma once
// What a job's container may reach beyond itself on this node: privileged mode, namespaces of the
// node and of other containers, devices, runtimes, capabilities. Mounts are judged in mounts.h.

#include "base/error.h"
#include "drivers/engine/options/policy.h"
#include "drivers/engine/options/task_config.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// Errors: PermissionDenied, naming the option and the setting of the node that allows it.
Result<void> check_rights(const EnginePolicy& policy, const ContainerConfig& config);

/// What engines give a container that asks for nothing: docker and containerd the same, podman
/// less.
std::vector<std::string> usual_capabilities(Engine engine);

/// Capabilities of the container, "CAP_...": the usual ones without those dropped, and those asked
/// for. Errors: PermissionDenied, InvalidArgument.
Result<std::vector<std::string>> container_capabilities(
    const EnginePolicy& policy, const ContainerConfig& config
);

}  // namespace nl::drivers
