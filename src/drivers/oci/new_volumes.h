#pragma once
// Gives a volume that a job created its owner and its first files. These functions block.

#include "base/error.h"
#include "drivers/users.h"

#include <functional>
#include <string>

namespace nl::drivers {

/// Returns true if root owns the directory but nothing in it. That is so for a new volume, and for
/// one that a user wrote to while containers still had root's capabilities.
bool volume_needs_owner(const std::string& volume);
/// Changes the owner of the directory itself. Does nothing if the agent may not change owners.
void give_volume_to(const std::string& volume, const TaskUser& user);

/// Runs `copy`, and makes its files durable. Until then, volume_needs_files() stays true.
Result<void> fill_volume(const std::string& volume, const std::function<Result<void>()>& copy);

/// Returns true if the volume is empty, or if populate_volume() did not finish.
bool volume_needs_files(const std::string& volume);
/// Durably copies the directory `source`, which is relative to `task_dir`, into the volume. Follows
/// no symlink out of either. The volume counts as populated only after `finish` has succeeded.
/// Errors: NotFound, InvalidArgument, Unavailable.
Result<void> populate_volume(
    const std::string& volume,
    const std::string& task_dir,
    const std::string& source,
    const TaskUser& owner,
    const std::function<Result<void>()>& finish
);

}  // namespace nl::drivers
