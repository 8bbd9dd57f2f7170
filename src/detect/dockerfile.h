#pragma once
// Extracts the settings that `deploy` needs from a Dockerfile.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::detect {

/// Settings of the final build stage, including those inherited from earlier stages.
struct DockerfileInfo {
    /// The first TCP port of EXPOSE; 0 for none.
    std::int64_t port{};
    /// The absolute paths of VOLUME.
    std::vector<std::string> volumes{};
    /// VOLUME paths that depend on variables that the file does not set.
    std::vector<std::string> unresolved_volumes{};
    /// The destinations of COPY and ADD. They are relative if the base image sets their WORKDIR.
    std::vector<std::string> copied_to{};
    std::string working_directory{};
    /// True if there is a CMD or an ENTRYPOINT.
    bool has_command{};
    /// True for `FROM scratch AS site` without a command, whose files are a static site.
    bool builds_site{};
};

DockerfileInfo read_dockerfile(std::string_view text);

}  // namespace nl::detect
