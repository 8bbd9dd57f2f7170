#pragma once
// The modification times of submitted files. Those of an upload are in a label of its image instead
// of its layers, so that touching a file changes no layer.

#include "base/time.h"

#include <sys/stat.h>

#include <string>
#include <string_view>

namespace nl::drivers {

/// Its value has a file_time_line() for each file.
inline constexpr const char* kFileTimesLabel = "nomad-lite.file-times";

WallTime modification_time(const struct stat& file);
/// `path` is relative to the descriptor `directory`. It follows no final symlink, and ignores
/// errors, because the file is usable without its time. A time before 1980 becomes 1980.
void set_modification_time(int directory, const std::string& path, WallTime time);

std::string file_time_line(std::string_view path, WallTime time);
/// Applies the lines to the files in `directory`, and to none outside `base`, which contains it.
void apply_file_times(
    std::string_view lines, const std::string& base, const std::string& directory
);

}  // namespace nl::drivers
