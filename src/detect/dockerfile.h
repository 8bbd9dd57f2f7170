#pragma once
// Extracts the settings that `deploy` needs from a Dockerfile.

#include "detect/source_tree.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::detect {

/// One source of a COPY or an ADD.
struct DockerfileCopy {
    std::string source;
    /// It is relative if the base image sets its WORKDIR.
    std::string destination;
};

/// Settings of the final build stage, including those inherited from earlier stages.
struct DockerfileInfo {
    /// The first TCP port of EXPOSE; 0 for none.
    std::int64_t port{};
    /// The absolute paths of VOLUME.
    std::vector<std::string> volumes{};
    /// VOLUME paths that depend on variables that the file does not set.
    std::vector<std::string> unresolved_volumes{};
    std::vector<DockerfileCopy> copies{};
    /// The image's environment, which only a built image tells.
    StringMap environment{};
    std::string working_directory{};
    /// True if there is a CMD or an ENTRYPOINT.
    bool has_command{};
    /// True for `FROM scratch AS site` without a command, whose files are a static site.
    bool builds_site{};
};

DockerfileInfo read_dockerfile(std::string_view text);

/// Returns true if the Dockerfile of the `built` image copies files of `tree` to or below `path`.
bool copies_files_to(
    const DockerfileInfo& own,
    const DockerfileInfo& built,
    const SourceTree& tree,
    const std::string& path
);

}  // namespace nl::detect
