#pragma once
// Compose files as one tree: read, variables filled in, `include` and `extends` carried out,
// several files merged, short forms of lists that are maps brought to one.

#include "base/error.h"
#include "compose/notes.h"
#include "compose/reading/interpolate.h"
#include "compose/reading/node.h"
#include "compose/reading/paths.h"
#include "compose/reading/service_index.h"
#include "compose/reading/world.h"
#include "compose/services/settings.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

struct Project {
    std::string name;
    std::vector<Source> sources;
    /// With the members services, volumes, networks, secrets and configs, as far as there are any.
    Node root;
    /// Of services that run only then.
    std::vector<std::string> profiles;
    /// The caller's variables, and those of the .env file.
    Lookup variables;
    /// Points into `root`, so a project may be moved but not copied.
    ServiceIndex services;
};

/// Errors: NotFound, InvalidArgument; with file and line.
Result<Project> load_project(const Request& request, const World& world, Notes& notes);

/// `path` as written in that file (joined_path).
std::string path_of(const Project& project, const World& world, Place place, std::string_view path);

}  // namespace nl::compose
