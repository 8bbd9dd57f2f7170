#pragma once
// What a container of docker or podman may use of the node, as the engine's "HostConfig" says it:
// processor, memory, processes, open files.

#include "base/error.h"
#include "base/value.h"
#include "client/driver.h"
#include "drivers/engine/options/policy.h"
#include "drivers/engine/options/task_config.h"

namespace nl::drivers {

/// Errors: InvalidArgument (limits that contradict each other or the node's).
Result<void> add_limits(
    const EnginePolicy& policy,
    const client::TaskSpec& task,
    const ContainerConfig& config,
    Value::Map& host
);

}  // namespace nl::drivers
