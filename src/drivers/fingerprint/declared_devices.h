#pragma once
// Devices that the agent's configuration declares in `plugin "devices"`. All functions take that
// block, and fail with InvalidArgument if it is invalid.

#include "client/driver.h"
#include "model/node.h"

#include <vector>

namespace nl::drivers {

/// Returns the devices for the node's fingerprint. An instance with a missing file is unhealthy.
Result<std::vector<model::NodeDeviceResource>> configured_devices(const ValueMap& block);

/// Returns the files of all devices of the type "gpu".
Result<std::vector<std::string>> declared_gpu_files(const ValueMap& block);

/// Adds the device files, mounts and variables of the instances that are assigned to the task.
/// Errors: NotFound if one is no longer declared.
Result<void> add_declared_devices(const ValueMap& block, client::TaskSpec& task);

}  // namespace nl::drivers
