#pragma once
// Detects the kind of application in a directory, and generates the files that `deploy` writes: the
// job file and, for source code, a Dockerfile.

#include "base/error.h"
#include "detect/database_url.h"
#include "detect/source_tree.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::detect {

// Keys of a job's `meta` block that every run of `deploy` reads. Lists are separated by commas.
inline constexpr const char* kReleaseMeta = "deploy_release";
inline constexpr const char* kDatabasesMeta = "deploy_with";
inline constexpr const char* kDockerfileMeta = "deploy_dockerfile";
inline constexpr const char* kGeneratedSecretsMeta = "deploy_generated_secrets";
inline constexpr std::string_view kBuildArgumentMetaPrefix = "deploy_arg_";

/// All that the generated files depend on, apart from the directory. The files record it
/// (generated_file.h), so that later deployments need not repeat the flags.
struct DeployOptions {
    std::string name{};
    /// The host names to publish the application under.
    std::vector<std::string> hosts{};
    /// The port that the application listens on; 0 if it does not listen, or nullopt if the user
    /// did not specify one.
    std::optional<std::int64_t> port{};
    std::string health{};
    std::string schedule{};
    std::string command{};
    /// The release command; an empty one disables the detected command.
    std::optional<std::string> release{};
    std::string dockerfile{};
    /// The directory to serve as it is; empty to detect the application.
    std::string static_root{};
    std::vector<std::string> volumes{};
    std::vector<std::string> databases{};
    /// NAME=VALUE, or NAME to take the value from the environment.
    std::vector<std::string> build_arguments{};
    /// The IDs of the build secrets.
    std::vector<std::string> build_secrets{};
    bool compose{};
    /// True if the user supplied an existing image.
    bool has_image{};
    bool spread{};
    /// True if two versions may write to the web service's volumes at once.
    bool starts_first{};
    /// The values of -f, -profile and -env-file.
    std::vector<std::string> compose_files{};
    std::vector<std::string> profiles{};
    std::vector<std::string> env_files{};

    // The cluster at the first deployment. Following it later could publish a private application,
    // or separate one from its database.
    std::string domain{};
    bool has_private_network{};
    std::vector<std::int64_t> balancer_ports{};

    // Results of earlier deployments.
    /// See kind_of().
    std::string known_kind{};
    /// The paths that have volumes, which they keep even if the Dockerfile no longer declares them.
    std::vector<std::string> known_volumes{};
    /// The port that the base image exposes; 0 if it is unknown.
    std::int64_t image_port{};
    /// True if the application has no public page at "/".
    bool lacks_front_page{};
    /// True if each service of a compose project has its own group, although it is not spread.
    bool separates_services{};
    /// The VOLUMEs of the services' images, as SERVICE:PATH.
    std::vector<std::string> image_volumes{};
    /// The checkout whose paths a compose project mounts, and the node that has them. The node is
    /// not recorded, because the registered job names it.
    std::string mounted_checkout{};
    std::string node{};
    /// The env files that the conversion has read.
    std::vector<std::string> read_env_files{};
    /// Shows a checkout that cannot convert the project whether the compose files have changed.
    std::string compose_checksum{};
    /// Identifies the checkout. Only the files of releases that recorded no env files have it.
    std::string directory_checksum{};
    /// A short hash of each generated setting, which tells edits from changes of the project.
    std::string setting_hashes{};
    /// The same for merging, which needs every setting with its place (release/job_file_merge.h).
    std::string merge_hashes{};
    /// The environment whose job `name` is; empty for production.
    std::string environment{};
};

/// Returns the name without the environment. All environments share a generated Dockerfile.
std::string project_name_of(const DeployOptions& options);

struct Application {
    enum class Kind : unsigned char { Container, Compose, Site, Program };
    Kind kind{};
    /// A summary such as "A static site (index.html)", without the port. For a compose project, the
    /// caller fills it in.
    std::string description{};
    /// The command of a Container or Program; empty uses the image's default.
    std::string command{};
    /// The subdirectory that contains a Site's index.html; empty for the top level.
    std::string root{};
    bool is_single_page{};
    /// The Dockerfile that builds a Site; empty if its files are served as they are.
    std::string site_dockerfile{};
    /// A Container's port, and a description of where that value came from.
    std::int64_t port{};
    std::string port_source{};
    /// True if neither the user nor the Dockerfile chose the port, so the base image may.
    bool is_port_assumed{};
    /// The path of the HTTP check; empty for a TCP check.
    std::string health{};
    std::int64_t memory_mb{300};
    /// Contents of the files to generate; empty if not needed.
    std::string dockerfile{};
    std::string dockerignore{};
    /// The paths that each get a volume.
    std::vector<std::string> volumes{};
    std::string release{};
    /// The commands of background processes, by name.
    StringMap workers{};
    StringMap environment{};
    std::vector<std::string> generated_secrets{};
    PostgresDriver postgres_driver{};
    /// Warnings, such as files that are ignored.
    std::vector<std::string> notes{};
    /// True if the application keeps an SQLite database in the container's own files.
    bool has_transient_sqlite{};
    /// A warning that the application has no lasting database, which is worth repeating.
    std::string data_warning{};
    /// A warning that the source expects a server that will not be there. Such an application may
    /// start, and then fail on most pages.
    std::string service_warning{};
};

/// Returns a name for how the application is deployed, such as "container" or "site in dist/".
std::string kind_of(const Application& application);
/// Returns true if a job may change from one kind to the other without a flag. A missing file must
/// not turn a server into a site that publishes its source code, for example.
bool may_change_kind(std::string_view from, std::string_view to);

/// Returns the commands in the Procfile, by process name.
Result<StringMap> read_procfile(const SourceTree& tree);

/// Return the file's name; empty if the directory has none.
std::string dockerfile_in(const SourceTree& tree);
std::string compose_file_in(const SourceTree& tree);

/// Returns the values in .env files that front-end tools compile into pages, such as VITE_API_URL.
/// Errors: InvalidArgument if there are too many.
/// An environment other than production has only those of its own file.
Result<StringMap> public_build_variables(
    const SourceTree& tree, const std::string& environment = ""
);
/// Returns true for a NAME=VALUE that does not look secret.
bool is_public_assignment(std::string_view argument);

/// Splits a command line into a task's `command` and `args`. Set `in_local` if the application's
/// files are in the task's `local` directory.
std::vector<std::string> command_argv(const std::string& line, bool in_local);
/// Converts a command line to a Dockerfile CMD instruction.
std::string command_instruction(const std::string& line);

Result<Application> detect_application(const SourceTree& tree, const DeployOptions& options);
/// Generates the job file. Must not be called for a compose project.
Result<std::string> job_file_text(const Application& application, const DeployOptions& options);

}  // namespace nl::detect
