#pragma once
// Decides which of the node's devices a container's job may name.

#include "base/error.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

/// Returns true for a device that gives no access to the node's disks, memory or consoles, such as
/// a GPU or a serial port. `path` must not contain symbolic links.
bool is_common_device(const std::string& path);

/// Returns the real path of a device that `allow_devices` lists. Without that setting, the common
/// devices are allowed. Errors: PermissionDenied.
Result<std::string> allowed_device(
    const std::string& path, const std::optional<std::vector<std::string>>& allow_devices
);

}  // namespace nl::drivers
