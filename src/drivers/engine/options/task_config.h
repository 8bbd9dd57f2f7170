#pragma once
// Reads the configuration that a job writes for a task of the docker or podman driver. Nothing is
// judged here: rights.cc and mounts.cc say what the node allows.

#include "base/error.h"
#include "base/value.h"
#include "drivers/engine/options/policy.h"
#include "jobspec/driver_configs.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::drivers {

using jobspec::ContainerConfig;
using jobspec::DeviceBlock;
using jobspec::LoggingBlock;
using jobspec::MountBlock;

/// Reads a task's block with the forms that each engine's driver takes (a device as text, a size
/// with its unit); of options with two names only docker's is set afterwards. Errors:
/// InvalidArgument, naming the option.
Result<ContainerConfig> read_container_config(Engine engine, const ValueMap& written);

/// "100m", "1g", "65536b": bytes; "-1" is -1. Errors: InvalidArgument.
Result<std::int64_t> read_size(std::string_view option, const std::string& text);

}  // namespace nl::drivers
