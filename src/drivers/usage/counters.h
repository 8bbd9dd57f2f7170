#pragma once
// Reads the cumulative usage of cgroups and of the machine. After the kernel's
// Documentation/admin-guide/cgroup-v2.rst, cgroup-v1/ and proc(5). All functions are thread-safe.

#include "client/driver.h"

#include <optional>
#include <string>
#include <string_view>

namespace nl::drivers {

/// The directories of one task's cgroups. With v1, either may not exist.
struct CounterDirectories {
    bool is_v2{};
    std::string cpu{};
    std::string memory{};
};

/// `path` is a cgroup's path below the root of every hierarchy, with a leading slash.
CounterDirectories counter_directories(const std::string& path, bool is_v2);

/// Finds a container's cgroup in the text of /proc/PID/cgroup. Returns nothing unless a path names
/// the container, because an engine's process IDs may belong to another machine or namespace.
std::optional<CounterDirectories> container_directories(
    std::string_view cgroups, std::string_view container, bool is_v2
);

std::optional<Duration> read_cgroup_cpu(const CounterDirectories& directories);
/// Returns all counters except the CPU time.
std::optional<client::TaskCounters> read_cgroup_memory(const CounterDirectories& directories);
/// Errors: NotFound unless both can be read.
Result<client::TaskCounters> read_cgroup_counters(const CounterDirectories& directories);

/// Returns the members of Docker's response to /containers/ID/stats that are about CPU and memory.
Value read_container_statistics(const CounterDirectories& directories);

/// Returns the machine's busy CPU time since its boot, and the memory that is not available.
client::TaskCounters read_host_counters();

}  // namespace nl::drivers
