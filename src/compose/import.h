#pragma once
// Converts compose files to an equivalent job file. It reads files and variables through World and
// returns text. docs/guides/compose.md describes how each key is converted.

#include "base/error.h"
#include "base/time.h"
#include "compose/reading/project.h"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::compose {

/// A secret to store in the job's variable, which keeps it out of the job file.
struct Secret {
    /// The secret's key in the variable `nomad/jobs/<job>`.
    std::string item;
    /// The file that contains the secret; empty if it has another source.
    std::string file;
    /// The secret's value if it comes from the caller's environment; nullopt if it has another
    /// source.
    std::optional<std::string> value;
    /// True for an environment variable, as opposed to an entry of `secrets`.
    bool is_environment{};
    /// The variables from which the value was built, with the values that they had.
    std::map<std::string, std::string> sources{};
};

/// Instructions for building a service's image.
struct Build {
    std::string service{};
    /// The job variable that receives the image's name.
    std::string variable{};
    /// The build context: a directory or a repository URL.
    std::string context{};
    bool is_remote{};
    std::string dockerfile{};
    /// Dockerfile contents to use instead of `dockerfile`.
    std::string inline_dockerfile{};
    /// Additional arguments for `docker build`.
    std::vector<std::string> flags{};
};

/// A path that the job mounts from its node.
struct NodePath {
    std::string path;
    /// The same path in the working directory; empty if it is not given relative to the project.
    std::string local;
    bool is_writable{};
    std::string service{};
};

/// The facts about a service that its part of the job file does not show.
struct ServiceSettings {
    bool has_env_file{};
    /// The names under `environment` whose values depend on a variable, and the others.
    std::set<std::string> variable_names{};
    std::set<std::string> literal_names{};
    bool has_replicas{};
    /// True if it asks for a GPU only with `runtime: nvidia`.
    bool prefers_gpu{};
    /// True if a Compose file of the environment sets its image.
    bool has_own_image{};
};

struct Import {
    /// The job's name.
    std::string name;
    /// The job file, in canonical format.
    std::string job;
    /// Warnings about unsupported settings and required manual steps. Most start with `file:line:
    /// `.
    std::vector<std::string> notes;
    std::vector<Secret> secrets;
    /// The images to build, and service labels such as "web (built)" and "db". Both are set only
    /// with Request::deploy.
    std::vector<Build> builds{};
    std::vector<std::string> services{};
    std::vector<NodePath> node_paths{};
    /// The mounted paths of the project that do not exist.
    std::vector<std::string> missing_paths{};
    /// The services that run, and those of them that run to completion.
    std::set<std::string> service_names{};
    std::set<std::string> finite_services{};
    /// For each service, those that it depends on with `restart: true`.
    std::map<std::string, std::vector<std::string>> restarts_with{};
    bool has_separate_groups{};
    std::map<std::string, ServiceSettings> settings{};
    /// The variables that the Compose files use, and that are unset or empty.
    std::set<std::string> valueless_variables{};
    /// The addresses to which ports are bound, which a node must have.
    std::set<std::string> port_addresses{};
};

/// Converts a compose project to a job. Errors: NotFound, or InvalidArgument (`file:line: ...`) for
/// input that Compose would also reject.
Result<Import> import_project(const Request& request, const World& world);

}  // namespace nl::compose
