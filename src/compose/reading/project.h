#pragma once
// Loads compose files into one tree: interpolates variables, resolves `include` and `extends`,
// merges the files and normalizes short syntax.

#include "base/error.h"
#include "compose/notes.h"
#include "compose/reading/interpolate.h"
#include "compose/reading/node.h"
#include "compose/reading/paths.h"
#include "compose/reading/service_index.h"
#include "compose/reading/world.h"
#include "compose/services/settings.h"

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

struct Project {
    std::string name;
    std::vector<Source> sources;
    /// The merged document, with the optional members services, volumes, networks, secrets and
    /// configs.
    Node root;
    /// The active profiles, which enable the services assigned to them.
    std::vector<std::string> profiles;
    /// Looks up the caller's environment variables and those of the .env file.
    Lookup variables;
    /// The names and non-empty values of the variables that the files use.
    std::set<std::pair<std::string, std::string>> substitutions;
    /// The texts of the files that contain such a value.
    std::set<std::string, std::less<>> interpolated_texts;
    /// An index of the project's services. It points into `root`, so a project may be moved but not
    /// copied.
    ServiceIndex services;
    /// The variables that the files use, and that are unset or empty.
    std::set<std::string> valueless_variables{};
    /// Covers the compose files and the env files that supply their variables.
    Derivations derivations{};
};

/// Loads and merges the project's files. Errors: NotFound or InvalidArgument, with file and line.
Result<Project> load_project(const Request& request, const World& world, Notes& notes);

/// Resolves `path` relative to the compose file at `place`. See joined_path().
std::string path_of(
    const Project& project, const World& world, SourceLocation place, std::string_view path
);

}  // namespace nl::compose
