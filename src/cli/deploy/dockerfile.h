#pragma once
// What `deploy` reads from a Dockerfile.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

/// What the last stage declares, including what it inherits from earlier stages of the file.
struct DockerfileFacts {
    /// The first TCP port of EXPOSE; 0 for none.
    std::int64_t port{};
    /// The absolute paths of VOLUME.
    std::vector<std::string> volumes{};
    /// Those of VOLUME that depend on variables that the file does not set.
    std::vector<std::string> unresolved_volumes{};
};

DockerfileFacts read_dockerfile(std::string_view text);

}  // namespace nl::cli
