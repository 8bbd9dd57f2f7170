#pragma once
// What compose itself is told before it reads a project: by the caller, else by its own variables
// (COMPOSE_FILE and the like) in the environment and in `.env`, else by what lies in the folder.

#include "base/error.h"
#include "compose/notes.h"
#include "compose/reading/interpolate.h"
#include "compose/reading/world.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::compose {

/// What `nomad-lite deploy` wants beyond the import: the images that the project builds are
/// variables of the job, and its web service is checked and published.
struct Deployment {
    /// Its host name, else the project's name below `domain`; neither leaves its ports as they are.
    std::string host{};
    std::string domain{};
    /// In its container; 0: there is no web service. Nothing: the likeliest.
    std::optional<std::int64_t> port{};
    std::string health{"/"};
};

struct Request {
    /// Later files change earlier ones. None: COMPOSE_FILE, or the usual names in the working
    /// directory and those above it.
    std::vector<std::string> files;
    /// Of the job; else COMPOSE_PROJECT_NAME, the file's or the folder's.
    std::string name;
    /// None: COMPOSE_PROFILES.
    std::vector<std::string> profiles;
    /// None: COMPOSE_ENV_FILES, or `.env` beside the first file.
    std::vector<std::string> env_files;
    /// Services that run to their end, beyond those that show it.
    std::vector<std::string> once;
    std::optional<Deployment> deploy{};
};

struct Settings {
    /// One at least.
    std::vector<std::string> files;
    std::vector<std::string> profiles;
    /// The caller's, then those of the files of variables.
    Lookup variables;
};

/// Errors: NotFound (no compose file), InvalidArgument; what reading a file of variables says.
Result<Settings> find_settings(const Request& request, const World& world, Notes& notes);

/// Variables of these files, of which later ones change earlier ones, below those of `outside`.
Result<Lookup> with_env_files(
    const Lookup& outside, const std::vector<std::string>& paths, const World& world, Notes& notes
);

/// Says that a variable in a value of such a file is not set.
void note_unset(Notes& notes, std::string_view path, int line, std::string_view name);

}  // namespace nl::compose
