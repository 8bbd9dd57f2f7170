#pragma once
// Resolves the user of a container with the account files of its image. Performs no I/O.

#include "base/error.h"
#include "drivers/users.h"

#include <string>

namespace nl::drivers {

/// `text` is "name", "uid", "name:group" or "uid:gid", or empty for root. `passwd` and `groups` are
/// the contents of /etc/passwd and /etc/group. Errors: NotFound if the image lacks a name.
Result<TaskUser> resolve_image_user(
    const std::string& text, const std::string& passwd, const std::string& groups
);

}  // namespace nl::drivers
