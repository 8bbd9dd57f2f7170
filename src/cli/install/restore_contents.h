#pragma once
// Compares a restored cluster with its store, which can have more than the chosen backup knows.

#include "cli/install/restore_source.h"

namespace nl::cli {

/// Restores the images that the loaded state's jobs use, from whichever backup has them. Returns a
/// warning for each image that the store lacks.
Result<std::vector<std::string>> restore_needed_images(
    Api& api,
    const install::Machine& machine,
    const RestoreSource& source,
    const std::string& region
);

/// Returns a line for each volume that has backups in the store and that no restore operation has
/// brought back, with the command that does.
Result<std::vector<std::string>> describe_unrestored_volumes(
    Api& api, const RestoreSource& source, const std::string& own_node
);

}  // namespace nl::cli
