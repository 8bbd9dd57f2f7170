#pragma once
// Reads the flags of `deploy`, and generates and writes the project's files. A file is generated
// again by every deployment, until the user edits it.

#include "cli/context.h"
#include "cli/deploy/deploy_output.h"
#include "compose/import.h"
#include "detect/application.h"
#include "detect/dockerfile.h"

#include <optional>
#include <string>

namespace nl::cli {

struct GeneratedProject {
    detect::DeployOptions options{};
    detect::Application application{};
    std::optional<compose::Import> imported{};
    /// The job file's path and contents, and the line that identifies its project.
    std::string path{};
    JobFile file{};
    std::string comment{};
    /// False if the directory has an earlier job file.
    bool is_new{true};
    /// True if the job file or the Dockerfile differs from the one in the directory.
    bool is_changed{true};
};

/// Generates the files without writing them. `path` is empty unless -file is set.
Result<GeneratedProject> generate_project(
    const Context& context, Api& api, const std::string& directory, const std::string& path
);
/// Does the same for an existing job file. Returns nullopt if that file is to be used as it is.
Result<std::optional<GeneratedProject>> regenerate_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& path,
    const JobFile& file
);
/// Regenerates an unedited Dockerfile that belongs to an edited job file.
Result<void> update_dockerfile(
    const Context& context, const std::string& directory, const JobFile& file
);
/// Writes the files, and prints what was detected.
Result<void> write_project(
    Context& context, const std::string& directory, const GeneratedProject& project
);
/// Rewrites the job file if the built image inherits a port, and warns of inherited volumes.
Result<void> adopt_image_settings(
    const Context& context, const detect::DockerfileInfo& image, GeneratedProject& project
);
/// Rewrites the job file with a TCP check. Must not be called for a compose project.
Result<void> check_only_the_port(const Context& context, GeneratedProject& project);

}  // namespace nl::cli
