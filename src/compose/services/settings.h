#pragma once
// Resolves the settings needed to load a project. They come from the caller, then from COMPOSE_*
// variables in the environment or `.env`, then from the files in the directory.

#include "base/error.h"
#include "compose/notes.h"
#include "compose/reading/interpolate.h"
#include "compose/reading/world.h"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::compose {

/// The facts about a mounted directory that only `deploy` knows.
struct DirectoryUse {
    /// True if the registered job already keeps the directory's data in the volume.
    bool has_volume{};
    /// True if that job also brings files of the directory.
    bool has_files{};
    /// Why the directory cannot populate a volume; empty if it can.
    std::string obstacle{};
};

/// Additional options for `nomad-lite deploy`, which turns built images into job variables, and
/// adds a health check to the web service and publishes it.
struct Deployment {
    /// The host names, which default to the project's name under `domain`. If both are empty, the
    /// ports are left unchanged.
    std::vector<std::string> hosts{};
    std::string domain{};
    /// The web service's container port; 0 if there is no web service. If unset, the most likely
    /// port is used.
    std::optional<std::int64_t> port{};
    std::string health{"/"};
    /// The ports on which the nodes' load balancers listen.
    std::vector<std::int64_t> balancer_ports{};
    /// Looks up a writable directory, given relative to the project, and the volume that would
    /// replace it. Without this function, every directory may become a volume.
    std::function<DirectoryUse(const std::string& path, const std::string& volume)>
        inspect_directory{};
    /// Gives each service its own group, as Request::spread does, but keeps Compose's behavior
    /// where Swarm's differs.
    bool separates_services{};
    /// The paths that the image of each service declares with VOLUME.
    std::map<std::string, std::set<std::string>> image_volumes{};
    /// The checkout whose paths the nodes mount; empty for the working directory.
    std::string mounted_checkout{};
    /// The name of the node that has the mounted paths; empty if any node will do.
    std::string node{};
    /// Looks up a variable that neither the environment nor an env file sets. May be empty.
    Lookup remembered_variable{};
    /// Treats the web service as if it had `update_config.order: start-first`.
    bool starts_first{};
    /// The arguments and entry points of the registered job. Moving a value that they already show
    /// would only restart the service.
    std::string registered_arguments{};
};

struct Request {
    /// The compose files; later ones override earlier ones. Defaults to COMPOSE_FILE, then to the
    /// standard names in the working directory and its parents.
    std::vector<std::string> files;
    /// The job's name. Defaults to COMPOSE_PROJECT_NAME, the name in the file, or the directory's
    /// name.
    std::string name;
    /// The active profiles. Defaults to COMPOSE_PROFILES.
    std::vector<std::string> profiles;
    /// The env files that supply variables. Defaults to COMPOSE_ENV_FILES, then to `.env` in the
    /// first compose file's directory.
    std::vector<std::string> env_files;
    /// Services that run to completion, in addition to those detected from the file.
    std::vector<std::string> once;
    std::optional<Deployment> deploy{};
    /// Gives each service its own group on the private network, so that it can run on any node.
    bool spread{};
};

struct Settings {
    /// The compose files; never empty.
    std::vector<std::string> files;
    std::vector<std::string> profiles;
    /// Looks up the caller's environment first, then the env files.
    Lookup variables;
    Derivations derivations{};
};

/// Fills in the defaults of `request`. Errors: NotFound (no compose file), InvalidArgument, or an
/// error from reading an env file.
Result<Settings> find_settings(const Request& request, const World& world, Notes& notes);

/// Returns a lookup that tries `outside` first and then the env files in `paths`, where later files
/// override earlier ones.
Result<Lookup> with_env_files(
    const Lookup& outside,
    const std::vector<std::string>& paths,
    const World& world,
    Notes& notes,
    Derivations& derivations
);

/// Adds a note that the env file entry `name` refers to an unset variable.
void note_unset(Notes& notes, std::string_view path, int line, std::string_view name);

}  // namespace nl::compose
