#pragma once
// Finds where a Compose project names Docker's resolver, as configurations of nginx often do. The
// private network does not serve that address.

#include "cli/context.h"
#include "cli/deploy/compose_project.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Returns paths relative to `directory`.
std::vector<std::string> files_naming_resolver(const std::string& directory);
/// Returns a task whose environment, options or templates name it, or "".
std::string task_naming_resolver(Doc job);

/// Returns true if a service of `job` mounts the file, reads it as an env file, or builds it into
/// its image.
bool uses_project_file(
    const std::string& directory, const ComposeProject& project, Doc job, const std::string& file
);

}  // namespace nl::cli
