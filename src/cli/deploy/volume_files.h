#pragma once
// Uploads the directories of a project that populate volumes, with a manifest from which the node
// restores owners and modes, and applies later edits (drivers/oci/directory_volumes.h).

#include "cli/context.h"
#include "cli/deploy/project_files.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Lists all of the subdirectory `path`, or fails if it cannot be uploaded whole. A missing
/// directory counts as empty.
Result<std::vector<ProjectEntry>> list_volume_files(
    const std::string& directory, const std::string& path
);

struct PopulatedDirectory {
    std::string image;
    std::string volume;
    /// The task that mounts the volume, and its mount point.
    std::string task;
    std::string target;
};
/// Returns the directories that the job's `populate_volumes` options name, by their paths in the
/// project.
Map<PopulatedDirectory> populated_directories(Doc job);

/// Removes the variables of those directories from `placeholders`, and returns them by path.
StringMap take_directory_variables(Doc job, StringMap& placeholders);

/// Packs the directories, and returns the values of `variables`. Fails if the project and a
/// container have both changed a file of a volume. `job` has the names under which it is deployed.
Result<StringMap> pack_volume_files(
    const Context& context,
    Api& api,
    const std::string& directory,
    Doc job,
    Doc registered,
    const StringMap& variables
);

}  // namespace nl::cli
