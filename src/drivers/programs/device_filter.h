#pragma once
// Denies devices in a cgroup v2, which has no file for that.

#include <cstdint>
#include <span>

namespace nl::launcher {

/// `numbers` has the major and the minor number of each character device in turn. Returns false
/// and sets errno if it fails. The filter ends with the cgroup.
bool deny_devices(const char* cgroup, std::span<const std::uint64_t> numbers);

}  // namespace nl::launcher
