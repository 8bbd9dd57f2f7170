#pragma once
// Paths as compose files write them: relative to a file's folder, or to the home directory.

#include "compose/reading/world.h"

#include <string>
#include <string_view>

namespace nl::compose {

/// `path` as written in `folder`, from the working directory or absolute, without "." and "..". ""
/// is the working directory.
std::string joined_path(const World& world, const std::string& folder, std::string_view path);
/// The folder that a file is in.
std::string folder_of(const std::string& path);
/// The same place, absolute.
std::string absolute(const World& world, const std::string& path);

}  // namespace nl::compose
