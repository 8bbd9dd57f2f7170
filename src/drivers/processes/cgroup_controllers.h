#pragma once
// Adapts resource limits to the cgroup controllers that the kernel has enabled.

#include <cstdint>
#include <string>

namespace nl::drivers {

struct OciInput;

inline constexpr const char* kCgroupMount = "/sys/fs/cgroup";

/// Returns true if a controller such as "memory" is available, with cgroups v1 or v2.
bool has_cgroup_controller(const std::string& name, const std::string& mount = kCgroupMount);

/// Maps v1 shares (2 to 262144) linearly to a v2 weight (1 to 10000).
std::int64_t cpu_weight_of_shares(std::int64_t shares);

/// Removes limits that have no controller, because the runtime would fail to start the container.
/// Also sets the CPU weight, because runtimes differ in how they convert shares.
void fit_to_controllers(OciInput& container, const std::string& mount = kCgroupMount);

/// Returns true if a cgroup's memory.events or memory.oom_control counts a killed process.
bool has_oom_kill(const std::string& file);
/// Returns that file for an engine's container with this first process, or "" if it is not visible.
std::string oom_file_of_container(std::int64_t pid, const std::string& container);

}  // namespace nl::drivers
