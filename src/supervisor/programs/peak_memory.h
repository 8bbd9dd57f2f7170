#pragma once
// The peak memory of all of a task's processes together. Only the supervisor can read it, because
// it removes the cgroups before it reports the exit.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::supervisor {

/// Returns the peak of a task that has ended, in KiB and without the file cache that its cgroup
/// still holds. It returns nothing if none of the cgroups counts memory.
std::optional<std::int64_t> peak_memory_kb(const std::vector<std::string>& cgroups);

}  // namespace nl::supervisor
