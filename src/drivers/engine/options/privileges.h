#pragma once
// Checks a container's privileges against the node's policy: privileged mode, shared namespaces,
// runtimes and capabilities. Mounts are checked in mounts.h, and devices in oci/allowed_devices.h.

#include "base/error.h"
#include "drivers/engine/options/policy.h"
#include "drivers/engine/options/task_config.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::drivers {

/// Returns false for the few values of `security_opt` that keep or tighten the engine's defaults.
bool weakens_confinement(std::string_view security_opt);

/// Checks `config` against `policy`. Errors: PermissionDenied, with the rejected option and the
/// node setting that would allow it.
Result<void> check_privileges(const EnginePolicy& policy, const ContainerConfig& config);

/// Returns the engine's default capabilities. Docker and containerd have the same set, and podman
/// has fewer.
std::vector<std::string> engine_default_capabilities(Engine engine);

/// Returns the container's "CAP_..." names: the defaults, minus dropped ones, plus added ones.
/// Errors: PermissionDenied, InvalidArgument.
Result<std::vector<std::string>> container_capabilities(
    const EnginePolicy& policy, const ContainerConfig& config
);

}  // namespace nl::drivers
