#pragma once
// A volume that keeps one file of a container. The task brings a copy of the file, which replaces
// the stored one only as long as no container has changed that. These functions block, and may be
// called from any thread.

#include "base/error.h"
#include "drivers/users.h"

#include <string>

namespace nl::drivers {

// `source` is relative to `task_dir`. No symlink is followed out of it or out of the volume.

bool is_file_source(const std::string& task_dir, const std::string& source);
/// Durably brings the volume up to date, and returns the path of the file to mount. Errors:
/// NotFound, InvalidArgument, TooLarge, Unavailable.
Result<std::string> update_file_volume(
    const std::string& volume, const std::string& task_dir, const std::string& source
);
/// Returns true if `source` has changed, but the volume kept what a container wrote.
bool file_volume_ignores_source(
    const std::string& volume, const std::string& task_dir, const std::string& source
);
void give_file_volume_to(const std::string& volume, const TaskUser& user);

}  // namespace nl::drivers
