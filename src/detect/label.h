#pragma once
// Derives the names of jobs, services, images and hosts from paths and branches.

#include <string>
#include <string_view>

namespace nl::detect {

/// Converts `text` to lower-case letters, digits and single dashes, which is valid as a job,
/// service, image or host name.
std::string as_label(std::string_view text, std::size_t most = 63);

}  // namespace nl::detect
