#pragma once
// Keeps the data of containers that mount paths of the project.

#include "cli/context.h"
#include "compose/import.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Checks whether `volume` can replace the subdirectory `path` of the project. `registered` is the
/// job that runs now, or null, and `mounted_checkout` the checkout whose paths it mounts, if any.
compose::DirectoryUse inspect_mounted_directory(
    const std::string& directory,
    const std::string& mounted_checkout,
    const std::string& path,
    const std::string& volume,
    Doc registered
);

/// Fails if the job mounts a path of a checkout that the git hook is about to delete.
Result<void> check_mounts_outlive_push(
    const Context& context, const std::string& directory, Doc job
);

/// Fails if the job mounts a path of another checkout, and the files of this one differ.
Result<void> check_mounted_checkout(
    const Context& context, const std::vector<compose::NodePath>& paths
);

/// Returns the name of the node to which the groups that mount `paths` are bound, which is
/// `current` unless that is empty. Fails if the node lacks a path that has files in the project.
Result<std::string> choose_node_for_paths(
    Api& api,
    const std::string& job,
    const std::vector<compose::NodePath>& paths,
    Doc registered,
    const std::string& current
);

}  // namespace nl::cli
