#pragma once
// Keeps the data of containers that mount directories of the project.

#include "cli/context.h"
#include "cli/deploy/deploy_output.h"
#include "compose/services/settings.h"

#include <string>

namespace nl::cli {

/// Checks whether `volume` can replace the subdirectory `path` of the project. `registered` is the
/// job that runs now, or null.
compose::DirectoryUse inspect_mounted_directory(
    const std::string& directory, const std::string& path, const std::string& volume, Doc registered
);

/// Fails if the job mounts a path of a checkout that the git hook is about to delete.
Result<void> check_mounts_outlive_push(
    const Context& context, const std::string& directory, Doc job
);

/// Packs the directories that the job's `populate_volumes` options name. Removes their variables
/// from `placeholders`, and returns the values of those variables.
Result<StringMap> pack_volume_files(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& name,
    Doc job,
    Doc registered,
    StringMap& placeholders
);

}  // namespace nl::cli
