#pragma once
// Reads the flags of `deploy`, and generates and writes the project's files. A file is generated
// again by every deployment, until the user edits it.

#include "cli/context.h"
#include "cli/deploy/compose_project.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/project_selection.h"
#include "detect/application.h"
#include "detect/dockerfile.h"
#include "release/protection.h"

#include <functional>
#include <optional>
#include <string>

namespace nl::cli {

struct GeneratedProject {
    detect::DeployOptions options{};
    detect::Application application{};
    std::optional<ComposeProject> imported{};
    /// The job file's path and contents, and the line that identifies its project.
    std::string path{};
    JobFile file{};
    std::string comment{};
    /// False if the directory has an earlier job file.
    bool is_new{true};
    /// True if the job file or the Dockerfile differs from the one in the directory.
    bool is_changed{true};
    /// What a new job file takes over from the registered job. It counts as an edit.
    release::Protection protection{};
    /// See recall_preview_flags(). Those of `imported` take precedence.
    std::string preview_flags{};
};

/// Generates the files without writing them.
Result<GeneratedProject> generate_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const ProjectSelection& selection
);
/// Does the same for an existing job file. Returns nullopt if that file is to be used as it is.
Result<std::optional<GeneratedProject>> regenerate_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& path,
    const JobFile& file
);
/// Generates the files as if the user had not edited `file`, whose job is `job`. Returns nullopt if
/// `deploy` did not generate that file, or the directory is now another kind of application.
Result<std::optional<GeneratedProject>> generate_without_edits(
    const Context& context,
    Api& api,
    const std::string& directory,
    const JobFile& file,
    const std::string& job
);

struct EditedProject {
    ComposeProject project{};
    /// Fails if the file lacks a change of the project.
    Result<void> is_current{};
};
/// Converts the compose project from which the edited `file` was generated, for its builds and
/// values. Returns nullopt if there is no such project. `job` is the job's name in the file.
Result<std::optional<EditedProject>> convert_edited_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const JobFile& file,
    const std::string& job
);
/// Rewrites the job file of a compose project if its images or its node add to it.
Result<void> complete_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const release::ImageVolumes& image_volumes,
    GeneratedProject& project
);
/// Gives a single image a volume for each of the paths that it declares with VOLUME, and rewrites
/// its job file.
Result<void> keep_image_volumes(
    const Context& context, const std::vector<std::string>& paths, GeneratedProject& project
);
/// Returns the flag among -f, -profile and -env-file that was given; empty if none was.
std::string given_compose_flag(const Context& context);
/// Regenerates an unedited Dockerfile that belongs to an edited job file.
Result<void> update_dockerfile(
    const Context& context, const std::string& directory, const JobFile& file
);
/// Writes the files, and prints what was detected.
Result<void> write_project(
    const Context& context, const std::string& directory, const GeneratedProject& project
);
/// Rewrites the job file if the built image inherits a port, or a VOLUME that is to be kept.
Result<void> adopt_image_settings(
    const Context& context,
    const detect::DockerfileInfo& image,
    const std::function<bool(const std::string& path)>& keeps,
    GeneratedProject& project
);
/// Rewrites the job file with a TCP check. Must not be called for a compose project.
Result<void> check_only_the_port(const Context& context, GeneratedProject& project);

}  // namespace nl::cli
