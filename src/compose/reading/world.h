#pragma once
// What the converter may look at on the machine of whoever calls it: files below the project and
// variables. It changes nothing.

#include "base/error.h"

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

enum class PathKind : unsigned char { Nothing, File, Program, Folder, Other };

struct World {
    /// The bytes of a file. Errors: the system's words.
    std::function<Result<std::string>(const std::string& path)> read;
    /// A file that may be executed is a program.
    std::function<PathKind(const std::string& path)> look;
    /// The files below a folder, by their paths in it, sorted; nothing if there are more than
    /// `most` or something that is no file.
    std::function<
        std::optional<std::vector<std::string>>(const std::string& folder, std::size_t most)>
        files_below;
    std::function<std::optional<std::string>(std::string_view name)> variable;
    /// Absolute paths.
    std::string working_directory;
    std::string home_directory;
};

/// A file as its writer sees it in the editor. Errors: with the file's name.
Result<std::string> read_text(const World& world, const std::string& path);

}  // namespace nl::compose
