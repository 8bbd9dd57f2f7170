#pragma once
// Converts a compose project for `deploy`. The result depends on the checkout and on the cluster,
// which knows the layout and data of the registered job, and the env files that a checkout lacks.

#include "cli/context.h"
#include "compose/import.h"
#include "detect/application.h"
#include "release/images.h"

#include <set>
#include <string>
#include <vector>

namespace nl::cli {

/// The inputs of a conversion that are usually not committed.
struct ProjectInputs {
    /// The texts of the env files, by path.
    StringMap files{};
    /// The variables of the shell that look secret.
    StringMap variables{};
    /// For an edited job file: its own setting hashes, a colon, and those of the last project that
    /// it was found to match.
    std::string accepted_settings{};
    /// True if the cluster has these inputs, even if there are none.
    bool is_stored{};
};

/// A token that may not read variables gets none.
Result<ProjectInputs> read_stored_inputs(Api& api, const std::string& job);

struct ComposeProject {
    compose::Import result{};
    /// The job that the project is deployed as, and its registered version or null.
    std::string job{};
    Value registered{};
    ProjectInputs stored{};
    ProjectInputs used{};
    /// The env files and variables that were taken from `stored`.
    std::set<std::string> remembered{};
    /// The variables that the project refers to, if the shell sets them or if nothing does.
    std::set<std::string> from_shell{};
    std::set<std::string> unset{};
    /// Names an input that earlier deployments had, and that neither the checkout nor the cluster
    /// has; empty if there is none.
    std::string missing_input{};
    /// True if a deployed project has started to name Docker's resolver, which its groups lack.
    bool lacks_docker_resolver{};
    /// See recall_preview_flags().
    std::string preview_flags{};
    /// True if every node with Docker allows its volumes and host paths.
    bool are_volumes_allowed{};
};

/// Returns the value of -preview, or else the current git branch; empty if there is none.
std::string preview_name(const Context& context, const std::string& directory);

/// In one group, the replicas of a service are the tasks SERVICE-1, SERVICE-2 and so on. `project`
/// may be null.
std::string service_of_task(const ComposeProject* project, const std::string& task);

/// Returns the value for DeployOptions::compose_checksum, and the texts that it covers.
std::string checksum_of_compose_files(
    const std::string& directory, const detect::DeployOptions& options
);
std::string text_of_compose_files(
    const std::string& directory, const detect::DeployOptions& options
);

/// Converts the project, and records in `options` what later conversions need. `earlier` is the
/// text of the existing job file, or empty. If `project.job` is empty, it is the project's name.
Result<void> convert_compose_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& earlier,
    detect::DeployOptions& options,
    ComposeProject& project
);

/// Converts the project again once its images are known. Also chooses the node for mounted paths,
/// and fails if none has the project's.
Result<void> complete_compose_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const release::ImageVolumes& image_volumes,
    detect::DeployOptions& options,
    ComposeProject& project
);

/// Stores the inputs for checkouts that lack them. A failure is only a warning.
void store_project_inputs(const Context& context, Api& api, const ComposeProject& project);

}  // namespace nl::cli
