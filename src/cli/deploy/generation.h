#pragma once
// The first run of `deploy`: reads the flags, and generates and writes the project's files.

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
    /// The job file's path and contents, and its last line.
    std::string path{};
    JobFile file{};
    std::string comment{};
};

/// Generates the files without writing them. `path` is empty unless -file is set.
Result<GeneratedProject> generate_project(
    const Context& context, Api& api, const std::string& directory, const std::string& path
);
/// Writes the files, and prints what was detected.
Result<void> write_project(
    Context& context, const std::string& directory, const GeneratedProject& project
);
/// Rewrites the new job file if the built image inherits a port, and warns of inherited volumes.
Result<void> adopt_image_settings(
    const Context& context, const detect::DockerfileInfo& image, GeneratedProject& project
);
/// Rewrites the new job file with a TCP check. Must not be called for a compose project.
Result<void> check_only_the_port(const Context& context, GeneratedProject& project);

}  // namespace nl::cli
