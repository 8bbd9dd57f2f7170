#pragma once

#include <cstdint>
#include <string>

namespace nl {

/// Formats a size in binary units, such as "1.1 MiB", "256 MiB" or "512 B".
std::string binary_size(std::uint64_t bytes);

}  // namespace nl
