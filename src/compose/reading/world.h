#pragma once
// The converter's read-only access to the caller's files and environment variables.

#include "base/error.h"

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

enum class PathKind : unsigned char { Nothing, File, Program, Directory, Other };

struct World {
    /// Returns a file's contents, or the operating system's error.
    std::function<Result<std::string>(const std::string& path)> read;
    /// Returns the kind of a path. An executable file is a Program.
    std::function<PathKind(const std::string& path)> inspect;
    /// Returns the sorted relative paths of all files under a directory, or nullopt if there are
    /// more than `most` or any is not a regular file.
    std::function<
        std::optional<std::vector<std::string>>(const std::string& directory, std::size_t most)>
        files_below;
    std::function<std::optional<std::string>(std::string_view name)> variable;
    /// Absolute paths of the caller's working directory and home directory.
    std::string working_directory;
    std::string home_directory;
    /// Receives each env file that is read. May be empty.
    std::function<void(const std::string& path, const std::string& text)> on_env_file{};
    /// The environment that is deployed; empty for production. See compose/environment.h.
    std::string environment{};
    /// Set for a preview, and has the env files that the user has named for it.
    std::optional<std::vector<std::string>> preview_env_files{};
    /// Returns true if all nodes are known to allow Docker's volumes and host paths. May be empty.
    std::function<bool()> allows_volumes{};
};

/// Reads a text file and decodes it to UTF-8. Errors include the file's name.
Result<std::string> read_text(const World& world, const std::string& path);
/// Does the same for an env file, and reports it to World::on_env_file.
Result<std::string> read_env_text(const World& world, const std::string& path);

}  // namespace nl::compose
