#pragma once
// Finds the data that a task keeps outside the cluster's volumes. Pure.

#include "base/value.h"

#include <string>
#include <vector>

namespace nl::server {

struct EngineMount {
    /// A path on the node, or the name of a container engine's volume. Empty if it is anonymous.
    std::string source;
    std::string target;
    bool is_path{};
};

/// Returns the writable mounts in a task's driver configuration, except for the task's own
/// directories, and for sockets and devices as far as their paths tell.
std::vector<EngineMount> writable_engine_mounts(const ValueMap& config);

/// Returns true if `path` is `directory` or is below it.
bool is_path_within(std::string_view path, std::string_view directory);

}  // namespace nl::server
