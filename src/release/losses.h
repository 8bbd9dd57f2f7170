#pragma once
// Compares the running version of a job with the next, and names what the release takes away.

#include "base/value.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::release {

struct MountedData {
    /// The name of a volume, or a path on the node.
    std::string source{};
    std::string target{};
    /// True if a job has created the volume, so that its node can tell whether it has files.
    bool is_created{};
    bool is_anonymous{};
};

/// What a Compose service, or a group of another job, has in one version.
struct ServiceInventory {
    std::int64_t count{};
    /// The names of its environment values and secrets that are not empty.
    std::set<std::string> values{};
    std::vector<MountedData> data{};
    bool has_gpu{};
};
using Inventory = Map<ServiceInventory>;

struct LossFacts {
    /// True if the user changes a Compose file, and not the job file.
    bool is_compose{};
    Inventory running{};
    Inventory next{};
    /// Returns nothing if that is not known. It is called only for data that a service loses.
    std::function<std::optional<bool>(const MountedData&)> has_files{};
};

/// Returns a warning for each loss, with the way to avoid it. A loss never refuses a release.
std::vector<std::string> name_losses(const LossFacts& facts);

}  // namespace nl::release
