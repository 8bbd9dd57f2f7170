#pragma once

#include <string>

namespace nl::io {

/// Returns true if both paths exist, and are on the same file system.
bool is_on_one_file_system(const std::string& path, const std::string& other);

}  // namespace nl::io
