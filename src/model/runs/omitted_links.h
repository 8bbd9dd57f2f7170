#pragma once

#include <string_view>

namespace nl::model {

/// An object among an attempt's outputs. Each line names a symlink that matched a pattern, but led
/// to no file that may be stored. Without such a link, the object does not exist.
inline constexpr std::string_view kOmittedLinks = "omitted-links.txt";

}  // namespace nl::model
